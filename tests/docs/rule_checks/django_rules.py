"""The names that the examples of clients/django-rules.md use, and a check that they do what their comments say."""

import threading
from contextlib import suppress
from typing import Any

import django
from django.conf import settings
from django.db import connection, models, transaction
from hive_orchestration import Context, Hive, create_task, get_client

__all__ = ["Entry", "call_slow_service", "check", "create_task", "take_from_stock", "transaction"]

settings.configure(
    INSTALLED_APPS=["hive_orchestration.django"],
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "rules.db"}},
)
django.setup()

app = Hive("rules", slots=2)
began, retried, late_one_ended = threading.Event(), threading.Event(), threading.Event()


class Entry(models.Model):
    kind = models.TextField()

    class Meta:
        app_label = "shop"


def take_from_stock() -> None:
    raise LookupError("sold out")


def call_slow_service(_order: int) -> None:
    """The first call lasts until the step's retry has ended."""
    if not began.is_set():
        began.set()
        retried.wait()


def check(page: dict[str, Any]) -> None:
    """Runs the functions that the page has defined."""
    with suppress(LookupError):
        page["place_order"]()
    created = [task.task_type for task in get_client().list_tasks()]
    assert created == ["shop.invoice"], created

    def book(order: int) -> None:
        is_first = not began.is_set()
        try:
            page["book"](order)
        finally:
            (late_one_ended if is_first else retried).set()

    @app.workflow(run_timeout="3s", backoff="10ms")
    def booking(ctx: Context) -> None:
        ctx.step("book", book, 1)

    with connection.schema_editor() as editor:
        editor.create_model(Entry)
    with app:
        booking.submit().result()
        late_one_ended.wait()
    kinds = sorted(Entry.objects.values_list("kind", flat=True))
    assert kinds == ["fee", "fee", "price"], kinds
