"""The journal shows a step's arguments, without secrets and in at most 1 KiB."""

import asyncio
import dataclasses
import datetime
import enum
import functools
import tracemalloc
from decimal import Decimal

import pydantic
import pytest
from durable_scene import in_all_modes, only_plain, scene, stop  # noqa: F401
from old_runs import begin_old_run
from waiting_for import SECONDS

from hive_orchestration import TaskError, Worker
from hive_orchestration.durable.api.shown_arguments import BYTES_MAX, shown_arguments
from hive_orchestration.reports.encoding import to_json

# ruff: noqa: F811 - the fixture is imported


class Color(enum.Enum):
    RED = "red"


class Hidden(str):
    __slots__ = ()


@dataclasses.dataclass
class Card:
    holder: str
    access_token: str
    pin: str = dataclasses.field(repr=False)


class Login(pydantic.BaseModel):
    user: str
    phrase: pydantic.SecretStr


def shown(value):
    return shown_arguments(lambda value: value, (value,), {})["value"]


@pytest.mark.parametrize(
    ("value", "expected"),
    [
        ({"a": (1, 2.5, None, True), 7: {"b"}}, {"a": [1, 2.5, None, True], "7": ["b"]}),
        ([Color.RED, Decimal("1.50"), datetime.date(2030, 1, 31)], ["red", "1.50", "2030-01-31"]),
        ([object(), b"x", Hidden("x"), 10**5000, float("nan")], ["<object>", "<bytes>", "<Hidden>", "<int>", "nan"]),
        (Card("Ada", "t", "1234"), {"holder": "Ada", "access_token": "***"}),
        (Login(user="ada", phrase="p"), {"user": "ada", "phrase": "<SecretStr>"}),
        ({b"password": "p"}, {"<bytes>": "***"}),
        ("\udc80", "\\udc80"),
    ],
    ids=range(7),
)
def test_plain_data_is_shown_and_other_objects_appear_as_their_type(value, expected):
    assert shown(value) == expected


def test_only_names_of_secrets_are_masked():
    secret = ["key", "apiKey", "APIKEY", "X-Api-Key", "tokens", "client_secret", "db_password", "Authorization"]
    secret += ["SSHKey", "JWTSecret", "KEYs", "passphrase", "db_pwd", "credentials", "Cookie"]
    plain = ["keyword", "monkey", "secretary", "tokenizer"]
    assert shown(dict.fromkeys(secret + plain, 1)) == {**dict.fromkeys(secret, "***"), **dict.fromkeys(plain, 1)}


def test_positional_arguments_get_the_names_of_their_parameters():
    def pay(user, pin, *rest, note=""): ...

    class Bank:
        @functools.lru_cache  # noqa: B019 - only a wrapper
        def cached(self, user, pin, *rest, note=""): ...

        def pay(self, user, pin, *rest, note=""): ...

    expected = {"user": "ada", "pin": "p", "rest": "***", "note": "n"}
    for function in (pay, functools.cache(pay), Bank().pay, Bank().cached, functools.partial(Bank.pay, None)):
        assert shown_arguments(function, ("ada", "p", 3), {"note": "n"}) == expected
    assert (shown_arguments(max, (1, 2), {}), shown_arguments(max, (), {})) == ({"args": "***"}, None)


def test_a_wrapped_function_with_a_secret_parameter_has_all_positional_arguments_masked():
    def with_database(function):
        return functools.wraps(function)(lambda *args, **kwargs: function("database", *args, **kwargs))

    @with_database
    def log_in(database, user, password, note=""): ...

    class Door:
        @with_database
        def __call__(self, database, user, password, note=""): ...

    for function in (log_in, functools.partial(log_in), Door(), Door().__call__):
        arguments = shown_arguments(function, ("ada", "hunter2"), {"note": "n"})
        assert arguments == {"database": "***", "user": "***", "note": "n"}


def test_arguments_that_a_wrapper_passes_on_are_masked():
    def log_in(user, password): ...

    def retried(tries, function, arguments): ...

    login = ("ada", "hunter2")
    arguments = shown_arguments(asyncio.to_thread, (log_in, *login), {"note": "n", "token": "t"})
    assert arguments == {"func": "<function>", "args": "***", "note": "n", "token": "***"}
    assert shown_arguments(lambda *given: log_in(*given[:2]), login, {}) == {"given": "***"}
    assert shown_arguments(retried, (3, log_in, login), {}) == {
        "tries": 3,
        "function": "<function>",
        "arguments": "***",
    }


@pytest.mark.parametrize(
    ("value", "expected"),
    [
        ([("Authorization", "s"), ["Accept", "json"]], [["Authorization", "***"], ["Accept", "json"]]),
        ([(b"x-api-key", "s")], [["<bytes>", "***"]]),
        (["login", "--password", "s", "ada"], ["login", "--password", "***", "ada"]),
        ({"name": "API_TOKEN", "value": "s"}, {"name": "API_TOKEN", "value": "***"}),
        (["Reset your password", "Hello"], ["Reset your password", "Hello"]),
    ],
    ids=range(5),
)
def test_a_value_that_follows_the_name_of_a_secret_is_masked(value, expected):
    assert shown(value) == expected


def test_large_arguments_are_cut_without_being_copied_and_leave_room_for_the_others():
    cycle = []
    cycle += [cycle] * 50
    for large in ("x" * 10**7, "é\0" * 10**6, [2**60] * 10**6, dict.fromkeys(range(10**5), "text"), cycle):
        tracemalloc.start()
        arguments = shown_arguments(lambda large, last: (large, last), (large, 7), {})
        peak = tracemalloc.get_traced_memory()[1]
        tracemalloc.stop()
        assert (len(to_json(arguments)) <= BYTES_MAX, arguments["last"], peak < 500_000) == (True, 7, True)
    assert shown(list(range(1000)))[-2:] == [19, "... 980 more"]
    assert shown_arguments(dict, (), {f"name{number}": 1 for number in range(500)}) == {"...": "..."}


def deploy(scene, text, *, api_key="hunter2", **options):
    def mail(text, api_key):
        return scene.note(text) and len(api_key)

    @scene.workflow(**options)
    def welcome(ctx):
        yield ctx.step("mail", mail, text, api_key)
        return (yield ctx.signal("go"))

    return welcome


def suspended_run(scene):
    welcome = deploy(scene, "Helo")
    worker = scene.work()
    scene.wait_suspended(handle := welcome.submit())
    stop(worker)
    return handle


@in_all_modes
def test_a_changed_argument_shows_with_the_old_one_and_can_be_accepted(scene):
    handle = suspended_run(scene)
    assert handle.journal()[0].arguments == {"text": "Helo", "api_key": "***"}
    deploy(scene, "Hello")
    worker = scene.work()
    handle.signal("go", 1)
    parking = scene.wait_parked(handle)
    assert "other arguments (the task's log and a rehearsal show the arguments); " in parking
    assert "Hel" not in parking
    [run] = Worker(tasks=scene.functions.values(), url=scene.server.url, token="").rehearse()
    [message] = run.messages
    assert '(recorded: {"text": "Helo", "api_key": "***"}; now: {"text": "Hello", "api_key": "***"})' in message
    assert 'use on_change="fail"' in parking
    assert message in scene.log(handle)
    stop(worker)
    deploy(scene, "Hello", on_change="fail")
    scene.work()
    assert (handle.result(SECONDS), scene.notes()) == (1, ["Helo"])


@only_plain
def test_a_step_that_is_tried_again_with_accepted_arguments_shows_those(scene):
    def post(host):
        if host == "typo":
            raise TaskError("no such host", retry_after=3600)

    def deploy_with(host):
        @scene.workflow(on_change="fail")
        def notify(ctx):
            yield ctx.step("post", post, host)

        return notify

    handle = deploy_with("typo").submit()
    worker = scene.work()
    scene.wait_suspended(handle)
    stop(worker)
    deploy_with("right")
    scene.work()
    scene.client.move_task(handle.task_id, delay=0)
    handle.result(SECONDS)
    assert handle.journal()[0].arguments == {"host": "right"}


@only_plain
@pytest.mark.parametrize(
    ("is_old", "change", "expected"),
    [
        (False, {"text": "Helo", "api_key": "rotated"}, "arguments (they differ in a part that is masked or left out"),
        (True, {"text": "Hello"}, 'arguments (now: {"text": "Hello", "api_key": "***"});'),
    ],
)
def test_a_message_shows_only_the_arguments_that_may_be_stored(scene, is_old, change, expected):
    if is_old:
        handle = deploy(scene, "Helo").submit()
        begin_old_run(scene, "edition 2027 has recorded a step without its arguments")
    else:
        handle = suspended_run(scene)
    assert ("Helo" in repr(handle.journal())) != is_old
    deploy(scene, **change)
    scene.work()
    handle.signal("go")
    parking = scene.wait_parked(handle)
    assert "Hel" not in parking
    assert expected in parking + scene.log(handle)
