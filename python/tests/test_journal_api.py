"""The journal's HTTP protocol, as a worker in another language would speak it, and hivectl's commands for it."""

import json
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import outgoing_peers
import pytest
from api_document import Connection
from journal_session import Session, entry_key

from hive_orchestration.testing import Server


@pytest.fixture(scope="module")
def node():
    with Server(["--set", "workers.grace_ms=120000"]) as server:
        yield server


@pytest.fixture
def api(node):
    with closing(Connection(node.url)) as connection:
        yield connection


def hivectl(node, *arguments, status=0):
    done = outgoing_peers.hivectl(node, *arguments)
    assert done.returncode == status, done.stderr
    return done.stdout + done.stderr


def test_a_function_records_waits_and_calls_over_http(api):
    worker = Session(api, "order")
    task = worker.begin()
    step = worker.record(entry_key("step", "charge"), step={"outcome": "completed", "value": {"cents": 1250}})["entry"]
    assert (step["number"], step["value"]) == (1, {"cents": 1250})
    child = worker.record(entry_key("call", "ship"), call={"task": {"type": "ship"}})["entry"]["child_task_id"]
    plan = {"steps": [{"name": "nothing", "task": {}}]}
    assert worker.record(entry_key("call", "plan"), call={"plan": plan})["entry"]["outcome"] == "completed"
    refused = worker.record(entry_key("call", "bad"), call={"task": {"type": ""}})["entry"]
    assert refused["outcome"] == "failed"
    assert "call.task.type" in refused["message"]
    worker.report(suspended={"awaited": [entry_key("call", "ship"), entry_key("signal", "packed")], "needs_all": True})
    assert api.ask("GetTasks", task_id=task)["status"]["reason"] == "suspended"
    api.ask("SignalTask", {"value": ["box", 1]}, task_id=task, name="packed")
    api.ask("UpdateTaskStatuses", {"state": "running"}, task_id=child)
    api.ask("UpdateTaskStatuses", {"state": "completed", "result": "sent"}, task_id=child)
    entries = worker.claim()["journal"]["entries"]
    assert [(one["key"]["name"], one["value"]) for one in entries[3:]] == [("packed", ["box", 1]), ("ship", "sent")]
    assert api.ask("Check")["violations"] == []


def test_a_read_of_the_journal_waits_for_the_next_entry(api):
    worker = Session(api, "nap")
    task = worker.begin()
    worker.record(entry_key("sleep", "nap"), wait={"duration_ms": 200})
    page = api.ask("GetJournal", task_id=task, wait_ms=1000)["journal"]
    assert [one["outcome"] for one in page["entries"]] == ["completed"]
    assert api.ask("GetJournal", task_id=task, after=1, wait_ms=20)["journal"]["entries"] == []
    assert api.ask("GetJournal", task_id=task, wait_ms=1001, status=400)["field"] == "wait_ms"


def test_hivectl_shows_signals_approves_cancels_and_reruns(node, api):
    worker = Session(api, "release")
    task = worker.begin(unique={"key": "release-1"})
    worker.record(entry_key("step", "build"), step={"outcome": "completed", "value": "v1"})
    worker.record(entry_key("approval", "ship"), wait={"prompt": "Ship v1?"})
    child = worker.record(entry_key("call", "notify"), call={"task": {"type": "notify"}})["entry"]["child_task_id"]
    worker.report(suspended={"awaited": [entry_key("approval", "ship")]})
    assert "Ship v1?" in hivectl(node, "task", "explain", task)
    assert task in hivectl(node, "task", "list", "--needs-approval")
    children = json.loads(hivectl(node, "-o", "json", "task", "list", "--parent", task))["tasks"]
    assert [one["id"] for one in children] == [child]
    assert f"entries: 3, open: 2, open approvals: 1  (hivectl task journal {task})" in hivectl(
        node, "task", "get", task
    )
    assert f"{task}, call notify" in hivectl(node, "task", "get", child)
    assert "journal" not in hivectl(node, "task", "get", child)

    assert "steer sent" in hivectl(node, "task", "signal", task, "steer", '"left"', "--idempotency-key", "k")
    again = hivectl(node, "task", "signal", "--by-unique-key", "release-1", "steer", "--idempotency-key", "k")
    assert "already" in again
    assert "not valid JSON" in hivectl(node, "task", "signal", task, "steer", "left", status=11)
    answer = ["task", "approve", task, "--reject", "--message", "not yet", "--data", "[1]", "--as", "the release team"]
    assert "ship rejected" in hivectl(node, *answer)
    entries = json.loads(hivectl(node, "-o", "json", "task", "journal", task))["journal"]["entries"]
    said = entries[2]["value"]
    assert (said["approved"], said["message"], said["data"]) == (False, "not yet", [1])
    assert said["answered_as"] == "the release team"
    assert '"v1"' in hivectl(node, "task", "journal", task)

    worker.claim()
    hivectl(node, "task", "cancel", "--now", task)
    assert api.ask("GetTasks", task_id=task)["status"]["cancel_requested"]
    worker.report(canceled={})
    assert "takes no signals" in hivectl(node, "task", "signal", task, "steer", status=14)
    kept = hivectl(node, "task", "rerun", task, "--from", "notify", "--keep-approvals", "--dry-run")
    assert kept.split("\n")[1:4] == ["  step build", "  signal steer", "  approval ship"]
    rerun = ["task", "rerun", task, "--from", "steer", "--idempotency-key", "again"]
    assert hivectl(node, *rerun) == hivectl(node, *rerun)
    assert [one["key"]["name"] for one in worker.claim()["journal"]["entries"]] == ["build"]


def test_hivectl_resolves_steps(node, api):
    worker = Session(api, "payout")
    task = worker.begin()
    for name in ("pay", "tip"):
        worker.record(entry_key("step", name), step={"outcome": "failed"})
    worker.report(failed={"message": "the response was lost"})
    resolve = ["task", "resolve", task, "--step"]
    assert f"hivectl {' '.join(resolve)} pay#1 --result JSON" in hivectl(node, "task", "explain", task)
    assert "either a result" in hivectl(node, *resolve, "pay", status=11)
    assert "not valid JSON" in hivectl(node, *resolve, "pay", "--result", "receipt", status=11)
    assert hivectl(node, *resolve, "pay#1", "--result", '"receipt 1"').splitlines() == [
        f"{task}  pay completed",
        "warning: the run has not continued: step tip has failed too; settle that, or run it again with"
        f" hivectl task retry {task}",
    ]
    answer = json.loads(hivectl(node, "-o", "json", *resolve, "tip", "--result", "null"))
    assert (answer["step"], answer["state"]) == ("tip", "queued")
    pay, tip = worker.claim()["journal"]["entries"]
    assert (pay["outcome"], pay["value"], pay["is_resolved"], tip["value"]) == ("completed", "receipt 1", True, None)
    (event, _) = api.ask("ReadEvents", name="task.resolved")["events"]
    assert pay["by"] == event["by"] != ""

    retried = {"outcome": "failed", "is_retryable": True, "retry_after_ms": 3_600_000}
    worker.record(entry_key("step", "mail"), step=retried)
    give_up = ["task", "resolve", task, "--step", "mail", "--fail", "no such address"]
    assert "may be running" in hivectl(node, *give_up, status=14)
    worker.report(suspended={"awaited": [entry_key("step", "mail")]})
    assert "mail failed" in hivectl(node, *give_up)
    assert worker.claim()["journal"]["entries"][2]["error_fields"] == {"is_final": True}
    assert "resolved; Resolved: no such address" in hivectl(node, "task", "journal", task)
    assert api.ask("Check")["violations"] == []


@pytest.mark.long
def test_a_function_shields_withdraws_and_signals_over_http(node, api):
    worker = Session(api, "refunds", journal_level=23)
    task = worker.begin()
    call = entry_key("call", "courier")
    child = worker.record(call, call={"task": {"type": "courier"}}, digest="abc")["entry"]["child_task_id"]
    send = {"call": call, "signal": "route", "value": {"to": ["Oslo"]}}
    assert worker.record(entry_key("step", "courier.signal:route"), send=send)["entry"]["value"] == child
    (signal,) = api.ask("GetJournal", task_id=child)["journal"]["entries"]
    assert (signal["value"], signal["by"]) == ({"to": ["Oslo"]}, task)
    entry = worker.record(call, withdraw={})["entry"]
    assert (entry["outcome"], entry["digest"]) == ("withdrawn", "abc")
    worker.record(entry_key("sleep", "settle"), wait={"duration_ms": 3_600_000}, is_shielded=True)
    worker.report(suspended={"awaited": [entry_key("sleep", "settle")], "position": 2})
    hivectl(node, "task", "cancel", task)
    assert "the shielded sleep settle" in hivectl(node, "task", "explain", task)
    assert "withdrawn the call" in hivectl(node, "task", "explain", child)
    table = hivectl(node, "task", "journal", task).splitlines()
    assert "withdrawn" in table[2]
    assert "shielded" in table[3]
    assert api.ask("GetJournal", task_id=task)["journal"]["suspended_position"] == 2
    hivectl(node, "task", "cancel", "--now", task)
    assert "shielded work that was stopped: sleep settle" in hivectl(node, "task", "get", task)
    assert api.ask("Check")["violations"] == []


@pytest.mark.long
def test_hivectl_waits_until_a_function_asks(node, api):
    worker = Session(api, "asking")
    task = worker.begin()
    wait = ["task", "wait", task, "--asks"]
    assert "has not asked for 'ship' yet" in hivectl(node, *wait, "ship", "--for", "50ms", status=18)
    with ThreadPoolExecutor() as pool:
        waiting = pool.submit(hivectl, node, *wait, "ship", "--for", "60s")
        worker.record(entry_key("approval", "ship"), wait={"prompt": "Ship v1?"})
        assert waiting.result() == f"{task}  asks for approval ship: Ship v1?\n"
    worker.report(suspended={"awaited": [entry_key("signal", "packed")]})
    assert json.loads(hivectl(node, "-o", "json", *wait, "packed"))["key"] == entry_key("signal", "packed")
    assert "without '#'" in hivectl(node, *wait, "ship#2", status=11)
    hivectl(node, "task", "cancel", "--now", task)
    assert "is canceled, and will not ask for 'ship'" in hivectl(node, *wait, "ship", status=3)


def test_hivectl_warns_of_a_repeated_signal_with_another_value(node, api):
    task = api.ask("CreateTasks", {"type": "nobody"})["task_id"]
    signal = ["task", "signal", "--idempotency-key", "k", task]
    hivectl(node, *signal, "paid", "1")
    assert "warning" not in hivectl(node, *signal, "paid", "1")
    assert "warning: the idempotency key was first sent with another value" in hivectl(node, *signal, "paid", "2")
    refusal = api.ask("SignalTask", {"idempotency_key": "k"}, task_id=task, name="shipped", status=409)
    assert (refusal["code"], refusal["field"]) == ("already_exists", "idempotency_key")


def test_a_node_for_tests_skips_a_sleep_and_keeps_what_has_finished():
    settings = ["--set", "testing.skip_time=true", "--set", "workers.grace_ms=120000"]
    with Server(settings) as server, closing(Connection(server.url)) as api:
        worker = Session(api, "sleeper")
        finished = worker.begin()
        worker.report(completed={})
        worker.begin()
        days = 30
        worker.record(entry_key("sleep", "month"), wait={"duration_ms": days * 86_400_000})
        worker.report(suspended={"awaited": [entry_key("sleep", "month")]})
        (entry,) = worker.claim()["journal"]["entries"]
        assert entry["outcome"] == "completed"
        assert entry["closed_at"] > time.strftime("%Y-%m-%d", time.gmtime(time.time() + (days - 1) * 86_400))
        assert api.ask("GetTasks", task_id=finished)["status"]["state"] == "completed"


def test_a_call_starts_a_stored_definition(api):
    text = "name: double\nparams: {n: 1}\nsteps: [{name: pause, wait: 1ms}]\nresult: params.n * 2\n"
    api.ask("DefinePlan", {"file": {"name": "double.yaml", "text": text}})
    worker = Session(api, "caller")
    worker.begin()
    worker.record(entry_key("call", "double"), call={"definition": "double@1", "arguments": {"n": 21}})
    for count, wrong in enumerate(("double@2", "double@new", "triple"), start=2):
        refused = worker.record(entry_key("call", "double", count), call={"definition": wrong})["entry"]
        assert refused["outcome"] == "failed"
    worker.report(suspended={"awaited": [entry_key("call", "double")]})
    entries = worker.claim()["journal"]["entries"]
    assert [one["value"] for one in entries if one["outcome"] == "completed"] == [42]


def test_a_suspension_may_name_more_keys_than_other_lists_have_objects(api):
    worker = Session(api, "many")
    task = worker.begin()
    worker.record(entry_key("approval", "early"), wait={})
    worker.report(suspended={"awaited": [entry_key("approval", "early")] * 10_000 + [entry_key("signal", "last")]})
    api.ask("SignalTask", {}, task_id=task, name="last")
    assert worker.claim()["attempt"] == 2
