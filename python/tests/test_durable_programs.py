"""Seeded random programs give the same result straight through and with a suspension after every entry.

HIVE_PROPERTY_SEED repeats a program, and HIVE_PROPERTY_SEQUENCES sets how many run. Each program also notes
the order in which it saw its results. That may differ between runs, but not between the replays of one run.
"""

import asyncio
import os
import random
from collections import Counter, defaultdict

import pytest
from unprefixed import task, workflow
from waiting_for import SECONDS, eventually

from hive_orchestration import StepFailed, Worker
from hive_orchestration.testing import Server, replay

FIRST_SEED = int(os.environ.get("HIVE_PROPERTY_SEED", "1"))
SEEDS = range(FIRST_SEED, FIRST_SEED + int(os.environ.get("HIVE_PROPERTY_SEQUENCES", "8")))
HOUR = 3600

traces = defaultdict(list)
runs = Counter()


def generate(chance, depth, path):
    """A tree of (kind, path, children). The path is the value of a leaf."""
    leaves = ["step", "step", "thread", "fail", "sleep", "call", "signal", "timeout", "race", "abandon"]
    kind = chance.choice(leaves if depth == 0 else ["gather", "gather", "sequence", "all", "detour"])
    count = chance.randint(2, 3) if depth else 0
    return kind, path, [generate(chance, chance.randrange(depth // 2, depth), f"{path}.{at}") for at in range(count)]


def program_of(seed):
    return generate(random.Random(seed), 3, "p")


def signals_of(node):
    kind, path, children = node
    return [path] if kind == "signal" else [name for child in children for name in signals_of(child)]


def expected(node):
    _, path, children = node
    return [expected(child) for child in children] if children else path


@task
async def echo(value):
    return value


async def leaf(ctx, kind, path):  # noqa: PLR0911
    def body():
        runs[ctx.task_id, path] += 1
        return path

    async def body_async():
        return body()

    if kind in ("step", "thread"):
        return await ctx.step("same", body if kind == "thread" else body_async)
    if kind == "fail":
        try:
            await ctx.step("same", lambda: {}[body()], max_attempts=1)
        except StepFailed as failure:
            return failure.message.split("'")[1]
    if kind == "call":
        return await ctx.call(echo, path)
    if kind == "signal":
        return await ctx.signal(path)
    if kind == "timeout":
        return await ctx.signal("never", timeout=0.002, default=path)
    if kind == "race":
        racers = [ctx.sleep("same", HOUR), ctx.signal("never"), ctx.call(echo, path), ctx.step("same", body_async)]
        return (await ctx.first(racers)).result()
    if kind == "abandon":
        waiting = asyncio.ensure_future(leaf(ctx, "signal", "never"))
        await ctx.sleep("same", 0)
        waiting.cancel()
        return path
    await ctx.sleep("same", 0.002)
    return path


async def evaluate(ctx, node, trace):
    kind, path, children = node
    if not children:
        value = await leaf(ctx, kind, path)
        trace.append(value)
        return value
    if kind in ("gather", "all"):
        branches = [evaluate(ctx, child, trace) for child in children]
        return await (asyncio.gather(*branches) if kind == "gather" else ctx.all(branches))
    values = []
    for child in children:
        values.append(await evaluate(ctx, child, trace))
        for _ in range(len(path) if kind == "detour" else 0):
            await asyncio.sleep(0)
    return values


@workflow(max_attempts=1)
async def program(ctx, seed):
    trace = []
    traces[ctx.task_id].append(trace)
    value = await evaluate(ctx, program_of(seed), trace)
    try:
        await ctx.all([ctx.signal("never"), ctx.sleep("end", HOUR), ctx.call("nobody")])
    except asyncio.CancelledError:
        with ctx.shield():
            undone = await evaluate(ctx, generate(random.Random(-seed), 1, "u"), trace)
            await ctx.step("result", lambda: [value, undone])
        raise


@pytest.fixture(scope="module")
def server():
    with Server() as started:
        yield started


@pytest.mark.parametrize("replay_always", [False, True])
@pytest.mark.sampled
def test_a_random_program_gives_its_result_and_every_replay_sees_the_same_order(server, replay_always):
    with Worker(tasks=[program, echo], slots=32, url=server.url, token="", replay_always=replay_always):
        handles = {seed: program.with_options(client=server.client).submit(seed) for seed in SEEDS}
        undoings = {seed: generate(random.Random(-seed), 1, "u") for seed in SEEDS}
        for seed, handle in handles.items():
            for name in [*signals_of(program_of(seed)), *signals_of(undoings[seed])]:
                handle.signal(name, name)
        for seed, handle in handles.items():
            wait_for_last_call(handle, seed)
            handle.cancel()
        ended = {seed: server.client.get_task(handle.task_id, wait=SECONDS) for seed, handle in handles.items()}
    for seed, handle in handles.items():
        journal = handle.journal()
        results = [entry.value for entry in journal if entry.name == "result"]
        assert (ended[seed].state, results) == ("canceled", [[expected(program_of(seed)), expected(undoings[seed])]]), (
            f"seed {seed}: {ended[seed].message}"
        )
        with pytest.raises(asyncio.CancelledError):
            replay(program, journal, seed)
        whole = traces[""][-1]
        assert all(trace == whole[: len(trace)] for trace in traces.pop(handle.task_id)), f"seed {seed}"
    assert set(runs.values()) == {1}
    runs.clear()


def wait_for_last_call(handle, seed):
    def has_arrived():
        return handle.is_done() or any(entry.name == "nobody" for entry in handle.journal())

    eventually(has_arrived, f"the program of seed {seed} waits for its cancel")
