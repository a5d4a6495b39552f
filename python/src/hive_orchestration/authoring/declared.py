"""The options in the decorator of an app's function. A task that is created by its type's name does not have them."""

from collections.abc import Mapping
from typing import Any

from ..errors import InvalidArgumentError
from ..messages.specs import limit_uses, retry_policy

_TIMEOUTS = {"run_timeout": "run_ms", "total_timeout": "total_ms", "queue_timeout": "queue_ms"}


class Declared:
    """The part of a function's options that its worker applies or checks."""

    def __init__(self, options: Mapping[str, Any]) -> None:
        self.retry = retry_policy(options)
        """A RetryPolicy with the declared fields. It applies to steps, and its ``max_attempts`` is a ceiling."""
        self._limits = {limit.get("name") for limit in limit_uses(options.get("limits") or ())}
        self._timeouts = [name for name in _TIMEOUTS if options.get(name)]
        self.needs_node = bool(self._limits or self._timeouts)
        """Whether it has an option that only the node can enforce."""

    def warnings_for(self, spec: Mapping[str, Any]) -> list[str]:
        """One warning for each declared option that the task lacks, and that only the node could enforce."""
        missing = [name for name in self._timeouts if not spec.get("timeouts", {}).get(_TIMEOUTS[name])]
        if self._limits and self._limits - {limit["name"] for limit in spec.get("limits", ())}:
            missing.append("limits")
        return [
            f"the function declares {name}, but this task was created without it; submit it through the function, or"
            f" pass {name} where it is created"
            for name in missing
        ]

    def check_attempts(self, options: Mapping[str, Any]) -> None:
        """Raises InvalidArgumentError if a call asks for more attempts than the worker would make."""
        ceiling = self.retry.get("max_attempts")
        if ceiling and retry_policy(options).get("max_attempts", 0) > ceiling:
            raise InvalidArgumentError(
                f"cannot be more than the {ceiling} that the function declares",
                field="max_attempts",
                next_step="raise it in the function's decorator",
            )
