"""The fields that the platform's models share."""

from datetime import UTC, datetime
from typing import Any
from uuid import UUID, uuid4

try:
    from pydantic import BaseModel, ConfigDict, Field
except ImportError as failure:
    raise ImportError("the models of hive_orchestration need pydantic 2: pip install 'pydantic>=2'") from failure

__all__ = ["Entity", "Field", "Model", "TrackedEntity", "now"]


def now() -> datetime:
    """The time in UTC without a zone, because the platform's programs compare it with ``datetime.utcnow()``."""
    return datetime.now(UTC).replace(tzinfo=None)


class Model(BaseModel):
    """Validates assignments, and stores enum members as their strings."""

    model_config = ConfigDict(validate_assignment=True, use_enum_values=True)
    """Makes pydantic raise a ValidationError for an invalid assignment, and store enum members as strings."""


class Entity(Model):
    """A model with an identity: two entities are equal if their ids are."""

    id: UUID = Field(default_factory=uuid4)
    """Random by default, and unrelated to the ids of a node. Equality and the hash depend on it alone."""
    created_at: datetime = Field(default_factory=now)
    """When the object was made, in UTC without a time zone."""
    updated_at: datetime | None = None
    """In UTC without a time zone; None at first. :meth:`update_timestamp` sets it, but assigning a field does not."""

    def update_timestamp(self) -> None:
        """Sets ``updated_at`` to now."""
        self.updated_at = now()

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Entity) and other.id == self.id

    def __hash__(self) -> int:
        return hash(self.id)


class TrackedEntity(Entity):
    """An entity with a status, tags and free metadata."""

    status: str
    """Any word of the model's enum can follow any other. :meth:`update_status` also records the time and a reason."""
    status_message: str | None = None
    """The reason that came with the last :meth:`update_status`, such as an error; None if it had none."""
    status_updated_at: datetime | None = None
    """The time of the last :meth:`update_status`, in UTC without a time zone; None before the first."""
    metadata: dict[str, Any] = Field(default_factory=dict)
    """Any values that your program wants to keep with the object. hive does not read them."""
    tags: list[str] = Field(default_factory=list)
    """Words by which your program can group objects. hive does not read them."""

    def update_status(self, status: str, message: str | None = None) -> None:
        """Sets the status and the reason for it. Raises a ValidationError for a word outside the model's enum."""
        self.status, self.status_message = status, message
        self.updated_at = self.status_updated_at = now()
