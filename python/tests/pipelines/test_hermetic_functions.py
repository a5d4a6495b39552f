"""A cached function's closure and defaults count, and it cannot read what its key leaves out."""

import asyncio
import enum
import functools
import os
import re
import sqlite3
import sys
import threading
from collections.abc import Callable, Sized
from contextlib import closing
from dataclasses import dataclass
from datetime import date
from pathlib import Path, PurePath
from types import ModuleType
from typing import Any
from unittest.mock import patch

import pydantic
import pytest
from file_rig import Rig
from test_external_urls import Site
from unprefixed import new_app, task
from waiting_for import SECONDS

from hive_orchestration import Context, File, Handle, Hive, InvalidArgumentError, TaskFailedError
from hive_orchestration.worker import options

PROGRAM = """
import dataclasses, enum, functools, json, logging, os, typing
from pathlib import Path
from statistics import mean
log = logging.getLogger(__name__)
LIMIT = %d
def helper(): return [LIMIT for _ in "a"] or helper()
@functools.cache
def loaded(): return LIMIT
class Level(enum.Enum):
    LOW = 0
    HIGH = LIMIT
class Model(pydantic.BaseModel):
    limit: int = LIMIT
class Made(pydantic.BaseModel):
    limit: int = pydantic.Field(default_factory=lambda: LIMIT)
class Pair(typing.NamedTuple):
    limit: int = LIMIT
@dataclasses.dataclass
class Filter:
    names: list[str] = dataclasses.field(default_factory=list)
    @property
    def limit(self): return LIMIT
instance = Filter()
@dataclasses.dataclass
class Job:
    filters: "list[Filter]"
def takes(given: Filter): return given.limit
def takes_field(given: typing.Optional["Job"], other: "Unknown", note: "any text"): return given.filters[0].limit
def work(): return %s
"""


@dataclass
class Scale:
    factor: int

    def apply(self) -> int:
        return self.factor


def holding(value: object) -> Callable[[], str]:
    return lambda: str(value)


def wrapped(factor: int) -> Callable[[], str]:
    inner = holding("a")
    return functools.wraps(inner)(lambda: inner() * factor)


def cycle(number: int) -> list[object]:
    made: list[object] = [number, threading.Lock()]
    made.append(made)
    return made


def policy_of(function: Callable[..., Any], cache: Any = True) -> Any:
    plan = new_app("lab").plan("plan")
    plan.call(task("work", cache=cache)(function))
    return plan.document()["steps"][0]["task"]["cache"]


@pytest.mark.parametrize(
    "make",
    [
        holding,
        wrapped,
        lambda n: lambda factor=n: factor,
        lambda n: lambda *, factor=n: factor,
        lambda n: functools.partial(lambda factor: factor, n),
        lambda n: Scale(n).apply,
        lambda n: holding({"in": [{n, "a"}, b"b"]}),
        lambda n: holding(Path(str(n))),
        lambda n: holding(re.compile(str(n))),
        lambda n: holding(functools.cache(holding(n))),
        lambda n: holding(task("inner")(holding(n))),
        lambda n: holding(cycle(n)),
    ],
)
def test_the_values_that_a_function_holds_count(make: Callable[[int], Any]) -> None:
    assert policy_of(make(2)) == policy_of(make(2)) != policy_of(make(3))


def policy_in_module(expression: str, limit: int, name: str = "__main__") -> Any:
    settings = ModuleType("settings")
    vars(settings).update(LIMIT=limit, OTHER=1)
    module = ModuleType(name)
    vars(module).update(settings=settings, pydantic=pydantic)
    with patch.dict(sys.modules, {name: module}):
        exec(PROGRAM % (limit, expression), vars(module))
        return policy_of(module.work)


@pytest.mark.parametrize(
    "code",
    ["LIMIT", "helper()", "loaded()", "Level", "Model()", "Pair()", "instance", "settings.LIMIT", "vars(settings)"],
)
def test_the_global_values_that_a_function_names_count(code: str) -> None:
    assert policy_in_module(code, 2) == policy_in_module(code, 2, "imported") != policy_in_module(code, 3)


@pytest.mark.parametrize("code", ["takes", "takes_field", "Made()"])
def test_annotated_classes_and_default_factories_count(code: str) -> None:
    assert policy_in_module(code, 2) == policy_in_module(code, 2, "imported") != policy_in_module(code, 3)


def test_combined_flags_and_the_environment_do_not_count(monkeypatch: pytest.MonkeyPatch) -> None:
    flags = enum.Flag("Flags", "A B")
    function = holding([flags, os.environ])
    before = policy_of(function)
    monkeypatch.setenv("COMBINED", str(flags.A | flags.B))
    assert policy_of(function) == before


def test_a_generic_function_counts_by_its_implementations() -> None:
    def generic(default: int, sized: int) -> Any:
        made = functools.singledispatch(lambda _: default)
        made.register(Sized, lambda _: sized)
        return made

    used = generic(1, 2)
    assert [used(0), used("")] == [1, 2]
    Sized.register(type("Unrelated", (), {}))
    first, same, *others = (policy_of(holding(one)) for one in (used, generic(1, 2), generic(3, 2), generic(1, 3)))
    assert first == same
    assert first not in others


def test_a_function_may_name_the_standard_output_streams_but_no_other_file() -> None:
    assert policy_of(holding([sys.stdout, sys.stderr, sys.__stderr__]))["source_hash"]
    with Path(__file__).open() as file, pytest.raises(InvalidArgumentError, match="state cannot be read"):
        policy_of(holding(file))


@pytest.mark.usefixtures("hive_server")
def test_an_app_counts_by_its_name_and_what_is_stored_on_it() -> None:
    app = new_app("named")
    before = policy_of(holding(app))
    assert policy_of(holding(new_app("other"))) != before
    app.task("work")(holding(1))
    with app:
        assert policy_of(holding(app)) == before
    vars(app)["factor"] = 2
    assert policy_of(holding(app)) != before


def test_a_function_that_holds_an_existing_path_needs_a_version(tmp_path: Path) -> None:
    for function in (holding(tmp_path), lambda path=tmp_path: path):
        with pytest.raises(InvalidArgumentError, match=r"uses the path.*File.*version"):
            policy_of(function)
    assert policy_of(holding(PurePath(tmp_path)))["source_hash"]


def test_other_global_values_and_the_state_of_libraries_do_not_count() -> None:
    code = "settings.OTHER, log, json.dumps, os.environ, Path, mean, __name__"
    assert policy_in_module(code, 2) == policy_in_module(code, 3, "imported")


def test_a_value_that_cannot_be_read_needs_a_version() -> None:
    with closing(sqlite3.connect(":memory:")) as database:
        with pytest.raises(InvalidArgumentError, match=r"type Connection, whose state cannot be read.*version"):
            policy_of(holding(database))
        assert policy_of(holding(database), cache={"version": "1"})["version"] == "1"


def test_a_closure_beyond_the_limits_needs_a_version() -> None:
    deep: list[Any] = []
    for _ in range(64):
        deep = [deep]
    for value in (deep, [None] * 100_000):
        with pytest.raises(InvalidArgumentError, match=r"more than 100000 values or 64 levels.*version"):
            policy_of(holding(value))
    assert policy_of(holding(deep), cache={"version": "1"})["version"] == "1"


@pytest.mark.usefixtures("hive_server")
def test_a_result_is_stored_only_for_the_closure_that_made_it(caplog: pytest.LogCaptureFixture) -> None:
    app, settings = new_app("closures"), {"factor": 0}

    @app.task(cache=True)
    def scale(number: int) -> int:
        return number * settings["factor"]

    def run(submitted: int, in_worker: int) -> Any:
        plan = app.plan("scale")
        settings["factor"] = submitted
        plan.call(scale, 10)
        settings["factor"] = in_worker
        return plan.submit().result(timeout=SECONDS)

    with app:
        assert [run(2, 2), run(2, 5), run(3, 4), run(3, 3)] == [20, 20, 40, 30]
    assert caplog.text.count("a result of scale is not cached") == 1
    assert caplog.text.count("old and new code") == 1


@pytest.mark.usefixtures("hive_server")
def test_each_wait_for_a_plan_warns_of_an_array_with_mixed_code(caplog: pytest.LogCaptureFixture) -> None:
    def deploy(factor: int) -> tuple[Hive, Any]:
        app = new_app("mixed")

        @app.task(cache=True)
        def scale(number: int) -> int:
            return number * factor

        return app, scale

    def submit(*items: int) -> Any:
        plan = old.plan(result="steps.scale.results.map(one, one.json)")
        plan.call(function.with_options(items=items))
        return plan.submit()

    old, function = deploy(2)
    with old:
        assert submit(1).result(SECONDS) == [2]
    with deploy(3)[0]:
        mixed = submit(1, 10, 100)
        assert mixed.result(SECONDS) == [2, 30, 300]
    assert caplog.text.count("old and new code") == 1
    old.client.get_execution_plan_status(mixed.plan_id)
    old.client.get_execution_plan_status(mixed.plan_id, wait=SECONDS)
    asyncio.run(Handle(mixed.plan_id, old.client).result_async(SECONDS))
    assert caplog.text.count("old and new code") == 3


@pytest.mark.usefixtures("hive_server")
def test_a_function_gets_its_position_only_if_that_counts() -> None:
    app = new_app("positions")

    @app.task(cache=True)
    def visible(ctx: Context, name: str) -> str:
        return f"{name}{ctx.item_index}"

    @app.task(cache=True)
    def hidden(ctx: Context, name: str) -> str:
        return str(getattr(ctx, name))

    def run(function: Any, *items: str) -> Any:
        plan = app.plan("positions")
        plan.call(function.with_options(items=items))
        return plan.submit().result(timeout=SECONDS)

    with app:
        assert run(visible, "a", "b") == ["a0", "b1"]
        assert run(visible, "b", "a") == ["b0", "a1"]
        for name in ("item_index", "item_count", "step_name"):
            with pytest.raises(TaskFailedError, match=f"ctx.{name} is not in the cache key"):
                run(hidden, name)


def test_a_path_must_be_an_input_that_the_key_covers(rig: Rig, caplog: pytest.LogCaptureFixture) -> None:
    app, data = new_app("paths", url=rig.nodes[0].url), rig.folder / "data"
    data.write_text("first")

    @app.task(cache=True)
    def read(path: Path) -> str:
        return path.read_text()

    @task(cache=True)
    def others(texts: list[str], name: PurePath, file: File) -> int:
        return len(texts)

    @app.task
    def fetch() -> list[str]:
        return [str(data)]

    app.add(others)
    with app:
        plan = app.plan()
        plan.call(read, data)
        with pytest.raises(TaskFailedError, match=r"would not notice changes.*payload.path.*File"):
            plan.submit().result(SECONDS)
        for count in (0, 1, 2):  # the last run is a hit
            plan = app.plan()
            plan.call(others, plan.call(fetch) if count else ["\0", "/", "a" * 5000], data, File(data))
            plan.submit().result(SECONDS)
            assert caplog.text.count("gets a file's path as text") == count
        parameter = {"name": "data", "type": "string", "external": "metadata"}
        plan = app.plan(parameters=[parameter], arguments={"data": str(data)})
        plan.call(read.with_options(has_templates=True), "${{ params.data }}")
        assert plan.submit().result(SECONDS) == "first"
        data.write_text("second")
        assert plan.submit().result(SECONDS) == "second"


@pytest.mark.usefixtures("hive_server")
def test_an_item_that_is_not_json_is_named() -> None:
    plan = new_app("lab").plan()
    plan.step("each", "work", items=[{}, {"day": date(2027, 1, 1)}])
    with pytest.raises(InvalidArgumentError, match=re.escape("steps[0].task.fan_out.items[1].day")):
        plan.submit()


@pytest.mark.parametrize("is_async", [False, True])
def test_a_result_is_not_stored_if_an_input_has_changed_meanwhile(
    rig: Rig, caplog: pytest.LogCaptureFixture, is_async: bool
) -> None:
    app, folder = new_app("changes", url=rig.nodes[0].url), rig.folder / "data"
    single, inner = rig.write("single", "1"), rig.write("data/größe/a", "1")
    rig.write(os.fsdecode(b"data/\xff"), "1")
    for name, target in [("loop", "."), ("again", "größe"), ("broken", "missing"), ("link", "größe/a")]:
        (folder / name).symlink_to(target)
    os.utime(inner, ns=(0, -1_500_000_000))

    def edit(paths: list[str], edited: str) -> None:
        if edited:
            with open(os.path.join(os.path.dirname(paths[0]), edited), "a") as file:
                file.write("more")

    async def edit_async(paths: list[str], edited: str) -> None:
        edit(paths, edited)

    function = app.task("edit", cache={"version": "1"})(edit_async if is_async else edit)
    parameters = [{"name": name, "type": "string", "external": "metadata"} for name in "ab"]
    with app:
        for edited, changed in [("", None), ("single", single), ("data/größe/a", folder)]:
            plan = app.plan(parameters=parameters, arguments={"a": str(single), "b": str(folder)})
            plan.call(function.with_options(has_templates=True), ["${{ params.a }}", "${{ params.b }}"], edited)
            plan.submit().result(SECONDS)
            assert rig.totals()["cache_entries"] == 1
            assert re.findall("while the plan ran: (.*)", caplog.text) == ([str(changed)] if changed else [])
            caplog.clear()


def test_a_worker_that_cannot_see_an_input_stores_no_result(rig: Rig, caplog: pytest.LogCaptureFixture) -> None:
    app, data = new_app("unseen", url=rig.nodes[0].url), rig.write("data", "1")

    @app.task(cache={"version": "1"})
    def hide(path: str) -> None:
        os.rename(path, path + "-hidden")

    with app:
        parameters = [{"name": "a", "type": "string", "external": "metadata"}]
        plan = app.plan(parameters=parameters, arguments={"a": str(data)})
        plan.call(hide.with_options(has_templates=True), "${{ params.a }}")
        plan.submit().result(SECONDS)
    assert rig.totals().get("cache_entries", 0) == 0
    assert "be checked" in caplog.text


@pytest.mark.parametrize("unchecked", ["cannot check a URL", "does not check external paths"])
def test_a_result_is_not_stored_if_its_worker_cannot_check_an_input(
    rig: Rig, caplog: pytest.LogCaptureFixture, unchecked: str
) -> None:
    app = new_app("unchecked", url=rig.nodes[0].url)

    @app.task(cache={"version": "1"})
    def read(location: str) -> None:
        pass

    is_url = "URL" in unchecked
    features = [name for name in options.FEATURES if is_url or name != "path_checks"]
    with Site() as site, patch.object(options, "FEATURES", features), app:
        parameters = [{"name": "a", "type": "string", "external": "metadata"}]
        location = f"{site.url}/a" if is_url else str(rig.write("data", "1"))
        plan = app.plan(parameters=parameters, arguments={"a": location})
        plan.call(read.with_options(has_templates=True), "${{ params.a }}")
        plan.submit().result(SECONDS)
    assert (rig.totals().get("cache_entries", 0), unchecked in caplog.text) == (0, True)
    assert "an input changed" not in caplog.text


@pytest.mark.parametrize("is_async", [False, True])
def test_a_write_that_keeps_size_and_time_keeps_a_result_out_of_the_cache(rig: Rig, is_async: bool) -> None:
    app, data = new_app("rewrites", url=rig.nodes[0].url), rig.write("data", "good")

    def rewrite(path: str) -> None:
        before = os.stat(path)
        Path(path).write_text("evil")
        os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))

    async def rewrite_async(path: str) -> None:
        rewrite(path)

    function = app.task("rewrite", cache={"version": "1"})(rewrite_async if is_async else rewrite)
    with app:
        parameters = [{"name": "a", "type": "string", "external": "metadata"}]
        plan = app.plan(parameters=parameters, arguments={"a": str(data)})
        plan.call(function.with_options(has_templates=True), "${{ params.a }}")
        plan.submit().result(SECONDS)
    assert rig.totals().get("cache_entries", 0) == 0
