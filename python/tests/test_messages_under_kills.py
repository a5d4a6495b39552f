"""Concurrent senders to one key of a cluster, while its workers and its leader are killed."""

import itertools
import os
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing

import pytest
from cluster import Cluster
from waiting_for import eventually

from hive_orchestration import Client, FailedPreconditionError, RequestRejectedError, StreamView

SECONDS = 60
SENDERS = 4
REPLIES_PER_PHASE = 5

# A task handles seven messages, with a restart in between. So kills also meet restarts, ends and successors.
WORKER = """
import sys
from hive_orchestration import Worker, current_context
from unprefixed import workflow

def handle(message):
    current_context().emit(message)
    return message

@workflow(max_attempts=100, backoff=0.01, backoff_max=0.01)
def ledger(ctx, handled=()):
    handled = list(handled)
    while len(handled) < 7:
        request = ctx.request("add")
        handled.append(ctx.step("handle", handle, request.value))
        ctx.publish("handled", handled)
        request.reply({"handled": request.value})
        if len(handled) == 3:
            ctx.restart(handled=handled)

Worker(tasks=[ledger], url=sys.argv[1], token="", slots=2).run()
"""


class Senders:
    """Half of them send signals, and half requests. Each sends its next message when the last is acknowledged."""

    def __init__(self, client):
        self.handle = client.keyed("ledger", "ledger", max_attempts=100, backoff=0.01, backoff_max=0.01)
        self.acknowledged = [[] for _ in range(SENDERS)]
        self.stop = threading.Event()

    def send(self, sender):
        for number in itertools.count():
            if self.stop.is_set():
                return
            message = [sender, number]
            if sender % 2:
                assert self.handle.request("add", message, timeout=SECONDS) == {"handled": message}
            else:
                self.handle.signal("add", message)
            self.acknowledged[sender].append(message)
            while not sender % 2 and number > 2 * len(self.acknowledged[1]) and not self.stop.wait(0.01):
                pass  # signals do not wait for a worker, and would pile up

    def replies(self):
        return sum(map(len, self.acknowledged[1::2]))


def start_worker(stack, program, *arguments):
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}
    worker = stack.enter_context(subprocess.Popen([sys.executable, "-c", program, *arguments], env=environment))
    stack.callback(worker.kill)
    return worker


def read_stream(handle, view, stop):
    """A stream by key ends whenever a task ends without a successor, and continues with the next holder."""
    after = 0
    while not stop.is_set():
        stream = handle.stream(after, timeout=0.5)
        try:
            for item in stream:
                view.add(item)
        except TimeoutError:
            pass
        after = stream.after


@pytest.mark.long
def test_each_acknowledged_message_is_handled_once_and_in_order_while_workers_and_the_leader_are_killed():
    with ExitStack() as stack:
        cluster = stack.enter_context(Cluster({"HIVE_WORKERS_GRACE_MS": "2000"}))
        client = stack.enter_context(closing(Client(cluster.url, token="")))
        threads = stack.enter_context(ThreadPoolExecutor(SENDERS + 1))
        senders, view, stop_reading = Senders(client), StreamView(), threading.Event()

        def wait_for_progress():
            goal = senders.replies() + REPLIES_PER_PHASE
            eventually(lambda: senders.replies() >= goal or any(one.done() for one in jobs), "replies arrive", SECONDS)
            assert not [one.exception() for one in jobs if one.done()]

        stack.callback(senders.stop.set)
        stack.callback(stop_reading.set)
        worker = start_worker(stack, WORKER, cluster.url)
        jobs = [threads.submit(senders.send, sender) for sender in range(SENDERS)]
        jobs.append(threads.submit(read_stream, senders.handle, view, stop_reading))
        for victims in (["worker"], ["leader"], ["worker", "leader"]):
            wait_for_progress()
            leader = cluster.leader()
            if "worker" in victims:
                worker.kill()
                worker = start_worker(stack, WORKER, cluster.url)
            if "leader" in victims:
                leader.kill()
                wait_for_progress()
                leader.start()
        wait_for_progress()
        senders.stop.set()
        for job in jobs[:SENDERS]:
            job.result(SECONDS)

        total = sum(map(len, senders.acknowledged))
        eventually(lambda: len(handled_by_all(client)) >= total, "all messages are handled", SECONDS)
        handled = handled_by_all(client)
        for sender, acknowledged in enumerate(senders.acknowledged):
            assert [message for message in handled if message[0] == sender] == acknowledged
        eventually(lambda: view.values == handled or jobs[-1].done(), "the stream shows each message once", SECONDS)
        stop_reading.set()
        jobs[-1].result(SECONDS)


def handled_by_all(client):
    """What the key's tasks have handled, oldest first."""
    tasks = client.list_tasks(task_type="ledger")
    return [message for task in tasks for message in client.get_published(task.id, "handled", [])]


# Steps leave their marks in a folder. The handlers' work lasts until the test creates the file "go" there.
ENTITY_WORKER = """
import asyncio, pathlib, sys
from hive_orchestration import TaskError, Worker
from unprefixed import workflow

folder = pathlib.Path(sys.argv[2])

async def mail(cents):
    (folder / f"began {cents}").touch()
    while not (folder / "go").exists():
        await asyncio.sleep(0.01)

def mark(name):
    with open(folder / "marks", "a") as marks:
        print(name, file=marks)

def refuse():
    raise TaskError("the bank refuses", is_retryable=False)

def check():
    if (folder / "broken").exists():
        refuse()

async def deposit(ctx, state, cents):
    async def receipt():
        await ctx.step("mail", mail, cents, max_attempts=100, backoff=0.01)
        await ctx.step("file", mark, f"receipt {cents}")
        await ctx.step("notify", refuse)

    state["balance"] += cents
    asyncio.ensure_future(receipt())
    return state["balance"]

async def withdraw(ctx, state, cents):
    state["balance"] -= cents
    await ctx.step("pay", refuse)

async def read(ctx, state, _):
    return state["balance"]

@workflow
async def account(ctx, state):
    await ctx.step("check", check)
    await ctx.serve(state, {"deposit": deposit, "withdraw": withdraw, "read": read}, restart_every=1)

Worker(tasks=[account], url=sys.argv[1], token="", slots=2).run()
"""


@pytest.mark.long
def test_an_entity_keeps_its_state_its_background_work_and_its_key_while_a_worker_and_the_leader_are_killed(tmp_path):
    with ExitStack() as stack:
        cluster = stack.enter_context(Cluster({"HIVE_WORKERS_GRACE_MS": "2000"}))
        client = stack.enter_context(closing(Client(cluster.url, token="")))
        account = client.keyed("ada", "account", {"state": {"balance": 0}}, max_attempts=100, backoff=0.01)

        def ask(name, value=None):
            return account.request(name, value, timeout=SECONDS)

        def fail_over():
            leader = cluster.leader()
            leader.kill()
            account.published()  # answered once there is a new leader
            leader.start()

        worker = start_worker(stack, ENTITY_WORKER, cluster.url, tmp_path)
        assert [ask("deposit", 1), ask("deposit", 2)] == [1, 3]
        with pytest.raises(RequestRejectedError, match="the bank refuses"):
            ask("withdraw", 3)
        eventually(lambda: len(list(tmp_path.glob("began *"))) == 2, "the handlers' work runs", SECONDS)
        worker.kill()
        start_worker(stack, ENTITY_WORKER, cluster.url, tmp_path)
        fail_over()
        assert ask("deposit", 4) == 7

        # The restart has been put off for the receipts. After it, the step before ctx.serve fails the run.
        task_id = account.published_state().task_id
        (tmp_path / "broken").touch()
        (tmp_path / "go").touch()
        eventually(lambda: count_failed_steps(client, task_id, "notify") == 3, "the handlers' work ends", SECONDS)
        assert ask("read") == 7
        assert client.get_task(task_id, wait=SECONDS).state == "failed"
        assert sorted((tmp_path / "marks").read_text().splitlines()) == ["receipt 1", "receipt 2", "receipt 4"]

        fail_over()
        with pytest.raises(FailedPreconditionError, match=task_id):
            account.signal("deposit", 8)
        (tmp_path / "broken").unlink()
        client.retry_task(task_id)
        assert ask("read") == 7
        assert [task.id for task in client.list_tasks(task_type="account")] == [task_id]


def count_failed_steps(client, task_id, name):
    entries = client.get_journal(task_id)
    return sum(entry.name.startswith(name) and entry.outcome == "failed" for entry in entries)
