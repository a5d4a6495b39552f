"""Runs each row of the guide for Celery on both systems, with real worker processes."""

import json
import os
import shutil
import signal
import subprocess
import sys
import time
import tomllib
from contextlib import ExitStack, contextmanager, suppress
from datetime import UTC, datetime, timedelta
from pathlib import Path

import celery
import django
import on_celery as old
import on_hive as new
import pytest
from celery.exceptions import ChordError, SoftTimeLimitExceeded, TimeLimitExceeded, WorkerLostError
from celery.schedules import crontab, schedule
from celery_guide import UNTESTED, options, rows
from django.conf import settings
from django.db import transaction
from hive_orchestration import (
    Hive,
    InvalidArgumentError,
    NotFoundError,
    TaskCanceledError,
    TaskFailedError,
    create_task,
    get_task,
    testing,
    wait_all,
)
from jobs import NOTES, await_notes, note, notes
from waiting_for import eventually, is_alive

SECONDS = 90
CELERY = "celery -A on_celery worker --without-mingle --without-gossip"
HIVE = "hive_orchestration worker on_hive"
redis = old.app.backend.client


def until(condition):
    return eventually(condition, "the condition holds", SECONDS)


def hivectl(command):
    return json.loads(subprocess.check_output(["hivectl", "-o", "json", *command.split()]))


@contextmanager
def running(command, **app_settings):
    environment = {**os.environ, "SETTINGS": json.dumps(app_settings)}
    with subprocess.Popen([sys.executable, "-m", *command.split()], env=environment, start_new_session=True) as process:
        try:
            yield process
        finally:
            process.terminate()
            try:
                process.wait(SECONDS)
            finally:
                with suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)


@pytest.fixture(autouse=True)
def fresh_notes():
    shutil.rmtree(NOTES, ignore_errors=True)
    NOTES.mkdir()


@pytest.fixture
def start():
    """Starts processes for the length of a test, and then drops the work that they have left."""
    with ExitStack() as stack:
        yield lambda command, **app_settings: stack.enter_context(running(command, **app_settings))
        note("release")
    redis.flushall()
    hivectl("task cancel --type shop.job")


@pytest.fixture(scope="class")
def one_process_each():
    NOTES.mkdir(exist_ok=True)
    with running(f"{CELERY} --concurrency 1"), running(f"{HIVE} --processes 1"):
        finish_both()
        yield


def finish_both():
    """Runs a task behind those that are queued."""
    assert old.plain.delay("last").get(SECONDS) == new.plain.submit("last").result(SECONDS) == "last!"


def celery_delays(submit):
    """The seconds before each retry of a task that always fails."""
    before = len(notes("celery.delay"))
    submit().get(SECONDS, propagate=False)
    return [int(delay) for delay in notes("celery.delay")[before:]]


def hive_delays(handle):
    """The seconds before each retry of a task that always fails. Does not wait them out."""
    while not handle.is_done():
        until(lambda: handle.status() in ("pending", "failed"))
        subprocess.run(["hivectl", "task", "move", handle.task_id, "--delay", "0s"], capture_output=True, check=False)
    command = f"hivectl -o json events tail --no-follow --name task.retry_scheduled --task {handle.task_id}"
    events = map(json.loads, subprocess.check_output(command.split()).splitlines())
    time_of = datetime.fromisoformat
    return [(time_of(one["task"]["due_at"]) - time_of(one["time_at"])).total_seconds() for one in events]


def test_every_row_has_a_test():
    assert not UNTESTED


@pytest.mark.usefixtures("one_process_each")
class TestTasks:
    @rows("@app.task,", "@app.task(name", "Task name", "f.delay(", "app.send_task", "f.AsyncResult", "result.id")
    def test_calls(self):
        assert (old.plain.name, new.plain.task_type) == ("on_celery.job", "shop.job")
        result = old.retried.AsyncResult(old.app.send_task("shop.retried", kwargs={"action": "a"}).id)
        handle = new.retried.handle(create_task("shop.retried", {"action": "a"}))
        assert result.get(SECONDS) == handle.result(SECONDS) == "a!"
        assert (result.ready(), result.state, handle.is_done(), handle.status()) == (True, "SUCCESS", True, "completed")

    @rows("app.send_task")
    def test_a_call_by_name_keeps_the_declared_retries_only_in_celery(self):
        assert celery_delays(lambda: old.app.send_task("shop.five_retries", ["OSError"])) == [180] * 5
        assert hive_delays(new.plain.handle(create_task("shop.five_retries", {"action": "OSError"}))) == [1, 2]

    @rows("before_task_publish")
    def test_the_submit_hook(self):
        assert old.sender.delay().get(SECONDS) == new.sender.submit().result(SECONDS) == "web"
        celery_delays(lambda: old.app.send_task(old.busy.name))
        hive_delays(new.busy.handle(create_task("shop.busy", {})))
        assert (len(notes("celery.submit")), len(notes("hive.submit"))) == (5, 1)

    @rows("task_id=key")
    def test_finding_a_task_by_a_key(self):
        for _ in range(2):
            old.plain.apply_async(["hold"], task_id="key")
            new.plain.with_options(unique="key").submit("hold")
        found = new.plain.find("key")
        note("release")
        finish_both()
        assert old.plain.AsyncResult("key").get(SECONDS) == found.result(SECONDS) == "hold!"
        assert (notes("celery").count("hold"), notes("hive").count("hold"), new.plain.find("key")) == (2, 1, None)

    @rows("Results", "An unknown task id")
    def test_stored_results(self):
        result, handle = old.plain.delay("a"), new.plain.submit("a")
        assert result.get(SECONDS) == handle.result(SECONDS)
        assert redis.ttl(f"celery-task-meta-{result.id}") == pytest.approx(86400, abs=SECONDS)
        defaults = tomllib.loads(subprocess.check_output([os.environ["HIVED"], "--print-config"], env={}, text=True))
        assert timedelta(milliseconds=defaults["tasks"]["retention_ms"]) == timedelta(days=7)
        assert get_task(handle.task_id).payload == {"action": "a"}
        with pytest.raises(NotImplementedError, match="No result backend"):
            celery.Celery(broker=old.URL, set_as_current=False).AsyncResult(result.id).get()
        assert old.plain.AsyncResult("unknown").state == "PENDING"
        with pytest.raises(NotFoundError):
            new.plain.handle("task-0008000099999").status()

    @rows("ignore_result")
    def test_dropped_results(self):
        short = dict.fromkeys(options("ignore_result")["retention"], "1s")
        result = old.plain.apply_async(["a"], ignore_result=True)
        failed, completed = new.once.with_options(retention=short).map(["OSError", "a"])
        finish_both()
        until(lambda: get_task(completed.task_id) is None)
        assert (notes("celery").count("a"), notes("hive").count("a")) == (1, 1)
        assert (old.plain.AsyncResult(result.id).state, failed.status()) == ("PENDING", "failed")

    @rows("Retries", "Number of runs", "Delay before a retry", "f.apply_async")
    def test_default_retries(self):
        assert celery_delays(lambda: old.plain.delay("OSError")) == []
        assert celery_delays(lambda: old.retried.delay("OSError")) == [180] * 3
        assert hive_delays(new.plain.submit("OSError")) == [1, 2, 4, 8, 16, 32, 60, 60, 60]
        assert len(hive_delays(new.plain.with_options(queue="mail").submit("OSError"))) == 9
        new.app.client.set_queue("brief", max_attempts=2)
        assert hive_delays(new.plain.with_options(queue="brief").submit("OSError")) == [1]
        with pytest.raises(WorkerLostError):
            old.plain.delay("crash").get(SECONDS)
        assert hive_delays(new.plain.with_options(max_attempts=2).submit("crash")) == [1]

    @rows("autoretry_for")
    @pytest.mark.parametrize("error", ["PermissionError", "KeyError"])
    def test_errors_that_are_not_retried(self, error):
        assert celery_delays(lambda: old.retried.delay(error)) == hive_delays(new.retried.submit(error)) == []

    @rows("max_retries", "default_retry_delay", "task_prerun", "task_failure")
    def test_fixed_delays_and_hooks(self):
        assert celery_delays(lambda: old.five_retries.delay("TimeoutError")) == [180] * 5
        assert hive_delays(new.five_retries.submit("TimeoutError")) == [180] * 5
        finish_both()
        for system in ("celery", "hive"):
            assert " ".join(["before", "after"] * 6) in " ".join(notes(f"{system}.around"))
            assert until(lambda system=system: notes(f"{system}.failure").count("TimeoutError('planned')")) == 1

    @rows("retry_backoff", "raise self.retry")
    def test_other_delays(self):
        assert celery_delays(old.busy.delay) == hive_delays(new.busy.submit()) == [30] * 3
        bounds = [min(2**retry, 600) for retry in range(12)]
        for delays in (celery_delays(lambda: old.growing.delay("OSError")), hive_delays(new.growing.submit("OSError"))):
            assert all(delay <= bound for delay, bound in zip(delays, bounds, strict=True))
            assert 60 < sum(delays) < sum(bounds)

    @rows("countdown")
    def test_later_starts(self):
        due = datetime.now(UTC) + timedelta(seconds=2)
        results = [old.plain.apply_async(["a"], **how) for how in ({"countdown": 2}, {"eta": due})]
        handles = [new.plain.with_options(**how).submit("a") for how in ({"delay": 2}, {"start_at": due})]
        assert [result.get(SECONDS) for result in results] == wait_all(handles, SECONDS)
        ends = [datetime.fromisoformat(handle.ended.finished_at) for handle in handles]
        assert min(*ends, *(result.date_done for result in results)) >= due - timedelta(milliseconds=1)

    @rows("expires")
    def test_expiry_counts_from_the_submit(self):
        result = old.plain.apply_async(["a"], countdown=2, expires=1)
        with pytest.raises(TaskFailedError):
            new.plain.with_options(delay=2, total_timeout=1).submit("a").result(SECONDS)
        until(lambda: result.state == "REVOKED")
        assert notes("celery") == notes("hive") == []
        assert new.plain.with_options(delay=6, queue_timeout=5).submit("a").result(SECONDS) == "a!"

    @rows("time_limit")
    def test_only_hive_retries_after_a_timeout(self):
        handle = new.retried.with_options(run_timeout=1, max_attempts=2).submit("hold")
        for option, error in (("soft_time_limit", SoftTimeLimitExceeded), ("time_limit", TimeLimitExceeded)):
            with pytest.raises(error):
                old.retried.apply_async(["hold"], **{option: 1}).get(SECONDS)
        assert (notes("celery.delay"), hive_delays(handle), handle.ended.reason) == ([], [1], "run_timeout")

    @rows("bind=True", "self.update_state", "celery inspect", "result.state", "result.revoke")
    def test_only_hive_stops_a_running_task_at_a_cancel(self):
        result, handle = old.halfway.delay(), new.halfway.submit()
        until(lambda: result.info == {"id": result.id} and handle.progress().message == handle.task_id)
        assert result.id in str(old.app.control.inspect(timeout=SECONDS, limit=1).active())
        assert handle.task_id in str(hivectl("task list --state running"))
        new.plain.submit("waiting").cancel()
        waiting = old.plain.delay("waiting")
        old.app.control.revoke([waiting.id, result.id], reply=True, limit=1, timeout=SECONDS)
        handle.cancel()
        with pytest.raises(TaskCanceledError):
            handle.result(SECONDS)
        note("release")
        finish_both()
        assert notes("celery") == notes("hive") == ["hold", "last"]
        assert old.plain.AsyncResult(result.id).state == "SUCCESS"
        assert not is_alive(notes("hive.pid")[0])

    @rows("rate_limit")
    def test_rate_limits(self):
        hivectl("limit set mail --rate 100/1m")
        for run in (
            lambda: celery.group(map(old.limited.s, "abcd"))().get(SECONDS),
            lambda: wait_all(new.limited.map("abcd"), SECONDS),
        ):
            began = time.monotonic()
            assert run() == ["a!", "b!", "c!", "d!"]
            assert time.monotonic() - began > 1.7

    @rows("f.delay_on_commit")
    def test_submits_at_a_commit(self):
        settings.configure(DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}})
        django.setup()
        from celery.contrib.django.task import DjangoTask
        from hive_orchestration.django import submit_on_commit

        for outcome in ("rollback", "commit"):
            with transaction.atomic():
                DjangoTask.delay_on_commit(old.plain, outcome)
                submit_on_commit(new.plain, outcome)
                transaction.set_rollback(outcome == "rollback")
        assert await_notes("celery") == await_notes("hive") == ["commit"]

    @rows("chain", "link_error")
    @pytest.mark.parametrize(("first", "runs"), [("a", ["a", "a!"]), ("KeyError", ["KeyError", "handler"])])
    def test_a_chain_with_an_error_handler(self, first, runs):
        result = (old.plain.s(first) | old.plain.s()).apply_async(link_error=old.plain.si("handler"))
        plan = new.app.plan("chain")
        last = plan.call(new.once, plan.call(new.once, first))
        plan.call(new.plain.with_options(**options("link_error")), "handler", needs=[last])
        if first == "a":
            assert plan.submit().result(SECONDS) == result.get(SECONDS) == "a!!"
        else:
            with pytest.raises(TaskFailedError, match="planned"):
                plan.submit().result(SECONDS)
        assert await_notes("celery", 2) == notes("hive") == runs

    @rows("group")
    def test_a_group_goes_on_after_a_failure(self):
        actions = ["KeyError", "a", "b"]
        celery.group(map(old.plain.s, actions))().get(SECONDS, propagate=False)
        with pytest.raises(TaskFailedError):
            wait_all(new.once.map(actions), SECONDS)
        assert notes("celery") == notes("hive") == actions
        with pytest.raises(TaskFailedError):
            new.once.with_options(items=actions).submit().result(SECONDS)
        assert notes("hive") == actions * 2

    @rows("chord")
    @pytest.mark.parametrize("actions", [[], ["a", "b"], ["KeyError", "a", "b", "c"]])
    def test_a_chord_runs_all_its_parts(self, actions):
        result = celery.chord([old.plain.s(action) for action in actions])(old.join.s())
        plan = new.app.plan("chord", **options("chord"))
        plan.call(new.join, [plan.call(new.once, action) for action in actions])
        if "KeyError" in actions:
            assert isinstance(result.get(SECONDS, propagate=False), ChordError)
            with pytest.raises(TaskFailedError, match="planned"):
                plan.submit().result(SECONDS)
        else:
            assert result.get(SECONDS) == plan.submit().result(SECONDS)
        assert notes("celery") == notes("hive")

    @rows("self.replace")
    def test_delegating_needs_no_second_slot(self):
        assert old.delegate.delay().get(SECONDS) == new.delegate.submit().result(SECONDS) == "inner!"


@rows("task_always_eager")
def test_eager_mode(monkeypatch):
    monkeypatch.setitem(old.app.conf, "task_always_eager", True)
    with testing.eager():
        assert old.plain.delay("a").get() == new.plain.submit("a").result() == "a!"
        assert (old.plain.delay("OSError").state, new.plain.submit("OSError").status()) == ("FAILURE", "failed")


@rows("A start time without")
@pytest.mark.parametrize("zone", [None, "America/New_York"])
def test_a_start_time_without_a_zone(start, zone):
    start(f"{CELERY} --concurrency 1", timezone=zone)
    sender = celery.Celery(broker=old.URL, set_as_current=False)
    sender.conf.timezone = zone
    sender.send_task(old.plain.name, ["a"], eta=datetime(2100, 1, 1))
    inspect = old.app.control.inspect(limit=1)
    (task,) = until(lambda: next(iter((inspect.scheduled() or {}).values()), None))
    assert datetime.fromisoformat(task["eta"]) == datetime(2100, 1, 1, tzinfo=UTC)
    with pytest.raises(InvalidArgumentError, match="time zone"):
        new.plain.with_options(start_at=datetime(2100, 1, 1)).submit("a")


@rows("Priority", "-Q mail", "f.apply_async")
def test_priorities_in_a_chosen_queue(start):
    for priority, queue in ((3, "other"), (3, "mail"), (9, "mail"), (0, "mail")):
        old.plain.apply_async([f"{queue} {priority}"], priority=priority, queue=queue)
        new.plain.with_options(priority=priority, queue=queue).submit(f"{queue} {priority}")
    start(f"{CELERY} --concurrency 1 -Q mail")
    start(HIVE, queues=["mail"])
    assert await_notes("celery", 3) == await_notes("hive", 3)[::-1] == ["mail 0", "mail 3", "mail 9"]


@rows("celery -A", "Concurrency", "Queues that a worker", "Shutdown")
def test_default_workers(start):
    old.plain.apply_async(["unserved"], queue="mail")
    result, handle = old.plain.delay("hold"), new.plain.with_options(queue="mail").submit("hold")
    new.plain.with_options(queue="mail").submit("no slot")
    old_worker, new_worker = start(CELERY), start(HIVE)
    await_notes("celery")
    (pid,) = await_notes("hive.pid")  # the command runs its worker in one child process
    assert f"\nPPid:\t{new_worker.pid}\n" in Path(f"/proc/{pid}/status").read_text()
    began = time.monotonic()
    old_worker.terminate()
    new_worker.terminate()
    until(lambda: handle.status() == "queued")
    assert time.monotonic() - began >= 30
    note("release")
    assert result.get(SECONDS) == "hold!"
    assert notes("celery") == notes("hive") == ["hold"]
    assert len(notes("celery.start")) == os.cpu_count()


@rows("Acknowledgement")
def test_only_hive_keeps_the_task_of_a_killed_worker(start):
    result, handle = old.plain.delay("hold"), new.once.submit("hold")
    workers = [start(f"{CELERY} --concurrency 1"), start(HIVE)]
    until(lambda: notes("celery") and notes("hive") and not redis.hlen("unacked"))
    for worker in workers:
        os.killpg(worker.pid, signal.SIGKILL)
    note("release")
    start(HIVE)
    assert handle.result(SECONDS) == "hold!"
    assert (result.state, redis.llen("celery"), redis.hlen("unacked")) == ("PENDING", 0, 0)


@rows("--concurrency 8 with prefork", "--concurrency 8 with threads")
@pytest.mark.parametrize(("pool", "flag", "processes"), [("prefork", "--processes", 2), ("threads", "--slots", 1)])
def test_pools(start, pool, flag, processes):
    start(f"{CELERY} --pool {pool} --concurrency 2")
    start(f"{HIVE} {flag} 2")
    for _ in range(2):
        old.plain.delay("hold")
        new.plain.submit("hold")
    assert len(set(await_notes("celery.pid", 2))) == len(set(await_notes("hive.pid", 2))) == processes


@rows("worker_max_tasks", "worker_max_memory", "worker_process_init")
@pytest.mark.parametrize(
    ("old_settings", "new_settings"),
    [
        ({"worker_max_tasks_per_child": 1}, {"tasks_per_process_max": 1}),
        ({"worker_max_memory_per_child": 2**10}, {"process_memory_max": 2**20}),
    ],
)
def test_children_are_replaced(start, old_settings, new_settings):
    start(f"{CELERY} --concurrency 1", **old_settings)
    start(HIVE, processes=1, **new_settings)
    finish_both()
    finish_both()
    for system in ("celery", "hive"):
        assert notes(f"{system}.pid") == notes(f"{system}.start")[:2]


@rows("beat_schedule")
def test_only_beat_lets_runs_overlap(start):
    start(f"{CELERY} --concurrency 2")
    start("celery -A on_celery beat", beat_schedule={"a": {"task": old.plain.name, "schedule": 1, "args": ["hold"]}})
    app = Hive("periodic", slots=2)
    app.task(every=1, schedule={"arguments": {"action": "hold"}})(new.job)
    with app:
        await_notes("hive")
        await_notes("celery", 2)
        until(lambda: subprocess.check_output(["hivectl", "events", "tail", "--no-follow", "--name=schedule.skipped"]))
        runs = notes("hive")
        app.client.delete_schedule("periodic.job")
        note("release")
    assert runs == ["hold"]


@rows("beat_schedule", "timezone")
def test_the_times_of_schedules():
    beat = celery.Celery(broker=old.URL, set_as_current=False)
    beat.conf.timezone = "Asia/Kolkata"
    now = beat.now()

    def in_celery(kind, *fields, **named):
        return now + kind(*fields, **named, app=beat, nowfun=lambda: now).remaining_estimate(now)

    def in_hive(**times):
        new.app.client.set_schedule("times", "unserved", **times)
        upcoming = hivectl("schedule show times")["next"]
        return [datetime.fromisoformat(one["local"]) for one in upcoming]

    assert in_celery(crontab, 0, 3) == in_hive(cron="0 3 * * *", time_zone="Asia/Kolkata")[0]
    assert in_celery(crontab, 0, 3) != in_hive(cron="0 3 * * *")[0]
    assert in_celery(schedule, 600) == now + timedelta(seconds=600)
    assert in_hive(every=600)[0].timestamp() % 600 == 0
    assert f"{in_celery(crontab, 0, 3, day_of_month=13, day_of_week='fri'):%a %d}" == "Fri 13"
    assert {one.day for one in in_hive(cron="0 3 13 * FRI")} != {13}
