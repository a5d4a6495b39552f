"""A name or an option that release 2.0 has removed says what to write instead."""

import pytest

import hive_orchestration
from hive_orchestration import Hive, InvalidArgumentError, PlanBuilder, Worker
from hive_orchestration.__main__ import main

PAGE = r"docs/upgrade/2\.0\.md"


def job(): ...


@pytest.mark.parametrize(
    ("statement", "step"),
    [
        ("from hive_orchestration import task", r"@app\.task\(prefix=False\)"),
        ("from hive_orchestration import workflow", r"@app\.workflow\(prefix=False\)"),
        ("from hive_orchestration import HiveExecutor", "submit or map"),
        ("from hive_orchestration.models import Plan", "import it from hive_orchestration"),
    ],
)
def test_a_removed_name_fails_at_import(statement, step):
    with pytest.raises(ImportError, match=f"{step}.*{PAGE}"):
        exec(statement, {})


def test_an_unknown_name_is_still_a_missing_attribute():
    assert not hasattr(hive_orchestration, "tusk")
    assert not hasattr(Worker(), "tusk")


@pytest.mark.parametrize("name", ["task", "workflow"])
def test_a_worker_declares_no_function(name):
    with pytest.raises(AttributeError, match=rf"@app\.{name}\(prefix=False\).*{PAGE}"):
        getattr(Worker(), name)
    with pytest.raises(InvalidArgumentError, match=PAGE):
        Worker(tasks=[job])


@pytest.mark.parametrize(
    ("field", "declare"),
    [
        ("on_bug", lambda app: app.workflow(job, on_bug="fail")),
        ("structured", lambda app: app.workflow(job, structured=False)),
        ('on_change="warn"', lambda app: app.workflow(job, on_change="warn")),
        ("strict", lambda app: app.task(job, strict=False)),
        ("strict", lambda app: app.task(job).with_options(strict=False)),
        ("strict", lambda app: app.plan(strict=False)),
        ("has_hermetic_cache", lambda app: app.plan(has_hermetic_cache=False)),
        ("check_modules", lambda _: Hive("shop", check_modules=False)),
        ("app", lambda _: Worker(app="shop")),
        ("edition", lambda _: Hive("shop", edition=2027)),
    ],
)
def test_a_removed_option_fails_at_its_declaration(field, declare):
    with pytest.raises(InvalidArgumentError, match=PAGE) as caught:
        declare(Hive("shop"))
    assert caught.value.field == field


@pytest.mark.parametrize("flag", ["--app=shop", "--check-modules"])
def test_a_removed_flag_gives_its_step(flag, capsys):
    with pytest.raises(SystemExit):
        main(["worker", "shop", flag])
    assert "was removed in release 2.0: delete it, " in capsys.readouterr().err


def test_an_unknown_option_of_a_worker_is_a_type_error():
    with pytest.raises(TypeError, match="unexpected keyword argument 'slot'"):
        Hive("shop", slot=2)


def test_edition_2028_changes_nothing():
    with_edition, without = (app.task(job).spec_of((), {}) for app in (Hive("shop", edition=2028), Hive("shop")))
    assert {**with_edition, "idempotency_key": ""} == {**without, "idempotency_key": ""}


def test_the_constructor_gives_the_plan_of_an_app():
    app = Hive("shop")
    plans, function = [app.plan("nightly"), PlanBuilder("nightly")], app.task(job)
    for plan in plans:
        plan.call(function.with_options(is_finally=True))
    assert plans[0].document() == plans[1].document()
    assert plans[1].document()["has_guarded_inputs"]


def test_a_copy_of_a_task_keeps_the_form_that_the_cache_keys_of_release_1_4_0_hash():
    copy = Hive("shop").task(job, priority=2).with_options(queue="mail")
    options = copy.__reduce__()[1][2]
    assert list(options) == ["priority", "queue", "strict", "_app", "prefix"]
    assert (options["strict"], options["_app"].__reduce__()[1]) == (True, ("shop", None, None, 2028))
