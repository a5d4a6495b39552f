"""One worker from several modules, with its schedules and its outbox relay."""

import argparse
import sqlite3
import sys
import threading
from contextlib import closing
from datetime import timedelta

import pytest
from test_commands import command
from unprefixed import task
from waiting_for import SECONDS, eventually

from hive_orchestration import InvalidArgumentError, Worker, outbox
from hive_orchestration.__main__ import main
from hive_orchestration.commands.flags import add_worker_flags, worker_arguments
from hive_orchestration.commands.loading import find_worker

SOURCES = {
    "of_base": "app = Hive('shop', capabilities=['own'])",
    "of_mail": "from of_base import app\n@app.task(cron='0 3 29 2 *')\ndef send(): return 'sent'",
    "of_shop": "import of_base, of_mail\nurgent = of_mail.send.with_options(priority=9)\n"
    "@of_base.app.task(prefix=False)\ndef sell(): return 'sold'",
    "of_clash": "from of_base import app\n@app.task\ndef send(): ...",
    "of_user": "from of_base import app\n@app.task\ndef greet(): return 'hello'",
    "of_other": "app = Hive('other')",
    "inner/of_mail": "from of_base import app\n@app.task\ndef hidden(): ...",
}


@task("sell")
def sell():
    return "sold here"


@pytest.fixture
def project(tmp_path, monkeypatch):
    (tmp_path / "inner").mkdir()
    for name, source in SOURCES.items():
        (tmp_path / f"{name}.py").write_text(f"from hive_orchestration import Hive\n{source}\n")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", list(sys.path))
    yield tmp_path
    for name in SOURCES:
        sys.modules.pop(name, None)


@pytest.fixture
def waiting_row(tmp_path):
    """The URL of an outbox with one row, and a function that finds its task."""
    with closing(sqlite3.connect(tmp_path / "db", timeout=SECONDS)) as database:
        with database:
            outbox.create_table(database)
            key = outbox.submit(database, sell)
        yield f"sqlite:///{tmp_path}/db", lambda: outbox.find(database, key)


@pytest.mark.long
def test_a_spawning_worker_of_several_modules_declares_and_relays(hive_server, project, waiting_row):
    client, (url, find) = hive_server.client, waiting_row
    words = "worker of_shop of_base of_user of_mail.py --processes 1 --outbox"
    with command(project, *words.split(), url) as (process, output):
        (schedule,) = eventually(client.list_schedules, "the schedule exists")
        assert not schedule.spec["task"].get("priority")
        assert client.get_task(client.trigger_schedule("shop.send")[0], wait=SECONDS).result == "sent"
        greeting = client.create_task("shop.greet", required_capabilities=["own"])
        assert client.get_task(greeting, wait=SECONDS).result == "hello"
        assert eventually(find, "the row is relayed").result(SECONDS) == "sold"
    assert process.returncode == 0, output()


def test_the_relay_needs_the_submitter_token_and_ends_with_the_worker(hive_server, waiting_row, caplog):
    url, find = waiting_row
    token, submitter = (hive_server.client.create_token(role, role).secret for role in ("worker", "submitter"))
    before = set(threading.enumerate())
    with Worker(tasks=[sell], token=token, outbox=url):
        eventually(lambda: "HIVE_SUBMITTER_TOKEN" in caplog.text, "the worker names the token")
        assert sell.submit().result(SECONDS) == "sold here"
        assert find() is None
    with Worker(tasks=[sell], token=token, submitter_token=submitter, outbox=url):
        assert eventually(find, "the row is relayed").result(SECONDS) == "sold here"
    eventually(lambda: set(threading.enumerate()) <= before, "the worker's threads have ended")


def test_rehearse_takes_several_modules_and_declares_nothing(hive_server, project):
    assert main(["rehearse", "of_shop", "of_mail"]) == 0
    assert hive_server.client.list_schedules() == []


@pytest.mark.parametrize(
    ("targets", "message"),
    [
        ("of_mail of_clash", "they are in of_clash and of_mail"),
        ("of_base of_other", "of_base and of_other have different workers"),
        ("of_mail json", "json has no Worker and no task functions"),
        ("of_mail.py inner/of_mail.py", "inner/of_mail.py cannot be imported"),
    ],
)
def test_modules_that_do_not_fit_together_are_named(project, targets, message):
    with pytest.raises(InvalidArgumentError, match=message):
        find_worker(targets.split())


def test_flags_reach_the_worker_that_dev_starts():
    parser = argparse.ArgumentParser()
    add_worker_flags(parser)
    words = "--processes 2 --queue a --queue b --label k=v=w --lifetime 1h --no-schedules --capture-output --no-sentry"
    parsed = parser.parse_args(words.split())
    assert parser.parse_args(worker_arguments(vars(parsed))) == parsed


def test_the_workers_durations_can_be_timedeltas(hive_server):
    long = timedelta(seconds=SECONDS)
    times = {"drain_timeout": long, "grace": long, "kill_grace": long, "lifetime": timedelta(days=1)}
    with Worker(tasks=[sell], idle_exit=timedelta(milliseconds=100), **times) as worker:
        assert worker.wait_active(long)
        assert worker.wait(long)
