"""What tests of task functions can do without a node, and how they find one."""

import asyncio
import sys
import types
from dataclasses import dataclass
from datetime import date

import pytest
from unprefixed import task

from hive_orchestration import Context, TaskFailedError, current_context, wait_all
from hive_orchestration.authoring import tasks
from hive_orchestration.testing import eager, find_program


@dataclass
class Invoice:
    due: date


@task
def postpone(invoice: Invoice) -> Invoice:
    return Invoice(invoice.due.replace(year=2031))


@task
async def double(number):
    await asyncio.sleep(0)
    return (number, number)


@task(max_attempts=2)
def flaky(ctx: Context, good_attempt: int):
    if ctx.attempt < good_attempt:
        raise ValueError("not yet")
    return ctx.attempt


def test_eager_tasks_run_in_place_and_their_values_travel_as_json(hive_eager):
    handle = postpone.submit(Invoice(date(2030, 1, 2)))
    assert handle.is_done()
    assert handle.result() == Invoice(date(2031, 1, 2))
    assert wait_all(double.map([1, 2])) == [[1, 1], [2, 2]]

    async def main():
        return [await (await double.submit_async(3)), double.submit(4).result(), await (await flaky.submit_async(1))]

    assert asyncio.run(main()) == [[3, 3], [4, 4], 1]


def test_eager_tasks_are_retried_and_fail_as_on_a_node():
    with eager():
        assert flaky.submit(2).result() == 2
        with pytest.raises(TaskFailedError, match="ValueError: not yet") as caught:
            flaky.submit(3).result()
    assert (caught.value.error_type, caught.value.task["attempt"]) == ("ValueError", 2)
    assert tasks.submit_hook is None


def test_eager_arrays_give_a_list_of_results(hive_eager):
    assert double.with_options(items=range(2)).submit().result() == [[0, 0], [1, 1]]
    assert double.with_options(items={"a": [1], "b": [2, 3]}).submit().result()[1][0] == {"a": 1, "b": 3}
    assert flaky.with_options(items=[2, 3], max_failures=1).submit().result() == [2, None]
    with pytest.raises(TaskFailedError, match="not yet"):
        flaky.with_options(items=[2, 3]).submit().result()


def test_a_test_builds_a_context():
    @task
    def describe(ctx: Context):
        return ctx.item, ctx.item_index, ctx.item_count, ctx.inputs, ctx.attempt, ctx.payload, ctx.is_canceled

    with Context(item="b", item_index=1, item_count=3, inputs={"fetch": b"\0"}, attempt=2, payload=[1]) as context:
        context.cancel()
        assert describe() == ("b", 1, 3, {"fetch": b"\0"}, 2, [1], True)
    assert current_context().item is None


def test_hived_is_found_in_the_variable_then_the_package_then_the_path(tmp_path, monkeypatch):
    for place in ("variable", "package", "path"):
        (tmp_path / place).mkdir()
        (tmp_path / place / "hived").touch(0o755)
    package = types.SimpleNamespace(program=lambda name: tmp_path / "package" / name)
    monkeypatch.setenv("HIVED", str(tmp_path / "variable/hived"))
    monkeypatch.setitem(sys.modules, "hive_orchestration_server", package)
    monkeypatch.setenv("PATH", str(tmp_path / "path"))
    assert find_program() == str(tmp_path / "variable/hived")
    monkeypatch.delenv("HIVED")
    assert find_program() == str(tmp_path / "package/hived")
    monkeypatch.setitem(sys.modules, "hive_orchestration_server", None)
    assert find_program() == str(tmp_path / "path/hived")
