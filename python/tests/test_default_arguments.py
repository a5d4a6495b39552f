"""Parameters with defaults, in arrays and as the whole payload."""

import functools
from datetime import date

import pytest
from waiting_for import SECONDS

import hive_orchestration
from hive_orchestration import Context, PlanBuilder, Worker, task
from hive_orchestration import current_context as here


def resize(path: str, width: int = 100) -> str:
    return f"{path}@{width}"


def year_of(day: date = date(2000, 1, 1)) -> int:
    return day.year


def by_parameter(ctx: Context, scale: int = 10):
    return ctx.item * scale


def by_alias(scale: int = 10):
    return here().item * scale


class Source:
    def number(self):
        return hive_orchestration.current_context().item


SOURCE = Source()


def by_helper(scale: int = 10):
    return SOURCE.number() * scale


def decorated(function):
    @functools.wraps(function)
    def wrapper(**arguments):
        return function(**arguments)

    return wrapper


def only_logs(ctx: Context, scale: int = 10):
    ctx.log("scaling")
    return scale


def two_defaults(scale: int = 10, offset: int = 0):
    return scale + offset


def other_type(word: str = "ten"):
    return len(word) + 7


def test_the_only_argument_left_out_gets_the_item_despite_its_default(hive_server, caplog):
    resizing, years = task(resize), task(year_of)
    plan = PlanBuilder("sizes")
    plan.call(resizing.with_options(items=plan.call(years.with_options(items=[date(2030, 1, 2)]))), "b")
    with Worker(tasks=[resizing, years]):
        assert resizing.with_options(items=[200, 400]).submit("a").result(SECONDS) == ["a@200", "a@400"]
        assert resizing.with_options(items=["a"]).submit().result(SECONDS) == ["a@100"]
        assert plan.submit().result(SECONDS) == ["b@2030"]
    assert "array's item" not in caplog.text


@pytest.mark.parametrize("function", [by_parameter, by_alias, by_helper, decorated(by_helper)])
def test_a_function_that_reads_its_item_from_the_context_keeps_its_defaults(hive_eager, function, caplog):
    assert task(function).with_options(items=[1, 2]).submit().result() == [10, 20]
    assert caplog.messages == []


@pytest.mark.parametrize("function", [only_logs, two_defaults, other_type])
def test_an_unclear_call_keeps_its_defaults_and_warns_once(hive_eager, function, caplog):
    array = task(function).with_options(items=[1, 2])
    assert array.submit().result() == array.submit().result() == [10, 10]
    assert caplog.text.count(f"no parameter of {function.__name__} gets the array's item") == 1


def test_an_item_that_a_template_uses_leaves_the_defaults_alone(hive_server, caplog):
    resizing, plan = task(resize), PlanBuilder("sizes")
    plan.call(resizing.with_options(items=[1], has_templates=True), "${{ item }}.png")
    with Worker(tasks=[resizing]):
        assert plan.submit().result(SECONDS) == ["1.png@100"]
    assert "array's item" not in caplog.text


@pytest.mark.parametrize(("default", "expected"), [({"a": 1}, {"a": 1}), (None, None), (object(), None)])
def test_a_lone_payload_gets_its_default_only_if_it_is_left_out(hive_eager, default, expected):
    @task
    def whole(payload=default):
        return payload

    assert (whole.submit().result(), whole.submit(None).result(), whole.submit(5).result()) == (expected, None, 5)
