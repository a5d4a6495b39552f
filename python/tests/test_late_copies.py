"""A late copy of a request changes nothing: every changing operation of the API, with the header Hive-Call-Id."""

import json
import uuid
from contextlib import closing

import pytest
from api_document import API, Connection
from late_copy_scenarios import DOCUMENT, SCENARIOS, SCHEDULE, TASK, TOKEN, Scene
from run_length import long_case
from waiting_for import SECONDS, eventually
from webhook_receiver import Receiver

from hive_orchestration.testing import Server

HEADER = "Hive-Call-Id"

WITHOUT_CALL_ID = {
    "Check": "changes nothing",
    "WaitForTasks": "changes nothing",
    "CreateTaskToken": "stores no token",
    "CheckFiles": "records what the store has now",
    "WantPieces": "pieces are named by their content",
    "PutPiece": "pieces are named by their content",
    "AddTree": "trees are named by their content",
    "Heartbeat": "only keeps a worker alive",
    "ChangeCluster": "no client repeats it",
    "TestWebhook": "no client repeats it",
    "OpenSession": "refused if the worker has opened a newer session",
    "ClaimTasks": "belongs to one session",
    "ReportOverHttp": "a report names its attempt",
    "HeartbeatOfSession": "belongs to one session",
    "DrainSession": "belongs to one session",
    "CloseSession": "belongs to one session",
}

LISTS = ["Tasks", "Plans", "Definitions", "Schedules", "Limits", "Queues", "Holds", "Tokens", "Cache", "WorkerVersions"]


@pytest.fixture(scope="module")
def description():
    with Server() as node, closing(Connection(node.url)) as api:
        return api.description


@pytest.fixture
def scene(description):
    settings = ["--set", "webhooks.allow_private_addresses=true", "--set", "workers.grace_ms=120000"]
    with closing(Receiver()) as receiver, Server(settings) as node, closing(Connection(node.url, description)) as api:
        yield Scene(node, api, receiver.url)
        assert not api.ask("Check", {}).get("violations")


def new_call():
    return {HEADER: str(uuid.uuid4())}


def picked(records, *names):
    return [[one.get(name) for name in names] for one in records]


def state_of(scene):
    """All that a request can change, without what changes by itself."""
    state = {name: scene.ask("List" + name) for name in LISTS}
    state["events"] = scene.ask("GetStatus")["event_seq_last"]
    state["webhooks"] = picked(scene.ask("ListWebhooks")["webhooks"], "filter", "is_paused")
    state["bulk changes"] = picked(scene.ask("ListBulkChanges")["changes"], "id", "is_stopped")
    workers = scene.ask("ListWorkers")["workers"]
    state["workers"] = picked(workers, "spec", "state", "session")
    # What the leader holds in memory.
    state["heartbeats"] = [
        scene.ask("Heartbeat", {"session": one["session"]}, worker_id=one["id"])["state"]
        for one in workers
        if one["state"] != "gone"
    ]
    state["store"] = scene.store_mark.exists() and scene.store_mark.read_text()
    return {name: part for name, part in state.items() if name not in scene.ignored}


def test_every_changing_operation_has_a_scenario_or_a_reason(description):
    changes = [one for one in description.operations() if one.method != "GET"]
    with_header = {one.name for one in changes if any(field["name"] == HEADER for field in one.parameters)}
    assert with_header == set(SCENARIOS)
    assert {one.name for one in changes} - with_header == set(WITHOUT_CALL_ID)


@pytest.mark.parametrize("operation", [long_case(name) if index % 4 else name for index, name in enumerate(SCENARIOS)])
def test_a_late_copy_changes_nothing_and_gets_the_first_answer(scene, operation):
    steps = SCENARIOS[operation](scene)
    call, headers = next(steps), new_call()
    first = call(headers=headers)
    next(steps, None)
    before = state_of(scene)

    if operation == "CreateToken":
        assert "took effect" in call(headers=headers, status=409)["detail"]
    else:
        assert without_differences(call(headers=headers)) == without_differences(first)
    assert state_of(scene) == before

    # The scenario proves something only if the same request, as another call, does change the state.
    call(headers=new_call(), status=0)
    assert state_of(scene) != before


def without_differences(answer):
    """An answer without the parts that a repeated try does not share with the first one."""
    if "webhook" in answer:
        return {
            name: value for name, value in answer["webhook"].items() if name not in ("secret", "url", "is_url_masked")
        }
    if "worker" in answer:
        return {**answer["worker"], "last_heartbeat_at": None}
    # A replay says so, and a plan's state is read after the change.
    return {name: value for name, value in answer.items() if name != "is_replay" and set(answer) != {"state"}}


def test_two_calls_with_one_idempotency_key_are_still_the_same_request(scene, description):
    for operation in description.operations():
        if any(field["name"] == "Idempotency-Key" for field in operation.parameters):
            call = next(SCENARIOS[operation.name](scene))
            replays = [call(headers={**new_call(), "Idempotency-Key": operation.name})["is_replay"] for _ in range(2)]
            assert replays == [False, True], operation.name


def test_a_deduplicated_plan_is_not_created_after_the_holder_has_ended(scene):
    body = {"document": DOCUMENT, "parent_spec": {"type": "plan", "unique": {"key": "report"}}}
    holder, headers = scene.ask("CreatePlan", body)["plan_id"], new_call()
    assert scene.ask("CreatePlan", body, headers=headers)["plan_id"] == holder
    scene.ask("CancelTasks", {}, task_id=holder)
    assert scene.ask("CreatePlan", body, headers=headers)["plan_id"] == holder


def purge(scene, task_id):
    scene.ask("CancelTasks", {}, task_id=task_id)
    scene.ask("PurgeTasks", task_id=task_id)


@pytest.mark.parametrize(
    ("operation", "body"),
    [
        ("CreateTasks", TASK),
        ("CreatePlan", {"document": DOCUMENT}),
        (
            "CreatePlan",
            {"document": {"name": "staged", "steps": [{"name": f"s{i}", "task": TASK} for i in range(1500)]}},
        ),
    ],
    ids=["task", "plan", "staged plan"],
)
@pytest.mark.sampled
def test_a_late_copy_does_not_create_purged_work_again(scene, operation, body):
    headers = new_call()
    first = scene.ask(operation, body, headers=headers)
    task_id = first.get("task_id") or first["plan_id"]
    scene.ask("CancelTasks", {}, task_id=task_id)
    assert scene.node.client.get_task(task_id, wait=SECONDS).state == "canceled"
    scene.ask("PurgeTasks", task_id=task_id)
    refusal = scene.ask(operation, body, headers=headers, status=409)
    assert "took effect" in refusal["detail"]
    assert refusal["next"].startswith("do not retry")
    assert not scene.ask("ListTasks").get("tasks")
    assert not scene.ask(operation, body, headers=new_call())["is_replay"]


@pytest.mark.parametrize("step_count", [1000, 1500], ids=["one command", "staged"])
@pytest.mark.sampled
def test_a_create_waits_for_the_purge_of_the_plan_that_has_its_key(scene, step_count):
    steps = [{"name": f"s{i}", "task": TASK} for i in range(step_count)]
    body = {"document": {"name": "nightly", "steps": steps}, "idempotency_key": "nightly"}
    plan_ids = set()
    # A plan of this size is erased in several steps, and the next create often arrives between them.
    for _ in range(4):
        created = scene.ask("CreatePlan", body, headers=new_call())
        assert not created["is_replay"]
        assert created["step_count"] == step_count
        plan_ids.add(created["plan_id"])
        scene.ask("CancelTasks", {}, task_id=created["plan_id"])
        assert scene.node.client.get_task(created["plan_id"], wait=SECONDS).state == "canceled"
        scene.ask("PurgeTasks", task_id=created["plan_id"])
    assert len(plan_ids) == 4


@pytest.mark.parametrize("step_count", [1000, 1500], ids=["one command", "staged"])
@pytest.mark.sampled
def test_a_plan_that_is_being_purged_never_answers_for_its_unique_key(scene, step_count):
    steps = [{"name": f"s{i}", "task": TASK} for i in range(step_count)]
    parent = {"type": "plan", "unique": {"key": "nightly", "lasting": "always"}}
    body = {"document": {"name": "nightly", "steps": steps}, "parent_spec": parent}

    def submit():
        answer = scene.api.send("POST", API + "/plans", json.dumps(body).encode(), new_call())
        if answer.status == 404:
            assert b"submit this one again" in answer.content
            return None
        return json.loads(answer.content)

    for _ in range(4):
        created = eventually(submit, "the purge has ended")
        assert not created["is_replay"]
        scene.ask("CancelTasks", {}, task_id=created["plan_id"])
        assert scene.node.client.get_task(created["plan_id"], wait=SECONDS).state == "canceled"
        scene.ask("PurgeTasks", task_id=created["plan_id"])


def test_a_late_copy_of_a_batch_in_parts_does_not_create_its_purged_task_again(scene):
    create = scene.call("CreateTasks", [{**TASK, "payload": "x" * 600_000}] * 3, headers=new_call(), status=200)
    purge(scene, create()["items"][2]["task_id"])
    create(status=409)
    assert len(scene.ask("ListTasks")["tasks"]) == 2


def test_a_purge_frees_an_idempotency_key_for_a_new_call(scene):
    first = scene.ask("CreateTasks", TASK, headers=new_call())["task_id"]
    spec = {**TASK, "idempotency_key": scene.ask("GetTasks", task_id=first)["spec"]["idempotency_key"]}
    purge(scene, first)
    assert not scene.ask("CreateTasks", spec, headers=new_call())["is_replay"]


def test_a_refused_create_stays_refused(scene):
    scene.ask("SetQueue", {"name": "small", "max_queued": 1})
    spec, headers = {**TASK, "queue": "small", "idempotency_key": "second"}, new_call()
    first = scene.ask("CreateTasks", {**TASK, "queue": "small"})["task_id"]
    refusal = scene.ask("CreateTasks", spec, headers=headers, status=429)
    scene.ask("CancelTasks", {}, task_id=first)
    assert scene.ask("CreateTasks", spec, headers=headers, status=429) == refusal
    scene.ask("CreateTasks", spec, headers=new_call())


def test_a_refusal_says_if_an_earlier_try_took_effect(scene):
    scene.ask("SetSchedule", SCHEDULE)
    trigger = scene.call("TriggerSchedule", {}, name="yearly", headers=new_call())
    trigger()
    scene.ask("DeleteSchedule", name="yearly")
    assert "an earlier try of this call had taken effect" in trigger(status=404)["detail"]


def test_a_call_about_an_unknown_worker_name_stays_refused(scene):
    drain = scene.call("DrainWorker", {}, worker_id="late", headers=new_call(), status=404)
    drain()
    scene.ask("RegisterWorker", {"name": "late", "slots": 1})
    drain()
    assert scene.ask("GetWorker", worker_id="late")["worker"]["state"] == "active"


@pytest.mark.parametrize("step_count", [1500, 5000], ids=["staged", "uploaded in parts"])
@pytest.mark.long
def test_a_large_plan_is_created_once(scene, step_count):
    steps = [{"name": f"step-{index}", "type": "idle", "title": "x" * 200} for index in range(step_count)]
    if step_count == 1500:
        submit = scene.call("SubmitPlanFile", {"file": {"name": "large.json", "text": json.dumps({"steps": steps})}})
    else:
        steps = [{"name": one.pop("name"), "task": one} for one in steps]
        submit = scene.call("CreatePlan", {"document": {"name": "large", "steps": steps}})
    headers = new_call()
    assert submit(headers=headers)["plan_id"] == submit(headers=headers)["plan_id"]
    assert len(scene.ask("ListPlans")["plans"]) == 1


def test_a_batch_that_travels_in_parts_takes_effect_once(scene):
    events = [{"workflow": {"name": "order.paid", "data": "x" * 10_000}}] * 150
    publish = scene.call("PublishEvents", events, headers=new_call(), status=200)
    first = publish()
    assert len({item["seq"] for item in first["items"]}) == len(events)
    assert publish() == first


def test_an_id_belongs_to_one_request_and_one_caller(scene):
    headers = new_call()
    scene.ask("PauseQueue", {}, name="payments", headers=headers)
    scene.ask("PauseQueue", {}, name="payments", headers=headers, timeout="9s")
    secret = scene.ask("CreateToken", {**TOKEN, "role": "admin"})["secret"]
    before = state_of(scene)
    for misuse in (
        scene.call("ResumeQueue", {}, name="payments", headers=headers),
        scene.call("PauseQueue", {"message": "other"}, name="payments", headers=headers),
        scene.call("PauseQueue", {}, name="payments", headers={**headers, "Authorization": f"Bearer {secret}"}),
    ):
        assert misuse(status=409)["field"] == HEADER
    assert state_of(scene) == before


def test_a_repeated_try_shows_no_secret(scene):
    create = scene.call("SetWebhook", {**scene.webhook(), "secret": "s" * 32}, headers=new_call())
    assert create()["webhook"]["secret"] == "s" * 32
    again = create()["webhook"]
    assert not again.get("secret")
    assert again["url"] == scene.webhook_url + "***"


@pytest.mark.parametrize("call_id", ["7", "a" * 65, "sixteen and more/1"])
def test_a_malformed_id_is_refused(scene, call_id):
    assert scene.ask("PauseQueue", {}, name="q", headers={HEADER: call_id}, status=400)["field"] == HEADER
