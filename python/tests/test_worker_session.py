"""What a worker makes of the answers of its node, where a real one gives them too rarely."""

import threading
import time
from types import SimpleNamespace
from typing import Any, Dict, Iterator, List, Tuple

import pytest
from fake_node import FakeNode
from unprefixed import new_app

from hive_orchestration import Worker

SECONDS = 5.0  # less than a claim waits
GRACE_SECONDS = 60

TASK = {"task_id": "task-0000000000001", "attempt": 1, "journal_level": 23, "spec": {"type": "work"}}


class Scene:
    """A node with one task, and what happened there. Claims after the first are held back until ``may_claim``."""

    def __init__(self) -> None:
        self.skipped_seconds = 0
        self.opened: List[Any] = []
        self.refusals: List[Tuple[int, str]] = []
        """For the reports of an end, one after the other."""
        self.claim_waits = threading.Event()
        self.may_claim = threading.Event()
        self.has_ended = threading.Event()
        self.claims: Iterator[Dict[str, Any]] = iter([{"tasks": [TASK]}])

    def answer(self, _action: str, place: str, body: Any) -> Tuple[int, Any]:
        if place == "sessions":
            self.opened.append(body)
            return 201, {"session_id": f"s{len(self.opened)}", "grace_ms": GRACE_SECONDS * 1000}
        if place == "claim":
            claim = next(self.claims, None)
            if claim is None:
                self.claim_waits.set()
                self.may_claim.wait(2 * SECONDS)
            return 200, {"tasks": [], "is_draining": self.may_claim.is_set(), **(claim or {})}
        if place == "reports":
            if any("completed" in report for report in body["reports"]):
                if self.refusals:
                    status, code = self.refusals.pop()
                    return status, {"code": code}
                self.has_ended.set()
            return 200, {"items": [{} for _ in body["reports"]]}
        return 200, {}


@pytest.fixture
def scene(monkeypatch: pytest.MonkeyPatch) -> Scene:
    """Its ``skipped_seconds`` advance the clock of the worker's sessions."""
    made = Scene()
    clock = SimpleNamespace(monotonic=lambda: time.monotonic() + made.skipped_seconds)
    monkeypatch.setattr("hive_orchestration.worker.session.time", clock)
    return made


@pytest.mark.parametrize(
    ("refusal", "sessions"), [((503, "unavailable"), 1), ((404, "not_found"), 2)], ids=["no leader", "no session"]
)
def test_a_result_that_a_node_could_not_take_is_told_again_at_once(
    scene: Scene, refusal: Tuple[int, str], sessions: int
) -> None:
    scene.refusals = [refusal]
    with FakeNode(scene.answer) as node:
        app = new_app(url=node.url)

        @app.task(prefix=False)
        def work() -> None:
            scene.claim_waits.wait(SECONDS)
            scene.skipped_seconds += 2 * GRACE_SECONDS

        with app:
            has_ended = scene.has_ended.wait(SECONDS)
            scene.may_claim.set()
    assert has_ended
    assert len(scene.opened) == sessions
    assert all(session["running"] for session in scene.opened[1:])


def test_a_worker_keeps_its_session_while_a_full_node_refuses_its_result(scene: Scene) -> None:
    scene.refusals = [(429, "resource_exhausted")] * 3

    def answer(action: str, place: str, body: Any) -> Tuple[int, Any]:
        if place == "reports":
            scene.skipped_seconds += GRACE_SECONDS
        return scene.answer(action, place, body)

    with FakeNode(answer) as node, worker_that_notes([], node.url):
        has_ended = scene.has_ended.wait(12 * SECONDS)
        scene.may_claim.set()
    assert has_ended
    assert len(scene.opened) == 1


def test_a_task_that_comes_while_the_worker_ends_is_done_before() -> None:
    scene = Scene()
    runs: List[str] = []

    def answer(action: str, place: str, body: Any) -> Tuple[int, Any]:
        if place == "drain":  # the claim that waits is answered a little later, with a task
            threading.Timer(0.2, scene.may_claim.set).start()
        if action == "DELETE":
            runs.append("deregistered")
        return scene.answer(action, place, body)

    def claims() -> Iterator[Dict[str, Any]]:
        scene.may_claim.wait(SECONDS)
        yield {"tasks": [TASK], "is_draining": True}

    scene.claims = claims()
    with FakeNode(answer) as node, worker_that_notes(runs, node.url) as worker:
        assert worker.wait_active(SECONDS)
    assert runs == ["begun", "done", "deregistered"]


def test_a_task_that_comes_after_the_worker_has_ended_is_not_begun() -> None:
    scene = Scene()
    runs: List[str] = []
    has_claimed, is_over = threading.Event(), threading.Event()

    def answer(action: str, place: str, body: Any) -> Tuple[int, Any]:
        if action == "DELETE":
            is_over.set()
        return scene.answer(action, place, body)

    def claims() -> Iterator[Dict[str, Any]]:
        yield {"is_draining": True}  # somebody else has asked for that
        has_claimed.set()
        is_over.wait(SECONDS)
        yield {"tasks": [TASK], "is_draining": True}

    scene.claims = claims()
    with FakeNode(answer) as node:
        with worker_that_notes(runs, node.url):
            assert has_claimed.wait(SECONDS)
        for name in ("hive_take", "hive-slot"):
            for thread in threading.enumerate():
                if thread.name.startswith(name):
                    thread.join(SECONDS)
    assert runs == []


def worker_that_notes(runs: List[str], url: str) -> Worker:
    app = new_app(url=url)

    @app.task(prefix=False)
    def work() -> None:
        runs.append("begun")
        time.sleep(0.1)
        runs.append("done")

    return app
