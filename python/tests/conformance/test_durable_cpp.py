"""The C++ API of durable functions. The functions are in tests/integration/support/durable_api_handlers.cpp."""

import re

import pytest
from test_durable_conformance import running
from waiting_for import SECONDS, eventually

from hive_orchestration import Context, EventBus, Worker, task, workflow
from hive_orchestration.testing import Server


@pytest.fixture(scope="module")
def client():
    with Server() as node, running("cpp", [node]):
        yield node.client


def ended(client, task_id):
    return client.get_task(task_id, wait=SECONDS)


def suspended(client, task_id):
    eventually(lambda: client.get_task(task_id).reason == "suspended", "the function is suspended")
    return task_id


def test_a_child_is_a_definition_an_array_or_a_plan(client):
    for word in ("hello", "bye"):
        text = f"params: {{who: world}}\nsteps: [{{name: idle}}]\nresult: \"'{word} ' + params.who\"\n"
        client.define_plan("greet.yaml", text=text)
    task_id = client.create_task("calling")
    pinned, counts, planned, newest, refused = ended(client, task_id).result
    assert (pinned, counts["completed"], planned, newest, refused) == ("hello you", 3, 7, "bye world", "unknown")
    assert [entry.name for entry in client.get_journal(task_id) if not entry.outcome] == ["nobody"]  # it is detached


def test_one_slot_completes_a_tree_of_calls(client):
    assert ended(client, client.create_task("tree", 3)).result == 8


def test_the_log_is_silent_during_a_replay_of_signals(client):
    task_id = client.create_task("narrating")
    for value in (1, 2, 3):
        client.signal_task(suspended(client, task_id), "line", value)
    assert ended(client, task_id).attempt == 4
    assert client.get_task_logs(task_id).splitlines() == ["start", "got 1", "got 2", "got 3"]


def test_a_journal_of_several_pages_is_replayed_whole(client):
    task_id = suspended(client, client.create_task("paged"))
    client.signal_task(task_id, "go")
    assert ended(client, task_id).result == 4 * 200_002
    assert [entry.attempt for entry in client.get_journal(task_id) if entry.kind == "step"] == [1] * 4


def test_changed_code_is_named_or_refused_and_changed_tells_old_runs_from_new(client, tmp_path):
    flag = tmp_path / "deployed"
    old, strict = (suspended(client, client.create_task("evolving", str(flag), title=one)) for one in ("lax", "strict"))
    flag.touch()
    new = client.create_task("evolving", str(flag))
    for task_id in (old, strict, new):
        client.signal_task(task_id, "go")
    assert (ended(client, old).result, ended(client, new).result) == (False, True)
    assert "has not asked for removed" in client.get_task_logs(old)
    assert "has not asked for removed" in ended(client, strict).message
    assert "added" not in [entry.name for entry in client.get_journal(strict)]
    assert {event.task_id for event in EventBus(client).get_events("task.diverged")} == {old, strict}


def test_a_child_that_a_deployment_adds_does_not_get_the_result_of_a_recorded_one(client, tmp_path):
    flag = tmp_path / "deployed"
    task_id = client.create_task("paying", str(flag))
    eventually(lambda: any(entry.name == "go" for entry in client.get_journal(task_id)), "the customer is paid")
    flag.touch()
    client.signal_task(task_id, "go")
    assert ended(client, task_id).result == ["tax", "customer"]
    assert [entry.value for entry in client.get_journal(task_id) if entry.kind == "call"] == ["customer", "tax"]


def test_threads_can_make_steps_of_different_names(client):
    assert ended(client, client.create_task("threaded", ["a", "b"])).result == ["a", "b"]


def test_a_suspension_is_no_exception_and_swallowing_it_changes_nothing(client):
    task_id = suspended(client, client.create_task("swallowing"))
    client.signal_task(task_id, "go", "signaled")
    assert ended(client, task_id).result == "signaled"


@pytest.mark.parametrize(
    ("function", "payload", "message"),
    [
        ("threaded", ["a", "a"], "two threads use the step 'a'"),
        ("nesting", None, "the step 'outer' calls the call 'noop'"),
        ("unstorable", None, "the result is not JSON"),
        ("misnamed", None, "name: must have 1 to 128 bytes"),
    ],
)
def test_a_mistake_fails_the_task_for_good(client, function, payload, message):
    failed = ended(client, client.create_task(function, payload, max_attempts=3))
    assert (failed.state, failed.attempt) == ("failed", 1)
    assert message in failed.message


def test_a_draining_worker_hands_a_function_over_at_its_next_step(tmp_path):
    flag = tmp_path / "go"
    with Server() as node:
        client = node.client
        task_id = client.create_task("relaying", str(flag))
        with running("cpp", [node]) as worker:
            eventually(lambda: client.get_task_logs(task_id), "the first step runs")
            worker_id = client.get_task(task_id).worker_id
            worker.terminate()
            eventually(lambda: client.get_worker(worker_id).status == "draining", "the worker drains")
            flag.touch()
            worker.wait(SECONDS)
        with running("cpp", [node]):
            first, second, key, outside = ended(client, task_id).result
    assert (first, second, outside) == (1, 2, "")
    assert re.fullmatch(r"[0-9A-Za-z]{17}/0/second#2", key)


@workflow("swallowing")
def structured_swallowing(ctx: Context, payload):
    return ctx.signal("go")


@task("narrating")
def shielded_narrating(ctx: Context, payload):
    with ctx.shield():
        ctx.step("undo", int)
    return ctx.signal("go")


@pytest.mark.parametrize(
    ("function", "cause"),
    [(structured_swallowing, "it is structured"), (shielded_narrating, "the step 'undo' is shielded")],
    ids=["structured", "shielded"],
)
def test_a_run_that_needs_pythons_calls_is_parked_until_a_python_worker_takes_it(function, cause):
    with Server() as node:
        client = node.client
        with Worker(tasks=[function], url=node.url, token=""):
            task_id = suspended(client, client.create_task(function.task_type))
        client.signal_task(task_id, "go", "signaled")
        with running("cpp", [node]):
            eventually(lambda: cause in (client.get_task(task_id).message or ""), "the run is parked")
        with Worker(tasks=[function], url=node.url, token=""):
            assert ended(client, task_id).result == "signaled"
