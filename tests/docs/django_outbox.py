"""Runs the outbox page's Django example in a small project: django_outbox.py PAGE."""

import sys
from pathlib import Path

import django
from django.conf import settings
from django.core.management import call_command
from django.db import connection, models
from hive_orchestration import Hive

from pages import read_blocks

settings.configure(
    INSTALLED_APPS=["hive_orchestration.django"],
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}},
)
django.setup()

app = Hive("shop")


class Order(models.Model):
    class Meta:
        app_label = "shop"


@app.task
def send_receipt(order_id: int) -> int:
    return order_id


call_command("migrate", verbosity=0)
with connection.schema_editor() as editor:
    editor.create_model(Order)

blocks, _ = read_blocks(Path(sys.argv[1]).read_text())
(example,) = (block.text for block in blocks if "outbox.submit(" in block.text)
exec(example, {"Order": Order, "send_receipt": send_receipt})

with connection.cursor() as cursor:
    cursor.execute("SELECT count(*) FROM hive_outbox")
    assert (Order.objects.count(), cursor.fetchone()) == (1, (1,))
