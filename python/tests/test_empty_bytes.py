"""The node stores no empty result, but the annotation ``bytes`` restores it."""

from typing import Optional

import pytest
from unprefixed import new_plan, task, workflow
from waiting_for import SECONDS

from hive_orchestration import Context, TaskFailedError, Worker


@task(max_attempts=1)
def blob(size: int) -> bytes:
    return bytes(size)


@workflow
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
    plan, broken = new_plan("empty"), new_plan("broken")
    plan.call(joined, plan.call(blob, 0), [plan.call(blob, 1), plan.call(blob, 0)])
    broken.call(joined, broken.call(blob.with_options(allow_failure=True), -1), [])
    with Worker(tasks=[blob, joined], processes=processes, start_method="fork"):
        assert plan.submit().result(SECONDS) == repr([b"", b"\0", b""])
        with pytest.raises(TaskFailedError, match="Expected `bytes`, got `null`"):
            broken.submit().result(SECONDS)


@task
def maybe(is_found: bool = False) -> Optional[bytes]:
    return b"" if is_found else None


@task
def nothing():
    pass


@pytest.mark.parametrize(("source", "is_known"), [(maybe, True), (nothing, True), (nothing, False)])
def test_none_never_reaches_a_step_as_empty_bytes(hive_server, source, is_known):
    plan = new_plan("none")
    plan.call(joined, plan.call(source), [])
    with Worker(tasks=[source]), Worker(tasks=[joined, source] if is_known else [joined]):
        submitted = plan.submit()
        with pytest.raises(TaskFailedError, match="Expected `bytes`, got `null`"):
            submitted.result(SECONDS)


def test_optional_empty_bytes_are_none_with_a_node(hive_server):
    with Worker(tasks=[maybe]):
        assert maybe.submit(True).result(SECONDS) is None


def test_optional_empty_bytes_stay_in_eager_mode(hive_eager):
    assert (maybe.submit(True).result(), maybe.submit(False).result()) == (b"", None)
