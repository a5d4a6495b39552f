"""Parked runs and kept limits, as HTTP workers and hivectl see them."""

from contextlib import closing

import outgoing_peers
import pytest
from api_document import Connection
from journal_session import Session, entry_key
from waiting_for import eventually

from hive_orchestration.testing import Server

BUG = {"message": "KeyError: 'id'", "error": {"type": "KeyError"}}


@pytest.fixture
def node():
    with Server(["--set", "workers.grace_ms=120000"]) as server:
        yield server


@pytest.fixture
def api(node):
    with closing(Connection(node.url)) as connection:
        yield connection


def hivectl(node, *arguments):
    done = outgoing_peers.hivectl(node, *arguments)
    assert done.returncode == 0, done.stderr
    return done.stdout


def test_hivectl_and_the_metrics_show_a_parked_run_until_it_is_fixed(node, api):
    worker = Session(api, "order")
    task = worker.begin()
    worker.record(entry_key("step", "charge"), step={"outcome": "completed", "value": 1})
    hivectl(node, "hold", "create", "--type", "order")  # or the next attempt could begin before the move
    assert worker.report(parked=BUG)["state"] == "scheduled"
    hivectl(node, "task", "move", task, "--delay", "1h")
    hivectl(node, "hold", "release", "type:order")
    assert "1 task  (hivectl task list --parked)" in hivectl(node, "status")
    assert "\nhive_tasks_parked 1" in outgoing_peers.metrics(node)
    for command in (["task", "list", "--parked"], ["task", "get", task], ["task", "explain", task]):
        shown = hivectl(node, *command)
        assert task in shown
        assert "KeyError: 'id'" in shown
    assert "task.parked" in hivectl(node, "events", "tail", "--name", "task.parked", "--no-follow")

    assert "1 retried" in hivectl(node, "task", "retry", "--parked")
    assert worker.claim()["task_id"] == task
    worker.report(completed={})
    assert task not in hivectl(node, "task", "list", "--parked")
    assert "parked" not in hivectl(node, "status")


@pytest.mark.long
def test_hivectl_names_the_workflow_that_keeps_a_limit(node, api):
    hivectl(node, "limit", "set", "account", "--max-running", "1")
    workflows = [{"type": "order", "keeps_limits": True}]
    worker = Session(api, "order", journal_level=23, workflows=workflows)
    first = worker.begin(limits=[{"name": "account"}])
    worker.report(suspended={"awaited": [entry_key("signal", "go")]})
    second = hivectl(node, "task", "create", "--type", "order", "--limit", "account").split()[0]
    assert f"{first} (kept)" in hivectl(node, "limit", "show", "account")
    assert f"Workflow {first} has kept it" in hivectl(node, "task", "explain", second)
    assert "account since" in hivectl(node, "task", "get", first)
    hivectl(node, "task", "signal", first, "go")
    assert worker.claim()["task_id"] == first
    worker.report(completed={})
    assert worker.claim()["task_id"] == second


def test_the_metrics_count_lost_work_and_runs_that_need_an_operator(node, api):
    workflows = [{"type": "order", "is_structured": True, "is_guarded": True}]
    worker = Session(api, "order", journal_level=23, workflows=workflows)
    task = worker.begin()
    worker.record(entry_key("approval", "ship"), wait={"prompt": "Ship?"})
    assert hivectl(node, "task", "wait", task, "--asks", "ship") == f"{task}  asks for approval ship#1@1: Ship?\n"
    worker.record(entry_key("step", "state"), step={"outcome": "completed", "dropped_message": "sold out"})
    worker.record(entry_key("step", "refund"), undo={}, is_shielded=True, step={"outcome": "failed"})
    worker.report(failed={"message": "the process has died"})
    names = ("cleanups_failed_total", "entity_messages_dropped_total", "tasks_with_lost_work", "tasks_stalled")
    eventually(lambda: all(f"\nhive_{name} 1" in outgoing_peers.metrics(node) for name in names), "the metrics")


OUTAGE = {"message": "503", "is_retryable": True, "error": {"type": "ConnectionError"}, "retry_after_ms": 3_600_000}


def call_failing_child(parents, children, **spec):
    """Starts a run that awaits a persistent child, whose first attempt fails. Returns the run and the child."""
    run = parents.begin()
    call = {"task": {"type": children.type, **spec}, "is_persistent": True}
    child = parents.record(entry_key("call", "charge"), call=call)["entry"]["child_task_id"]
    parents.report(suspended={"awaited": [entry_key("call", "charge")]})
    assert children.claim()["task_id"] == child
    children.report(failed=OUTAGE)
    return run, child


def test_runs_behind_one_outage_are_one_failure_and_are_retried_together(node, api):
    parents, children = Session(api, "order", journal_level=23), Session(api, "charge", journal_level=23)
    calls = []
    for _ in range(3):
        calls.append(call_failing_child(parents, children, retry={"fallback_attempts": 1}))
        assert parents.claim()["task_id"] == calls[-1][0]  # it is woken, in case a sibling has failed
        parents.report(suspended={"awaited": [entry_key("call", "charge")]})
    (line,) = hivectl(node, "task", "failures").splitlines()[1:]
    assert "3 (3 retrying" in line
    assert line.endswith("503")
    hivectl(node, "task", "failures", "--retry", line.split()[0])
    for _, child in calls:
        assert children.claim()["task_id"] == child
        children.report(completed={})
    assert "order" not in hivectl(node, "task", "failures")


@pytest.mark.parametrize("chooser", ["program", "queue"])
def test_a_persistent_child_ends_at_attempts_that_somebody_has_chosen(node, api, chooser):
    parents, children = Session(api, "order", journal_level=23), Session(api, "charge", journal_level=23)
    retry = {"fallback_attempts": 1}
    if chooser == "queue":
        hivectl(node, "queue", "update", "default", "--max-attempts", "1")
    else:
        retry["max_attempts"] = 1
    call_failing_child(parents, children, retry=retry)
    assert parents.claim()["journal"]["entries"][0]["outcome"] == "failed"


def test_hivectl_shows_a_step_that_waits_for_an_operator_but_no_arguments_are_stored(node, api):
    worker = Session(api, "order", journal_level=23)
    task, mail = worker.begin(), entry_key("step", "mail")
    worker.record(mail, open={}, arguments={"to": "ann"})
    timeout = {"outcome": "failed", "is_retryable": True, "is_persistent": True, "has_timed_out": True}
    for number in range(1, 11):
        worker.record(mail, step={**timeout, "try_number": number})
    worker.report(suspended={"awaited": [mail]})
    for command in (["journal", task], ["get", task], ["explain", task], ["list", "--parked"]):
        shown = hivectl(node, "task", *command)
        assert "needs an operator" in shown
        assert "9999-" not in shown
    assert '"ann"' not in hivectl(node, "task", "journal", task)
    hivectl(node, "task", "retry", task)
    assert "arguments" not in worker.claim()["journal"]["entries"][0]
