"""The first layout of the outbox table."""

from typing import Any, ClassVar

from django.db import migrations, models


class Migration(migrations.Migration):  # type: ignore[misc]
    """Creates the table and its indexes."""

    initial = True

    operations: ClassVar[list[Any]] = [
        migrations.CreateModel(
            name="OutboxRow",
            fields=[
                ("id", models.BigAutoField(primary_key=True, serialize=False)),
                ("task_key", models.CharField(max_length=128)),
                ("request", models.TextField()),
                ("created_ms", models.BigIntegerField()),
                ("due_ms", models.BigIntegerField(null=True)),
                ("refusals", models.IntegerField()),
                ("error", models.TextField()),
            ],
            options={
                "db_table": "hive_outbox",
                "default_permissions": (),
                "indexes": [
                    models.Index(fields=["due_ms", "id"], name="hive_outbox_due"),
                    models.Index(fields=["task_key"], name="hive_outbox_key"),
                ],
            },
        )
    ]
