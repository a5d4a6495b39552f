"""The outbox table. It uses only portable types, so a project without an outbox can migrate on any database."""

from typing import Any, ClassVar

from django.db import models


class OutboxRow(models.Model):  # type: ignore[misc]
    """A task that waits for a relay. Create rows with ``outbox.submit``; tests and admin pages can read them here."""

    id = models.BigAutoField(primary_key=True)
    task_key = models.CharField(max_length=128)
    request = models.TextField()
    created_ms = models.BigIntegerField()
    due_ms = models.BigIntegerField(null=True)
    refusals = models.IntegerField()
    error = models.TextField()

    class Meta:
        """The names are those of docs/internals/protocol-outbox.md."""

        db_table = "hive_outbox"
        default_permissions = ()
        indexes: ClassVar[list[Any]] = [
            models.Index(fields=["due_ms", "id"], name="hive_outbox_due"),
            models.Index(fields=["task_key"], name="hive_outbox_key"),
        ]

    def __str__(self) -> str:
        return str(self.task_key)
