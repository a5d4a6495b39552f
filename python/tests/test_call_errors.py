"""A wrong call names the function and its file, and Celery's words get hints."""

import functools
import re

import pytest
from unprefixed import new_plan, task

from hive_orchestration import InvalidArgumentError

pytestmark = pytest.mark.usefixtures("hive_eager")


@task
def resize(path, width=800): ...


def place_of(name):
    return re.escape(f"{name}() at {__file__}:") + r"\d+"


@pytest.mark.parametrize(("word", "ours"), [("countdown", "delay="), ("eta", "start_at="), ("bind", "named ctx")])
def test_an_option_of_celery_gets_a_hint(word, ours):
    for call in (
        lambda: task(**{word: 1})(resize.function),
        lambda: resize.with_options(**{word: 1}),
        lambda: resize.submit("a.png", **{word: 1}),
    ):
        with pytest.raises(TypeError, match=f"Celery's {word}.*{ours}"):
            call()


def test_a_method_of_celery_gets_a_hint():
    with pytest.raises(AttributeError, match=r"Celery's apply_async, use \.submit"):
        resize.apply_async(("a.png",))
    with pytest.raises(AttributeError, match=r"Celery's get, use \.result"):
        resize.submit("a.png").get()
    with pytest.raises(AttributeError, match=r"has no attribute 'other'$"):
        resize.other()
    assert not hasattr(resize, "delay")


def test_an_option_among_the_arguments_gets_a_hint():
    with pytest.raises(TypeError, match=r"with_options\(submit_timeout="):
        resize.submit("a.png", submit_timeout=3)


def test_a_function_can_have_parameters_of_these_names():
    @task
    def launch(countdown, eta, submit_timeout, **rest):
        return [countdown, eta, submit_timeout, rest]

    assert launch.submit(countdown=1, eta=2, submit_timeout=0, bind=4).result() == [1, 2, 0, {"bind": 4}]
    with pytest.raises(TypeError, match=place_of("launch") + "$"):
        launch.submit(countdown=1)


def test_a_wrong_call_names_the_function():
    for call in (
        resize.submit,
        lambda: resize.map([1], [2], [3]),
        lambda: resize.with_options(items=[1]).submit(height=1),
        lambda: new_plan().call(resize),
    ):
        with pytest.raises(TypeError, match=place_of("resize")):
            call()


@pytest.mark.parametrize("payload", [{}, [1], {"path": "a", "height": 1}])
def test_a_wrong_payload_names_the_function(payload):
    with pytest.raises(InvalidArgumentError, match=place_of("resize")):
        resize.signature.arguments_of(payload, {})


def test_an_unusable_signature_names_the_function_behind_its_wrappers():
    def merge(*paths): ...

    class Merger:
        def __call__(self, path, /): ...

    for function in (merge, functools.cache(merge), functools.partial(merge, "a")):
        with pytest.raises(InvalidArgumentError, match=place_of("merge")):
            task("type")(function)
    with pytest.raises(InvalidArgumentError, match=place_of("Merger")):
        task("type")(Merger())
