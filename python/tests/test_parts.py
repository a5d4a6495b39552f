"""The parts that need no node."""

import json
import pickle
import threading
from pathlib import Path
from typing import Any, Dict, List

import pytest
from unprefixed import task

from hive_orchestration import (
    InvalidArgumentError,
    NotFoundError,
    Task,
    TaskEvent,
    TaskFailedError,
    UnavailableError,
    WorkflowEvent,
)
from hive_orchestration.authoring.signatures import Signature
from hive_orchestration.client.plan_document import plan_document
from hive_orchestration.errors import FailedPreconditionError, HiveError, ResourceExhaustedError, error_of
from hive_orchestration.messages.event_models import published
from hive_orchestration.messages.exchange import change, get
from hive_orchestration.messages.records import Awaited, Id, Record
from hive_orchestration.messages.states import states_of, status_of
from hive_orchestration.transport.event_stream import EventParser
from hive_orchestration.transport.retries import Nodes, NotReachedError, Tries
from hive_orchestration.transport.settings import read_settings
from hive_orchestration.worker.host import Host
from hive_orchestration.worker.outbox import Outbox
from hive_orchestration.worker.run import Run

ANSWER = {
    "id": "task-0000000000001",
    "spec": {"type": "a", "payload": {"x": 1}, "priority": -2},
    "status": {"state": "leased", "attempt": 3, "progress_ppm": 250000},
}


def test_a_task_is_a_dict_with_attributes() -> None:
    task = Task.of(ANSWER)
    assert task["status"] == task.status == "running"
    assert (task.state, task.attempt, task.progress, task.title, task.is_final) == ("leased", 3, 0.25, "", False)
    assert json.loads(json.dumps(task))["payload"] == {"x": 1}
    with pytest.raises(AttributeError, match="Task has no attribute 'colour'"):
        task.colour  # type: ignore[attr-defined]  # noqa: B018


def test_every_value_gives_itself_when_awaited() -> None:
    values: List[Awaited] = [Id("task-1"), Record(a=1)]
    for value in values:
        with pytest.raises(StopIteration) as ended:
            next(value.__await__())
        assert ended.value.value is value


def test_states_become_the_words_of_the_platform() -> None:
    words = ("pending", "queued", "running", "completed", "failed", "canceled")
    for word in words:
        assert all(status_of(state) == word or word == "pending" for state in states_of(word))
    assert states_of("cancelled") == states_of("canceled")
    with pytest.raises(InvalidArgumentError, match="unknown status 'done'"):
        states_of("done")


def test_errors_have_a_class_for_each_code() -> None:
    failure = error_of({"code": "not_found", "detail": "there is no task x", "field": "task_id", "next": "look again"})
    assert isinstance(failure, NotFoundError)
    assert isinstance(failure, LookupError)
    assert str(failure) == "not_found: there is no task x (field: task_id); look again"
    assert isinstance(error_of({}, 429), ResourceExhaustedError)
    assert isinstance(error_of({"code": "from_the_future"}, 400), HiveError)


def test_errors_can_be_passed_between_processes() -> None:
    failures: List[HiveError] = [
        error_of({"code": "not_found", "detail": "x", "field": "f"}),
        TaskFailedError("x", {"a": 1}),
    ]
    for failure in failures:
        again = pickle.loads(pickle.dumps(failure))
        assert (type(again), str(again), vars(again)) == (type(failure), str(failure), vars(failure))


@pytest.mark.parametrize("url", ["localhost:7119", "ftp://a:1", "http://", "http://a:1/api/v1", ",", "http://a:1,b:2"])
def test_what_is_no_url_of_a_node_is_refused(url: str) -> None:
    with pytest.raises(InvalidArgumentError) as failure:
        read_settings(url)
    assert failure.value.field == "url"


def test_settings_come_from_the_environment(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("HIVE_URL", raising=False)
    assert read_settings().urls == ("http://127.0.0.1:7119",)
    monkeypatch.setenv("HIVE_URL", "http://a:1, http://b:2/")
    monkeypatch.setenv("HIVE_TOKEN", "secret\n")
    assert (read_settings().urls, read_settings().token) == (("http://a:1", "http://b:2"), "secret")


# ---- tries


def test_a_request_moves_on_to_the_next_node_at_once_and_then_waits() -> None:
    nodes = Nodes(["a", "b"])
    tries = Tries(nodes, get("/tasks"), timeout=10)
    pauses = []
    asked = []
    for _ in range(6):
        asked.append(tries.url)
        pauses.append(tries.pause_after(NotReachedError("down")))
    assert asked == ["a", "b"] * 3
    assert pauses == [0.0, 0.05, 0.05, 0.1, 0.1, 0.2]


@pytest.mark.parametrize(
    ("failure", "is_repeatable", "is_repeated"),
    [
        (NotReachedError("down"), False, True),
        (ResourceExhaustedError("busy", retry_after=1), False, True),
        (UnavailableError("lost"), False, False),
        (UnavailableError("lost"), True, True),
        (FailedPreconditionError("final"), True, False),
        (NotFoundError("gone"), True, False),
    ],
)
def test_only_what_does_no_harm_is_repeated(failure: HiveError, is_repeatable: bool, is_repeated: bool) -> None:
    tries = Tries(Nodes(["a"]), change("POST", "/tasks", {}, is_repeatable=is_repeatable), timeout=10)
    if is_repeated:
        assert tries.pause_after(failure) >= failure.retry_after
    else:
        with pytest.raises(type(failure)):
            tries.pause_after(failure)


def test_the_last_failure_is_told_when_the_time_is_over() -> None:
    tries = Tries(Nodes(["a"]), get("/tasks"), timeout=0.01)
    with pytest.raises(NotReachedError, match="down; tried for"):
        tries.pause_after(NotReachedError("down"))


# ---- plans


def test_plans_are_understood_as_the_platform_writes_them() -> None:
    steps = [
        {"id": 1, "task_type": "a", "payload": {"x": 1}},
        {"name": "two", "depends_on": [1], "priority": 3},
        {"name": "three", "dependencies": "two", "type": "b", "title": "Third"},
        {"name": "four", "needs": ["two", "three"], "task": {"type": "c"}},
    ]
    expected = [
        {"name": "1", "needs": [], "task": {"type": "a", "payload": {"x": 1}}},
        {"name": "two", "needs": ["1"], "task": {"type": "planned_subtask", "priority": 3}},
        {"name": "three", "needs": ["two"], "task": {"type": "b", "title": "Third"}},
        {"name": "four", "needs": ["two", "three"], "task": {"type": "c"}},
    ]
    assert plan_document(steps) == {"steps": expected}
    assert plan_document({"name": "n", "subtasks": steps}) == {"name": "n", "steps": expected}


BAD_PLANS: List[Any] = [
    ([], "steps"),
    ({}, "steps"),
    ("fetch", "steps"),
    ({"steps": "fetch"}, "steps"),
    (["fetch"], "steps[0]"),
    ([{"task_type": "a"}], "steps[0].name"),
    ([{"name": "a"}, {"name": ""}], "steps[1].name"),
    ([{"name": "a", "colour": 1}], "steps[0].colour"),
    ([{"name": "a", "needs": 1.5}], "steps[0].needs"),
    ([{"name": "a", "task_type": 7}], "steps[0].task_type"),
    ([{"name": "a", "required_capabilities": "gpu"}], "steps[0].required_capabilities"),
]


@pytest.mark.parametrize(("plan", "field"), BAD_PLANS)
def test_a_mistake_in_a_plan_is_named_by_its_path(plan: Any, field: str) -> None:
    with pytest.raises(InvalidArgumentError) as failure:
        plan_document(plan)
    assert failure.value.field == field


# ---- signatures


def test_arguments_and_payloads_correspond() -> None:
    def resize(ctx: object, path: str, width: int = 800, **more: Any) -> None: ...

    signature = Signature(resize)
    assert signature.payload_of(("a.png",), {"width": 5, "dpi": 72}) == {"path": "a.png", "width": 5, "dpi": 72}
    assert signature.arguments_of({"path": "a.png", "dpi": 72}, {}) == {"path": "a.png", "dpi": 72}
    with pytest.raises(TypeError, match="missing a required argument: 'path'"):
        signature.payload_of((), {})


def test_a_lone_payload_is_the_whole_of_it() -> None:
    signature = Signature(lambda payload: payload)
    assert signature.payload_of(([1],), {}) == [1]
    assert signature.arguments_of([1], {}) == {"payload": [1]}


def test_functions_that_cannot_be_called_by_name_are_refused() -> None:
    with pytest.raises(InvalidArgumentError, match="cannot be passed as a keyword argument"):
        Signature(lambda *paths: paths)


def test_results_of_earlier_steps_take_their_places() -> None:
    signature = Signature(lambda a, b: a + b)
    assert signature.arguments_of({"a": {"hive_result_of": "one"}, "b": 2}, {"one": 1}) == {"a": 1, "b": 2}


def test_results_are_found_however_deep_they_stand() -> None:
    payload = {"pages": [{"hive_result_of": "one"}, {"a": {"hive_result_of": "two"}}]}
    assert Signature(lambda pages: pages).arguments_of(payload, {"one": 1, "two": 2}) == {"pages": [1, {"a": 2}]}
    assert Signature(lambda payload: payload).arguments_of(payload["pages"][0], {"one": 1}) == {"payload": 1}


# ---- reports of a worker


def make_run(outbox: Outbox) -> Run:
    assignment = {"task_id": "task-1", "attempt": 1, "spec": {}}
    return Run(assignment, task(print_nothing), Host(outbox.put))


def print_nothing() -> None: ...


def test_a_log_is_limited_although_its_reports_come_back() -> None:
    outbox = Outbox()
    run = make_run(outbox)
    run.log("x" * 2_000_000)
    for _ in range(10):
        outbox.put_back(outbox.take_batch())
    writer = threading.Thread(target=run.log, args=("x" * 3_000_000,))
    writer.start()
    writer.join(0.3)
    assert writer.is_alive()
    while writer.is_alive():
        outbox.take_batch()


def test_of_progress_only_the_newest_waits() -> None:
    outbox = Outbox()
    run = make_run(outbox)
    run.progress(0.1)
    run.progress(0.2)
    (travelling,) = outbox.take_batch()
    assert b'"ppm":200000' in travelling.text
    run.progress(0.3)
    outbox.put_back([travelling])
    run.progress(0.4)
    (newest,) = outbox.take_batch()
    assert b'"ppm":400000' in newest.text
    outbox.put_back([newest])
    assert outbox.take_batch() == [newest]


# ---- events

STREAM = (
    b": hello\n\n"
    b'id: 7\nevent: task.completed\ndata: {"seq": 7, "task": {"name": "task.completed", "task_id": "task-1"}}\n\n'
    b": alive\r\n\r\n"
    b'id: 8\r\ndata: {"workflow":\r\n'
    b'data: {"name": "workflow.done", "plan_id": "task-2", "data": {"a": "\xc3\xbc"}}}\r\n\r\n'
)


@pytest.mark.parametrize("size", [1, 2, 7, 1000])
def test_events_are_read_however_they_are_cut(size: int) -> None:
    parser = EventParser()
    events = [event for start in range(0, len(STREAM), size) for event in parser.feed(STREAM[start : start + size])]
    assert [(event.cursor, event.event_type) for event in events] == [("7", "task.completed"), ("8", "workflow.done")]
    assert events[1].payload == {"a": "ü"}


def test_an_id_without_data_moves_only_the_cursor() -> None:
    events = EventParser().feed(b"id: 9\n\n: alive\n\n")
    assert [(event.cursor, event.event_type) for event in events] == [("9", "")]


def test_the_end_of_a_stream_is_the_nodes_reason() -> None:
    with pytest.raises(HiveError, match="older than the log"):
        EventParser().feed(b'event: end\ndata: {"code": "data_loss", "detail": "the cursor is older than the log"}\n\n')


def test_published_events_get_the_name_of_their_kind() -> None:
    expected: Dict[str, Any] = {"task": {"name": "task.started", "subject": "t", "data": {"a": 1}}}
    item = published(TaskEvent(task_id="t", event_type="started", payload={"a": 1}))
    del item["task"]["metadata"]  # it has a random id and the time
    assert item == expected
    assert published(WorkflowEvent("w", "mine.done"))["workflow"]["name"] == "mine.done"


def test_the_package_carries_the_license_of_the_repository() -> None:
    package = Path(__file__).parents[1]
    assert (package / "LICENSE").read_text() == (package.parent / "LICENSE").read_text()
