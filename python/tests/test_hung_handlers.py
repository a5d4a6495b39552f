"""How a node treats and shows the hung handlers of workers over HTTP, and blocked workers."""

from collections.abc import Iterator
from typing import Any

import pytest
from cluster import Cluster
from raw_http import ask, hivectl
from test_notices import metrics
from waiting_for import eventually

from hive_orchestration.testing import Server

Attempt = dict[str, Any]


@pytest.fixture
def server() -> Iterator[Server]:
    with Server(["--set", "workers.grace_ms=120000", "--set", "workers.heartbeat_interval_ms=50"]) as started:
        yield started


class HandWorker:
    """Speaks the protocol as the worker "w"."""

    def __init__(self, node: Server, slots: int = 1, running: list[Attempt] | None = None) -> None:
        self.node = node
        spec = {"name": "w", "slots": slots, "task_types": ["job"], "incarnation": 1, "grace_ms": 120_000}
        self.session = "/sessions/" + self.post("/sessions", {**spec, "running": running or []})["session_id"]

    def post(self, path: str, body: object) -> Any:
        answer = ask(self.node, "POST", path, body)
        assert answer.status in (200, 201), answer.content
        return answer.json()

    def get(self, path: str) -> Any:
        return ask(self.node, "GET", path).json()

    def create(self, task_type: str = "job") -> str:
        return str(self.post("/tasks", {"type": task_type})["task_id"])

    def state_of(self, task: str) -> str:
        return str(self.get(f"/tasks/{task}")["status"]["state"])

    def beat(self, **body: object) -> Any:
        return self.post(self.session + "/heartbeat", body)

    def claim(self, wait: str = "20s", **body: object) -> list[Attempt]:
        tasks = self.post(f"{self.session}/claim?wait={wait}", body)["tasks"]
        return [{"task_id": one["task_id"], "attempt": one["attempt"]} for one in tasks]

    def report(self, attempt: Attempt, **body: object) -> None:
        self.post(self.session + "/reports", {"reports": [{**attempt, **body}]})

    def start(self) -> Attempt:
        self.create()
        (attempt,) = self.claim()
        self.report(attempt, started={})
        return attempt

    def hang(self) -> Attempt:
        """Starts a task, and ignores its cancel until the node has ended the attempt."""
        attempt = self.start()
        self.post(f"/tasks/{attempt['task_id']}/cancel", {"grace_ms": 1})
        eventually(lambda: attempt["task_id"] in self.ended(), "the node has ended the attempt")
        return attempt

    def ended(self) -> list[str]:
        return [one["task_id"] for one in self.beat()["ended"]]

    def shown(self) -> Any:
        return self.get("/workers/w")["worker"]

    def notices(self) -> list[tuple[bool, str]]:
        return [(one["is_urgent"], one["text"]) for one in self.get("/status")["notices"] if one["kind"] == "worker"]


def test_an_attempt_has_ended_only_after_its_grace_period_and_until_its_report(server: Server) -> None:
    worker = HandWorker(server, slots=2)
    assert worker.ended() == []
    patient = worker.start()
    worker.post(f"/tasks/{patient['task_id']}/cancel", {"grace_ms": 3_600_000})
    hung = worker.hang()
    assert [worker.ended() for _ in range(2)] == [[hung["task_id"]]] * 2
    worker.report(hung, canceled={})
    assert worker.ended() == []


def test_a_hung_attempt_gives_its_slot_back_unless_it_keeps_it(server: Server) -> None:
    worker = HandWorker(server)
    hung = worker.hang()
    waiting = worker.create()
    worker.beat(hung=[{**hung, "keeps_slot": True}, {**hung, "step": "é" * 100}])
    eventually(lambda: len(worker.shown()["hung_handlers"]) == 2, "the node shows the step")
    assert worker.shown()["hung_handlers"][1]["step"] == "é" * 64
    assert worker.state_of(waiting) == "queued"

    worker.beat(hung=[hung, hung])
    assert [one["task_id"] for one in worker.claim(running=[hung])] == [waiting]
    worker.beat()
    assert worker.state_of(worker.create()) == "queued"
    shown = worker.shown()
    assert (shown["slots_used"], shown["hung"]) == (1, [])
    assert [(one["task_id"], one["keeps_slot"]) for one in shown["hung_handlers"]] == [(hung["task_id"], False)]
    assert "1 hung handler without a slot" in hivectl(server, "worker", "list")
    assert f"{hung['task_id']} (no slot)" in hivectl(server, "worker", "get", "w")
    assert "the handler may be hung" in hivectl(server, "task", "explain", hung["task_id"])
    assert worker.notices() == []
    worker.report(hung, canceled={})
    assert worker.shown()["hung_handlers"] == []


def test_an_attempt_that_the_node_has_not_ended_keeps_its_slot_and_its_steps_are_shown(server: Server) -> None:
    worker = HandWorker(server)
    running = worker.start()
    waiting = worker.create()
    worker.beat(hung=[running, {**running, "step": "fetch"}])
    shown = eventually(lambda: worker.shown()["hung_handlers"], "the node shows the step")
    assert [one["step"] for one in shown] == ["fetch"]
    assert worker.state_of(waiting) == "queued"
    assert "the step 'fetch' of attempt 1" in hivectl(server, "task", "explain", running["task_id"])
    worker.beat(hung=[])
    eventually(lambda: not worker.shown()["hung_handlers"], "the step is gone")


def test_hung_slots_of_a_worker_that_reports_nothing_are_named_and_waiting_work_is_a_notice(server: Server) -> None:
    worker = HandWorker(server, slots=2)
    hung = worker.hang()
    assert "1 hung slot" in hivectl(server, "worker", "list")
    assert "1 of 2 used, 1 hung" in hivectl(server, "status")
    eventually(lambda: "\nhive_slots_hung 1\n" in metrics(server), "the metric counts the slot")
    busy = worker.start()
    worker.create("other")
    assert worker.notices() == []
    worker.create()
    text = "Tasks are waiting for a hung or blocked worker. Worker 'w' has hung handlers in 1 of its 2 slots, "
    assert worker.notices() == [(False, f"{text}such as that of {hung['task_id']}: restart it to free them.")]
    worker.post(f"/tasks/{busy['task_id']}/cancel", {"grace_ms": 1})
    eventually(lambda: worker.notices()[0][0], "the notice is urgent")
    worker.report(hung, canceled={})
    assert worker.notices() == []


def test_a_blocked_worker_gets_nothing_and_loses_only_the_tasks_that_it_was_never_sent(server: Server) -> None:
    worker = HandWorker(server, slots=4)
    blocker = worker.start()
    worker.create()
    (unseen,) = worker.claim()
    unsent = worker.create()
    assert worker.state_of(unsent) == "leased"
    worker.beat(is_blocked=True, running=[blocker])
    eventually(lambda: worker.state_of(unsent) == "queued" and worker.shown()["is_blocked"], "the task is back")
    later = worker.create()
    assert worker.state_of(later) == "queued"
    assert worker.claim(running=[blocker]) == [unseen]
    blocked = "Worker 'w' is blocked by one of its tasks"
    assert [(is_urgent, blocked in text) for is_urgent, text in worker.notices()] == [(False, True)]
    assert "blocked" in hivectl(server, "worker", "list")
    assert blocked in hivectl(server, "task", "explain", later)
    assert blocked in hivectl(server, "task", "explain", blocker["task_id"])
    eventually(lambda: "\nhive_workers_blocked 1\n" in metrics(server), "the metric counts the worker")
    worker.beat()
    eventually(lambda: {worker.state_of(unsent), worker.state_of(later)} == {"leased"}, "the worker gets tasks again")
    assert worker.get(f"/tasks/{unsent}")["status"]["failures"] == 0


def test_a_new_session_gets_its_slot_back_once_it_lists_the_hung_attempt_again(server: Server) -> None:
    before = HandWorker(server)
    hung = before.hang()
    before.beat(hung=[hung])
    worker = HandWorker(server, running=[hung])
    waiting = worker.create()
    assert (worker.ended(), worker.state_of(waiting)) == ([hung["task_id"]], "queued")
    worker.beat(hung=[hung])
    assert [one["task_id"] for one in worker.claim(running=[hung])] == [waiting]


def test_a_new_leader_learns_of_a_hung_attempt_without_the_worker() -> None:
    with Cluster() as cluster:
        leader = cluster.leader()
        worker = HandWorker(next(node for node in cluster.nodes if node is not leader))
        hung = worker.hang()
        worker.beat(hung=[hung])
        leader.kill()
        waiting = worker.node.client.create_task("job")
        claimed = eventually(lambda: worker.claim("1s", running=[hung]), "the worker gets the task", 60)
        assert [one["task_id"] for one in claimed] == [waiting]


def test_the_status_at_a_follower_has_the_leaders_notice() -> None:
    with Cluster() as cluster:
        leader = cluster.leader()
        worker = HandWorker(next(node for node in cluster.nodes if node is not leader))
        worker.hang()
        worker.create()
        eventually(lambda: "Tasks are waiting for a hung" in hivectl(worker.node, "status"), "the notice shows")


@pytest.mark.parametrize(
    ("body", "field"),
    [({"hung": [{}] * 4097}, "hung"), ({"hung": [{"slot": 1}]}, "hung[0].slot"), ({"is_blocked": 1}, "is_blocked")],
)
def test_a_malformed_heartbeat_is_refused(server: Server, body: object, field: str) -> None:
    answer = ask(server, "POST", HandWorker(server).session + "/heartbeat", body)
    assert (answer.status, answer.json()["field"]) == (400, field)
