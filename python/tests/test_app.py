"""An app on a node: its client and its worker."""

import asyncio
import sqlite3
import sys
from contextlib import closing, suppress
from types import FunctionType

import pytest
from test_commands import command
from unprefixed import new_app, task
from waiting_for import SECONDS, eventually

from hive_orchestration import (
    AlreadyExistsError,
    FailedPreconditionError,
    File,
    InvalidArgumentError,
    TaskFailedError,
    Worker,
    create_task,
    get_task,
    outbox,
    wait_first,
)
from hive_orchestration.commands.loading import find_worker
from hive_orchestration.testing import Server


def double(number: int) -> int:
    return 2 * number


@pytest.fixture
def app(hive_server):
    return new_app("shop")


def test_an_app_checks_the_arguments_of_a_task_that_is_created_by_name(app):
    app.task(double)
    with app:
        right, wrong = (get_task(create_task("shop.double", {"number": one}), wait=SECONDS) for one in (21, "21"))
    assert (right.result, wrong.state) == (42, "failed")
    assert "payload.number" in wrong.message


def test_an_app_reaches_another_worker_that_has_the_type(app):
    function = app.task(double)
    with pytest.raises(InvalidArgumentError, match=r"payload\.number"):
        function.submit("21")
    with Worker(tasks=[task("shop.double")(double)]):
        assert function.submit(21).result(SECONDS) == 42


def test_an_app_does_not_run_the_function_of_another_module(app):
    app.task(double)
    other = new_app("shop").task(max_attempts=1)(FunctionType(double.__code__, {"__name__": "billing"}))
    with app, pytest.raises(TaskFailedError, match=r'as billing\.double, .* write @app\.task\("double"\)'):
        other.submit(1).result(SECONDS)


def test_the_url_of_an_app_serves_all_its_calls(hive_server, tmp_path):
    (tmp_path / "text").write_text("hello")
    with Server() as own, closing(sqlite3.connect(tmp_path / "db", timeout=SECONDS)) as database:
        app = new_app("shop", url=own.url, outbox=f"sqlite:///{tmp_path}/db")
        function, plan = app.task(double), app.plan()
        plan.call(function, plan.call(function, 1))

        @app.task
        def same(file: File) -> File:
            return file

        outbox.create_table(database)
        with database:
            key = outbox.submit(database, function, 4)
        with app:
            assert plan.submit().result(SECONDS) == 4
            assert function.submit(3).result(SECONDS) == 6
            assert eventually(lambda: outbox.find(database, key, function), "the row is sent").result(SECONDS) == 8
            assert same.submit(File(tmp_path / "text")).result(SECONDS).path().read_text() == "hello"
    assert not hive_server.client.list_tasks()


def test_the_url_of_an_app_serves_the_files_of_its_messages(hive_server, tmp_path):
    def new_file(text):
        (tmp_path / text).write_text(text)
        return File(tmp_path / text)

    with Server() as own:
        app = new_app("shop", url=own.url)

        @app.workflow
        def mirror(ctx):
            ctx.publish("file", ctx.signal("publish"))
            ctx.step("emit", ctx.emit, ctx.approval("emit").data)
            request = ctx.request("reply")
            request.reply(request.value)

        with app:
            run = mirror.submit()
            run.signal("publish", new_file("a"))
            run.approve(run.wait_until_asked("emit", SECONDS).id, data=new_file("b"))
            files = [run.request("reply", new_file("c"), timeout=SECONDS, result_type=File)]
        files += [run.published("file", result_type=File), next(run.watch("file", result_type=File))]
        files.append(next(run.stream(result_type=File)).value)
        assert [file.path().read_text() for file in files] == list("caab")


def test_the_worker_command_finds_the_app_of_a_function_and_spawns_its_processes(hive_server, tmp_path, monkeypatch):
    (tmp_path / "the_shop.py").write_text(
        "import os\nfrom hive_orchestration import Hive\napp, importer = Hive('shop'), os.getpid()"
    )
    (tmp_path / "the_jobs.py").write_text(
        "import os, the_shop\n@the_shop.app.task\ndef is_spawned(): return the_shop.importer == os.getpid()"
    )
    with command(tmp_path, "worker", "the_jobs", "--processes", "1", "--grace", "30s"):
        assert get_task(create_task("shop.is_spawned"), wait=SECONDS).result is True
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", list(sys.path))
    assert find_worker(["the_shop"]) is sys.modules.pop("the_shop").app


def test_a_handle_notices_a_retry(hive_server):
    divisors = [1, 0]
    divide = task("divide", max_attempts=1)(lambda: 6 // divisors.pop())
    with Worker(tasks=[divide]):
        task_id = divide.submit().task_id
        handles = [wait_first([divide.handle(task_id)], SECONDS) for _ in range(6)]
    hive_server.client.retry_task(task_id)
    assert handles[0].status() == asyncio.run(handles[1].status_async()) == "queued"
    assert not handles[2].is_done()
    with Worker(tasks=[divide]):
        assert wait_first([handles[3]], SECONDS).ended.result == 6
    assert handles[4].result(SECONDS) == asyncio.run(handles[5].result_async(SECONDS)) == 6


def test_a_handle_remembers_the_end_of_a_purged_task(hive_server):
    handle = task(double).submit(1)
    handle.cancel()
    assert handle.is_done()
    hive_server.client.delete_task(handle.task_id)
    assert handle.status() == "canceled"


def test_a_hook_cannot_swallow_the_failure_of_a_task(app):
    @app.around_task
    def swallow(ctx):
        with suppress(ZeroDivisionError):
            yield

    handle = app.task("divide", max_attempts=1)(lambda: 1 // 0).submit()
    with app, pytest.raises(TaskFailedError, match="ZeroDivisionError"):
        handle.result(SECONDS)


def test_a_task_that_lacks_declared_options_gets_a_warning(app):
    function = app.task(double, run_timeout="1m", limits=["db"])
    with app:
        task_ids = [create_task("shop.double", {"number": 1}), function.submit(1).task_id]
        assert [get_task(one, wait=SECONDS).result for one in task_ids] == [2, 2]
    by_name, through_function = map(app.client.get_task_logs, task_ids)
    assert "declares run_timeout" in by_name
    assert "declares limits" in by_name
    assert "declares" not in through_function


def test_a_holder_of_another_type_is_an_error(app):
    holder = create_task("charge", unique="17")
    with pytest.raises(AlreadyExistsError, match="charge"):
        task(double, unique="17").submit(1)
    refund = app.workflow("refund")(double)
    for on_conflict in ("return", "replace"):
        with pytest.raises(AlreadyExistsError, match="charge"):
            refund.with_options(unique={"key": "17", "on_conflict": on_conflict}).submit(1)
    assert get_task(holder).state == "queued"


def test_the_warnings_of_the_node_are_logged(hive_server, caplog):
    client = hive_server.client
    client.set_limit("database", rate=(1, "1s"))
    client.set_limit("database", max_running=1)
    client.set_queue("mail", max_queued=5)
    client.set_queue("mail", weight=2)
    client.set_schedule("nightly", "load", cron="0 3 * * *", time_zone="Europe/Berlin")
    client.set_schedule("nightly", "load", cron="0 4 * * *")
    for _ in range(3):
        client.create_task("load", limits=["databse"])
    assert len(caplog.messages) == 4, caplog.text
    for message, word in zip(caplog.messages, ("rate", "queued", "zone", "databse"), strict=False):
        assert word in message


def test_an_answer_belongs_to_one_question(app, caplog):
    def pay(ctx):
        return [bool(ctx.approval("payout", prompt=f"Pay {cents}?")) for cents in (10, 9000)]

    function = app.workflow(pay)
    with Worker(tasks=[function]):
        run = function.submit()
        first = run.wait_until_asked(timeout=SECONDS)
        run.approve(first.id)
        second = run.wait_until_asked(timeout=SECONDS)
        for stale in (first.id, first.name):
            with pytest.raises(FailedPreconditionError):
                run.approve(stale)
        run.approve(second.id, reject=True)
        assert run.result(SECONDS) == [True, False]
    assert "payout" not in caplog.text


def test_a_key_that_lasts_always_has_one_run(app):
    order = app.workflow("order", unique={"lasting": "always"})(lambda ctx: ctx.signal("paid")).keyed("17")
    (run,) = {order.signal("paid", count).task_id for count in (1, 2)}
    with app:
        assert get_task(run, wait=SECONDS).result == 1
    with pytest.raises(FailedPreconditionError):
        order.signal("paid", 3)
    assert [one.id for one in app.client.list_tasks()] == [run]


def test_an_unset_limit_of_a_child_is_not_logged_as_an_obstacle(app, caplog):
    child = app.task(double, limits=["nope"])
    parent = app.workflow("parent")(lambda ctx: ctx.call(child, 1))
    with app:
        assert parent.submit().result(SECONDS) == 2
    assert "a call has a warning" in caplog.text
