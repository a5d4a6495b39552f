"""A cached item gets the step that lists it only if its key covers that step."""

import functools
import json
import logging
import multiprocessing
from typing import Any

import pytest
from file_rig import Rig
from unprefixed import new_plan, task, workflow
from waiting_for import SECONDS

from hive_orchestration import Context, InvalidArgumentError, Worker, current_context
from hive_orchestration.messages.exchange import get
from hive_orchestration.testing import Server

runs = logging.getLogger("runs")
"""A list would count in the cache key of the functions that name it."""


def take_runs(caplog: pytest.LogCaptureFixture) -> list[str]:
    names = sorted(record.getMessage() for record in caplog.records if record.name == runs.name)
    caplog.clear()
    return names


@task
def scan(names: list[str]) -> list[str]:
    return names


@task
def count(ctx: Context, name: str) -> int:
    runs.warning(name)
    return len(ctx.inputs["scan"])


def needs_of(ctx: Context) -> list[str]:
    return sorted(ctx.inputs)


@task
def delegate(ctx: Context, name: str) -> list[str]:
    runs.warning(name)
    return needs_of(ctx)


@task
def upper(name: str) -> str:
    runs.warning(name)
    return name.upper()


@task
def attempt(ctx: Context, name: str) -> int:
    runs.warning(name)
    return ctx.attempt


@pytest.mark.usefixtures("hive_server")
@pytest.mark.parametrize(
    ("function", "cache", "results", "ran"),
    [
        (count, True, [2, 2], ["a", "b"]),
        (count, {"version": "1"}, [2, 2], ["a", "b"]),
        (delegate, True, [["scan"], ["scan"]], ["a", "b"]),
        (delegate, {"item_only": True}, [[], []], ["a"]),
        (upper, True, ["A", "B"], ["a"]),
        (upper, {"version": "1"}, ["A", "B"], ["a"]),
        (upper, {"item_only": False}, ["A", "B"], ["a", "b"]),
        (attempt, True, [1, 1], ["a"]),
    ],
)
@pytest.mark.sampled
def test_a_new_first_item_runs_alone_unless_the_function_can_read_the_list(
    caplog: pytest.LogCaptureFixture, function: Any, cache: Any, results: list[Any], ran: list[str]
) -> None:
    def run(*names: str) -> Any:
        plan = new_plan("items")
        plan.call(function.with_options(items=plan.call(scan, list(names)), cache=cache))
        return plan.submit().result(SECONDS), take_runs(caplog)

    with Worker(tasks=[scan, function]):
        run("b")
        assert run("a", "b") == (results, ran)
        assert run("a", "b") == (results, [])


def size_of_list() -> int:
    return len(current_context().inputs.get("scan", ()))


def with_size(function: Any) -> Any:
    @functools.wraps(function)
    def wrapper(name: str) -> int:
        return function(name) * size_of_list()

    return wrapper


@task
@with_size
def decorated(name: str) -> int:
    return len(name)


@workflow
async def in_step(ctx: Context, name: str) -> int:
    size = await ctx.step("size", size_of_list)
    await ctx.sleep("pause", 0.01)
    return size


def size_for(_: str) -> int:
    return size_of_list()


@task
def forking(name: str) -> int:
    with multiprocessing.get_context("fork").Pool(1) as pool:
        return pool.apply(size_for, (name,))


@task("count")
def stub(name: str) -> int:
    raise NotImplementedError


@pytest.mark.usefixtures("hive_server")
@pytest.mark.parametrize(
    ("called", "real", "cache"),
    [(decorated, decorated, True), (forking, forking, True), (in_step, in_step, True), (stub, count, {"version": "1"})],
)
@pytest.mark.sampled
def test_items_that_read_the_list_unseen_get_it_and_are_not_cached(called: Any, real: Any, cache: Any) -> None:
    def run(*names: str) -> Any:
        plan = new_plan("items")
        plan.call(called.with_options(items=plan.call(scan, list(names)), cache=cache))
        assert plan.document()["steps"][1]["task"]["cache"]["source_hash"].startswith("unread:")
        return plan.submit().result(SECONDS)

    with Worker(tasks=[scan, real], replay_always=True):
        assert [run("b"), run("a", "b")] == [[1], [2, 2]]


def test_a_function_without_readable_source_can_be_a_cached_array() -> None:
    plan = new_plan("items")
    unreadable = task("unreadable")(eval("lambda name: name"))
    plan.call(unreadable.with_options(items=plan.call(scan, ["a"]), cache=True))
    assert plan.document()["steps"][1]["task"]["cache"]["source_hash"].startswith("unread:closure:")


def test_item_only_must_be_a_boolean() -> None:
    with pytest.raises(InvalidArgumentError, match="True or False"):
        new_plan().step("each", "upper", items=["a"], cache={"item_only": "yes"})


def run_each(rig: Rig, names: list[str], **each: object) -> dict[str, Any]:
    """Runs a plan file whose step `each` has the output of `scan` as its items."""
    steps = [
        {"name": "scan", "argv": ["echo", json.dumps(names)]},
        {"name": "settings", "run": "echo 1", "cache": True},
        {"name": "each", "needs": ["scan", "settings"], "foreach": "${{ steps.scan.json }}", **each},
    ]
    plan, ended = rig.run("steps: " + json.dumps(steps))
    assert rig.state(plan) == "completed", ended
    return dict(ended["each"])


@pytest.mark.parametrize(
    ("cache", "ran", "needs"), [(True, ["a", "b"], ["scan", "settings"]), ({"item_only": True}, ["a"], ["settings"])]
)
@pytest.mark.long
def test_a_function_in_a_plan_file_gets_the_list_unless_it_is_item_only(
    rig: Rig, caplog: pytest.LogCaptureFixture, cache: object, ran: list[str], needs: list[str]
) -> None:
    node: Server = rig.nodes[0]
    with Worker(tasks=[delegate], url=node.url):
        for names in (["b"], ["a", "b"]):
            caplog.clear()
            each = run_each(rig, names, type="delegate", payload={"name": "${{ item }}"}, cache=cache)
    assert take_runs(caplog) == ran
    item = next(iter(node.client.list_tasks(array_id=each["task_id"])))
    assert node.client.get_task(item.id).result == needs
    fetched = node.client.ask(get(f"/tasks/{item.id}/inputs"), dict)["inputs"]
    assert [one["step_name"] for one in fetched] == needs


@pytest.mark.long
def test_a_script_file_finds_the_list_only_if_the_command_names_it(rig: Rig) -> None:
    script = rig.write("look.sh", 'cd "$HIVE_INPUTS_DIR"; echo $HIVE_ITEM $(ls -d s*) >> "$RUNS"')

    def run(names: list[str], argument: str = "$HIVE_INPUTS_DIR/settings", cache: bool = True) -> list[str]:
        run_each(rig, names, run=f"sh {script} {argument}", cache=cache)
        return rig.runs()

    assert run(["b"]) == ["b settings"]
    assert run(["a", "b"]) == ["a settings"]
    assert run(["b"], "$HIVE_INPUTS_DIR/scan") == ["b scan settings"]
    assert run(["a", "b"], "$HIVE_INPUTS_DIR/scan") == ["a scan settings", "b scan settings"]
    assert run(["b"], "", cache=False) == ["b scan settings"]


@pytest.mark.parametrize(
    ("path", "is_item_only"),
    [
        ('"$HIVE_INPUTS_DIR/scan"', True),
        ('"${HIVE_INPUTS_DIR}"/scan', True),
        ('"$(printenv HIVE_IN""PUTS_DIR)/scan"', False),
    ],
)
@pytest.mark.long
def test_a_command_gets_the_list_if_it_names_it_or_item_only_is_false(rig: Rig, path: str, is_item_only: bool) -> None:
    for names in (["b"], ["a", "b"]):
        run_each(rig, names, run=f'echo $HIVE_ITEM $(cat {path}) >> "$RUNS"', cache={"item_only": is_item_only})
    assert rig.runs() == ['a ["a", "b"]', 'b ["a", "b"]', 'b ["b"]']


def test_a_rerun_repeats_a_step_that_is_no_longer_item_only(rig: Rig) -> None:
    def text(cache: object) -> str:
        each = {"name": "each", "needs": ["scan"], "foreach": "${{ steps.scan.json }}", "cache": cache}
        look = 'echo $HIVE_ITEM $(ls "$HIVE_INPUTS_DIR" | grep -c ^sca) >> "$RUNS"'
        return "steps: " + json.dumps([{"name": "scan", "argv": ["echo", '["a"]']}, {**each, "run": look}])

    plan, _ = rig.run(text({"item_only": True}))
    assert rig.runs() == ["a 0"]
    rig.ctl("plan", "rerun", plan, "--failed", "--file", rig.write_plan(text(True)), "--wait")
    assert rig.runs() == ["a 1"]
