"""A typed value arrives as it was sent, or its sender learns which field does not."""

import enum
import functools
import json
import threading
from dataclasses import dataclass, field
from datetime import UTC, date, datetime
from pathlib import Path
from typing import Annotated, Any, Generic, Literal, NamedTuple, Optional, TypeVar, Union
from uuid import UUID
from zoneinfo import ZoneInfo

import attr
import msgspec
import pydantic
import pytest
from durable_scene import scene  # noqa: F401 - a fixture
from pydantic import BaseModel, Field, PrivateAttr
from typing_extensions import TypedDict
from unprefixed import new_app, task
from waiting_for import SECONDS

from hive_orchestration import InvalidArgumentError, TaskFailedError, Worker
from hive_orchestration.testing import replay
from hive_orchestration.values import change_warnings

SECRET = "s3cret"
T = TypeVar("T")


@pytest.fixture(autouse=True)
def _nothing_was_warned(monkeypatch):
    monkeypatch.setattr(change_warnings, "_warned", {})


def echo_of(hint):
    def echo(value):
        return value

    echo.__annotations__ = {"value": hint, "return": hint}
    return task(echo)


def sent(hint, value):
    return json.loads(json.dumps(echo_of(hint).signature.payload_of((value,), {})))["value"]


def received(hint, plain):
    return echo_of(hint).signature.arguments_of({"value": plain}, {})["value"]


def refused_field(call, *args, **kwargs):
    with pytest.raises(InvalidArgumentError) as refused:
        call(*args, **kwargs)
    return refused.value.field


def warned(caplog):
    assert SECRET not in caplog.text
    return [message.split()[0] for message in caplog.messages if "changes on the way" in message]


class Cleanup(BaseModel):
    dry_run: bool = Field(default=False, serialization_alias="dryRun")


class Swapped(BaseModel):
    low: int = Field(0, serialization_alias="high")
    high: int = Field(0, serialization_alias="low")


class OwnInit(Cleanup):
    def __init__(self, **data):
        super().__init__(**data)


class OwnRenaming(Cleanup):
    @pydantic.model_validator(mode="before")
    @classmethod
    def rename(cls, data):
        return {"dry_run": data.get("dryRun", False)}


class InvalidDefault(BaseModel):
    count: int = Field(None, serialization_alias="Count")


class Closed(Cleanup, extra="forbid"):
    parent: Optional["Closed"] = None


class Open(Cleanup, extra="allow"):
    pass


class Start(BaseModel):
    kind: Literal["start"] = Field("start", serialization_alias="Kind")


class Stop(BaseModel):
    kind: Literal["stop"] = Field("stop", serialization_alias="Kind")


class Entry(TypedDict):
    count: Annotated[int, Field(serialization_alias="Count")]


class Command(BaseModel):
    action: Union[Start, Stop] = Field(discriminator="kind")
    entry: Entry


class Cat(BaseModel):
    name: str
    lives: int = 9


class Dog(BaseModel):
    name: str


class Wolf(BaseModel):
    name: str


class Home(BaseModel):
    pet: Union[Cat, Dog]


@dataclass
class Point:
    x: int


@dataclass
class Line:
    x: int
    ends: tuple[int, int]


@pydantic.dataclasses.dataclass
class Drawing:
    shape: Union[Point, Line]
    scale: int = Field(1, alias="Scale")


@dataclass
class Visit:
    shape: Union[Point, Line]
    count: int = field(default=0, init=False)


class Charge(BaseModel):
    cents: int

    @pydantic.field_validator("cents")
    @classmethod
    def from_euros(cls, value):
        return value * 100


@dataclass(unsafe_hash=True)
class Price:
    gross: float
    count: int = 1

    def __post_init__(self):
        self.gross *= 2


class Total(msgspec.Struct):
    gross: int

    def __post_init__(self):
        self.gross *= 2


@dataclass
class Box(Generic[T]):
    content: T


class Login(BaseModel):
    token: str = Field("", exclude=True)
    expires: Optional[date] = Field(None, exclude=True)
    _session: Any = PrivateAttr(None)


@attr.s(auto_attribs=True)
class Account:
    _token: str = ""


class Password(BaseModel):
    text: pydantic.SecretStr


class Color(str, enum.Enum):
    RED = "red"


@dataclass
class Job:
    path: Path
    name: str
    ratio: float
    ids: list[int]
    at: datetime
    counts: dict[Color, int]

    def __post_init__(self):
        self.lock = threading.Lock()

    @functools.cached_property
    def title(self):
        return self.name


def changed(value, **attributes):
    for name, one in attributes.items():
        setattr(value, name, one)
    return value


@pytest.mark.parametrize(
    ("hint", "value", "plain"),
    [
        (Cleanup, Cleanup(dry_run=True), {"dryRun": True}),
        (Swapped, Swapped(low=1, high=2), {"high": 1, "low": 2}),
        (OwnInit, OwnInit(dry_run=True), {"dryRun": True}),
        (OwnRenaming, OwnRenaming(dryRun=True), {"dryRun": True}),
        (InvalidDefault, InvalidDefault(), {"Count": None}),
        (Closed, Closed(parent=Closed(dry_run=True)), {"dryRun": False, "parent": {"dryRun": True, "parent": None}}),
        (Open, Open(dry_run=True, more=1), {"dryRun": True, "more": 1}),
        (Command, Command(action=Stop(), entry={"count": 1}), {"action": {"Kind": "stop"}, "entry": {"Count": 1}}),
        (Union[Cat, Dog], Dog(name="Rex"), {"name": "Rex"}),
        (Home, Home(pet=Dog(name="Rex")), {"pet": {"name": "Rex"}}),
        (Home, Home(pet=Cat(name="Tom")), {"pet": {"name": "Tom", "lives": 9}}),
        (Union[Point, Line], Line(1, (2, 3)), {"x": 1, "ends": [2, 3]}),
        (Drawing, Drawing(Point(1), Scale=2), {"shape": {"x": 1}, "scale": 2}),
        (Visit, changed(Visit(Point(1)), count=2), {"shape": {"x": 1}, "count": 2}),
        (Login, Login(), {}),
    ],
)
def test_the_json_that_a_class_writes_rebuilds_its_value(hint, value, plain, caplog):
    assert sent(hint, value) == plain
    assert (type(received(hint, plain)), received(hint, plain)) == (type(value), value)
    assert caplog.messages == []


def test_payloads_from_elsewhere_are_read_and_validated_by_the_model():
    assert received(Cleanup, {"dry_run": True}).dry_run is True
    assert received(Charge, {"cents": 5}).cents == 500
    assert received(Home, {"pet": {"name": "Tom", "lives": "3", "color": "red"}}).pet == Cat(name="Tom", lives=3)
    for hint, plain, wrong in [
        (Cleanup, {"dryRun": "maybe"}, ".dryRun"),
        (Home, {"pet": {"name": 1}}, ".pet.Dog.name"),
    ]:
        with pytest.raises(InvalidArgumentError) as refused:
            received(hint, plain)
        assert refused.value.field == "payload.value" + wrong


@pytest.mark.parametrize(
    ("hint", "value", "path"),
    [
        (Charge, Charge(cents=5), ".cents"),
        (list[Price], [Price(1), Price(2)], "[0].gross"),
        (frozenset[Price], frozenset([Price(1)]), "[...].gross"),
        (Box[Total], Box(Total(1)), ".content.gross"),
        (Box[Any], Box({1: "a"}), ".content.1"),
        (Box[Union[str, UUID]], Box(UUID(int=1)), ".content"),
        (Union[dict, Point], Point(1), ""),
    ],
)
def test_a_field_that_changes_is_refused(hint, value, path):
    with pytest.raises(InvalidArgumentError) as refused:
        sent(hint, value)
    assert refused.value.field == "payload.value" + path


@pytest.mark.parametrize(
    ("hint", "value", "plain", "path"),
    [
        (Login, Login(token=SECRET), {}, ".token"),
        (Login, Login(expires=date(2030, 1, 2)), {}, ".expires"),
        (dict[str, Login], {SECRET: changed(Login(), _session={SECRET: 1})}, {SECRET: {}}, "[...]._session"),
        (Account, Account(SECRET), {}, "._token"),
        (Point, changed(Point(1), token=SECRET), {"x": 1}, ".token"),
        (Union[str, Path], Path("a"), "a", ""),
    ],
)
def test_private_fields_and_plain_alternatives_only_warn_once(hint, value, plain, path, caplog):
    assert sent(hint, value) == sent(hint, value) == plain
    assert warned(caplog) == ["payload.value" + path]


def test_a_model_of_pydantic_1_is_compared_too(caplog):
    from pydantic import v1

    class OldLogin(v1.BaseModel):
        user: str = v1.Field("", alias="userName")
        token: str = v1.Field("", exclude=True)

    assert sent(OldLogin, OldLogin(userName="a", token=SECRET)) == {"userName": "a"}
    assert warned(caplog) == ["payload.value.token"]


def test_a_value_that_only_takes_its_annotated_type_has_not_changed(caplog):
    job = Job("a", Path("b"), 1, (1, 2), datetime(2030, 10, 27, 2, 30, tzinfo=ZoneInfo("Europe/Oslo")), {"red": 1})
    assert job.title == Path("b")
    assert received(Job, sent(Job, job)).at.astimezone(UTC) == datetime(2030, 10, 27, 0, 30, tzinfo=UTC)
    assert sent(Price, {"gross": 1}) == {"gross": 1}
    assert sent(dict, {"1": (2, 3)}) == {"1": [2, 3]}
    assert caplog.messages == []


class Page(BaseModel, Generic[T]):
    items: list[T]


class Span(NamedTuple):
    first: int
    last: int


class Size(NamedTuple):
    width: int
    height: int


class Paint(str, enum.Enum):
    RED = "red"


@dataclass(frozen=True)
class Weight:
    grams: float


@dataclass(eq=False)
class Row:
    key: int

    def __eq__(self, other):
        return self.key == other.key

    def __hash__(self):
        return self.key


class PrintableRow(Row):
    pass


@dataclass(eq=False)
class WideRow(Row):
    note: str = ""


@pytest.mark.parametrize(
    ("hint", "value", "is_other_class"),
    [
        (Page[int], Page(items=[1, 2]), False),
        (Page, Page[int](items=[1, 2]), False),
        (list[Page[date]], [Page(items=[date(2030, 1, 2)])], False),
        (frozenset[Weight], frozenset([Weight(1), Weight(10)]), False),
        (Box[tuple], Box(Span(1, 2)), True),
        (Box[Color], Box(Paint.RED), True),
        (Row, PrintableRow(1), True),
    ],
)
def test_a_value_that_arrives_equal_is_accepted(hint, value, is_other_class, caplog):
    plain = sent(hint, value)
    assert received(hint, plain) == value
    assert json.loads(json.dumps(echo_of(hint).signature.encode_result(value))) == plain
    assert bool(warned(caplog)) == is_other_class


@pytest.mark.parametrize(
    ("hint", "value", "path"),
    [(Row, WideRow(1, "lost"), ".note"), (Box[Union[Span, Size]], Box(Size(1, 2)), ".content")],
)
def test_equality_does_not_hide_a_lost_field_or_an_unrelated_class(hint, value, path):
    with pytest.raises(InvalidArgumentError) as refused:
        sent(hint, value)
    assert refused.value.field == "payload.value" + path


@dataclass
class Article:
    tags: list[str]
    extra: Any = None
    views: int = 0

    def __post_init__(self):
        self.tags = sorted(set(self.tags))


def test_a_field_that_its_class_normalizes_only_gives_a_warning(caplog):
    article = changed(Article([]), tags=["b", "a", "b"])
    assert received(Article, sent(Article, article)) == Article(["a", "b"])
    assert warned(caplog) == ["payload.value.tags"]
    plan = new_app().plan("articles")
    article.views = plan.step("count", "count")
    plan.call(echo_of(Article), article)
    assert plan.document()["steps"][1]["needs"] == ["count"]


def test_a_normalized_field_does_not_hide_another_change():
    with pytest.raises(InvalidArgumentError) as refused:
        sent(Article, changed(Article([], {1: "a"}), tags=["b", "a"]))
    assert refused.value.field == "payload.value.extra.1"
    with pytest.raises(InvalidArgumentError) as refused:
        sent(tuple[Article, Price], (changed(Article([]), tags=["b", "a"]), Price(1)))
    assert refused.value.field == "payload.value[1].gross"


@dataclass
class Queued:
    item: Optional[Price] = field(default=None, compare=False)
    loads: int = field(default=0, compare=False)

    def __post_init__(self):
        self.loads += 1


def test_a_field_that_is_not_compared_does_not_excuse_the_fields_inside_it():
    with pytest.raises(InvalidArgumentError) as refused:
        sent(Queued, Queued(Price(1)))
    assert refused.value.field == "payload.value.item.gross"


def test_a_changed_field_that_is_not_compared_is_refused():
    with pytest.raises(InvalidArgumentError) as refused:
        sent(Queued, Queued())
    assert refused.value.field == "payload.value.loads"


def test_a_field_that_was_never_set_may_get_its_default(caplog):
    cat = Cat(name="Tom")
    del cat.lives
    assert sent(Cat, cat) == {"name": "Tom"}
    assert caplog.messages == []


def test_private_fields_may_form_a_cycle(caplog):
    class Node(BaseModel):
        def model_post_init(self, _):
            self._owner = [self]

        _owner: Any = PrivateAttr(None)

    assert sent(Node, Node()) == {}
    assert caplog.messages == []


def test_the_comparison_leaves_the_json_alone():
    @dataclass
    class Tagged:
        tags: Any

        def __post_init__(self):
            self.tags.sort()

    tagged = changed(Tagged([]), tags=["b", "a"])
    assert sent(Tagged, tagged) == echo_of(Tagged).signature.encode_result(tagged) == {"tags": ["b", "a"]}


@pytest.mark.parametrize(
    ("hint", "value", "path"),
    [(Union[Dog, Wolf], Wolf(name="Rex"), ""), (Password, Password(text=SECRET), ".text"), (Line, Point(1), "")],
)
def test_a_result_that_changes_is_refused(hint, value, path):
    with pytest.raises(InvalidArgumentError) as refused:
        echo_of(hint).signature.encode_result(value)
    assert (refused.value.field, SECRET in str(refused.value)) == ("result" + path, False)


def test_values_beside_steps_are_compared(caplog):
    @task
    def count() -> int: ...

    @task
    def bill(prices: list[Price], charges: list[Charge]) -> None: ...

    plan = new_app().plan("bills")
    step = plan.call(count)
    plan.call(bill, [Price(0, step), step["price"]], [step])
    assert warned(caplog) == []
    assert refused_field(plan.call, bill, [Price(1, step)], [step]) == "payload.prices[0].gross"
    assert refused_field(plan.call, bill, [], [step, Charge(cents=5)]) == "payload.charges[1].cents"


def test_every_way_to_a_worker_keeps_aliases_and_refuses_changes(hive_server):
    echo, charge = echo_of(Cleanup), Charge(cents=5)
    value = Cleanup(dry_run=True)
    plan = new_app().plan("cleanups")
    plan.call(echo, plan.call(echo, value))

    @task
    def bill(item: Charge, scheduled: Optional[Charge] = None) -> None: ...

    @task
    def charged() -> Charge:
        return charge

    with Worker(tasks=[echo, charged]):
        assert echo.submit(value).result(SECONDS) == plan.submit().result(SECONDS) == value
        assert echo.with_options(items=[value]).submit().result(SECONDS) == [value]
        with pytest.raises(TaskFailedError, match=r"result\.cents"):
            charged.submit().result(SECONDS)
    assert refused_field(bill.map, [charge, charge]) == "payload.item.cents"
    assert refused_field(bill.with_options(items=[charge]).submit) == "payload.item.cents"
    payload = {"item": {"cents": 1}, "scheduled": charge}
    assert (
        refused_field(hive_server.client.set_schedule, "bills", bill, payload, every=3600) == "payload.scheduled.cents"
    )


def test_a_replay_sees_the_steps_and_signals_that_the_first_run_saw(scene, caplog):  # noqa: F811
    @scene.workflow
    def order(ctx):
        cleanup = yield ctx.step("cleanup", lambda: Cleanup(dry_run=True), result_type=Cleanup)
        charge = yield ctx.step("charge", lambda: Charge(cents=5), result_type=Charge)
        scene.note(f"{cleanup.dry_run} {charge.cents}")
        signaled = yield ctx.signal("go", result_type=Cleanup)
        return signaled.dry_run

    scene.work()
    handle = order.submit()
    scene.wait_suspended(handle)
    handle.signal("go", Cleanup(dry_run=True))
    assert handle.result(SECONDS) is True
    assert scene.notes() == ["True 50000"] * 2
    assert warned(caplog) == ["result.cents"]
    assert [entry.value for entry in handle.journal()] == [{"dryRun": True}, {"cents": 500}, {"dryRun": True}]
    assert replay(order, handle.journal()).result is True


def test_a_signal_reports_changes_by_its_own_class(hive_server, caplog):
    task_id = hive_server.client.create_task("waits")
    hive_server.client.signal_task(task_id, "go", [Box(date(2030, 1, 2)), Price(1), date(2030, 1, 2)])
    assert warned(caplog) == ["value.gross"]
