"""Uses each part of the package once. test_other_systems.py runs it through other_systems.py."""

import asyncio
import importlib
import os
import pkgutil
import signal
import sqlite3
import sys
from contextlib import closing
from pathlib import Path

from unprefixed import new_app

import hive_orchestration
from hive_orchestration import Context, File, Worker, outbox
from hive_orchestration.__main__ import main

OPTIONAL = ("django", "pydantic_ai", "models", "pytest_plugin")
TEXT = "größe 🐝\r\n\x1a\n".encode()
SECONDS = 60

app = new_app()


@app.task
def shout(text: str) -> str:
    return text.upper()


@app.task
async def add(a: int, b: int) -> int:
    await asyncio.sleep(0)
    return a + b


@app.task
def copy(ctx: Context, folder: File) -> File:
    (ctx.folder / "out.txt").write_bytes((ctx.folder / "in/text").read_bytes())
    return File(folder.path() / "inner/text")


@app.workflow
def order(ctx: Context) -> list:
    return [ctx.step("pack", lambda: "packed"), ctx.signal("paid"), ctx.call(add, 1, 2)]


def import_everything() -> None:
    root = Path(hive_orchestration.__file__).parent
    for package in pkgutil.iter_modules([str(root)]):
        if package.name not in OPTIONAL:
            importlib.import_module(f"hive_orchestration.{package.name}")
            for module in pkgutil.iter_modules([str(root / package.name)]):
                importlib.import_module(f"hive_orchestration.{package.name}.{module.name}")


async def use_asyncio() -> None:
    assert await asyncio.wait_for(add.submit(2, 3), SECONDS) == 5


def use_files() -> None:
    Path("tree/inner").mkdir(parents=True)
    Path("tree/inner/text").write_bytes(TEXT)
    declared = copy.with_options(files={"in/text": File("tree/inner/text")}, outputs={"all": {"glob": "*.txt"}})
    assert declared.submit(File("tree")).result(timeout=SECONDS).path().read_bytes() == TEXT


def use_outbox() -> None:
    assert main(["outbox", "create", "sqlite:///app.db"]) == 0
    with closing(sqlite3.connect("app.db")) as connection, connection:
        outbox.submit(connection, shout, "later")
    assert main(["relay", "--once", "sqlite:///app.db"]) == 0


def use_django() -> None:
    import django
    from django.conf import settings

    database = {"ENGINE": "django.db.backends.sqlite3", "NAME": "django.db"}
    settings.configure(INSTALLED_APPS=["hive_orchestration.django"], DATABASES={"default": database})
    django.setup()
    importlib.import_module("hive_orchestration.django.management.commands.hive_worker")


@app.task(max_attempts=1)
def use_everything() -> None:
    """Ends the worker that runs it, as Ctrl-C does."""
    try:
        assert shout.submit("é").result(timeout=SECONDS) == "É"
        run = order.submit()
        run.signal("paid", 7)
        assert run.result(timeout=SECONDS) == ["packed", 7, 3]
        use_files()
        use_outbox()
    finally:
        os.kill(os.getpid(), signal.SIGINT)


if __name__ == "__main__":
    import_everything()
    use_django()
    functions = [shout, add, copy, order]
    with Worker(tasks=functions, processes=int(sys.argv[1]), grace=SECONDS):
        asyncio.run(use_asyncio())
    everything = use_everything.submit()
    with Worker(tasks=functions, slots=3, grace=SECONDS):  # a task must not wait for one that its own worker could run
        Worker(tasks=[use_everything], grace=SECONDS, idle_exit=10).run()
    everything.result(timeout=SECONDS)
