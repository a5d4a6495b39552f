"""What the platform's programs can pass to the package's own functions, and annotations in general."""

import asyncio
import json
import queue
import uuid
from datetime import UTC, datetime

import pytest

from hive_orchestration import (
    AgentEvent,
    Event,
    InvalidArgumentError,
    SubTask,
    TaskEvent,
    TaskStatus,
    WorkflowEvent,
    create_planned_subtasks_from_plan,
    create_task,
    get_active_workers,
    get_async_event_bus,
    get_client,
    get_next_planned_subtask,
    get_pending_tasks,
    get_queued_tasks,
    get_task,
    get_tasks_by_status,
    get_worker,
    register_worker,
    submit_plan,
    update_task_status,
    update_worker_heartbeat,
)

SECONDS = 20
NOON = datetime(2025, 1, 2, 12, tzinfo=UTC)


def fields(task_id, *names):
    task = get_task(task_id)
    return [task[name] for name in names]


def test_create_task_takes_the_platforms_fields(hive_server):
    task_id = create_task("a", description="Why", tags=["x"], workflow={"a": 1}, current_phase="plan", max_retries=5)
    names = ("description", "tags", "workflow", "current_phase", "max_retries", "assigned_worker", "due_date")
    assert fields(task_id, *names) == ["Why", ["x"], {"a": 1}, "plan", 5, None, None]
    with pytest.raises(InvalidArgumentError, match="max_attempts"):
        create_task("a", max_retries=1, max_attempts=1)


def test_two_strings_are_title_and_type_only_where_nothing_else_fits(hive_server):
    calls = [
        (create_task("a", "b"), ["", "a", "", "b", 0]),
        (create_task("a", "b", payload={"n": 1}), ["a", "b", "", {"n": 1}, 0]),
        (create_task("a", task_type="b"), ["a", "b", "", None, 0]),
        (create_task("a", "b", "c", {"workflow": 1}, {"n": 1}, 7, ["tag"]), ["a", "b", "c", {"n": 1}, 7]),
        (get_client().create_task("a", "b", "c", {"n": 1}, 7), ["a", "b", "c", {"n": 1}, 7]),
    ]
    for task_id, expected in calls:
        assert fields(task_id, "title", "task_type", "description", "payload", "priority") == expected
    with pytest.raises(TypeError):
        create_task("a", {"n": 1}, "c")


def test_an_unknown_uuid_is_no_task(hive_server):
    async def main():
        return await get_task(str(uuid.uuid4()))

    assert [get_task(str(uuid.uuid4())), get_task(uuid.uuid4()), asyncio.run(main())] == [None] * 3


def test_a_worker_takes_an_id_metadata_and_none(hive_server):
    register_worker(worker_id="w-1", role=None, capabilities=None, metadata={"gpus": [1, 2]})
    assert update_worker_heartbeat("w-1", None).status == "active"
    assert get_worker("w-1").metadata == {"gpus": [1, 2]}
    assert [one.name for one in get_active_workers(None)] == ["w-1"]


@pytest.mark.parametrize("word", ["in_progress", "assigned", TaskStatus.IN_PROGRESS])
def test_the_platforms_words_mean_running_and_their_metadata_is_kept(word, hive_server):
    task_id = create_task("a")
    assert update_task_status(task_id, word, {"assigned_worker": "w-1", "tries": [1]}).state == "running"
    assert [one.id for one in get_tasks_by_status(word)] == [task_id]
    assert fields(task_id, "assigned_worker", "annotations") == ["w-1", {"assigned_worker": "w-1", "tries": "[1]"}]


def test_waiting_tasks_have_payloads_and_come_by_priority(hive_server):
    for number, (priority, delay) in enumerate([(1, 0), (5, 600), (3, 0), (0, 600), (3, 0)]):
        create_task("a", number, priority=priority, delay=delay)
    create_task("b", "other", priority=9)
    assert [one.payload for one in get_queued_tasks(2, "a")] == [2, 4]
    assert [one.payload for one in get_queued_tasks(task_type=None)] == ["other", 2, 4, 0]
    everything, first = get_pending_tasks("a"), get_pending_tasks("a", 3)
    assert ([one.payload for one in everything], everything.next_page_token) == ([1, 2, 4, 0, 3], "")
    assert ([one.payload for one in first], bool(first.next_page_token)) == ([1, 2, 4], True)


def test_annotations_and_the_stage_change_in_any_state_and_filter_lists(hive_server):
    client = get_client()
    task_id = create_task("a", {"n": 1}, stage="new", annotations={"owner": "ada", "old": "x", "tags": "no JSON"})
    create_task("a")
    client.update_task_status(task_id, "completed", 5, force=True, stage="review", annotations={"score": 7})
    client.annotate_task(task_id, {"old": None}, expected_revision=get_task(task_id).revision)
    [found] = client.list_tasks(stage="review", annotations={"owner": "ada"}, with_payload=True, with_result=True)
    assert (found.payload, found.result, found.updated_at >= found.finished_at) == ({"n": 1}, 5, True)
    assert found.annotations == {"owner": "ada", "score": "7", "tags": "no JSON"}
    client.annotate_task(task_id, stage="")
    assert (get_task(task_id).stage, client.list_tasks(stage="review")) == ("", [])


PLANNED = {
    "plan_id": "plan-7",
    "plan_name": "Add a login",
    "plan_summary": "Two steps",
    "dependencies": {"critical_path": ["design", "build"]},
    "workflow": {"lifecycle_phases": ["design"]},
    "metrics": {"total_estimated_duration": 90},
    "recommendations": ["Start small"],
    "considerations": {},
    "task_id": "some-uuid",
    "created_at": "2025-01-02T12:00:00",
    "status": "generated",
    "metadata": {"model": "any"},
    "sub_tasks": [
        {
            "id": "design",
            "title": "Design it",
            "description": "On paper",
            "assignee": "worker:backend",
            "estimated_duration": 30,
            "complexity": "simple",
            "dependencies": [],
            "workflow_phase": "design",
            "required_skills": ["api"],
            "deliverables": ["design.md"],
            "notes": None,
        },
        {"id": "build", "title": "Build it", "dependencies": ["design"]},
    ],
}


def test_the_planners_document_is_a_plan(hive_server):
    client, parent = get_client(), create_task("request")
    assert create_planned_subtasks_from_plan(parent, PLANNED).step_count == 2
    assert client.get_execution_plan_status(parent).name == "Add a login"
    step = get_next_planned_subtask(parent)
    assert (step.title, get_task(step.id).description) == ("Design it", "On paper")
    assert step.payload == {
        "subtask_id": "design",
        "assignee": "worker:backend",
        "estimated_duration": 30,
        "complexity": "simple",
        "workflow_phase": "design",
        "required_skills": ["api"],
        "deliverables": ["design.md"],
        "notes": None,
    }
    steps = client.get_plan_steps(parent)
    assert [(one.needs, one.payload) for one in steps] == [([], step.payload), (["design"], {"subtask_id": "build"})]
    assert get_task(submit_plan(PLANNED).plan_id).payload == {k: v for k, v in PLANNED.items() if k != "sub_tasks"}


def test_other_plans_keep_their_payloads(hive_server):
    plain = submit_plan({"sub_tasks": [{"id": "a", "payload": {"n": 1}}]})
    models = submit_plan([SubTask(id="a", title="A", task_type="build", payload={"n": 2})])
    assert [get_next_planned_subtask(one.plan_id).payload for one in (plain, models)] == [{"n": 1}, {"n": 2}]


@pytest.mark.parametrize(("kind", "key"), [(TaskEvent, "task"), (WorkflowEvent, "workflow"), (AgentEvent, "agent")])
def test_an_event_about_any_subject_arrives_with_its_envelope(kind, key, hive_server):
    envelope = {"event_id": "e-1", "timestamp": NOON, "source": "ci", "metadata": {"a": 1}, "correlation_id": "c-1"}
    sent = kind(**{f"{key}_id": "job 42"}, event_type="started", payload={"n": 1}, **envelope)
    get_async_event_bus().publish(sent)
    [event] = get_async_event_bus().get_events("started")
    assert (event.event_type, event.subject, event.payload) == (f"{key}.started", "job 42", {"n": 1})
    assert [name for name in ("task", "workflow", "agent") if event[f"{name}_id"] == "job 42"] == [key]
    for one in (event, Event.from_dict(json.loads(json.dumps(event.to_dict()))), kind.from_dict(sent.to_dict())):
        assert {name: getattr(one, name) for name in envelope} == envelope
        assert (one[f"{key}_id"], one.payload) == ("job 42", {"n": 1})


def test_an_event_gets_an_id_and_a_time_but_equals_one_with_the_same_content():
    first, second = TaskEvent("t", "started"), TaskEvent("t", "started")
    assert (first == second, first.event_id == second.event_id, first.timestamp > NOON) == (True, False, True)


def test_an_event_without_a_subject_is_published(hive_server):
    get_async_event_bus().publish(TaskEvent(event_type="noted"))
    assert [event.task_id for event in get_async_event_bus().get_events("task.noted")] == [""]


def test_a_subscription_takes_a_short_pattern_and_a_subject_until_it_is_removed(hive_server):
    bus, seen = get_async_event_bus(), queue.Queue()
    subscription = bus.subscribe(event_pattern="started", callback=seen.put, task_id="42")
    for subject, name in [("43", "started"), ("42", "ended"), ("42", "started")]:
        bus.publish(TaskEvent(subject, name))
    event = seen.get(timeout=SECONDS)
    assert (event.task_id, event.event_type) == ("42", "task.started")
    assert [bus.unsubscribe(subscription), bus.unsubscribe(subscription), bus.unsubscribe("x")] == [True, False, False]


def test_the_bus_can_be_awaited_and_has_coroutines(hive_server):
    async def main():
        bus, seen = await get_async_event_bus(), asyncio.Queue()
        with await bus.subscribe_async("agent.*", seen.put, "watcher"):
            await bus.publish_async(AgentEvent("planner", "idle", {"for": 5}, "nothing to do"))
            return await asyncio.wait_for(seen.get(), SECONDS)

    event = asyncio.run(main())
    assert (event.agent_id, event.payload, event.message) == ("planner", {"for": 5}, "nothing to do")
