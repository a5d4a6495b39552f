"""Parameters with defaults, in arrays and as the whole payload."""

import functools

import pytest
from unprefixed import new_plan, task
from waiting_for import SECONDS

import hive_orchestration
from hive_orchestration import Context, Worker
from hive_orchestration import current_context as here


def resize(path: str, width: int = 100) -> str:
    return f"{path}@{width}"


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


def one_default(timeout: int = 10):
    return timeout


def test_the_only_required_argument_left_out_gets_the_item(hive_eager, caplog):
    assert task(resize).with_options(items=["a", "b"]).submit().result() == ["a@100", "b@100"]
    assert caplog.messages == []


@pytest.mark.parametrize("function", [by_parameter, by_alias, decorated(by_alias)])
def test_a_function_that_reads_its_item_from_the_context_keeps_its_defaults(hive_eager, function, caplog):
    assert task(function).with_options(items=[1, 2]).submit().result() == [10, 20]
    assert caplog.messages == []


def test_a_function_whose_helper_reads_the_item_keeps_its_defaults(hive_eager):
    assert task(by_helper).with_options(items=[1, 2]).submit().result() == [10, 20]


@pytest.mark.parametrize("function", [only_logs, two_defaults, one_default])
def test_an_array_whose_item_goes_nowhere_keeps_the_defaults_and_warns_once(hive_eager, function, caplog):
    array = task(function).with_options(items=[1, 2])
    assert array.submit().result() == array.submit().result() == [10, 10]
    assert caplog.text.count(f"no parameter of {function.__name__} gets the array's item") == 1


def test_an_item_that_a_template_uses_leaves_the_defaults_alone(hive_server, caplog):
    resizing, plan = task(resize), new_plan("sizes")
    plan.call(resizing.with_options(items=[1], has_templates=True), "${{ item }}.png")
    with Worker(tasks=[resizing]):
        assert plan.submit().result(SECONDS) == ["1.png@100"]
    assert "array's item" not in caplog.text


@pytest.mark.parametrize("default", [{"a": 1}, None, object()])
def test_a_lone_payload_that_is_left_out_is_none_whatever_its_default(hive_eager, default):
    @task
    def whole(payload=default):
        return payload

    assert "payload" not in whole.spec_of((), {})
    assert (whole.submit().result(), whole.submit(None).result(), whole.submit(5).result()) == (None, None, 5)
