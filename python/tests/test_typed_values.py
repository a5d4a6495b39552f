"""Arguments and results are rebuilt by their annotations, and travel as plain JSON."""

import asyncio
import enum
import subprocess
import sys
from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from pathlib import Path
from typing import Any, Generic, Literal, NamedTuple, NewType, Optional, TypedDict, TypeVar, Union
from uuid import UUID

import pydantic
import pytest
from unprefixed import task

from hive_orchestration import (
    Handle,
    InvalidArgumentError,
    TaskFailedError,
    Worker,
    create_task,
    get_queued_tasks,
    get_task,
    wait_all,
)

SECONDS = 20
NOON = datetime(2025, 1, 2, 12, 0, 0, 5, timezone(timedelta(hours=2)))
T = TypeVar("T")
OrderId = NewType("OrderId", UUID)


@dataclass(frozen=True)
class Point:
    x: int
    y: int = 0


@dataclass(frozen=True)
class NamedPoint(Point):
    name: str = ""


@dataclass
class Tree:
    file: Path
    children: "list[Tree]" = field(default_factory=list)
    note: Any = None


@dataclass
class Box(Generic[T]):
    content: T


@dataclass
class Marker:
    place: Union[Point, NamedPoint]
    icon: Union[Path, int]


class Color(enum.Enum):
    RED = "red"


class Rate(enum.Enum):
    HALF = 0.5
    RANGE = (1, 2)
    NAMED = "flat"


@dataclass
class Tariff:
    rate: Optional[Rate]


class Pair(NamedTuple):
    day: date
    count: int


class Row(TypedDict):
    price: Decimal


class User(pydantic.BaseModel):
    model_config = pydantic.ConfigDict(strict=True)
    name: str = pydantic.Field(alias="userName")
    joined: datetime


class Login(pydantic.BaseModel):
    password: pydantic.SecretStr


def echo_of(hint, name="echo", **options):
    """A task function that returns its argument, and the list of arguments that workers gave it."""
    seen = []

    def echo(value):
        seen.append(value)
        return value

    echo.__annotations__ = {"value": hint, "return": hint}
    return task(name, **options)(echo), seen


VALUES = [
    (Point, Point(1, 2), {"x": 1, "y": 2}),
    (User, User(userName="a", joined=NOON), {"userName": "a", "joined": "2025-01-02T12:00:00.000005+02:00"}),
    (datetime, NOON, "2025-01-02T12:00:00.000005+02:00"),
    (date, date(2025, 1, 2), "2025-01-02"),
    (time, time(3, 4), "03:04:00"),
    (timedelta, timedelta(seconds=90), "PT90S"),
    (OrderId, UUID(int=1), "00000000-0000-0000-0000-000000000001"),
    (Decimal, Decimal("0.12345678901234567890120"), "0.12345678901234567890120"),
    (Color, Color.RED, "red"),
    (Rate, Rate.HALF, 0.5),
    (list[Rate], [Rate.RANGE, Rate.NAMED], [[1, 2], "flat"]),
    (Tariff, Tariff(Rate.HALF), {"rate": 0.5}),
    (Path, Path("a/b"), "a/b"),
    (set[int], {1}, [1]),
    (frozenset[Point], frozenset([Point(1)]), [{"x": 1, "y": 0}]),
    (bytes, b"\xff", "/w=="),
    (bytes, b"text", "dGV4dA=="),
    (dict[str, bytes], {"b": b"x"}, {"b": "eA=="}),
    (tuple[int, str], (1, "a"), [1, "a"]),
    (dict[int, str], {1: "a"}, {"1": "a"}),
    (dict[UUID, Path], {UUID(int=0): Path("a")}, {str(UUID(int=0)): "a"}),
    (Optional[Point], None, None),
    (Sequence[Point], [Point(1)], [{"x": 1, "y": 0}]),
    (Iterable[Color], [Color.RED], ["red"]),
    (Pair, Pair(date(2025, 1, 2), 3), ["2025-01-02", 3]),
    (Row, {"price": Decimal("1.50")}, {"price": "1.50"}),
    (Box[Color], Box(Color.RED), {"content": "red"}),
    (
        Tree,
        Tree(Path("a"), [Tree(Path("b"))]),
        {"file": "a", "children": [{"file": "b", "children": [], "note": None}], "note": None},
    ),
    (
        list[Union[Point, NamedPoint]],
        [NamedPoint(1, 2, "n"), Point(3)],
        [{"x": 1, "y": 2, "name": "n"}, {"x": 3, "y": 0}],
    ),
    (bytes, b"", ""),
    (Marker, Marker(NamedPoint(1, 2, "n"), Path("a")), {"place": {"x": 1, "y": 2, "name": "n"}, "icon": "a"}),
    (Union[Path, str], "stays text", "stays text"),
]


def test_typed_values_arrive_as_they_were_sent_and_are_stored_as_plain_json(hive_server):
    echoes = [echo_of(hint, f"echo-{place}") for place, (hint, _, _) in enumerate(VALUES)]
    with Worker(tasks=[echo for echo, _ in echoes]):
        for (echo, seen), (_, value, stored) in zip(echoes, VALUES, strict=False):
            handle = echo.submit(value)
            assert [(type(one), one) for one in (handle.result(SECONDS), *seen)] == [(type(value), value)] * 2
            assert get_task(handle.task_id).payload == {"value": stored}


def test_every_way_to_submit_rebuilds_the_result(hive_server):
    echo, _ = echo_of(Point)

    async def submit():
        return [await (await echo.submit_async(Point(1))), *await asyncio.gather(*await echo.map_async([Point(2)]))]

    with Worker(tasks=[echo]):
        assert asyncio.run(submit()) == [Point(1), Point(2)]
        assert wait_all(echo.map([Point(3)]), SECONDS) == [Point(3)]
        assert echo.handle(create_task("echo", {"value": {"x": 5}}), hive_server.client).result(SECONDS) == Point(5)
        assert Handle(echo.submit(Point(6)).task_id, hive_server.client, None).result(SECONDS) == {"x": 6, "y": 0}


def test_a_whole_payload_and_extra_keywords_are_typed(hive_server):
    @task
    def whole(payload: Point) -> str:
        return repr(payload)

    @task
    def raw(payload: bytes) -> str:
        return repr(payload)

    @task
    def extra(**days: date) -> str:
        return repr(days)

    with Worker(tasks=[whole, raw, extra]):
        assert whole.submit(Point(1)).result(SECONDS) == "Point(x=1, y=0)"
        assert raw.submit(b"text").result(SECONDS) == "b'text'"
        assert extra.submit(first=date(2025, 1, 2)).result(SECONDS) == "{'first': datetime.date(2025, 1, 2)}"


@pytest.mark.parametrize(
    ("hint", "value", "wrong"),
    [
        (Point, "text", "payload.value"),
        (Point, None, "payload.value"),
        (Point, Point("one"), "payload.value.x"),
        (Point, NamedPoint(1, 2, "would be lost"), "payload.value"),
        (list[Point], [Point(1), {"x": 1, "y": []}], "payload.value[1].y"),
        (list[Path], "abc", "payload.value"),
        (datetime, "tomorrow", "payload.value"),
        (Path, NOON, "payload.value"),
        (Color, "blue", "payload.value"),
        (list[User], [{"userName": 5}], "payload.value[0].userName"),
        (Login, Login(password="secret"), "payload.value.password"),
        (Tree, Tree(Path("a"), note=NOON), "payload.value.note"),
        (Tree, Tree(Path("a"), note=object()), "payload.value"),
        (Union[str, bytes], b"would arrive as base64", "payload.value"),
        (list[Marker], [Marker(Point(1), 1.5)], "payload.value[0].icon"),
        (Union[Point, Tree], 5, "payload.value"),
    ],
)
def test_a_wrong_argument_fails_at_submit_with_its_field(hint, value, wrong):
    with pytest.raises(InvalidArgumentError) as refused:
        echo_of(hint)[0].spec_of((value,), {})
    assert refused.value.field == wrong


def test_a_typed_value_needs_an_annotation(hive_server):
    with pytest.raises(InvalidArgumentError, match=r"payload\.value cannot be serialized.*annotate"):
        echo_of(Any)[0].submit(NOON)
    assert get_queued_tasks() == []


def test_a_wrong_payload_from_elsewhere_fails_its_task_without_a_retry(hive_server):
    echo, seen = echo_of(Point)
    with Worker(tasks=[echo]):
        ended = get_task(create_task("echo", {"value": {"x": "one"}}), wait=SECONDS)
    assert (ended.state, ended.attempt, seen) == ("failed", 1, [])
    assert "payload.value.x" in ended.message


def test_plain_values_are_checked_too(hive_server):
    echo, _ = echo_of(list[int])

    @task
    def lies() -> int:
        return "text"

    with Worker(tasks=[echo, lies]):
        assert echo.submit([1, 2]).result(SECONDS) == [1, 2]
        with pytest.raises(InvalidArgumentError) as refused:
            echo.submit([1, "two"])
        assert refused.value.field == "payload.value[1]"
        assert get_task(create_task("echo", {"value": 5}), wait=SECONDS).state == "failed"
        with pytest.raises(TaskFailedError, match="Expected `int`, got `str`"):
            lies.submit().result(SECONDS)


def test_a_result_that_does_not_fit_fails_its_task(hive_server):
    @task
    def sloppy() -> Point:
        return Point("one")

    with Worker(tasks=[sloppy]), pytest.raises(TaskFailedError, match=r"result\.x"):
        sloppy.submit().result(SECONDS)


@pytest.mark.long
def test_plain_tasks_import_no_pydantic_and_msgspec_only_for_their_checks():
    program = """
import sys
sys.path[:0] = sys.argv[1:]
from hive_orchestration import Hive
print(sorted({"msgspec", "pydantic"} & set(sys.modules)))
@Hive("shop").task
def add(a: int, b: list[str]) -> dict[str, int]: ...
add.spec_of((1, []), {})
add.signature.encode_result({})
print(sorted({"msgspec", "pydantic"} & set(sys.modules)))
"""
    assert subprocess.check_output([sys.executable, "-c", program, *sys.path], text=True) == "[]\n['msgspec']\n"


@pytest.mark.parametrize(
    ("hint", "value"),
    [
        (dict[bool, int], {True: 1, False: 2}),
        (dict[Optional[int], str], {None: "a", 2: "b"}),
        (Counter[int], Counter([1, 1])),
        (Optional[list[dict[str, dict[bool, int]]]], [{"true": {True: 1}}]),
        (dict[bool, int], {"maybe": 1}),
    ],
)
def test_a_dict_whose_keys_would_not_arrive_with_their_type_is_refused(hint, value):
    with pytest.raises(InvalidArgumentError) as refused:
        echo_of(hint)[0].spec_of((value,), {})
    assert refused.value.field == "payload.value"


@pytest.mark.parametrize(
    ("hint", "value"), [(dict[Literal[1, 2], int], {1: 1}), (dict[Union[int, str], int], {"1": 1})]
)
def test_the_keys_of_a_dict_keep_their_annotated_type(hive_eager, hint, value):
    seen = []

    def echo(given):
        seen.append(given)
        return given

    echo.__annotations__ = {"given": hint, "return": hint}
    assert repr(task(echo).submit(value).result()) == repr(seen[0]) == repr(value)


def test_a_task_fails_if_it_returns_none_against_its_annotation(hive_server):
    def returning_none(name, hint):
        def function():
            pass

        function.__annotations__ = {"return": hint}
        return task(name)(function)

    hints = {"number": int, "optional": Optional[int], "none": None, "unsupported": Literal[1.5]}
    worker = Worker(tasks=[returning_none(name, hint) for name, hint in hints.items()])

    with worker:
        ended = {name: get_task(create_task(name), wait=SECONDS) for name in hints}
    failed = ended.pop("number")
    assert (failed.state, failed.attempt) == ("failed", 1)
    assert "the result does not fit its annotation" in failed.message
    assert {one.state for one in ended.values()} == {"completed"}
