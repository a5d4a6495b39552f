"""A datetime keeps its named zone."""

from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta, tzinfo
from typing import Any, NamedTuple, Optional, Union
from zoneinfo import ZoneInfo

import pytest
from durable_scene import only_plain, scene, stop  # noqa: F401
from pydantic import BaseModel, ConfigDict, Field, RootModel
from unprefixed import new_app
from waiting_for import SECONDS

from hive_orchestration import InvalidArgumentError
from hive_orchestration.values.codec import Codec

# ruff: noqa: F811 - the fixture is imported

OSLO = ZoneInfo("Europe/Oslo")
EVE = datetime(2027, 3, 27, 9, tzinfo=OSLO)  # the clocks change in the following night
EVE_TEXT = "2027-03-27T09:00:00+01:00[Europe/Oslo]"


@dataclass(frozen=True)
class Meeting:
    at: datetime


@dataclass
class Note:
    text: str


class Booking(BaseModel):
    model_config = ConfigDict(strict=True)
    starts: datetime = Field(alias="startsAt")
    days: tuple[int, ...]


class Span(NamedTuple):
    start: datetime
    end: Optional[datetime]


class Unnamed(tzinfo):
    def utcoffset(self, time):
        return time and timedelta(hours=1)


@pytest.mark.parametrize(
    ("hint", "value"),
    [
        (list[datetime], [EVE, EVE.astimezone(ZoneInfo("Europe/Paris")), EVE.astimezone(UTC)]),
        (datetime, datetime(2027, 10, 31, 2, 30, fold=1, tzinfo=OSLO)),
        (datetime, datetime(2027, 3, 28, 2, 30, tzinfo=OSLO)),
        (datetime, datetime(2027, 1, 1, 0, 0, 0, 120000, tzinfo=ZoneInfo("Europe/London"))),
        (dict[int, set[Meeting]], {1: {Meeting(EVE)}}),
        (Union[Note, Meeting], Meeting(EVE)),
        (Span, Span(EVE, None)),
        (Booking, Booking(startsAt=EVE, days=(1,))),
        (RootModel[datetime], RootModel[datetime](EVE)),
        (Note, Note(EVE_TEXT)),
    ],
)
def test_a_value_arrives_with_its_zones(hint, value):
    codec = Codec.of(hint, "value", is_strict=True)
    assert repr(codec.decode(codec.keeping_zones.encode(value))) == repr(value)


@pytest.mark.parametrize("text", ["2027-03-27T09:00:00Z[Mars/Gale]", "2027-13-27T09:00:00Z[Europe/Oslo]"])
def test_a_wrong_time_or_zone_is_refused(text):
    with pytest.raises(InvalidArgumentError, match="not a valid time, or this machine does not know the time zone"):
        Codec.of(datetime, "value", is_strict=True).decode(text)


@pytest.mark.parametrize(
    ("hint", "value"),
    [(dict[str, Any], {"at": EVE}), (dict[datetime, int], {EVE: 1}), (datetime, EVE.replace(tzinfo=Unnamed()))],
)
def test_a_zone_that_would_not_arrive_is_still_refused(hive_eager, hint, value):
    def remind(at): ...

    remind.__annotations__["at"] = hint
    with pytest.raises(InvalidArgumentError, match="would lose its time zone"):
        new_app("shop").task(remind).submit(value)


def next_day(at: datetime) -> datetime:
    return at + timedelta(days=1)


def test_arguments_results_and_messages_keep_their_zones(scene):
    @scene.workflow
    def remind(ctx, at: datetime) -> list[datetime]:
        later = yield ctx.step("next", next_day, at)
        yield ctx.send(ctx.task_id, "own", Meeting(later))
        own = yield ctx.signal("own", result_type=Meeting)
        request = yield ctx.request("move", result_type=datetime)
        yield request.reply(next_day(request.value))
        return [later, own.at]

    handle = remind.submit(EVE)
    assert scene.client.get_task(handle.task_id).payload == {"at": EVE_TEXT}
    scene.work(replay_always=True)
    reply = handle.request("move", EVE, result_type=datetime, timeout=SECONDS)
    assert repr([reply, *handle.result(SECONDS)]) == repr([next_day(EVE)] * 3)


@dataclass
class Calendar:
    days: list[datetime] = field(default_factory=list)


def test_an_entity_keeps_zones_through_its_restarts(scene):
    def add(ctx, state, at: datetime):
        state.days.append(at)
        return next_day(state.days[0])

    @scene.workflow
    def calendar(ctx, state: Optional[Calendar] = None):
        yield ctx.serve(state or Calendar(), {"add": add}, restart_every=1)

    scene.work()
    replies = [calendar.keyed("ada").request("add", EVE, timeout=SECONDS) for _ in range(3)]
    assert replies == ["2027-03-28T09:00:00+02:00[Europe/Oslo]"] * 3
