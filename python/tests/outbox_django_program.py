"""Uses the outbox in a Django project with two databases. It is a program, because Django's settings are global.

Its argument is the ``DATABASES`` setting as JSON.
"""

import asyncio
import json
import sys
from importlib import import_module

import django
import pytest
from django.conf import settings
from django.core.exceptions import ImproperlyConfigured
from django.core.management import call_command
from django.db import connections, transaction
from outbox_scene import created_values, echo
from psycopg.errors import ReadOnlySqlTransaction

from hive_orchestration import get_client
from hive_orchestration.django import outbox
from hive_orchestration.outbox import Relay
from hive_orchestration.outbox.relay import describe_database_failure


def greet(name: str) -> str:
    """Becomes a task of Django once the settings exist."""
    return f"Hello, {name}"


def check_transactions(alias: str) -> None:
    """Only a row outside rolled-back transactions and savepoints creates a task."""
    box, relay = outbox.using(alias), Relay(outbox.database(alias))
    with transaction.atomic(using=alias):
        box.submit(echo, "rolled back")
        transaction.set_rollback(True, using=alias)
    with transaction.atomic(using=alias):
        key = box.submit(echo, f"100% {alias}")
        with transaction.atomic(using=alias):
            box.submit(echo, "in a savepoint")
            transaction.set_rollback(True, using=alias)
        assert relay.drain() == 0
    assert (box.find(key), box.status().waiting) == (None, 1)
    assert relay.drain() == 1
    assert box.find(key, echo).task_id == get_client().list_tasks()[-1].id


def check_task_of_django() -> None:
    """Its options reach the node, and Django finds its result by the handle's id."""
    tasks = import_module("django.tasks" if django.VERSION >= (6,) else "django_tasks")
    global greet
    greet = tasks.task(priority=7)(greet)
    key = asyncio.run(outbox.submit_async(greet, name="you"))
    assert Relay(outbox.database()).drain() == 1
    task_id = asyncio.run(outbox.find_async(key, greet)).task_id
    assert get_client().get_task(task_id).priority == 7
    assert greet.get_result(task_id).kwargs == {"name": "you"}


def check_read_only_transaction() -> None:
    """As on a replica, it cannot hold a task's row. Nor does it keep the row out of a transaction that can."""
    before = len(get_client().list_tasks())
    with transaction.atomic():
        greet.enqueue("first")
        connections["default"].cursor().execute("SET TRANSACTION READ ONLY")
        greet.enqueue("reader")
        with transaction.atomic("other"):
            greet.enqueue("writer")
            assert outbox.using("other").status().waiting == 1
        assert len(get_client().list_tasks()) == before
    assert len(get_client().list_tasks()) == before + 1
    assert "exclude a replica" in describe_database_failure(ReadOnlySqlTransaction())


def main(databases: dict) -> None:
    """Without databases, only checks that the project still works."""
    settings.configure(
        DATABASES=databases,
        INSTALLED_APPS=["hive_orchestration.django", "django.contrib.postgres"],
        TASKS={"default": {"BACKEND": "hive_orchestration.django.HiveBackend"}},
        SILENCED_SYSTEM_CHECKS=["hive.W002"],  # Django 4.2 has no tasks API
        USE_TZ=True,
    )
    aliases = list(databases)
    django.setup()
    call_command("check", fail_level="WARNING", databases=aliases)
    call_command("makemigrations", check=True, dry_run=True)
    if not aliases:
        with pytest.raises(ImproperlyConfigured, match="needs PostgreSQL or SQLite"):
            outbox.submit(echo, 1)
        return
    for alias in aliases:
        call_command("migrate", database=alias)
        check_transactions(alias)
    assert created_values(get_client()) == [f"100% {alias}" for alias in aliases]
    check_task_of_django()
    check_read_only_transaction()
    with pytest.raises(ImproperlyConfigured, match="not in DATABASES"):
        outbox.database("missing")
    connections.close_all()


if __name__ == "__main__":
    main(json.loads(sys.argv[1]))
