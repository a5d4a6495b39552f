"""The fields that SDKs add on their own, on each way by which a task reaches the node."""

from typing import Callable

import pytest
from scope_scene import Json, Team, as_task, new_name, refused, step
from waiting_for import eventually

Start = Callable[[Team, Json], object]


def created(team: Team, spec: Json) -> None:
    team.admin.create(spec)


def signaled(team: Team, spec: Json) -> None:
    team.admin.ask("SignalByKey", {"unique_key": new_name("key"), "name": "go", "start": spec})


def called(team: Team, spec: Json) -> None:
    parents = Team(team.node)
    worker = parents.start_worker(team.admin)
    parents.create()
    worker.claim()
    worker.call(task=spec)


def planned(team: Team, spec: Json) -> None:
    team.admin.submit(step("one", spec))


def nested(team: Team, spec: Json) -> None:
    team.admin.submit(step("outer", sub_plan={"document": {"steps": [step("one", spec)]}}))


def defined(team: Team, spec: Json) -> None:
    team.admin.ask("RunDefinition", {}, name=team.admin.define(step("one", spec)))


def scheduled(team: Team, spec: Json) -> None:
    team.admin.ask("TriggerSchedule", {}, name=team.admin.schedule(task=spec))


every_way = pytest.mark.parametrize("start", [created, signaled, called, planned, nested, defined, scheduled])


@every_way
def test_attempts_come_from_the_task_its_queue_its_fallback_or_the_node(team: Team, start: Start) -> None:
    worker = team.start_worker()

    def attempts(**retry: int) -> tuple[int, bool]:
        start(team, team.spec(retry=retry))
        policy = worker.claim()["spec"]["retry"]
        return policy["max_attempts"], policy.get("has_default_attempts", False)

    assert attempts() == (10, False)
    assert attempts(max_attempts=3) == (3, False)
    assert attempts(fallback_attempts=10) == (10, False)
    team.admin.ask("SetQueue", {"name": team.queue, "retry": {"max_attempts": 3}})
    assert attempts() == (3, False)
    assert attempts(fallback_attempts=10) == (3, False)
    assert attempts(max_attempts=2, fallback_attempts=10) == (2, False)


@every_way
def test_context_labels_fill_in_what_the_labels_lack(team: Team, start: Start) -> None:
    start(team, team.spec(labels={"shop": "own"}, context_labels={"shop": "hook", "request": "1"}))
    spec = team.start_worker().claim()["spec"]
    assert spec["labels"] == {"request": "1", "shop": "own"}
    assert not spec.get("context_labels")


def test_a_repeated_task_may_have_other_hints(team: Team) -> None:
    key = new_name("key")
    hints = {"context_labels": {"request": "1"}, "retry": {"fallback_attempts": 10}, "keeps_merged_key": True}
    task = team.create(idempotency_key=key, labels={}, **hints)
    assert team.create(idempotency_key=key, labels={}) == task
    assert team.create(idempotency_key=key, labels={}, context_labels={"request": "2"}) == task
    assert team.admin.task(task)["spec"]["labels"] == {"request": "1"}


def test_a_repeated_plan_may_have_other_context_labels(team: Team) -> None:
    plan = {
        "idempotency_key": new_name("key"),
        "document": {"labels": {"shop": "own"}, "steps": [step("one", team.spec())]},
    }
    parents = [{"context_labels": {"shop": "hook", "request": request}} for request in "12"]
    (made,) = {team.admin.ask("CreatePlan", {**plan, "parent_spec": parent})["plan_id"] for parent in parents}
    assert team.admin.task(as_task(made))["spec"]["labels"] == {"request": "1", "shop": "own"}


@pytest.mark.parametrize(
    ("fields", "named"),
    [
        ({"retry": {"fallback_attempts": 1001}}, "retry.fallback_attempts"),
        ({"context_labels": {"request": "x" * 257}}, "context_labels"),
        ({"labels": {f"k{number}": "" for number in range(32)}, "context_labels": {"request": "1"}}, "32 labels"),
    ],
)
def test_a_bad_hint_is_refused(team: Team, fields: Json, named: str) -> None:
    answer = team.admin.send("CreateTasks", team.spec(**fields))
    assert named in refused(answer, "invalid_argument")


def test_a_schedule_tells_whether_a_live_worker_has_a_declaration(team: Team) -> None:
    name = team.submitter.schedule(task=team.spec())
    old = team.start_worker(labels={"hive.schedules.0": "aaa"})
    team.start_worker(labels={"hive.schedules.1": "ccc bbb", "note": "aaa"})

    def is_declared(digest: str) -> object:
        return team.submitter.ask("GetSchedule", name=name, declaration=digest)["is_declared"]

    assert [is_declared(digest) for digest in ("aaa", "bbb", "bb")] == [True, True, False]
    old.close()
    eventually(lambda: not is_declared("aaa"), "the closed worker no longer counts")


def test_a_queue_cannot_have_fallback_attempts(team: Team) -> None:
    answer = team.admin.send("SetQueue", {"name": team.queue, "retry": {"fallback_attempts": 3}})
    assert "set max_attempts instead" in refused(answer, "invalid_argument")
