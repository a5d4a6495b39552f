"""The tests that need Django in their own process. test_django_backend.py runs them."""

import asyncio
import dataclasses
import sys
from datetime import UTC, datetime, timedelta

import django
import pytest
from asgiref.sync import async_to_sync
from billing.tasks import queries
from billing.tasks.queries import async_query, async_step_query, plain_query
from django.core import checks
from django.core.management import CommandError, call_command
from django.db import connection, transaction
from django.test import override_settings
from django.utils import translation
from django_project import SECONDS, wait_for
from shop import tasks
from unprefixed import new_app

import hive_orchestration as hive
from hive_orchestration.client.submit_timeout import or_default
from hive_orchestration.django import HiveBackend, declared, outbox, submit_on_commit, submit_on_commit_of, timeouts
from hive_orchestration.django import tasks_api as api
from hive_orchestration.django.loading import project_worker
from hive_orchestration.pytest_plugin import hive_eager, hive_server  # noqa: F401

django.setup()
DEFAULT_TIMEOUT = or_default(None)
BACKEND = "hive_orchestration.django.HiveBackend"
ONE_BACKEND = {"default": {"BACKEND": BACKEND}}
DUMMY = api.BaseTaskBackend.__module__.replace(".base", ".dummy.DummyBackend")


@pytest.fixture
def node(request, monkeypatch):
    monkeypatch.setattr(queries, "app", new_app("billing"))  # tests add hooks and functions to it
    hive.set_submit_timeout(None)  # a loaded machine can need more than the default
    return request.getfixturevalue("hive_server")


@pytest.fixture
def worker(node):
    worker = project_worker()
    worker._override(grace=60)
    return worker


@pytest.fixture
def heard():
    """A copy of the result of each signal."""
    results = []

    def receive(sender, task_result, **_):
        assert sender is HiveBackend
        assert plain_query("SELECT 1") == 1  # receivers can use the database, even those of async tasks
        results.append(dataclasses.replace(task_result))

    signals = (api.signals.task_enqueued, api.signals.task_started, api.signals.task_finished)
    for signal in signals:
        signal.connect(receive)
    yield results
    for signal in signals:
        signal.disconnect(receive)


def finish(worker, *results):
    with worker:
        for result in results:
            hive.get_task(result.id, wait=SECONDS)
            result.refresh()


def statuses(results):
    return [result.status for result in results]


def test_a_task_gets_its_arguments_unchanged_and_has_a_result(worker, heard):
    keywords = {"ctx": None, "payload": {"$item": True}, "task": "${{ é }}", "large": 2**70}
    result = tasks.echo.enqueue(1, (2.5, ""), **keywords)
    result.refresh()
    assert (result.status, result.attempts, result.started_at, result.finished_at) == ("READY", 0, None, None)
    finish(worker, result)
    assert result.return_value == [[1, [2.5, ""]], keywords]
    assert result.enqueued_at <= result.started_at == result.last_attempted_at <= result.finished_at
    assert (result.errors, result.worker_ids) == ([], [hive.get_task(result.id).worker_id])
    assert tasks.echo.get_result(result.id) == result
    assert statuses(heard) == ["READY", "RUNNING", "SUCCESSFUL"]
    assert len({(one.id, one.enqueued_at) for one in heard}) == 1


def test_a_dict_key_that_is_no_string_arrives_as_one(worker):
    result = tasks.echo.enqueue({1: "one"})
    finish(worker, result)
    assert result.return_value == [[{"1": "one"}], {}]


def test_an_async_task_keeps_its_queue_and_priority(worker, heard):
    result = asyncio.run(tasks.double.aenqueue(21))
    assert [task.id for task in hive.get_client().list_tasks(queue="mail")] == [result.id]
    finish(worker, result)
    found = asyncio.run(tasks.double.aget_result(result.id))
    assert found.return_value == 42
    assert [one.task for one in [*heard, found]] == [tasks.double] * 4


def test_higher_priorities_run_first(worker, heard):
    finish(worker, *(tasks.echo.using(priority=priority).enqueue() for priority in (-100, 0, 100)))
    assert [one.task.priority for one in heard if one.status == "RUNNING"] == [100, 0, -100]


@pytest.mark.parametrize("use_tz", [True, False])
def test_run_after_delays_the_task(node, use_tz):
    when = (datetime.now(UTC) + timedelta(days=2)).replace(microsecond=0)
    given = when if use_tz else (when + timedelta(hours=9)).replace(tzinfo=None)
    with override_settings(USE_TZ=use_tz, TIME_ZONE="Asia/Tokyo"):
        result = tasks.echo.using(run_after=given).enqueue()
        assert tasks.echo.get_result(result.id).task.run_after == given
    assert tasks.echo.get_result(result.id).task.run_after == when
    assert hive.get_task(result.id).state == "scheduled"


@pytest.mark.parametrize(
    ("task", "args", "kind"),
    [
        (tasks.fail_until, [2], ValueError),
        (tasks.fail_async, [], KeyError),
        (tasks.return_object, [], TypeError),
        (tasks.query, ["BEGIN"], transaction.TransactionManagementError),
        (tasks.query_async, ["BEGIN"], transaction.TransactionManagementError),
        (tasks.miss_order, [], tasks.Order.MissingError),
    ],
)
def test_a_failure_is_final_after_one_attempt(worker, heard, task, args, kind):
    result = task.enqueue(*args)
    finish(worker, result)
    assert (result.status, result.attempts) == ("FAILED", 1)
    assert statuses(heard) == ["READY", "RUNNING", "FAILED"]
    assert [error.exception_class for error in result.errors + heard[-1].errors] == [kind, kind]
    assert "Traceback" in result.errors[0].traceback


def test_each_kind_of_task_and_step_fails_if_it_leaves_a_transaction_open(worker):
    steps = ["step", "async_step", "inline_step", "thread_step", "loop_step"]
    with worker:
        for kind in ["plain", "async", "thread", "own_loop", *steps]:
            task = hive.get_task(hive.create_task(f"{kind}_query", {"sql": "BEGIN"}, max_attempts=1), wait=SECONDS)
            assert task.state == "failed", kind
            assert "open transaction on the database 'default'" in task.message
            assert ("StepFailed" in task.message) == (kind in steps)


def test_a_transaction_can_enclose_a_task_but_not_a_step(worker):
    ran = []
    worker.around_task(lambda _: transaction.atomic())

    @worker.workflow
    def enclosed(ctx):
        ctx.step("write", lambda: ran.append(1))

    with worker:
        assert hive.get_task(tasks.query.enqueue("SELECT 1").id, wait=SECONDS).result == 1
        run = enclosed.submit()
        assert "called inside a transaction" in wait_for(lambda: hive.get_task(run.task_id).parking)["message"]
    assert not ran


def test_a_step_on_another_thread_has_the_language_of_its_caller(worker):
    @worker.workflow
    def plain(ctx):
        with translation.override("de"):
            return ctx.step("read", translation.get_language, step_timeout=SECONDS)

    @worker.workflow
    async def on_loop(ctx):
        with translation.override("fr"):
            return await ctx.step("read", translation.get_language)

    with worker:
        assert [one.submit().result(SECONDS) for one in (plain, on_loop)] == ["de", "fr"]


@pytest.mark.parametrize("seconds", [None, timeouts._WEB_SECONDS])
def test_the_timeout_of_the_project_stays(seconds):
    hive.set_submit_timeout(seconds)
    for use_timeout in (timeouts.use_web_timeout, timeouts.use_worker_timeout):
        use_timeout()
        assert or_default(None) == seconds


def test_a_retried_task_finishes_once(worker, heard):
    result = tasks.fail_until.using(backend="retried").enqueue(3)
    finish(worker, result)
    assert (result.return_value, result.attempts) == (result.id, 3)
    assert all(result.worker_ids)
    assert result.started_at < result.last_attempted_at
    assert statuses(heard) == ["READY", *["RUNNING"] * 3, "SUCCESSFUL"]
    assert {one.backend for one in heard} == {"retried"}
    assert tasks.fail_until.get_result(result.id).task.backend == "retried"


def test_a_task_does_not_inherit_the_locale_of_the_previous_one(worker):
    results = [tasks.switch_locale.enqueue() for _ in range(2)]
    finish(worker, *results)
    assert [result.return_value for result in results] == [["en-us", "America/Chicago"]] * 2


def test_a_django_task_cannot_also_be_a_task_function():
    with pytest.raises(hive.InvalidArgumentError, match="already a Django task"):
        new_app().task(cron="@daily")(tasks.echo)


@pytest.mark.parametrize("task", [tasks.hang, tasks.return_late])
def test_a_timeout_fails_the_result(worker, heard, task):
    result = task.using(backend="limited").enqueue()
    finish(worker, result)
    assert [error.exception_class for error in result.errors] == [hive.TaskFailedError]
    assert statuses(heard).count("FAILED") == 1
    assert "SUCCESSFUL" not in statuses(heard)


def test_a_task_whose_worker_stops_is_ready_again_and_can_be_canceled(worker, heard):
    result = tasks.hang.enqueue()
    with worker:
        wait_for(lambda: len(heard) == 2)
        assert tasks.hang.get_result(result.id).status == "RUNNING"
        worker.stop()
    assert statuses([*heard, tasks.hang.get_result(result.id)]) == ["READY", "RUNNING", "READY"]
    hive.get_client().cancel_task(result.id)
    result.refresh()
    assert (result.status, result.errors[0].exception_class) == ("FAILED", hive.TaskCanceledError)


def test_a_failing_receiver_does_not_fail_the_task(worker, caplog):
    def broken(**_):
        raise RuntimeError("broken receiver")

    result = tasks.echo.enqueue()
    api.signals.task_finished.connect(broken)
    finish(worker, result)
    api.signals.task_finished.disconnect(broken)
    assert result.status == "SUCCESSFUL"
    assert "broken receiver" in caplog.text


def test_no_path_from_the_node_is_imported(worker):
    undeclared = [hive.create_task(path, {"args": []}) for path in ("this.s", "billing.tasks.queries.fetch")]
    malformed = hive.create_task("shop.tasks.echo", {"func": "this.s"})
    with worker:
        assert "payload.func" in hive.get_task(malformed, wait=SECONDS).message
    assert [hive.get_task(one).attempt for one in undeclared] == [0, 0]
    for result_id in (*undeclared, "", "123", "../workers", "task-0000000000009"):
        with pytest.raises(api.TaskResultDoesNotExist):
            tasks.echo.get_result(result_id)
    assert "this" not in sys.modules


def test_a_task_survives_the_removal_of_its_queue_and_backend(worker):
    ids = [tasks.echo.using(**change).enqueue().id for change in ({"queue_name": "mail"}, {"backend": "retried"})]
    with override_settings(TASKS=ONE_BACKEND):
        results = [tasks.echo.get_result(one) for one in ids]
        finish(worker, *results)
    assert statuses(results) == ["SUCCESSFUL"] * 2


def test_paths_must_be_short_and_unique(monkeypatch):
    monkeypatch.setattr(queries, "app", new_app("billing"))
    monkeypatch.setattr(declared, "_tasks", {})
    monkeypatch.setattr(declared, "_ambiguous", set())

    def declare(name):
        def function(): ...

        function.__qualname__ = name
        tasks.task(function)

    with pytest.raises(api.InvalidTask, match="128 bytes"):
        declare("x" * 128)
    declare("twin")
    declare("twin")
    with pytest.raises(hive.InvalidArgumentError, match=r"two task functions .*twin"):
        project_worker()


@pytest.mark.parametrize("task", [plain_query, tasks.query])
def test_submit_on_commit_submits_only_what_commits(node, task):
    def submitted():
        payloads = [one.payload for one in node.client.list_tasks(with_payload=True)]
        return [payload.get("kwargs", payload)["sql"] for payload in payloads]

    with transaction.atomic():
        submit_on_commit(task, sql="rolled back")
        transaction.set_rollback(True)
    with transaction.atomic():
        value = ["kept"]
        submit_on_commit(task, sql=value)
        value.clear()
        with transaction.atomic():
            submit_on_commit(task, sql="rolled back to a savepoint")
            transaction.set_rollback(True)
        with pytest.raises(hive.InvalidArgumentError, match="JSON"):
            submit_on_commit(task, sql=float("nan"))
        assert submitted() == []
    with transaction.atomic(using="other"):
        submit_on_commit_of("other", task, sql="later")
        submit_on_commit_of("default", task, sql="at once")
        for submit in (submit_on_commit, outbox.submit):
            with pytest.raises(hive.FailedPreconditionError, match="transaction is on the database 'other'"):
                submit(task, sql="on the wrong database")
    assert submitted() == [["kept"], "at once", "later"]


def test_submit_on_commit_takes_tasks_of_other_backends_but_no_plain_function():
    with override_settings(TASKS={"default": {"BACKEND": DUMMY}}):
        with transaction.atomic():
            submit_on_commit(tasks.echo, 1)
            assert not tasks.echo.get_backend().results
        assert [result.args for result in tasks.echo.get_backend().results] == [[1]]
    with pytest.raises(hive.InvalidArgumentError, match="must be a task"):
        submit_on_commit(print)


def test_a_django_task_from_the_outbox_has_a_result(worker):
    call_command("migrate", verbosity=0)
    key = outbox.submit(tasks.double, 4)
    worker._override(outbox=outbox.database())
    with worker:
        handle = wait_for(lambda: outbox.find(key))
        assert handle.result(SECONDS) == tasks.double.get_result(handle.task_id).return_value == 8


@pytest.mark.usefixtures("hive_eager")
def test_eager_mode_runs_django_tasks_inside_the_transaction_of_a_test():
    with transaction.atomic():
        assert tasks.query.enqueue("SELECT 1").return_value == plain_query("SELECT 1")
    assert tasks.double.enqueue(2).return_value == 4
    assert [error.exception_class for error in tasks.fail_async.enqueue().errors] == [KeyError]


@pytest.mark.usefixtures("hive_eager")
@pytest.mark.parametrize("task", [plain_query, async_query])
def test_eager_tasks_see_the_uncommitted_rows_of_plain_and_async_tests(task):
    async def async_test():
        return await (await task.submit_async("SELECT * FROM uncommitted"))

    with transaction.atomic():
        connection.cursor().execute("CREATE TABLE uncommitted AS SELECT 7")
        assert task.submit("SELECT * FROM uncommitted").result() == async_to_sync(async_test)() == 7
        transaction.set_rollback(True)


@pytest.mark.usefixtures("hive_eager")
def test_an_eager_workflow_leaves_the_transaction_of_an_async_test_open():
    with transaction.atomic():
        assert async_to_sync(async_step_query.submit_async)("SELECT 1").result() == 1
        assert connection.connection.in_transaction


def test_calls_give_up_when_the_node_is_down(node):
    result = tasks.echo.enqueue()
    node.kill()
    impatient = tasks.echo.using(backend="impatient")
    with pytest.raises(hive.UnavailableError, match=r"(?s)0\.2 s.*may have been created"):
        impatient.enqueue()
    with pytest.raises(hive.UnavailableError):
        impatient.get_result(result.id)
    assert DEFAULT_TIMEOUT == 5
    hive.set_submit_timeout(0.1)
    timeouts.use_web_timeout()
    timeouts.use_worker_timeout()
    with pytest.raises(hive.UnavailableError, match=r"0\.1 s"):
        asyncio.run(tasks.echo.aenqueue())


def test_the_check_warns_without_a_hive_backend():
    assert checks.run_checks() == []
    with override_settings(TASKS={"default": {"BACKEND": DUMMY}}):
        assert [message.id for message in checks.run_checks()] == ["hive.W001"]


@pytest.mark.parametrize(
    ("options", "text"),
    [({"MAX_ATTEMPTS": 2}, "mean max_attempts"), ({"URL": ""}, "HIVE_URL"), ({"run_timeout": "x"}, "run_timeout")],
)
def test_bad_options_are_named(options, text):
    with pytest.raises(django.core.exceptions.ImproperlyConfigured, match=text):
        HiveBackend("default", {"OPTIONS": options})


@pytest.mark.parametrize("flag", ["--outbox=unknown", "--data-dir=data", "--slots=0", "no_such_module"])
def test_bad_flags_are_named(node, flag):
    with pytest.raises(CommandError, match=flag.lstrip("-").partition("=")[0]):
        call_command("hive_worker", flag)


def test_a_worker_does_not_fork_during_a_transaction(worker):
    worker._override(processes=1, start_method="fork", cgroup="none")
    with transaction.atomic(), pytest.raises(hive.FailedPreconditionError, match="transaction"):
        worker.start()
