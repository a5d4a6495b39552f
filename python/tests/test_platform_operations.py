"""The module ``operations`` and ``OrchestrationClient`` behave as the platform's programs expect."""

import asyncio
import itertools
import uuid

import pytest
from unprefixed import task

import hive_orchestration
from hive_orchestration import EventBus, OrchestrationClient, TaskStatus, Worker, WorkerStatus, get_client, operations
from hive_orchestration.messages.exchange import change
from hive_orchestration.operations import plans, tasks, workers

SECONDS = 20
NO_IDS = ["task-000000000zzzz", "task-zzzzzzzzzzzzz", str(uuid.UUID(int=5)), "", "7", "../workers", "x" * 999, None, 7]


def titles(found):
    return [one["title"] for one in found]


def status_of(task_id):
    return tasks.get_task(task_id)["status"]


def test_the_package_has_every_function_of_its_modules():
    for module in (tasks, workers, plans):
        assert [getattr(operations, name) for name in module.__all__] == [vars(module)[name] for name in module.__all__]
    assert hive_orchestration.client.OrchestrationClient is OrchestrationClient
    assert hive_orchestration.__version__.count(".") >= 2
    assert hive_orchestration.logger.name == "hive_orchestration"


def test_a_task_reads_back_with_all_its_fields(hive_server):
    workflow = {"start": {"next": "test"}}
    task_id = tasks.create_task(
        "Deploy", "deploy", "To production", workflow, {"n": 1}, 5, ["b", "a"], max_retries=0, current_phase="plan", x=1
    )
    found = tasks.get_task(task_id)
    assert (type(task_id), type(found), type(found["id"])) == (str, dict, str)
    assert found.pop("created_at") <= found.pop("updated_at")
    assert found == {
        "id": task_id,
        "title": "Deploy",
        "description": "To production",
        "task_type": "deploy",
        "priority": 5,
        "status": "queued",
        "current_phase": "plan",
        "workflow": workflow,
        "payload": {"n": 1},
        "max_retries": 0,
        "tags": ["b", "a"],
        **dict.fromkeys(["assigned_worker", "due_date", "summary", "generated_artifacts"]),
        **dict.fromkeys(["related_document_ids", "knowledge_fragments"]),
    }


def test_a_task_has_the_platforms_defaults_and_any_title(hive_server):
    found = tasks.get_task(tasks.create_task("é" * 300, "a"))
    names = ["title", "priority", "max_retries", "current_phase", "description", "workflow", "payload", "tags"]
    assert [found[name] for name in names] == ["é" * 300, 1, 3, "start", "", None, None, []]


@pytest.mark.long
def test_any_status_follows_any_other_and_can_be_listed(hive_server):
    words = ["queued", "assigned", "in_progress", "Needs Review, again", "completed", "failed", "cancelled", "canceled"]
    states = ["queued", "running", "running", "running", "completed", "failed", "canceled", "canceled"]
    task_id = tasks.create_task("a", "a")
    for word in itertools.chain.from_iterable(itertools.product(words, repeat=2)):
        assert tasks.update_task_status(task_id, word) is True
        assert (status_of(task_id), get_client().get_task(task_id).state) == (word, states[words.index(word)])
    for word in (*words, "pending", "running", *TaskStatus):
        tasks.update_task_status(task_id, word)
        assert [other for other in {*words, word} if tasks.get_tasks_by_status(other)] == [word]
        assert type(status_of(task_id)) is str


def test_the_worker_and_the_phase_of_the_metadata_are_kept(hive_server):
    task_id = tasks.create_task("a", "a")
    tasks.update_task_status(task_id, "assigned", {"assigned_worker": "w-1", "current_phase": "apply", "other": {1}})
    tasks.update_task_status(task_id, "completed", {"current_phase": "done"})
    found = tasks.get_task(task_id)
    assert (found["assigned_worker"], found["current_phase"]) == ("w-1", "done")
    tasks.update_task_status(task_id, "queued", {"assigned_worker": None})
    assert tasks.get_task(task_id)["assigned_worker"] is None


def test_a_held_task_is_not_executed_and_a_word_does_not_outlive_its_state(hive_server):
    @task
    def reviews(ctx):
        return tasks.update_task_status(ctx.task_id, "review_pending")

    held, free = tasks.create_task("held", "reviews", priority=9), tasks.create_task("free", "reviews")
    tasks.update_task_status(held, "escalated")
    with Worker(tasks=[reviews]):
        assert get_client().get_task(free, wait=SECONDS).result is True
        assert (status_of(held), status_of(free)) == ("escalated", "completed")
    assert tasks.get_tasks_by_status("review_pending") == []


def test_lists_have_payloads_and_come_by_priority_then_age(hive_server):
    ids = [tasks.create_task(str(n), "ab"[n % 2], payload={"n": n}, priority=n % 3) for n in range(12)]
    order = [2, 5, 8, 11, 1, 4, 7, 10, 0, 3, 6, 9]
    assert [one["payload"]["n"] for one in tasks.get_queued_tasks()] == order[:10]
    assert titles(tasks.get_queued_tasks(3, "b")) == ["5", "11", "1"]
    assert (tasks.get_queued_tasks(0), len(tasks.get_queued_tasks(-1))) == ([], 12)
    for task_id in reversed(ids):
        tasks.update_task_status(task_id, "approved")
    assert [one["payload"]["n"] for one in tasks.get_tasks_by_status("approved")] == order


@pytest.mark.long
def test_a_list_by_status_is_not_cut(hive_server):
    get_client().create_tasks([{"task_type": "a", "priority": n // 1000, "payload": "x" * 3000} for n in range(1001)])
    found = tasks.get_tasks_by_status("queued")
    assert (len(found), found[0]["priority"], {len(one["payload"]) for one in found}) == (1001, 1, {3000})


@pytest.mark.parametrize("word", ["queued", "in_progress", "completed"])
def test_a_task_is_deleted_in_any_status(word, hive_server):
    task_id = tasks.create_task("a", "a")
    tasks.update_task_status(task_id, word)
    assert (tasks.delete_task(task_id), tasks.get_task(task_id), tasks.delete_task(task_id)) == (True, None, False)


def test_a_plan_is_deleted_whole_and_its_steps_keep_their_order(hive_server, caplog):
    created = get_client().submit_plan([{"name": "a"}, {"name": "b", "needs": "a"}])
    first, second = get_client().get_plan_steps(created.plan_id)
    assert tasks.update_task_status(second.id, "completed") is False
    assert "cannot set" in caplog.text
    assert [one["id"] for one in tasks.get_tasks_by_status("pending")] == [second.id]
    assert (tasks.delete_task(first.id), status_of(first.id)) == (False, "queued")
    assert (tasks.delete_task(created.plan_id), tasks.get_task(created.plan_id)) == (True, None)


def test_whatever_is_missing_gives_false_or_none(hive_server):
    for missing in NO_IDS:
        for read in (tasks.get_task, workers.get_worker, plans.get_next_planned_subtask):
            assert read(missing) is None
        for read in (plans.get_execution_plan_status, plans.get_execution_plan_status_cached):
            assert read(missing) is None
        for call in (tasks.delete_task, workers.update_worker_heartbeat, workers.unregister_worker):
            assert call(missing) is False
        for check in (plans.mark_plan_execution_started, plans.check_subtask_dependencies):
            assert check(missing) is False
        assert tasks.update_task_status(missing, "completed") is False
        assert plans.create_planned_subtasks_from_plan(missing) == 0


def test_the_functions_block_inside_async_def(hive_server):
    async def main():
        task_id = tasks.create_task("a", "a")
        assert tasks.update_task_status(task_id, "completed") is True
        assert OrchestrationClient().get_task(task_id)["status"] == "completed"
        assert (await hive_orchestration.get_task(task_id)).state == "completed"
        call = hive_orchestration.get_task(task_id)
        assert asyncio.iscoroutine(call)  # the default client stays lazy
        call.close()

    asyncio.run(main())


@pytest.mark.parametrize("worker_id", ["backend-1", "a b/c", "42", "worker-0000000000001"])
def test_a_worker_has_the_id_that_its_caller_chose(worker_id, hive_server):
    assert workers.register_worker(worker_id, "backend", ["python", "bash"], {"version": 1.5}) is True
    found = workers.get_worker(worker_id)
    assert found.pop("registered_at") <= found.pop("last_heartbeat")
    assert found == {
        "id": worker_id,
        "role": "backend",
        "status": "active",
        "capabilities": ["python", "bash"],
        "current_task_id": None,
        "metadata": {"version": 1.5},
    }
    assert workers.update_worker_heartbeat(worker_id) is True
    assert (workers.unregister_worker(worker_id), workers.get_worker(worker_id)) == (True, None)
    assert (workers.unregister_worker(worker_id), workers.update_worker_heartbeat(worker_id)) == (False, False)


def test_a_heartbeat_keeps_any_status_and_only_active_workers_are_listed(hive_server):
    workers.register_worker("a", "backend", metadata={"host": "x"})
    workers.register_worker("b", "frontend")
    before = workers.get_worker("a")
    for status in ("on a break", WorkerStatus.OFFLINE):
        assert workers.update_worker_heartbeat("a", status) is True
        assert workers.update_worker_heartbeat("a") is True
        assert {**workers.get_worker("a"), "last_heartbeat": ""} == {**before, "status": status, "last_heartbeat": ""}
        assert [one["id"] for one in workers.get_active_workers()] == ["b"]
    workers.update_worker_heartbeat("a", "active")
    assert [one["id"] for one in workers.get_active_workers("backend")] == ["a"]


def test_a_lost_worker_comes_back_with_a_heartbeat_or_is_removed(hive_server):
    client = hive_server.client
    with EventBus().subscribe("worker.lost") as losses:
        for name in ("returns", "leaves"):
            spec = {"name": name, "capabilities": ["python"], "metadata": {"host": "x"}, "slots": 1}
            # A session can have a short grace period. A worker that is registered by hand has at least 30 s.
            client.ask(change("POST", "/sessions", {**spec, "grace_ms": 100}), dict)
        assert len(list(itertools.islice(losses, 2))) == 2
    assert workers.get_worker("returns", client=client)["status"] == "offline"
    assert (workers.unregister_worker("leaves"), workers.get_worker("leaves")) == (True, None)
    assert workers.update_worker_heartbeat("returns") is True
    [back] = workers.get_active_workers()
    assert (back["id"], back["capabilities"], back["metadata"]) == ("returns", ["python"], {"host": "x"})


def test_a_plan_is_driven_by_hand_under_either_id(hive_server):
    sub_tasks = [{"id": "a", "title": "First"}, {"id": "b", "title": "Second", "dependencies": ["a"]}]
    created = get_client().submit_plan({"plan_id": "plan-7", "sub_tasks": sub_tasks})
    first, second = (step.id for step in get_client().get_plan_steps(created.plan_id))
    for plan_id in (created.plan_id, "plan-7"):
        assert plans.mark_plan_execution_started(plan_id) is True
        assert plans.create_planned_subtasks_from_plan(plan_id) == 2
        assert plans.get_execution_plan_status(plan_id) == "in_progress"
        assert plans.get_next_planned_subtask(plan_id) == tasks.get_task(first)
    assert plans.check_subtask_dependencies_batch([first, second]) == {first: True, second: False}
    tasks.update_task_status(first, "completed")
    assert plans.check_subtask_dependencies(second) is True
    assert plans.get_next_planned_subtask("plan-7")["payload"] == {"subtask_id": "b"}
    tasks.update_task_status(second, "in_progress")
    assert plans.get_next_planned_subtask("plan-7") is None
    tasks.update_task_status(second, "completed")
    assert plans.get_execution_plan_status_cached("plan-7") == "completed"


def test_tasks_outside_a_plan_name_their_dependencies_in_the_payload(hive_server):
    by_name = tasks.create_task("by name", "a", payload={"plan_id": "p", "subtask_id": "one"})
    by_id = tasks.create_task("by id", "a")
    last = tasks.create_task("last", "a", payload={"plan_id": "p", "dependencies": ["one", by_id]}, priority=9)
    assert [plans.check_subtask_dependencies(one) for one in (by_name, by_id, last)] == [True, True, False]
    assert plans.get_next_planned_subtask("p")["title"] == "by name"
    tasks.update_task_status(by_name, "completed")
    assert (plans.check_subtask_dependencies(last), plans.get_next_planned_subtask("p")) == (False, None)
    tasks.update_task_status(by_id, "completed")
    assert plans.get_next_planned_subtask("p")["title"] == "last"


def test_the_client_has_the_same_behaviour(hive_server):
    client = OrchestrationClient(hive_server.client)
    task_id = client.create_task("Deploy", "deploy", "Soon", {"n": 1}, 4, tags=["x"])
    client.create_task("Other", "other")
    found = client.get_task(task_id)
    assert [found[name] for name in ("description", "payload", "priority", "tags")] == ["Soon", {"n": 1}, 4, ["x"]]
    assert (titles(client.get_pending_tasks()), titles(client.get_pending_tasks("other"))) == (
        ["Deploy", "Other"],
        ["Other"],
    )
    assert client.update_task_status(task_id, "approved", {"current_phase": "ship"}) is True
    assert [one["current_phase"] for one in client.get_tasks_by_status("approved")] == ["ship"]
    assert client.register_worker("w", "backend", ["python"], {"a": 1}) is True
    assert (client.heartbeat("w", "active"), client.heartbeat("nobody")) == (True, False)


@pytest.mark.parametrize("make", [OrchestrationClient, get_client])
def test_both_clients_have_the_platforms_other_methods(make, hive_server):
    client, plan_id = make(), get_client().submit_plan([{"name": "a", "payload": 5}]).plan_id
    workers.register_worker("w", "backend")
    assert [one["id"] for one in client.get_available_workers("backend")] == ["w"]
    assert (client.start_plan_execution(plan_id), client.create_subtasks_from_plan(plan_id)) == (True, 1)
    assert client.get_plan_status(plan_id) == "in_progress"
    subtask = client.get_next_subtask(plan_id)
    assert (subtask["payload"], client.check_dependencies(subtask["id"])) == (5, True)
    get_client().cancel_plan(plan_id)
    assert hive_orchestration.get_execution_plan_status_cached(plan_id, client=get_client()) == "cancelled"
    assert hive_orchestration.mark_plan_execution_started(plan_id, client=get_client()) is True
