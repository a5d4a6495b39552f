"""Pydantic AI's own suite for durable engines, against a real node. One case parks the run, as it should."""

import asyncio
import uuid

import pytest
from pydantic_ai.durable_exec.conformance import DurableEngineSuite, EngineRun
from unprefixed import workflow
from waiting_for import eventually

from hive_orchestration import Context, Worker, get_task
from hive_orchestration.pydantic_ai import HiveDurability

SECONDS = 60


class HiveEngine:
    """Runs an agent in a workflow that then waits for a signal. Every recovery gets a new worker."""

    name = "hive"

    def __init__(self, *, replay_always):
        self._replay_always = replay_always
        self._outputs = []

    def durability(self):
        return HiveDurability(model_steps={"max_attempts": 2, "backoff": 0.01})

    async def run(self, agent, prompt):
        @workflow(f"conformance-{uuid.uuid4()}")
        async def converse(ctx: Context) -> None:
            try:
                self._outputs.append((await agent.run(prompt)).output)
            except Exception as failure:
                self._outputs.append(failure)
            await ctx.signal("end")

        self._function, self._prefix = converse, f"{agent.name}__"
        return await asyncio.to_thread(self._work, converse.submit, ends=False)

    async def recover(self, run, *, after=None):
        handle = self._function.handle(run.id)

        def replay_all():
            handle.signal("end")
            return handle

        def replay_some():
            return handle.rerun(_steps(handle, "completed")[after].name)

        return await asyncio.to_thread(self._work, replay_all if after is None else replay_some, ends=after is None)

    def _work(self, begin, *, ends):
        self._outputs.clear()
        with Worker(tasks=[self._function], replay_always=self._replay_always):
            handle = begin()
            eventually(lambda: self._outputs or get_task(handle.task_id).parking, "the agent has ended", SECONDS)
            parking = get_task(handle.task_id).parking
            assert not parking, parking["message"]
            if ends:
                handle.result(timeout=SECONDS)
            else:
                handle.wait_until_asked("end", timeout=SECONDS)
        units, failed = (
            [step.name.removeprefix(self._prefix).partition("#")[0] for step in _steps(handle, outcome)]
            for outcome in ("completed", "failed")
        )
        return EngineRun(handle.task_id, self._outputs[-1], units=units, failed=failed)


def _steps(handle, outcome):
    return [entry for entry in handle.journal() if entry.kind == "step" and entry.outcome == outcome]


@pytest.mark.usefixtures("node")
class TestHive(DurableEngineSuite):
    replay_always = False

    @pytest.fixture
    def engine(self):
        return HiveEngine(replay_always=self.replay_always)

    @pytest.mark.anyio
    async def test_concurrent_units_keep_their_results(self, engine):
        """That test's own hook races a step against a timer, so that a replay takes another path. hive parks such
        code."""
        with pytest.raises(AssertionError, match=r"a timer, .* is pending outside steps"):
            await super().test_concurrent_units_keep_their_results(engine)


@pytest.mark.long
class TestHiveWithReplayAlways(TestHive):
    replay_always = True
