"""Parked runs come through a change of the worker and a leader's failover, with workers in their own processes."""

import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager, suppress
from pathlib import Path

import pytest
from cluster import Cluster
from subjects import addresses_of, typescript_program
from waiting_for import SECONDS, START_SECONDS, eventually

from hive_orchestration import Client, FailedPreconditionError

pytestmark = pytest.mark.parametrize("language", ["python", "typescript"])


class Shop:
    """The runs and the effects of outage_subject.py, or of its TypeScript twin."""

    def __init__(self, nodes, language, folder):
        self.client = Client([node.url for node in nodes], token="")
        self.down = folder / "down"
        self._nodes, self._language, self._effects = nodes, language, folder / "effects"
        self._effects.touch()

    def close(self):
        self.client.close()

    @contextmanager
    def worker(self):
        is_python = self._language == "python"
        program = [sys.executable, Path(__file__).with_name("outage_subject.py")] if is_python else None
        others = {name: value for name, value in os.environ.items() if not name.startswith("HIVE_")}
        command = program or typescript_program("outage")
        paths = os.pathsep.join(map(os.path.abspath, sys.path))
        variables = {**others, **addresses_of(self._nodes), "PYTHONPATH": paths}
        with subprocess.Popen(command, env=variables, cwd=self._effects.parent) as process, ExitStack() as stack:
            stack.callback(process.kill)
            yield
            process.terminate()
            process.wait(START_SECONDS)

    def order(self, form):
        return self.client.create_task("shop.order", {"form": form})

    def wallet(self):
        """A new entity that has answered a request."""
        wallet = self.client.create_task("shop.wallet", {})
        assert self.ask(wallet, "balance") == 0
        return wallet

    def ask(self, wallet, *message):
        return self.client.request_task(wallet, *message, timeout=START_SECONDS)

    def effects(self, start):
        return sorted(line for line in self._effects.read_text().splitlines() if line.startswith(start))

    def wait_for_tries(self, names, more):
        """Waits until each of the calls has been tried so many more times."""
        goals = {f"try {name}": len(self.effects(f"try {name}")) + more for name in names}
        eventually(lambda: all(len(self.effects(one)) >= goals[one] for one in goals), "they go on", START_SECONDS)

    def wait_until_parked(self, runs):
        def is_parked(task):
            assert not task.is_final, task.message
            return task.parking

        eventually(lambda: all(is_parked(self.client.get_task(run)) for run in runs), "all are parked", START_SECONDS)

    def try_again(self, run):
        """Ends the pause of the run's open entry, and waits for that try."""

        def state():
            entry = next(one for one in self.client.get_journal(run) if one.name in ("mail", "balance"))
            return entry.tries, entry.outcome

        before = state()
        eventually(lambda: (task := self.client.get_task(run)).is_final or task.reason == "suspended", "it pauses")
        with suppress(FailedPreconditionError):  # it has just ended by itself
            self.client.retry_task(run)
        eventually(lambda: before[1] or state() != before, "it is tried again", START_SECONDS)

    def ends_of(self, runs):
        return [self.client.get_task(run, wait=START_SECONDS).state for run in runs]


@pytest.mark.sampled
def test_parked_work_goes_on_with_another_worker(hive_server, tmp_path, language):
    with ThreadPoolExecutor() as threads, closing(Shop([hive_server], language, tmp_path)) as shop:
        client = shop.client
        with shop.worker():
            assert shop.ends_of([shop.order("ask")]) == ["completed"]
            [interrupted] = [task.id for task in client.list_tasks(task_type="shop.wallet")]
            signaled, asked = shop.wallet(), shop.wallet()
            shop.ask(interrupted, "deposit", "first")
            client.cancel_task(interrupted)
            assert shop.ends_of([interrupted]) == ["canceled"]
            shop.down.touch()
            orders = [shop.order(form) for form in ("step", "child", "slow", "ask")]
            client.signal_task(signaled, "deposit", "signal")
            reply = threads.submit(shop.ask, asked, "deposit", "request")
            shop.wait_until_parked([*orders, signaled, asked])
        with shop.worker():
            shop.wait_for_tries(["step", "child", "signal", "request"], 3)
            for run in orders[2:]:
                shop.try_again(run)
            shop.wait_for_tries(["step"], 5)
            assert len(shop.effects("try slow")) == 11  # it waits for an operator again
            shop.down.unlink()
            client.retry_task(interrupted)
            for run in orders[2:]:
                shop.try_again(run)
            assert shop.ends_of(orders) == ["completed"] * 4
            assert (reply.result(SECONDS), shop.ask(signaled, "balance")) == (1, 1)
    assert shop.effects("done") == [f"done {name}" for name in ("child", "first", "request", "signal", "slow", "step")]
    assert shop.effects("refund") == []


@pytest.mark.long
def test_parked_steps_and_children_come_through_a_failover(tmp_path, language):
    with Cluster() as cluster, closing(Shop(cluster.nodes, language, tmp_path)) as shop, shop.worker():
        wallet = shop.wallet()
        shop.down.touch()
        orders = [shop.order(form) for form in ("step", "child", "slow")]
        shop.client.signal_task(wallet, "deposit", "signal")
        shop.wait_until_parked([*orders, wallet])
        cluster.kill_leader()
        shop.wait_for_tries(["step", "child", "signal"], 3)
        shop.wait_until_parked([*orders, wallet])
        assert len(shop.effects("try slow")) == 10
        shop.down.unlink()
        shop.try_again(orders[2])
        assert (shop.ends_of(orders), shop.ask(wallet, "balance")) == (["completed"] * 3, 1)
    assert len(set(shop.effects("try"))) == 4  # each has kept its key
    assert shop.effects("done") == [f"done {name}" for name in ("child", "signal", "slow", "step")]
    assert shop.effects("refund") == []
