"""The node stores no empty result, but the annotation ``bytes`` restores it."""

import pytest
from waiting_for import SECONDS

from hive_orchestration import Context, PlanBuilder, TaskFailedError, Worker, task


@task(max_attempts=1)
def blob(size: int) -> bytes:
    return bytes(size)


@task
def parent(ctx: Context) -> str:
    return repr(ctx.call(blob, 0))


@task(max_attempts=1)
async def joined(first: bytes, rest: list[bytes]) -> str:
    return repr([first, *rest])


def test_an_empty_item_differs_from_a_failed_one(hive_server):
    with Worker(tasks=[blob]):
        assert blob.with_options(items=[0, 1, -1], max_failures=1).submit().result(SECONDS) == [b"", b"\0", None]


def test_a_child_returns_empty_bytes(hive_server):
    with Worker(tasks=[blob, parent]):
        assert parent.submit().result(SECONDS) == "b''"


@pytest.mark.parametrize("processes", [0, 1])
def test_a_step_gets_empty_bytes_from_a_completed_step_and_not_from_a_failed_one(hive_server, processes):
    plan, broken = PlanBuilder("empty"), PlanBuilder("broken")
    plan.call(joined, plan.call(blob, 0), [plan.call(blob, 1), plan.call(blob, 0)])
    broken.call(joined, broken.call(blob.with_options(allow_failure=True), -1), [])
    with Worker(tasks=[blob, joined], processes=processes):
        assert plan.submit().result(SECONDS) == repr([b"", b"\0", b""])
        with pytest.raises(TaskFailedError, match="Expected `bytes`, got `null`"):
            broken.submit().result(SECONDS)
