"""What every worker with workflows must do, also when it or a node crashes.

By default a few crash points run. HIVE_CRASH_POINTS=all runs every point of every function.
"""

import itertools
import os
import signal
import subprocess
import sys
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest
from cluster import Cluster
from run_length import long_case
from subjects import addresses_of, cpp_program, typescript_program
from waiting_for import SECONDS, START_SECONDS, eventually

from hive_orchestration import Client
from hive_orchestration.base.ports import reserve_port
from hive_orchestration.testing import Server

KINDS = ("cpp", "cpp-replaying", "plain", "async-replaying", "async-processes", "typescript", "typescript-replaying")
SHORT_KINDS = ("cpp", "cpp-replaying", "plain", "typescript")
JOURNALED = [1, 2, "now", 1, True, True, "decline", True]
STEPS = {
    "journaled": ["reserve", "charge", "ship"],
    "chain": ["reserve", "charge", "ship"],
    "undoing": ["reserve", "hang", "release"],
}
ENTRIES = {
    "step": ["reserve", "charge", "decline", "v2", "ship"],
    "sleep": ["cool", "race"],
    "call": ["noop", "noop#2"],
    "signal": ["go"],
    "timeout": ["late"],
    "approval": ["release"],
}


@contextmanager
def running(kind, nodes, **environment):
    """A worker with one slot. One that has the same name replaces it at once."""
    if kind.startswith("cpp"):
        command = [cpp_program(), kind, "1"]
    elif kind.startswith("typescript"):
        command = [*typescript_program("durable_subject"), kind]
    else:
        command = [sys.executable, Path(__file__).with_name("durable_subject.py"), kind, kind]
    others = {name: value for name, value in os.environ.items() if not name.startswith("HIVE_")}
    with subprocess.Popen(
        command,
        env={**others, "PYTHONPATH": os.pathsep.join(sys.path), **addresses_of(nodes), **environment},
    ) as process:
        try:
            yield process
        finally:
            process.kill()


class Play:
    """One task, and what has to be done from outside so that it ends."""

    def __init__(self, client, function, folder):
        self.client, self.function = client, function
        self.record = folder / "record"
        self.record.write_text("")
        self.task_id = client.create_task(function, str(self.record), max_attempts=10, backoff=0.005)
        for name, value in {"journaled": [("go", "now")], "restarting": [("n", 1), ("n", 2), ("n", 3)]}.get(
            function, ()
        ):
            client.signal_task(self.task_id, name, value)
        self._has_acted = False

    def lines(self):
        return [line.split() for line in self.record.read_text().splitlines()]

    def has_ended(self):
        """Also cancels or approves, when the function waits for that."""
        if not self._has_acted and self.function == "undoing" and any(line[3] == "hang" for line in self.lines()):
            self._has_acted = bool(self.client.cancel_task(self.task_id))
        if not self._has_acted and self.function == "restarting" and self.client.list_tasks(waits_for_approval=True):
            self._has_acted = bool(self.client.approve_task(self.task_id, data={"tag": [1]}, message="fine"))
        return self.client.get_task(self.task_id).is_final

    def check(self, *, has_crashed=False):
        eventually(self.has_ended, f"{self.function} has ended", START_SECONDS)
        task = self.client.get_task(self.task_id)
        assert (task.state, task.result) == {
            "journaled": ("completed", JOURNALED),
            "undoing": ("canceled", None),
            "restarting": ("completed", [2, 3, {"tag": [1]}, "fine", True]),
            "unhandled": ("failed", None),
            "chain": ("completed", "shipped"),
        }[self.function], task.message
        self._check_steps(has_crashed)
        return task

    def _check_steps(self, has_crashed):
        """A crash can lose a held end, but not once the next step has run. That step has seen the stored values."""
        steps = STEPS.get(self.function, [])
        journal = self.client.get_journal(self.task_id)
        stored = {one.name: str(one.value) for one in journal if one.name in steps and one.outcome == "completed"}
        ran, got = [], {}
        for what, _, _, step, value in self.lines():
            if what == "got":
                assert has_crashed or value == stored[step], f"{step} returned two values"
                got[step] = value
            elif what == "ran":
                ran.append(step)
                assert all(got.get(earlier) == stored.get(earlier) for earlier in steps[: steps.index(step)])
        assert ran == sorted(ran, key=steps.index)
        assert (list(dict.fromkeys(ran)) if has_crashed else ran) == steps
        assert got == stored


@pytest.mark.parametrize("kind", [kind if kind in SHORT_KINDS else long_case(kind) for kind in KINDS])
class TestFunctions:
    @pytest.fixture(scope="class")
    @classmethod
    def nodes(cls, request):
        kinds = {item.callspec.params["kind"] for item in request.session.items if item.cls is cls}
        with ExitStack() as stack:
            nodes = {kind: stack.enter_context(Server()) for kind in kinds}
            for kind, node in nodes.items():
                stack.enter_context(running(kind, [node]))
            yield nodes

    def test_every_language_writes_the_same_journal(self, nodes, kind, tmp_path):
        play = Play(nodes[kind].client, "journaled", tmp_path)
        play.check()
        journal = [entry for entry in play.client.get_journal(play.task_id) if entry.outcome]
        assert {of: [entry.name for entry in journal if entry.kind == of] for of in ENTRIES} == ENTRIES
        assert [(entry.tries, entry.message) for entry in journal if entry.outcome == "failed"] == [(2, "no funds")]

    @pytest.mark.parametrize("function", ["undoing", "restarting"])
    def test_cancels_restarts_and_approvals(self, nodes, kind, function, tmp_path):
        Play(nodes[kind].client, function, tmp_path).check()

    def test_an_uncaught_failure_is_final_and_a_retry_does_the_step_anew(self, nodes, kind, tmp_path):
        play = Play(nodes[kind].client, "unhandled", tmp_path)
        assert "no funds" in play.check().message
        (failed,) = play.client.get_journal(play.task_id)
        play.client.retry_task(play.task_id)
        play.check()
        (again,) = play.client.get_journal(play.task_id)
        assert again.attempt > failed.attempt


@pytest.mark.parametrize(
    ("first", "second"),
    [("cpp", "async"), long_case("plain", "cpp"), long_case("typescript", "plain"), long_case("async", "typescript")],
)
def test_another_language_continues_the_journal(first, second, tmp_path):
    with Server() as node:
        task_id = node.client.create_task("journaled", str(tmp_path / "record"))

        def waits_for_signal():
            is_charged = any(entry.name == "charge" for entry in node.client.get_journal(task_id))
            return is_charged and node.client.get_task(task_id).reason == "suspended"

        with running(first, [node]) as worker:
            eventually(waits_for_signal, "the function waits for its signal", START_SECONDS)
            worker.terminate()
            worker.wait(SECONDS)
        node.client.signal_task(task_id, "go", "now")
        with running(second, [node], ACCEPT_CHANGES="1"):  # digests differ between languages
            assert node.client.get_task(task_id, wait=START_SECONDS).result == JOURNALED
    ran = [line.split()[3] for line in (tmp_path / "record").read_text().splitlines() if line.startswith("ran")]
    assert ran == ["reserve", "charge", "ship"]


def is_stopped(process):
    return Path(f"/proc/{process.pid}/stat").read_text().rpartition(") ")[2][0] == "T"


def crash_at(point, function, victim, kind, folder):
    """Freezes the worker at a line of its record, and kills the victim. False if the function has fewer lines."""
    with ExitStack() as stack:
        if "leader" in victim:
            cluster = stack.enter_context(Cluster())
            nodes = cluster.nodes
        else:
            listen = {"HIVE_NODE_LISTEN": f"127.0.0.1:{reserve_port(stack)}"}
            nodes = [stack.enter_context(Server(environment=listen))]
        client = Client([node.url for node in nodes], token="")
        stack.callback(client.close)
        play = Play(client, function, folder)
        worker = stack.enter_context(running(kind, nodes, CRASH_AT=str(point)))
        eventually(lambda: is_stopped(worker) or play.has_ended(), "the worker has reached the point", START_SECONDS)
        if not is_stopped(worker):
            return False
        if "leader" in victim:
            cluster.kill_leader()
        if "node" in victim:
            nodes[0].kill()
            nodes[0].start()
        if "worker" in victim:
            worker.kill()
            stack.enter_context(running(kind, nodes))
        else:
            worker.send_signal(signal.SIGCONT)
        play.check(has_crashed="worker" in victim)
        return True


VICTIMS = ("worker", "node", "node and worker", "leader", "leader and worker")
SOME_POINTS = [
    long_case("journaled", "worker", "async", 2),
    long_case("journaled", "node", "plain", 1),
    ("undoing", "node and worker", "plain", 4),
    long_case("journaled", "leader", "async", 2),
    long_case("journaled", "node", "typescript", 1),
    long_case("undoing", "worker", "typescript", 4),
    ("chain", "worker", "typescript", 4),
    long_case("chain", "node and worker", "typescript", 6),
    long_case("chain", "leader", "typescript", 2),
]
ALL_POINTS = list(
    itertools.product(("journaled", "undoing", "restarting"), VICTIMS, ("plain", "async", "typescript"), ["all"])
) + [("chain", victim, "typescript", "all") for victim in VICTIMS]


@pytest.mark.parametrize(
    ("function", "victim", "kind", "point"), ALL_POINTS if os.environ.get("HIVE_CRASH_POINTS") == "all" else SOME_POINTS
)
def test_no_step_runs_again_once_the_next_has_begun(function, victim, kind, point, tmp_path):
    points = itertools.count(1) if point == "all" else [point]
    assert list(itertools.takewhile(lambda one: crash_at(one, function, victim, kind, tmp_path), points))
