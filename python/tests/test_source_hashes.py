"""The source of a cached step's function is a part of its key."""

import functools
import hashlib
import runpy

import pytest

from hive_orchestration import PlanBuilder, Worker, get_client, task
from hive_orchestration.messages.exchange import get

SCALE = "def scale(x: int = 10):\n    return x * 2"
DURABLE = "def scale(ctx):\n    x = ctx.step('x', lambda: 10 * 2)\n    ctx.sleep('nap', 0.01)\n    return x"
HEAD = "from hive_orchestration import task\ndef keep(_):\n    return lambda function: function\n"


@pytest.fixture
def load(tmp_path):
    """Writes a module, always to the same file, and returns its function `scale`."""

    def loaded(text, decorator="@task\n"):
        (tmp_path / "job.py").write_text(HEAD + decorator + text, encoding="utf-8")
        return runpy.run_path(str(tmp_path / "job.py"))["scale"]

    return loaded


def plan_of(function, **options):
    plan = PlanBuilder("scale")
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
    assert hash_of(load(SCALE.replace("\n", end), decorator)) == hashlib.sha256(SCALE.encode()).hexdigest()


def test_the_body_the_defaults_and_other_decorators_count(load):
    texts = [SCALE, SCALE + "0", SCALE.replace("10", "100"), f"@keep(1)\n{SCALE}", f"@keep(22)\n{SCALE}"]
    functions = [load(text) for text in texts]  # each is hashed only after its file has changed
    assert len({hash_of(function) for function in functions} - {None}) == len(texts)


def test_code_that_is_older_than_its_file_does_not_get_the_files_hash(load):
    old, new = load(SCALE, ""), load(SCALE + "0", "")
    assert hash_of(task(old)) not in (None, hash_of(task(new)))


def test_wrapped_functions_lambdas_and_callable_objects_have_a_hash(load):
    plain = load(SCALE, "")
    for wrapped in (functools.cache(plain), functools.partial(plain, x=1)):
        assert hash_of(task("scale")(wrapped)) == hash_of(task(plain))
    for text in ("scale = lambda: 1", "class Scale:\n    def __call__(self): ...\nscale = Scale()"):
        assert hash_of(task("scale")(load(text, "")))


def test_unreadable_source_gives_one_warning_unless_there_is_a_version(load, caplog):
    names = {}
    exec(compile(SCALE, "<generated>", "exec"), names)
    function = task(names["scale"])
    assert [hash_of(one, cache={"version": "1"}) for one in (function, load(SCALE))] == [None, None]
    assert caplog.text == ""
    assert [hash_of(function), hash_of(function)] == [None, None]
    assert caplog.text.count("the source of scale cannot be read") == 1


def test_reading_the_items_index_without_vary_gives_a_warning(load, caplog):
    function = load("def scale(ctx):\n    return ctx.item_index")
    plan_of(function, cache={"vary": ["HIVE_ITEM_INDEX"]})
    assert caplog.text == ""
    plan_of(function)
    assert "HIVE_ITEM_INDEX" in caplog.text


@pytest.mark.usefixtures("hive_server")
@pytest.mark.parametrize("text", [SCALE, f"async {SCALE}", DURABLE], ids=["plain", "async", "durable"])
def test_an_edit_runs_the_step_again_and_an_outdated_worker_stores_nothing(load, text):
    old, new = load(text), load(text.replace("* 2", "* 30"))
    with Worker(tasks=[old], replay_always=True):
        assert [run(old), run(old), run(new)] == [(20, False), (20, True), (20, False)]
    with Worker(tasks=[new], replay_always=True):
        assert [run(new), run(new), run(old)] == [(300, False), (300, True), (20, True)]


def test_definitions_and_sub_plans_have_the_hash(hive_server, load):
    client, function = hive_server.client, load(SCALE)
    outer = PlanBuilder("outer")
    outer.sub_plan("inner", plan_of(function))
    client.define_plan(outer)
    assert hash_of(function) in str(client.ask(get("/definitions/outer"), dict))
