"""The source of a cached step's function is a part of its key."""

import functools
import os
import runpy
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

import pytest
from unprefixed import new_plan, task, workflow

from hive_orchestration import InvalidArgumentError, TaskFailedError, Worker, get_client
from hive_orchestration.durable.api.children import child_of
from hive_orchestration.messages.exchange import get

SCALE = "def scale(x: int = 10):\n    return x * 2"
DURABLE = "def scale(ctx):\n    x = ctx.step('x', lambda: 10 * 2)\n    ctx.sleep('nap', 0.01)\n    return x"
HEAD = "from unprefixed import task, workflow\ndef keep(_):\n    return lambda function: function\n"


@pytest.fixture
def load(tmp_path):
    """Writes a module, always to the same file, and returns its function `scale`."""

    def loaded(text, decorator=None):
        if decorator is None:
            decorator = "@workflow\n" if "ctx.step" in text else "@task\n"
        (tmp_path / "job.py").write_text(HEAD + decorator + text, encoding="utf-8")
        return runpy.run_path(str(tmp_path / "job.py"))["scale"]

    return loaded


def plan_of(function, **options):
    plan = new_plan("scale")
    plan.call(function.with_options(**{"cache": True, **options}))
    return plan


def hash_of(function, **options):
    return plan_of(function, **options).document()["steps"][0]["task"]["cache"].get("source_hash")


def run(function):
    created = plan_of(function).submit()
    return created.result(20), get_client().get_task(created.first_step_task_id).reason == "cached"


@pytest.mark.parametrize("decorator", ["@task\n", "\n\n# moved\n@task(\n    max_attempts=5,\n)\n"])
@pytest.mark.parametrize("end", ["\n", "\r\n"])
def test_the_hash_depends_on_no_python_version_position_or_task_option(load, decorator, end):
    assert hash_of(load(SCALE.replace("\n", end), decorator)) == "closure:75d3d0a7e799d3bc70a5a75307999d48ad978740"


def test_the_body_the_defaults_and_other_decorators_count(load):
    texts = [SCALE, SCALE + "0", SCALE.replace("10", "100"), f"@keep(1)\n{SCALE}", f"@keep(22)\n{SCALE}"]
    functions = [load(text) for text in texts]  # each is hashed only after its file has changed
    assert len({hash_of(function) for function in functions} - {None}) == len(texts)


def test_code_that_is_older_than_its_file_does_not_get_the_files_hash(load):
    old, new = load(SCALE, ""), load(SCALE + "0", "")
    assert hash_of(task(old)) not in (None, hash_of(task(new)))


def test_wrapped_functions_lambdas_and_callable_objects_have_a_hash(load):
    plain = load(SCALE, "")
    for wrap in (functools.cache, lambda function: functools.partial(function, x=1)):
        first, same, edited = (hash_of(task("scale")(wrap(one))) for one in (plain, plain, load(SCALE + "0", "")))
        assert first == same != edited
    for text in ("scale = lambda: 1", "class Scale:\n    def __call__(self): ...\nscale = Scale()"):
        assert hash_of(task("scale")(load(text, "")))


def test_a_function_with_unreadable_source_counts_by_its_code_unless_there_is_a_version(load):
    def compiled(text):
        names = {}
        exec(compile(text, "<generated>", "exec"), names)
        return task(names["scale"])

    assert [hash_of(one, cache={"version": "1"}) for one in (compiled(SCALE), load(SCALE))] == [None, None]
    assert hash_of(compiled(SCALE)) == hash_of(compiled(SCALE)) != hash_of(compiled(SCALE + "0"))


def test_reading_the_items_index_puts_it_into_the_key(load):
    plan = plan_of(load("def scale(ctx):\n    return ctx.item_index"))
    assert plan.document()["steps"][0]["task"]["cache"]["vary"] == ["HIVE_ITEM_INDEX"]


@pytest.mark.usefixtures("hive_server")
@pytest.mark.parametrize("text", [SCALE, f"async {SCALE}", DURABLE], ids=["plain", "async", "durable"])
@pytest.mark.long
def test_an_edit_runs_the_step_again_and_an_outdated_worker_stores_nothing(load, text):
    old, new = load(text), load(text.replace("* 2", "* 30"))
    with Worker(tasks=[old], replay_always=True):
        assert [run(old), run(old), run(new)] == [(20, False), (20, True), (20, False)]
    with Worker(tasks=[new], replay_always=True):
        assert [run(new), run(new), run(old)] == [(300, False), (300, True), (20, True)]


def test_definitions_and_sub_plans_have_the_hash(hive_server, load):
    client, function = hive_server.client, load(SCALE)
    outer = new_plan("outer")
    outer.sub_plan("inner", plan_of(function))
    client.define_plan(outer)
    assert hash_of(function) in str(client.ask(get("/definitions/outer"), dict))


@pytest.mark.parametrize(
    "wrapper",
    [
        "def timed(f):\n    return lambda: f()\n@timed\n",
        "class timed:\n    def __init__(self, f): self.f = f\n    def __call__(self): return self.f()\n",
    ],
)
def test_a_function_under_a_decorator_without_wraps_counts(load, wrapper):
    old, same, new = (hash_of(task("scale")(load(text, wrapper + "@timed\n"))) for text in (SCALE, SCALE, SCALE + "0"))
    assert old == same != new


@pytest.mark.usefixtures("hive_server")
def test_only_a_worker_that_declares_another_version_stores_nothing(load):
    old, new, stub = (load(SCALE + "0" * n, f"@task(cache={{'version': 'v{n}'}})\n") for n in range(3))

    def hits(function):
        plan = plan_of(function, cache=function.options["cache"])
        return plan.submit().result(20), get_client().forecast_plan(plan).cached_count

    with Worker(tasks=[old]):
        assert [hits(new), hits(old.with_options(cache={"version": "call"}))] == [(20, 0), (20, 1)]
    with Worker(tasks=[new]):
        assert hits(new) == (200, 1)
    with Worker(tasks=[load(SCALE)]):  # declares no version, so it reports no hash
        assert hits(stub) == (20, 1)


@pytest.mark.usefixtures("hive_server")
@pytest.mark.parametrize("shape", ["flat", "versioned", "reader inside", "writer inside"])
@pytest.mark.sampled
def test_an_edit_of_an_uncached_function_runs_the_cached_step_after_it(load, tmp_path, shape):
    shared, seen = str(tmp_path / "shared"), []
    read = task("read", cache=True)(lambda: Path(shared).read_text())
    between = task("between", cache=True)(lambda: None)
    for value in ("old", "newer", "newer"):
        write = load(f"def scale(path):\n    with open(path, 'w') as file: file.write({value!r})")
        plan, inner = new_plan("outer"), new_plan("inner")
        if shape == "reader inside":
            inner.call(read)
            plan.sub_plan("read", inner, needs="between")
        else:
            plan.call(read.with_options(cache={"version": "1"}) if shape == "versioned" else read, needs="between")
        plan.call(between, needs="scale")
        (inner if shape == "writer inside" else plan).call(write, shared)
        if shape == "writer inside":
            plan.sub_plan("scale", inner)
        with Worker(tasks=[write, between, read]):
            plan.submit().result(20)
        (*_, last) = get_client().list_tasks(task_type="read")
        seen.append(get_client().get_task(last.id).result)
    assert seen == ["old", "newer", "newer"]


def test_functions_that_declare_outputs_or_list_the_items_stay_out_of_later_keys(load):
    function, plan = load(SCALE), new_plan("apart")
    made = plan.call(function.with_options(outputs={"out": "out"}))
    plan.call(function.with_options(items=plan.call(function), cache=True), 1, needs=made)
    assert plan.document()["steps"][2]["task"]["cache"]["source_hash"] == f"unread:{hash_of(function)}"


@dataclass
class Tagged:
    tags: dict[str, frozenset[str]]
    order: list[int]


def test_sets_are_sorted_in_a_step_but_not_in_a_journals_digest():
    @task
    def count(names: set[str], tagged: Tagged): ...

    letters, plan = list("abcdefghijkl"), new_plan("sets")
    names, tagged = set(letters), Tagged({"a": frozenset(letters)}, [2, 1])
    plan.call(count, names, tagged)
    plan.call(count.with_options(items=[names]), tagged=tagged)
    single, array = (step["task"] for step in plan.document()["steps"])
    assert single["payload"] == {"names": letters, "tagged": {"tags": {"a": letters}, "order": [2, 1]}}
    assert array["fan_out"]["items"] == [letters]
    assert child_of(plan, (), {}).arguments[0][0]["names"] == list(names)


@pytest.mark.usefixtures("hive_server")
def test_a_cached_function_outside_a_plan_names_the_remedy(load):
    function, remedy = load(SCALE, "@task(cache=True)\n"), r"with_options\(cache=False\)"
    caller = workflow("caller", max_attempts=1)(lambda ctx: ctx.call(function))
    with pytest.raises(InvalidArgumentError, match=remedy):
        function.submit()
    with Worker(tasks=[function, caller]):
        assert function.with_options(cache=False).submit().result(20) == 20
        with pytest.raises(TaskFailedError, match=remedy):
            caller.submit().result(20)


WITH_SETS = """
from hive_orchestration import Hive
app = Hive("shop")
errors = [type(f"Error{number}", (Exception,), {}) for number in range(20)]
limits = {"x:" + "k" * 999, *"abcdef"}

@app.task(retry_on=set(errors[:10]), no_retry_on=KeyError, cron="0 3 * * *", required_capabilities=set("abcdef"))
def helper(): ...

@app.workflow(on_change="fail", keep_limits=False, no_retry_on=frozenset(errors[10:]), limits=limits)
def flow(ctx): ...

merged = helper.with_options(required_capabilities=set("uvwxyz"))

@app.task(cache=True)
def cached():
    return helper, flow, merged

plan = app.plan("sets")
plan.call(cached)
print(plan.document()["steps"][0]["task"]["cache"]["source_hash"])
"""


def test_the_hash_of_a_function_that_names_others_is_the_same_in_every_process(tmp_path):
    (program := tmp_path / "program.py").write_text(WITH_SETS, encoding="utf-8")

    def printed(seed):
        variables = {**os.environ, "PYTHONHASHSEED": seed, "PYTHONPATH": str(Path(__file__).parents[1] / "src")}
        return subprocess.check_output([sys.executable, program], env=variables, text=True)

    [only] = set(map(printed, "123"))
    assert only.startswith("closure:")
