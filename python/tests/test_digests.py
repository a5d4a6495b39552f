"""Digests of arguments. Journals store them, so the vectors here must never change."""

import collections
import dataclasses
import decimal
import enum
import os
import subprocess
import sys
import uuid
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from pathlib import Path
from typing import Any, NamedTuple

import attrs
import msgspec
import pydantic
import pytest

from hive_orchestration import File
from hive_orchestration.durable.digests import VALUES_MAX, digest, fingerprint


def of(*args, **kwargs):
    return digest(fingerprint(args, kwargs), 0)


class Color(enum.Enum):
    RED = "red"


class Level(enum.IntFlag):
    LOW = 1
    HIGH = 2


class Point(NamedTuple):
    x: int
    y: int


@dataclasses.dataclass
class Line:
    sku: str
    count: int = 1
    notes: list = dataclasses.field(default_factory=list)


class LineModel(pydantic.BaseModel):
    model_config = pydantic.ConfigDict(extra="allow")
    sku: str
    count: int = 1
    notes: list = pydantic.Field(default_factory=list)
    _cache: Any = None


@pydantic.dataclasses.dataclass
class CheckedLine:
    sku: str
    count: int = pydantic.Field(default=1)
    notes: list = pydantic.Field(default_factory=list)


@attrs.define
class LineAttrs:
    sku: str
    count: int = 1
    notes: list = attrs.Factory(list)


class LineStruct(msgspec.Struct):
    sku: str
    count: int = 1
    notes: list = []


def cycle():
    values = [1]
    values.append({"again": values})
    return values


def nested(depth, leaf):
    for _ in range(depth):
        leaf = [leaf]
    return leaf


VECTORS = {
    "nothing": ((), "OP6EkwqgUolLJcqC7dskWA"),
    "constants": ((None, True, False), "aqUbMltSISfcORLoE_r0mw"),
    "integers": ((0, -17, 10**5000), "Gq2KTmxCre4YJGLfJBmJAA"),
    "floats": ((0.1, -2.5e-300, 3.0, float("inf"), float("nan")), "G05Yws1VxwuUWvN2fRotTw"),
    "text": (("", "Zoë 🐝", "\ud800", "long " * 100), "8FKdhdKUKi1JLVLvCkPgVQ"),
    "bytes": ((b"", b"\xff" * 1000), "VqlRaN5IazQP2vCfXPV-sA"),
    "list": (([1, [2, "3"], ()],), "uZnkIhDQ_uQETDvBiTQQwQ"),
    "long list": ((list(range(1000)),), "xUBT6XXZZYmK-kGQg7lWbQ"),
    "dict": (({"b": 1, "a": {2: None, "2": None}},), "FmLVZDf3ZI0xfkDWnkD9sQ"),
    "set": (({"x", "y", "z", 1, frozenset("ab")},), "ZZ97aNEk6eu6QLUCeOHuCg"),
    "range": ((range(5, 500, 2),), "1lAfj8Ur0QhTC6vSF3MWtA"),
    "dates": (
        (date(2027, 1, 31), datetime(2027, 1, 31, 8, 0, 0, 5, UTC), time(8), timedelta(-1, 1)),
        "D_XaaqyYFC81KzHT6KLuPg",
    ),
    "decimals": ((Decimal("12.50"), Decimal("-1E+3"), Decimal("0.0"), Decimal("NaN")), "-v-ty_exYQDuEHj_GC_EIQ"),
    "uuid and enums": ((uuid.UUID(int=7), Color.RED, Level.LOW | Level.HIGH), "bC__JJUd46aBP-MqACIJdA"),
    "dataclass": ((Line("tea", 2, ["green"]),), "4dSIXXMzLl3lLv1pgMIyhQ"),
    "other objects": ((object(), Path("a"), print), "BBKVp-cPhLSrVp90rO2roQ"),
    "cycle": ((cycle(),), "xye06Qpf9yCaqch0uMMBGA"),
    "deep": ((nested(100, 1),), "Aju4ii4sTtgiFl3RM5_PIQ"),
}


@pytest.mark.parametrize("name", VECTORS)
def test_digests_never_change(name):
    args, expected = VECTORS[name]
    assert of(*args) == expected


def test_keywords_and_the_number_of_equal_calls_never_change():
    arguments = fingerprint(("order-7",), {"cents": 1250, "by": "card"})
    assert [digest(arguments, earlier) for earlier in (0, 1, 10)] == [
        "L49fyBow2fG8kOULwAnz0w",
        "8KkyQXDN4dMorDEq8vn6JA",
        "lpoAkthIz_nUIKoIOefRFw",
    ]


@pytest.mark.parametrize("seed", ["1", "2"])
@pytest.mark.long
def test_another_process_with_another_hash_seed_agrees(seed):
    program = "from test_digests import *; print(*(of(*args) for args, _ in VECTORS.values()))"
    environment = {**os.environ, "PYTHONHASHSEED": seed, "PYTHONPATH": os.pathsep.join(sys.path)}
    printed = subprocess.check_output([sys.executable, "-c", program], env=environment, text=True)
    assert printed.split() == [expected for _, expected in VECTORS.values()]


def test_different_arguments_differ():
    values = [
        *(None, True, False, 0, 1, -1, 0.5, "", "1", "n", "?", b"", b"1", object(), Decimal(1), Decimal(10)),
        *([], [[]], [None], [1, 2], [2, 1], [[1], 2], [[1, 2]], ["a", "b"], ["ab"], ["as1:b"], set(), {1}),
        *({}, {1: 2}, {2: 1}, {"1": 2}, range(3), range(4), timedelta(1), timedelta(1, 0, 1), date(2027, 1, 1)),
        *(datetime(2027, 1, 1), datetime(2027, 1, 1, tzinfo=UTC), "a" * 300, "a" * 299 + "b", b"a" * 300),
    ]
    calls = [of(value) for value in values] + [of(), of(1, 2), of(a=1), of(b=1), of(1, a=2), of("a", 1)]
    assert len(set(calls)) == len(calls)


@pytest.mark.parametrize(
    ("one", "other"),
    [
        ({"a": 1, "b": 2}, collections.OrderedDict(b=2, a=1)),
        ({"a": 1}, collections.defaultdict(int, a=1)),
        ([1, 2], Point(1, 2)),
        (list(range(200)), collections.deque(range(200))),
        ({1, 2}, frozenset((2, 1))),
        (b"a", bytearray(b"a")),
        (2, 2.0),
        (Decimal("1.50"), Decimal("1.5")),
        (Color.RED, "red"),
        (uuid.UUID(int=7), str(uuid.UUID(int=7))),
        (Path("/tmp/one"), Path("/tmp/other")),
    ],
)
def test_equal_values_count_alike(one, other):
    assert of(one) == of(other)


def test_the_order_of_keywords_and_the_decimal_context_do_not_count():
    expected = of(a=Decimal("1.2345E+9"), b=2)
    with decimal.localcontext(decimal.Context(prec=2, capitals=0)):
        assert of(b=2, a=Decimal("1.2345E+9")) == expected


@pytest.mark.parametrize("kind", [Line, LineModel, CheckedLine, LineAttrs, LineStruct])
def test_fields_count_unless_they_have_their_default(kind):
    assert of(kind(sku="tea")) == of(kind(sku="tea", count=1, notes=[])) == of({"sku": "tea"})
    assert of(kind(sku="tea", count=2, notes=["a"])) == of({"sku": "tea", "count": 2, "notes": ["a"]})


def test_extra_fields_of_a_model_count_and_private_ones_do_not():
    model = LineModel(sku="tea", gift=True)
    model._cache = 5
    assert of(model) == of({"sku": "tea", "gift": True})


def test_a_list_counts_by_its_length_and_its_last_100_items():
    items = list(range(150))
    assert of([-1] * 50 + items[50:]) == of(items)
    assert of([-1] * 51 + items[51:]) != of(items) != of([0, *items])


def test_depth_is_limited():
    assert of(nested(32, 1)) != of(nested(32, 2))
    assert of(nested(33, 1)) == of(nested(100_000, 2))


@pytest.mark.long
def test_a_huge_argument_counts_by_its_upper_levels():
    shared = [0]
    for _ in range(30):  # a billion paths
        shared = [shared, shared]
    assert of({"id": 1, "all": shared}) != of({"id": 2, "all": shared})
    wide = dict.fromkeys(range(VALUES_MAX // 2 + 1))
    assert of(wide) != of({**wide, 0: 1})


def test_no_code_of_an_argument_runs(tmp_path):
    used = []

    def use(*_):
        used.append(True)
        raise RuntimeError

    names = ("__iter__", "__len__", "__eq__", "__repr__", "__str__", "__format__", "__getitem__", "__getattribute__")
    methods = {**dict.fromkeys((*names, "items", "encode"), use), "__class__": property(use)}
    lazy = [type("Lazy", (base,), methods)() for base in (object, dict, list, set, str, int, float, bytes)]

    @dataclasses.dataclass
    class Job:
        query: Any = None
        serial: int = dataclasses.field(default_factory=use)

    items = iter([1, 2])
    assert of(lazy, Job(lazy[0], 1), items, File(tmp_path / "absent")) == of(
        [object(), {}, [], set(), "", 0, 0.0, b""], {"query": object(), "serial": 1}, object(), object()
    )
    assert (used, list(items)) == ([], [1, 2])


def test_a_row_of_an_orm_is_one_constant():
    @dataclasses.dataclass
    class Row:
        name: str
        _sa_class_manager = {}  # noqa: RUF012 - SQLAlchemy's mark of a mapped class

    assert of(Row("a")) == of(object())


def test_what_cannot_be_encoded_is_one_constant():
    class Unhashable(type):
        __hash__ = None

    assert of([1, Unhashable("Odd", (), {})()]) == of([1, object()])
    assert of(uuid.UUID.__new__(uuid.UUID), 1) == of(object(), 1)
