"""The figures of task types, from real nodes, over HTTP and in hivectl top."""

import json
import re
import time
from contextlib import closing
from datetime import datetime, timedelta

import pytest
from api_document import Connection
from cluster import Cluster
from journal_session import Session, entry_key
from programs import hivectl
from unprefixed import new_app
from waiting_for import eventually

from hive_orchestration.testing import Server

# A Session sends no heartbeats.
SETTINGS = {"HIVE_WORKERS_GRACE_MS": "120000"}
LONG_BACKOFF = {"backoff_initial_ms": 3_600_000, "backoff_max_ms": 3_600_000}
COUNTS = ("started", "attempts_ended", "attempts_failed", "completed")


@pytest.fixture(scope="module")
def node():
    with Server(environment=SETTINGS) as server:
        yield server


@pytest.fixture
def api(node):
    with closing(Connection(node.url)) as connection:
        yield connection


def counts(figures):
    return tuple(figures[name] for name in COUNTS)


def stats_of(node, task_type, expected):
    """The type's figures, once its current period has the expected counts. They follow the responses."""
    with closing(Connection(node.url)) as api:

        def read():
            return api.ask("GetTypeStats", type=task_type)["types"]

        eventually(lambda: [counts(one["current"]) for one in read()] == [expected], f"{task_type} counts {expected}")
        return read()[0]


def deploy_a_bug(node):
    """Two tasks complete on version v1. Then five fail on v2, and wait for a retry."""
    with closing(Connection(node.url)) as api:
        for version, count, report in (("v1", 2, {"completed": {}}), ("v2", 5, {"failed": {"is_retryable": True}})):
            worker = Session(api, "mail", name=version, version=version, journal_level=23, queues=[version])
            for _ in range(count):
                worker.begin(queue=version, retry=LONG_BACKOFF)
                worker.report(**report)


def check_the_bug_shows(node):
    stats = stats_of(node, "mail", (5, 5, 5, 0))
    assert counts(stats["previous"]) == (2, 2, 0, 2)
    assert (stats["since_version"], stats["retrying"], stats["is_failing"]) == ("v2", 5, True)
    assert [mark["version"] for mark in stats["versions"]] == ["v1", "v2"]
    assert sum(point["started"] for point in stats["series"]) == 7


def check_own_history(member):
    """hivectl top asks the member itself, even if it is a follower."""

    def shown():
        facts = json.loads(hivectl(member, "top", "-o", "json"))
        assert facts["status"]["data_dir"] == str(member.folder / "data")
        return [(counts(one["previous"]), counts(one["current"])) for one in facts["type_stats"]["types"]]

    eventually(lambda: shown() == [((2, 2, 0, 2), (5, 5, 5, 0))], "the member has counted each attempt once")


def test_a_bad_deployment_shows_in_the_api_and_in_top_and_after_a_restart():
    with Server(environment=SETTINGS) as node:
        deploy_a_bug(node)
        check_the_bug_shows(node)
        row = r"mail +\d+/\w+ +100% .* - +-  FAILING  5 retrying  failed .+ ago  \(last .+\)"
        assert re.search(rf"\n{row}\n  on v1 .* 0% ", hivectl(node, "top"))
        node.stop()
        check_the_bug_shows(node.start())


def test_the_items_of_an_array_count_but_not_the_array_or_its_plan(node, api):
    step = {"name": "each", "task": {"type": "item", "fan_out": {"items": [1, 2]}}}
    plan = api.ask("CreatePlan", {"document": {"steps": [step]}})["plan_id"]
    worker = Session(api, "item")
    for outcome in ("completed", "failed"):
        worker.claim()
        worker.report(**{outcome: {}})
    assert api.ask("GetPlanStatus", plan_id=plan, wait="30s")["plan"]["status"]["state"] == "failed"
    assert stats_of(node, "item", (2, 2, 1, 1))["versions"] == []
    events = api.ask("ReadEvents", plan_ids=plan, names="task.*")["events"]
    assert sum("ran_ms" in event["task"] for event in events) == 2


def test_each_waking_of_a_workflow_is_an_attempt_and_parking_is_a_failure(node, api):
    worker = Session(api, "flow", journal_level=23)
    task = worker.begin()
    worker.report(restarted={})
    worker.claim()
    worker.report(suspended={"awaited": [entry_key("signal", "go")]})
    api.ask("SignalTask", {}, task_id=task, name="go")
    worker.claim()
    worker.report(parked={"message": "a bug"})
    worker.claim()
    worker.report(completed={})
    assert not stats_of(node, "flow", (4, 4, 1, 1))["is_failing"]


def test_a_workflow_whose_step_needs_three_tries_is_failing(node, api):
    worker = Session(api, "flaky", journal_level=23)
    step = entry_key("step", "charge")
    for _ in range(3):
        worker.begin()
        for number in (1, 2):
            worker.record(step, step={"outcome": "failed", "is_retryable": True, "try_number": number})
        worker.record(step, step={"outcome": "completed", "try_number": 3})
        worker.record(entry_key("step", "caught"), step={"outcome": "failed"})
        worker.report(completed={})
    assert stats_of(node, "flaky", (3, 9, 6, 3))["is_failing"]


def test_a_run_is_found_by_the_error_of_a_step_that_is_retried(node, api):
    worker = Session(api, "order", journal_level=23)
    step = entry_key("step", "charge")
    task = worker.begin()
    worker.record(step, step={"outcome": "failed", "is_retryable": True, "message": "PSP is down " + "x" * 300})

    def groups(**fields):
        return api.ask("ListTasks", type="order", with_error_groups="true", **fields).get("error_groups", [])

    (group,) = groups(with_retried="true")
    assert (group["message"][:11], group["retrying"]) == ("PSP is down", 1)
    assert groups() == []
    worker.record(step, step={"outcome": "completed", "try_number": 2})
    worker.report(completed={})
    assert [(one["id"], one["recovered"]) for one in groups(with_retried="true")] == [(group["id"], 1)]
    by_group = {"error_group": group["id"], "with_retried": "true"}
    for fields in ({"error_contains": "psp"}, {"min_failures": 1}, by_group):
        (found,) = api.ask("ListTasks", type="order", **fields)["tasks"]
        assert found["id"] == task
        assert len(found["status"]["failed_try"]["text"].encode()) <= 256


def suspend_for_a_retry(worker):
    step = entry_key("step", "charge")
    worker.record(step, step={"outcome": "failed", "is_retryable": True, "retry_after_ms": 3_600_000})
    worker.report(suspended={"awaited": [step]})


def test_an_attempt_that_suspends_for_the_retry_of_a_step_is_no_success(node, api):
    worker = Session(api, "seal", journal_level=23)
    worker.begin()
    suspend_for_a_retry(worker)
    worker.begin()
    stats_of(node, "seal", (2, 1, 1, 0))
    step = entry_key("step", "charge")
    worker.record(step, step={"outcome": "failed", "is_retryable": True})
    worker.record(step, step={"outcome": "completed", "try_number": 2})
    worker.report(suspended={"awaited": [entry_key("signal", "go")]})
    stats_of(node, "seal", (2, 3, 2, 0))


def test_a_move_to_now_ends_the_backoff_of_a_step_but_no_sleep(node, api):
    worker = Session(api, "hurried", journal_level=23)
    task = worker.begin()
    suspend_for_a_retry(worker)
    assert "moved" in hivectl(node, "task", "move", task, "--delay", "1h")
    assert api.ask("GetTasks", task_id=task)["status"]["reason"] == "suspended"
    assert "moved" in hivectl(node, "task", "move", task, "--delay", "0s")
    assert worker.claim()["task_id"] == task
    sleep = entry_key("sleep", "rest")
    worker.record(sleep, wait={"duration_ms": 3_600_000})
    worker.report(suspended={"awaited": [sleep]})
    assert "moved" in hivectl(node, "task", "move", task, "--delay", "0s")
    assert api.ask("GetTasks", task_id=task)["status"]["reason"] == "suspended"


def test_an_error_group_begins_with_the_first_attempt_that_had_its_error(node, api):
    worker = Session(api, "hook")
    task = worker.begin(retry={"max_attempts": 4, **LONG_BACKOFF})
    for message in ("no such host", "unavailable"):
        worker.report(failed={"is_retryable": True, "message": message})
        hivectl(node, "task", "move", task, "--delay", "0s")
        worker.claim()
    worker.report(failed={"is_retryable": True, "message": "unavailable"})
    found = api.ask("ListTasks", type="hook", with_error_groups="true", with_retried="true")
    (group,) = found["error_groups"]
    attempts = found["tasks"][0]["status"]["past_attempts"]
    assert [group["first_at"], group["last_at"]] == [one["ended_at"] for one in attempts[1:]]


def test_runs_in_the_backoff_of_a_step_are_retrying_and_one_move_runs_them(node, api):
    worker = Session(api, "ship", journal_level=23)
    api.ask("CreateTasks", {"type": "ship"})
    api.ask("CreatePlan", {"document": {"steps": [{"name": "ship", "task": {"type": "ship"}}]}})
    for _ in range(2):
        worker.claim()
        suspend_for_a_retry(worker)
    worker.begin()
    worker.report(suspended={"awaited": [entry_key("signal", "go")]})
    assert stats_of(node, "ship", (3, 3, 2, 0))["retrying"] == 2
    assert api.ask("Check", {})["violations"] == []
    listed = api.ask("ListTasks", type="ship", reasons="retry_backoff")["tasks"]
    assert [one["status"]["is_retrying"] for one in listed] == [True, True]
    api.ask("CloseSession", session_id=worker.id)
    assert "2 moved" in hivectl(node, "task", "move", "--type", "ship", "--reason", "retry_backoff", "--delay", "0s")
    assert stats_of(node, "ship", (3, 3, 2, 0))["retrying"] == 0
    assert len(api.ask("ListTasks", type="ship", states="queued")["tasks"]) == 2


def test_the_error_of_a_step_keeps_its_first_time_and_one_task_does_not_mark_its_type(node, api):
    worker = Session(api, "sync", journal_level=23)
    worker.begin(retry={"max_attempts": 20})
    first_times = set()
    for number in range(1, 6):
        for name in ("read", "write"):
            failed = {"outcome": "failed", "is_retryable": True, "try_number": number, "message": f"cannot {name}"}
            worker.record(entry_key("step", name), step=failed)
        (group,) = api.ask("ListTasks", type="sync", with_error_groups="true", with_retried="true")["error_groups"]
        first_times.add(group["first_at"])
    assert len(first_times) == 1
    assert not stats_of(node, "sync", (1, 10, 10, 0))["is_failing"]


def test_an_error_keeps_its_group_and_first_time_after_a_retry_by_hand(node, api):
    worker = Session(api, "bill")
    task = worker.begin()
    traceback = 'Traceback (most recent call last):\n  File "bill.py", line 3, in send\nKeyError: 1\n'
    failure = {"failed": {"message": "no rate", "error": {"type": "KeyError", "traceback": traceback}}}

    def groups():
        found = api.ask("ListTasks", type="bill", with_error_groups="true", with_retried="true")["error_groups"]
        return [(one["id"], one["first_at"]) for one in found]

    worker.report(**failure)
    (first,) = groups()
    for outcome in (failure, {"completed": {}}):
        hivectl(node, "task", "retry", task)
        worker.claim()
        worker.report(**outcome)
        assert groups() == [first]


def test_no_uuid_splits_an_error_group(api):
    worker = Session(api, "names")
    for start in ("550e8400-e29b", "550e8400-badb", "DEADBEEF-AAAA", "12345678-1234"):
        worker.begin()
        worker.report(failed={"message": f"error {start}-41d4-a716-446655440000 is unknown"})
    assert [one["count"] for one in api.ask("ListTasks", type="names", with_error_groups="true")["error_groups"]] == [4]


def test_a_bulk_change_and_its_dry_run_count_the_items_of_an_array(node, api):
    worker = Session(api, "rows")
    array = api.ask("CreateTasks", {"type": "rows", "fan_out": {"items": [1, 2, 3, 4], "max_failures": 2}})["task_id"]
    for outcome in ("completed", "failed", "failed", "failed"):
        worker.claim()
        worker.report(**{outcome: {}})
    api.ask("CloseSession", session_id=worker.id)
    assert api.ask("GetTasks", task_id=array, wait="30s")["status"]["state"] == "failed"
    tried = json.loads(hivectl(node, "task", "retry", "--type", "rows", "--dry-run", "-o", "json"))
    assert tried["advice"] == ["this also affects 3 array items"]
    for action, items in ((["retry"], 3), (["move", "--to-queue", "other"], 3), (["cancel"], 3), (["purge"], 4)):
        for mode in (["--dry-run"], []):
            change = json.loads(hivectl(node, "task", *action, "--type", "rows", *mode, "-o", "json"))
            assert (change["changed"], change["changed_items"]) == (1, items)
        if action == ["cancel"]:
            assert api.ask("GetTasks", task_id=array, wait="30s")["status"]["state"] == "canceled"


def test_a_short_attempt_has_the_run_time_that_its_worker_measured(node, api):
    app = new_app(url=node.url, slots=1)

    @app.task("brief", prefix=False)
    def brief():
        end = time.monotonic() + 0.003
        while time.monotonic() < end:
            pass

    node.client.create_tasks([{"task_type": "brief"}] * 20)
    with app:
        assert stats_of(node, "brief", (20, 20, 0, 20))["current"]["run_p50_ms"] >= 3
    assert min(one["status"]["ran_ms"] for one in api.ask("ListTasks", type="brief")["tasks"]) >= 3


def test_a_reported_run_time_cannot_exceed_the_lease(api):
    worker = Session(api, "boast")
    task = worker.begin()
    worker.report(completed={}, ran_ms=10**15)
    status = api.ask("GetTasks", task_id=task)["status"]
    leased, finished = (datetime.fromisoformat(status[name].rstrip("Z")) for name in ("leased_at", "finished_at"))
    assert timedelta(milliseconds=status["ran_ms"]) == finished - leased


@pytest.mark.long
def test_an_attempt_that_hangs_marks_its_type_until_it_ends(node, api):
    worker = Session(api, "stuck")
    for _ in range(5):
        worker.begin()
        worker.report(completed={})
    worker.begin()
    worker.report(started={})
    eventually(lambda: stats_of(node, "stuck", (6, 5, 0, 5))["hanging"] == 1, "the attempt hangs")
    assert re.search(r"\nstuck .* 1 HANGING for up to \d", hivectl(node, "top"))
    worker.report(completed={})
    assert stats_of(node, "stuck", (6, 6, 0, 6))["hanging"] == 0


def test_top_lists_the_tasks_that_fit_no_worker(node, api):
    task = api.ask("CreateTasks", {"type": "orphan", "queue": "night"})["task_id"]
    assert re.search(rf" 1  orphan +in queue night  \(hivectl task explain {task}\)", hivectl(node, "top"))


def test_top_asks_for_the_given_period(node, api):
    Session(api, "long").begin()
    stats_of(node, "long", (1, 0, 0, 0))
    stats = json.loads(hivectl(node, "top", "--period", "12h", "-o", "json"))["type_stats"]
    begin, now = (datetime.fromisoformat(at[:19]) for at in (stats["types"][0]["current"]["begin_at"], stats["now_at"]))
    assert now - begin >= timedelta(hours=12)


def test_each_round_of_a_step_is_an_attempt(node, api):
    repeat = {"until": "false", "max_rounds": 2, "every_ms": 3_600_000}
    api.ask("CreatePlan", {"document": {"steps": [{"name": "poll", "task": {"type": "poll"}, "repeat": repeat}]}})
    worker = Session(api, "poll")
    worker.claim()
    worker.report(completed={})
    assert stats_of(node, "poll", (1, 1, 0, 0))["retrying"] == 0


def test_a_run_timeout_fails_an_attempt_and_a_queue_timeout_does_not(node, api):
    unclaimed = api.ask("CreateTasks", {"type": "slow", "timeouts": {"queue_ms": 1}})["task_id"]
    assert api.ask("GetTasks", task_id=unclaimed, wait="30s")["status"]["state"] == "failed"
    worker = Session(api, "slow")
    worker.begin(timeouts={"run_ms": 600_000}, retry=LONG_BACKOFF)
    worker.report(failed={"is_time_over": True})
    assert stats_of(node, "slow", (1, 1, 1, 0))["retrying"] == 1


def test_a_period_out_of_range_is_refused(node, api):
    for period in (-1, 59_999, 43_200_001):
        assert api.ask("GetTypeStats", period_ms=period, status=400)["field"] == "period_ms"
    for period in ("0", "59s", "13h"):
        assert "--period must be from 1m to 12h" in hivectl(node, "top", "--period", period)


def test_a_caller_with_a_scope_is_refused(api):
    secret = api.ask("CreateToken", {"name": "team", "role": "reader", "queues": ["team"]})["secret"]
    assert "scope" in api.ask("GetTypeStats", headers={"Authorization": f"Bearer {secret}"}, status=403)["detail"]


@pytest.mark.long
def test_every_member_has_the_history_after_a_restart_and_a_failover():
    with Cluster(SETTINGS) as cluster:
        deploy_a_bug(cluster.leader())
        first = cluster.leader()
        others = [member for member in cluster.nodes if member is not first]
        for member in cluster.nodes:
            check_own_history(member)
            assert re.search(r"\nslots .*( of 2|known only to the leader) ", hivectl(member, "top"))
        others[0].stop()
        check_own_history(others[0].start())
        first.kill()
        for member in others:
            check_the_bug_shows(member)
            check_own_history(member)
