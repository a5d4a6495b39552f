"""A worker keeps an app's waiting entities in memory, and they behave like replayed ones."""

import asyncio
import contextvars
import gc
import json
import random
import threading
import weakref
from collections import Counter

import pytest
from cluster import Cluster
from durable_scene import only_async, scene, stop  # noqa: F401
from test_commands import command
from waiting_for import SECONDS, eventually

from hive_orchestration import Client, RequestRejectedError, TaskError, Worker, current_context
from hive_orchestration.durable.drivers.replayer import Replayer
from hive_orchestration.durable.links.link import NodeLink
from hive_orchestration.worker import hooks, kept_entities
from hive_orchestration.worker.engine import Engine
from hive_orchestration.worker.session import Session

# ruff: noqa: F811 - the fixture is imported

label = contextvars.ContextVar("label")


class Counters:
    """Entities that count. Each message is sent only when its entity is suspended."""

    def __init__(self, scene, *handlers, before=lambda _: None, idle=None, **options):
        self.scene, self.seen, self.runs = scene, Counter(), {}

        async def add(ctx, state, amount):
            self.seen["handled"] += 1
            state["total"] += amount
            if amount < 0:
                raise TaskError("negative")
            return state["total"]

        @scene.workflow(**options)
        async def counter(ctx, state=None):
            self.seen["live"] += 1
            before(ctx)
            try:
                served = {one.__name__: one for one in (add, *handlers)}
                return await ctx.serve(state or {"total": 0}, served, idle=idle)
            finally:
                self.seen["live"] -= 1

        self.function = counter

    def waiting(self, key="a"):
        if key not in self.runs:
            self.runs[key] = self.function.submit()
        self.scene.wait_suspended(self.runs[key])
        return self.runs[key]

    def ask(self, name="add", value=1, key="a"):
        try:
            return self.waiting(key).request(name, value, timeout=SECONDS)
        except RequestRejectedError as rejection:
            return rejection.message

    def count_to(self, total):
        assert [self.ask() for _ in range(total)] == list(range(1, total + 1))
        return self.waiting()

    def wait_unwound(self):
        eventually(lambda: self.seen["live"] == 0, "the function is unwound")


@only_async
def test_each_message_runs_one_handler_and_its_reply_goes_with_the_suspension(scene, monkeypatch):
    ends, polls, ended = [], [], Engine._ended
    monkeypatch.setattr(Engine, "_ended", lambda *args: (ends.append(args[2]), ended(*args)))
    monkeypatch.setattr(NodeLink, "read", lambda _, query: polls.append(query) or {})
    counters = Counters(scene)
    worker = scene.work(slots=4)
    counters.count_to(34)
    assert (counters.seen, polls) == ({"handled": 34, "live": 1}, [])
    start, kept = [("suspended", 0)] * 2, ("suspended", 2)
    assert [(end.kind, len(end.records)) for end in ends] == [*start, *[kept] * 30, ("restarted", 0), *start, kept]
    stop(worker)
    assert counters.seen["live"] == 0


@only_async
@pytest.mark.parametrize("idle", [None, pytest.param("1h", marks=pytest.mark.long)])
@pytest.mark.parametrize("size", [0, 1, kept_entities.ENTITIES_MAX])
@pytest.mark.sampled
def test_every_cache_size_gives_the_results_of_a_model(scene, monkeypatch, size, idle):
    async def book(ctx, state, amount):
        if await ctx.changed("books"):
            state["total"] += await ctx.step("book", lambda: int(scene.note(amount)))
        return state["total"]

    monkeypatch.setattr(kept_entities, "ENTITIES_MAX", size)
    counters, totals, booked, choose = Counters(scene, book, idle=idle), Counter(), [], random.Random(1).choice
    scene.work()
    for _ in range(20):
        key, (name, amount) = choose("aab"), choose([("add", 1), ("add", -5), ("book", 10)])
        totals[key] += max(amount, 0)
        booked += [str(amount)] * (name == "book")
        if choose([True, True, False]):
            assert counters.ask(name, amount, key) == ("negative" if amount < 0 else totals[key])
        else:
            counters.waiting(key).signal(name, amount)
        assert counters.waiting(key).published("state") == {"total": totals[key]}
    assert scene.notes() == booked
    eventually(lambda: counters.seen["live"] == min(size, 2), "the other entities are unwound")


@only_async
@pytest.mark.parametrize(
    ("entity", "worker"),
    [
        ({"before": lambda ctx: ctx.folder}, {}),
        ({"before": lambda ctx: asyncio.create_task(ctx.sleep("branch", "1h"))}, {}),
        ({}, {"journal_cache_bytes": 0}),
        ({}, {"journal_cache_bytes": 1}),
        ({}, {"replay_always": True}),
    ],
)
def test_other_entities_are_unwound_before_they_are_suspended(scene, entity, worker):
    counters = Counters(scene, **entity)
    scene.work(**worker)
    counters.count_to(2)
    assert counters.seen["live"] == 0
    assert counters.seen["handled"] > 2


@only_async
@pytest.mark.parametrize("suffix", ["", " and more"])
def test_each_attempt_has_its_own_trace_and_log(scene, monkeypatch, suffix):
    def trace(ctx):
        token = label.set(f"attempt {ctx.attempt}")
        try:
            yield
        finally:
            label.reset(token)

    async def look(ctx, state, _):
        print("printed")
        ctx.log("logged")
        return [ctx.attempt, label.get(), await ctx.step("look", label.get), current_context() is ctx]

    monkeypatch.setattr(hooks, "has_opentelemetry", lambda: True)
    monkeypatch.setattr(hooks, "continuing_trace", trace)
    counters = Counters(scene, look, before=lambda _: suffix and label.set(label.get() + suffix))
    scene.work(capture_output=True)
    for attempt in (2, 3, 4):
        assert counters.ask("look") == [attempt, *[f"attempt {attempt}{suffix}"] * 2, True]
    assert scene.log(counters.waiting()).count("printed\nlogged\n") == 3
    assert counters.seen["live"] == (0 if suffix else 1)


@only_async
def test_a_unit_of_work_from_a_hook_gets_the_writes_of_every_message(scene):
    unit, sessions, committed = contextvars.ContextVar("unit"), [], []

    def unit_of_work(ctx):
        unit.set([])
        try:
            yield
        finally:
            committed.extend(unit.get())

    async def write(ctx, state, row):
        await ctx.step("write", lambda: sessions[-1].append(row))

    counters = Counters(scene, write, before=lambda _: sessions.append(unit.get()))
    worker = Worker(tasks=scene.functions.values(), url=scene.server.url, token="")
    worker.around_task(unit_of_work)
    with worker:
        for row in range(3):
            counters.ask("write", row)
        counters.waiting()
        assert (committed, counters.seen["live"]) == ([0, 1, 2], 0)


@only_async
@pytest.mark.parametrize("spoiled", [0, 1])
def test_a_refused_state_or_reply_is_recorded_by_a_replay(scene, monkeypatch, spoiled):
    def spoil(replayer, encode=Replayer.last_records):
        if records := encode(replayer):
            report = json.loads(records[spoiled])
            report["record"]["is_memo"] = True
            records[spoiled] = json.dumps(report).encode()
        return records

    monkeypatch.setattr(Replayer, "last_records", spoil)
    counters = Counters(scene)
    scene.work()
    assert counters.count_to(2).request("add", 1, timeout=SECONDS) == 3
    assert counters.seen["handled"] > 3


@only_async
def test_reports_that_are_repeated_after_a_lost_answer_change_nothing(scene, monkeypatch):
    def report_twice(session, request, sent, report=Session.report):
        first, second = report(session, request, sent), report(session, request, None)
        return {**second, "tasks": [*first.get("tasks", ()), *second.get("tasks", ())]}

    monkeypatch.setattr(Session, "report", report_twice)
    counters = Counters(scene)
    scene.work()
    counters.count_to(4)
    assert counters.seen == {"handled": 4, "live": 1}


@only_async
def test_a_cancel_ends_a_kept_entity_and_a_retry_has_its_state(scene):
    counters = Counters(scene)
    scene.work()
    run = counters.count_to(2)
    run.cancel()
    assert (scene.ended(run).status, counters.seen["live"]) == ("canceled", 0)
    scene.client.retry_task(run.task_id)
    assert counters.ask() == 3


@only_async
@pytest.mark.long
def test_the_run_timeout_of_a_later_attempt_stops_its_handler(scene):
    async def hang(ctx, state, _):
        try:
            await ctx.step("hang", asyncio.sleep, 3600)
        finally:
            scene.note(f"canceled {ctx.is_canceled}")

    counters = Counters(scene, hang, run_timeout=2)
    scene.work(drain_timeout=0)
    counters.count_to(2).signal("hang")
    assert eventually(scene.notes, "the handler is stopped")[0] == "canceled True"


@only_async
def test_an_entity_is_unwound_when_its_time_is_over(scene, monkeypatch):
    monkeypatch.setattr(kept_entities, "KEPT_SECONDS", 0.01)
    counters = Counters(scene)
    scene.work()
    counters.count_to(2)
    counters.wait_unwound()
    assert counters.ask() == 3


@only_async
def test_an_entity_is_unwound_when_its_journal_leaves_the_cache(scene, monkeypatch):
    async def drop(ctx, state, _):
        pass

    monkeypatch.setattr(kept_entities, "KEPT_SECONDS", 3600)
    counters = Counters(scene, drop)
    scene.work(journal_cache_bytes=30_000)
    for key in "ab":
        counters.ask("drop", "x" * 20_000, key)
    eventually(lambda: counters.seen["live"] == 1, "one entity is unwound")


@only_async
def test_a_turn_on_another_worker_is_not_overlooked(scene):
    @scene.task
    def block():
        scene.note("blocked")
        scene.wait_note("free")

    counters = Counters(scene)
    scene.work(prefetch_max=0)
    counters.count_to(2)
    block.submit()
    scene.wait_note("blocked")
    other = scene.work()
    assert counters.ask() == 3
    stop(other)
    scene.note("free")
    assert (counters.ask(), counters.seen["live"]) == (4, 1)


@only_async
def test_an_entity_is_kept_inside_a_with_block_and_leaves_it_when_it_is_dropped(scene):
    lock = threading.Lock()

    async def add(ctx, state, _):
        scene.note("handled")

    @scene.workflow
    async def locking(ctx, state=None):
        with lock:
            await ctx.serve(state or {}, {"add": add})

    worker = scene.work()
    run = locking.submit()
    for _ in range(2):
        run.request("add", timeout=SECONDS)
        scene.wait_suspended(run)
        assert lock.locked()
    stop(worker)
    assert (len(scene.notes()), lock.locked()) == (2, False)


@only_async
def test_entities_restart_early_when_memory_is_short(scene, monkeypatch):
    monkeypatch.setattr(kept_entities, "SHORT_SHARE", 0)
    counters = Counters(scene, before=lambda ctx: scene.note(ctx.payload.get("state")))
    scene.work()
    counters.count_to(9)
    assert (counters.seen["handled"], set(scene.notes())) == (9, {"None", "{'total': 4}", "{'total': 8}"})


@only_async
def test_the_memory_limit_counts_a_state_in_the_payload(scene, monkeypatch):
    monkeypatch.setattr(kept_entities, "KEPT_SECONDS", 3600)
    monkeypatch.setattr(kept_entities, "BYTES_MAX", 1_000_000)
    monkeypatch.setattr(kept_entities.gc, "collect", lambda: scene.note("collected"))
    counters = Counters(scene)
    scene.work()
    for size in (15_000, 15_000, 15_000, 100_000):
        scene.wait_suspended(counters.function.submit({"notes": "x" * size}))
    eventually(lambda: counters.seen["live"] == 2, "the oldest entity and the oversized one are unwound")
    scene.wait_note("collected")


@only_async
def test_entities_that_python_has_freed_cause_no_further_collection(scene, monkeypatch):
    collect, serve, ended = gc.collect, kept_entities.KeptEntities.serve, []

    async def note_end(kept, entity):
        await serve(kept, entity)
        ended.append(weakref.ref(entity.first._durable.replayer))

    monkeypatch.setattr(kept_entities.KeptEntities, "serve", note_end)
    monkeypatch.setattr(kept_entities, "KEPT_SECONDS", 0)
    monkeypatch.setattr(kept_entities, "BYTES_MAX", 500_000)  # allows two ended entities
    monkeypatch.setattr(gc, "collect", lambda: scene.note("collected"))
    counters = Counters(scene)
    scene.work()
    for count in range(1, 5):
        counters.waiting(count)
        eventually(lambda count=count: len(ended) == count, "the entity has ended")
        eventually(lambda: collect() >= 0 and not any(one() for one in ended[:-1]), "the earlier ones are freed")
    assert scene.notes() == []


@only_async
def test_the_successor_of_a_purged_entity_does_not_get_its_state(scene):
    counters = Counters(scene)
    worker = scene.work()
    keyed = counters.function.keyed("purged")
    counters.runs["a"] = counters.function.handle(keyed.signal("add", 0).task_id)
    run = counters.count_to(2)
    scene.client.cancel_task(run.task_id, now=True)
    run.purge()
    assert (keyed.request("add", 1, timeout=SECONDS), counters.seen["handled"]) == (1, 4)
    stop(worker)
    assert counters.seen["live"] == 0


@only_async
def test_a_kept_entity_leaves_a_draining_version_with_its_state(scene, monkeypatch):
    monkeypatch.setattr(kept_entities, "KEPT_SECONDS", 3600)
    counters = Counters(scene)
    scene.work(version="kept-old")
    counters.count_to(2)
    assert counters.seen == {"handled": 2, "live": 1}
    scene.work(version="kept-new", journal_cache_bytes=0)
    scene.client.drain_worker_version("kept-old")
    eventually(lambda: not scene.client.list_tasks(version="kept-old"), "the entity restarts")
    assert counters.ask() == 3
    counters.wait_unwound()


PROGRAM = """
from hive_orchestration import Hive

app = Hive("bank")

async def add(ctx, state, amount):
    state["total"] += amount
    return state["total"]

@app.workflow
async def counter(ctx, state={"total": 0}):
    await ctx.serve(state, {"add": add})
"""


@pytest.mark.long
def test_a_kept_entity_outlasts_its_leader_and_its_worker(tmp_path):
    def add_thrice():
        return [client.keyed("ada", "bank.counter").request("add", 1, timeout=SECONDS) for _ in range(3)]

    (tmp_path / "bank.py").write_text(PROGRAM)
    with Cluster() as cluster:
        urls = ",".join(node.url for node in cluster.nodes)
        client = Client(urls, token="")
        with command(tmp_path, "worker", "bank", "--url", urls) as (worker, _):
            assert add_thrice() == [1, 2, 3]
            cluster.leader().kill()
            assert add_thrice() == [4, 5, 6]
            worker.kill()
        with command(tmp_path, "worker", "bank", "--url", urls):
            assert add_thrice() == [7, 8, 9]
        client.close()
