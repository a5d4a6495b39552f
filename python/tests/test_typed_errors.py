"""``raises=`` gives the function a step's own exception, live and on replay."""

import dataclasses
import enum
import io
import json
import subprocess
import traceback
from http import HTTPStatus
from urllib.error import HTTPError, URLError

import aiohttp
import pydantic
import pytest
from durable_scene import in_all_modes, only_plain, scene  # noqa: F401
from unprefixed import workflow
from waiting_for import SECONDS, eventually

from hive_orchestration import Context, InvalidArgumentError, StepFailed, TaskError, TaskFailedError
from hive_orchestration.testing import replay

# ruff: noqa: F811 - the fixture is imported


class ModelError(Exception):
    def __init__(self, status, *, body=None):
        super().__init__(f"status {status}")
        self.status, self.body, self.connection = status, body, object()


class OverloadedError(ModelError):
    pass


@dataclasses.dataclass(frozen=True)
class FrozenError(Exception):
    code: int


class SlottedError(Exception):
    __slots__ = ("code",)


class ProxyError(Exception):
    """Works only with its constructor."""

    def __init__(self):
        self.target = object()

    def __getattr__(self, name):
        return getattr(vars(self)["target"], name)


def throw(failure):
    raise failure


def in_workflow(call):
    """Returns the result or the exception of ``call(ctx)`` in a direct call of a workflow."""
    return workflow("function")(lambda ctx: raised_by(call, ctx))()


def caught(failure, raises):
    raised = in_workflow(lambda ctx: ctx.step("step", throw, failure, raises=raises, max_attempts=1))
    assert isinstance(raised, Exception)
    assert raised is not failure
    return raised


class PaymentError(Exception):
    retry_after = None


@pytest.mark.parametrize(("kind", "field"), [(PaymentError, "retry_after"), (OSError, "filename")])
def test_a_field_that_is_not_json_does_not_read_as_its_default(kind, field):
    failure = kind("declined")
    setattr(failure, field, b"soon")
    rebuilt = caught(failure, [kind])
    value = getattr(rebuilt, field)
    assert (type(rebuilt), repr(value)) == (kind, "<not recorded>")
    for use in (bool, str, lambda one: one == 0, lambda one: one.days):
        with pytest.raises(AttributeError, match=f"{field} was not recorded"):
            use(value)


@in_all_modes
def test_the_function_gets_the_same_class_and_fields_live_and_on_replay(scene):
    @scene.workflow(max_attempts=3)
    def function(ctx):
        try:
            yield ctx.step("ask", lambda: throw(OverloadedError(529, body={"wait": [1]})), raises=[ModelError])
        except OverloadedError as failure:
            scene.note(json.dumps([str(failure), failure.status, failure.body, hasattr(failure, "connection")]))
        yield ctx.signal("go")

    handle = function.submit()
    scene.work()
    eventually(scene.notes, "the last try has failed")  # the waits between tries suspend it too
    scene.wait_suspended(handle)
    handle.signal("go")
    handle.result(SECONDS)
    assert scene.notes() == ['["status 529", 529, {"wait": [1]}, false]'] * 2
    assert "not JSON, so the function would not get them: connection" in scene.log(handle)
    assert replay(function, handle.journal()).is_finished


@only_plain
@pytest.mark.parametrize("failure", [KeyError("user"), TaskError("busy")])
@pytest.mark.sampled
def test_an_uncaught_one_fails_the_task_like_a_failed_step(scene, failure):
    def function(ctx):
        scene.note("attempt")
        yield ctx.step("ask", lambda: throw(failure), raises=[type(failure)], max_attempts=1)

    handle = scene.workflow(function).submit()
    scene.work()
    with pytest.raises(TaskFailedError) as raised:
        handle.result(SECONDS)
    assert raised.value.error_type.endswith(type(failure).__name__)
    assert scene.notes() == ["attempt"]


@only_plain
def test_only_the_last_try_decides_the_class(scene):
    @scene.workflow
    def function(ctx):
        def ask():
            raise ModelError(500) if scene.count("try") == 1 else OSError("down")

        try:
            yield ctx.step("ask", ask, raises=[ModelError], max_attempts=2)
        except StepFailed as failure:
            return failure.error_type

    scene.work()
    assert function.submit().result(SECONDS) == "OSError"


def test_classes_keep_fields_that_are_not_in_their_dict():
    missing = caught(FileNotFoundError(2, "No such file", "a.txt"), OSError)
    assert (type(missing), missing.errno, str(missing)) == (FileNotFoundError, 2, "[Errno 2] No such file: 'a.txt'")
    assert "in the step" in str(missing.__cause__)
    slotted = SlottedError()
    slotted.code = None
    assert caught(slotted, [SlottedError]).code is None
    assert caught(ValueError({1}), [ValueError]).args == ("{1}",)


def test_a_frozen_dataclass_is_rebuilt():
    assert caught(FrozenError(7), [FrozenError]) == FrozenError(7)


def test_other_and_oversized_exceptions_become_step_failed(capsys):
    assert type(caught(KeyError("a"), [ModelError])) is StepFailed
    assert type(caught(StopIteration(), [Exception])) is StepFailed
    assert type(caught(ModelError(400, body="x" * 17_000), [ModelError])) is StepFailed
    assert "exceed 16 KiB" in capsys.readouterr().err


def test_a_task_error_decides_the_retries_and_its_cause_the_class():
    tries = []

    def ask():
        tries.append(1)
        raise TaskError("no use", is_retryable=False) from ModelError(401)

    raised = in_workflow(lambda ctx: ctx.step("ask", ask, raises=[ModelError]))
    assert (type(raised), raised.status, len(tries)) == (ModelError, 401, 1)


def test_classes_with_one_name_are_told_apart_by_their_bases():
    twin = type("OverloadedError", (OverloadedError, KeyError), {"__module__": __name__})
    assert type(caught(twin(1), [ModelError])) is twin
    assert type(caught(OverloadedError(1), [ModelError])) is OverloadedError


def test_a_subclass_that_is_not_loaded_becomes_its_listed_base():
    @workflow
    def function(ctx):
        try:
            ctx.step("ask", print, raises=[ModelError])
        except ModelError as failure:
            return type(failure), failure.status

    recorded = {"class": "antigravity.Lazy", "bases": [f"{__name__}.ModelError", "Exception"], "fields": {"status": 1}}
    entry = {"key": {"kind": "step", "name": "ask", "count": 1}, "number": 1, "outcome": "failed"}
    assert replay(function, [{**entry, "error_fields": recorded}]).result == (ModelError, 1)


def test_only_a_function_that_declares_the_keyword_gets_it():
    assert in_workflow(lambda ctx: ctx.step("declared", lambda raises: raises, raises=3)) == 3
    assert in_workflow(lambda ctx: ctx.step("any", lambda **keywords: keywords, raises=[KeyError])) == {}


@pytest.mark.parametrize("raises", ["ModelError", [ModelError(1)], [KeyboardInterrupt]])
def test_raises_takes_only_exception_classes(raises):
    with pytest.raises(InvalidArgumentError, match="field: raises"):
        Context().step("step", lambda: None, raises=raises)


def raised_by(function, *args, **keywords):
    try:
        return function(*args, **keywords)
    except Exception as failure:
        return failure


def not_found():
    failure = HTTPError("http://shop.test/a", 404, "Not Found", {}, io.BytesIO(b"body"))
    failure.close()
    return failure


@pytest.mark.parametrize(
    ("failure", "field"),
    [
        (not_found(), "code"),
        (URLError("refused"), "reason"),
        (raised_by(b"a\xff".decode), "object"),
        (raised_by("é".encode, "ascii"), "object"),
        (subprocess.CalledProcessError(1, ["false"]), "returncode"),
        (raised_by(json.loads, "{x"), "pos"),
        (aiohttp.ServerDisconnectedError(), "message"),
    ],
    ids=lambda value: type(value).__name__,
)
def test_common_exceptions_are_rebuilt_with_their_text(failure, field):
    copy = caught(failure, [Exception])
    assert (type(copy), str(copy), getattr(copy, field)) == (type(failure), str(failure), getattr(failure, field))
    assert not hasattr(copy, "missing")
    assert str(failure) in traceback.format_exception(type(copy), copy, None)[-1]


def test_the_body_of_an_http_error_does_not_pass_for_empty():
    with pytest.raises(ValueError, match="closed file"):
        caught(not_found(), [HTTPError]).read()


@pytest.mark.parametrize(
    "make",
    [
        ProxyError,
        lambda: aiohttp.ClientResponseError(aiohttp.RequestInfo(object(), "GET", {}, object()), (), status=404),
        lambda: raised_by(pydantic.create_model("Order", count=(int, ...)), count="many"),
    ],
)
def test_a_class_that_needs_its_constructor_becomes_step_failed(make, capsys):
    assert type(caught(make(), [Exception])) is StepFailed
    assert "cannot be rebuilt" in capsys.readouterr().err


def test_a_recorded_class_that_cannot_be_rebuilt_any_more_becomes_step_failed():
    @workflow
    def function(ctx):
        return type(raised_by(ctx.step, "ask", print, raises=[ProxyError]))

    entry = {"key": {"kind": "step", "name": "ask", "count": 1}, "number": 1, "outcome": "failed"}
    assert replay(function, [{**entry, "error_fields": {"class": f"{__name__}.ProxyError"}}]).result is StepFailed


class Why(str, enum.Enum):
    FUNDS = "funds"


def test_members_of_enums_come_back_as_members():
    error = caught(ModelError(HTTPStatus.NOT_FOUND, body={1: (Why.FUNDS, "funds")}), [ModelError])
    assert error.status is HTTPStatus.NOT_FOUND
    assert [type(part) for part in error.body["1"]] == [Why, str]
    assert caught(ValueError(Why.FUNDS), [ValueError]).args[0] is Why.FUNDS


def test_a_member_of_an_enum_that_is_not_loaded_cannot_be_used():
    @workflow
    def function(ctx):
        try:
            ctx.step("pay", int, raises=[ModelError])
        except ModelError as error:
            return error.status == "funds"

    enums = [{"path": ["fields", "status"], "class": "bank.Why"}]
    fields = {"class": f"{__name__}.ModelError", "fields": {"status": "funds"}, "enums": enums}
    entry = {"key": {"kind": "step", "name": "pay", "count": 1}, "number": 1, "outcome": "failed"}
    with pytest.raises(AttributeError, match="status was not recorded, because its enum is not imported"):
        replay(function, [{**entry, "error_fields": fields}])
