"""A constant default is code. A generated one is recorded, or refused if it cannot be."""

import threading
from dataclasses import dataclass, field, make_dataclass
from datetime import datetime
from decimal import Decimal
from typing import NamedTuple, Optional
from uuid import uuid4
from zoneinfo import ZoneInfo

import pytest
from durable_scene import scene, stop  # noqa: F401
from old_runs import begin_old_run
from pydantic import BaseModel, Field, PrivateAttr, SecretStr, create_model
from waiting_for import SECONDS

from hive_orchestration import InvalidArgumentError
from hive_orchestration.values.codec import Codec
from hive_orchestration.values.defaults import with_first_defaults

# ruff: noqa: F811 - the fixture is imported

OSLO = ZoneInfo("Europe/Oslo")


def new_id():
    return uuid4().hex


def decode(hint, data, memo):
    def remember(fields):
        memo.update({**fields, **memo})
        return memo

    codec = Codec.of(hint, "value", is_strict=True)
    return with_first_defaults(data, codec.decode, remember)


class Size(NamedTuple):
    width: int
    height: int = 1


class Line(BaseModel):
    unit: str = Field("kg", alias="unitName")
    id: str = Field(default_factory=new_id)


@dataclass
class Order:
    lines: dict[int, Line]
    size: Size
    tags: list[str] = field(default_factory=list)
    note: Optional[str] = None
    token: Optional[str] = None
    at: datetime = field(default_factory=lambda: datetime.now(OSLO))

    def __post_init__(self):
        self.token = self.token or new_id()


def test_only_generated_defaults_are_recorded():
    memo, data = {}, {"lines": {"7": {}}, "size": [2]}
    first = decode(Order, data, memo)
    assert sorted(memo) == ["/at", "/lines/7/id", "/token"]
    assert repr(decode(Order, data, memo)) == repr(first)


def test_a_zoned_default_that_was_recorded_without_its_zones_name_stays_valid():
    start = datetime(2027, 3, 27, 9, tzinfo=OSLO)
    kind = make_dataclass("Season", [("start", datetime, start)])
    assert decode(kind, {}, {"/start": "2027-03-27T09:00:00+01:00"}).start.tzinfo == OSLO


class Private(BaseModel):
    _nonce: str = PrivateAttr(default_factory=new_id)


@pytest.mark.parametrize(
    "kind",
    [
        Private,
        create_model("Excluded", nonce=(str, Field(default_factory=new_id, exclude=True))),
        create_model("Secret", nonce=(SecretStr, Field(default_factory=lambda: SecretStr(new_id())))),
    ],
)
def test_a_generated_default_that_cannot_be_recorded_is_refused(kind):
    with pytest.raises(InvalidArgumentError, match=r"cannot be recorded.*nonce"):
        decode(kind, {}, {})


def test_a_hidden_default_that_is_the_same_each_time_is_accepted():
    class Session(BaseModel):
        id: str = Field(default_factory=new_id)
        key: SecretStr = Field(default_factory=lambda: SecretStr("from the settings"))
        _lock: object = PrivateAttr(default_factory=threading.Lock)
        _path: str = PrivateAttr("")

        def model_post_init(self, _):
            self._path = f"/{self.id}"

    memo = {}
    first, again = (decode(Session, {}, memo) for _ in range(2))
    assert (again.id, again.key.get_secret_value()) == (first.id, "from the settings")


@pytest.mark.parametrize(("is_old", "version"), [(False, 2), (True, 1)])
def test_a_changed_constant_reaches_a_run_unless_it_was_recorded(scene, is_old, version):
    def deploy(number):
        reply = make_dataclass("Reply", [("key", str, f"key-{number}"), ("id", str, field(default_factory=new_id))])

        @scene.workflow
        def charge(ctx, api_key: str = f"key-{number}", fee=Decimal(number)):
            got = yield ctx.signal("reply", result_type=reply)
            yield ctx.step("note", scene.note, got.id)
            yield ctx.signal("go")
            return [api_key, str(fee), got.key, got.id]

        return charge

    handle = deploy(1).submit()
    handle.signal("reply", {})
    if is_old:
        begin_old_run(scene, "edition 2027 has recorded constant defaults")
    else:
        worker = scene.work()
        scene.wait_suspended(handle)
        stop(worker)
    (noted,) = (entry.value for entry in handle.journal() if entry.name == "note")
    deploy(2)
    scene.work()
    handle.signal("go")
    assert handle.result(SECONDS) == [f"key-{version}", str(version), f"key-{version}", noted]
    assert ("key-" in repr(handle.journal())) == is_old
