"""Idempotency keys and entities in eager mode."""

import asyncio

import pytest
from durable_scene import as_async, as_plain
from unprefixed import new_app

from hive_orchestration import (
    AlreadyExistsError,
    FailedPreconditionError,
    RequestRejectedError,
    RequestUnansweredError,
    TaskError,
    get_task,
)
from hive_orchestration.testing import eager
from hive_orchestration.worker import eager_keys


@pytest.fixture
def app():
    return new_app("bank")


@pytest.fixture(params=[as_plain, as_async])
def form(request):
    return request.param


def deposit(ctx, state, cents: int):
    state["cents"] += yield ctx.step("book", int, cents)
    if state["cents"] < 0:
        raise TaskError("no credit")
    return state["cents"]


def account_of(app, form, handlers=(), **options):
    @app.workflow
    @form
    def account(ctx, state=None):
        by_name = {handler.__name__: form(handler) for handler in (deposit, *handlers)}
        yield ctx.serve(state or {"cents": 0}, by_name, **options)

    return account


def test_an_idempotency_key_creates_one_task_in_each_block(app):
    calls = []
    note = app.task("note", idempotency_key="k")(lambda text: calls.append(text) or len(calls))
    with eager():
        first, second = note.submit("a"), note.submit("a")
        assert (second.task_id, second.result()) == (first.task_id, 1)
    with eager():
        assert note.submit("a").result() == 2


def test_a_key_remembers_only_its_latest_messages(app, hive_eager, monkeypatch):
    monkeypatch.setattr(eager_keys, "_REMEMBERED_MAX", 2)
    ada = account_of(app, as_plain).keyed("ada")
    assert [ada.signal("deposit", 1, idempotency_key=key)["count"] for key in "abaca"] == [1, 2, 1, 3, 4]


def test_an_app_refuses_another_task_with_the_same_idempotency_key(app, hive_eager):
    double = app.task("double", idempotency_key="k")(lambda number: 2 * number)
    assert [double.with_options(items=[1, 2]).submit().result() for _ in range(2)] == [[2, 4], [2, 4]]
    with pytest.raises(AlreadyExistsError, match="a different task"):
        double.submit(3)


@pytest.mark.parametrize("options", [{}, {"restart_every": 2}, {"idle": "1h"}])
@pytest.mark.sampled
def test_an_entity_keeps_its_state_until_the_block_ends(app, form, options):
    ada = account_of(app, form, **options).keyed("ada")
    for _ in range(2):
        with eager():
            assert ada.published("state") is None
            sent = [ada.signal("deposit", 5, idempotency_key="k") for _ in range(2)]
            assert [(one.has_started, one.is_replay) for one in sent] == [(True, False), (False, True)]
            with pytest.raises(RequestRejectedError, match="no credit"):
                ada.request("deposit", -9)
            assert [ada.request("deposit", 1) for _ in range(3)] == [6, 7, 8]
            assert ada.published("state") == {"cents": 8}


def test_an_event_loop_can_ask_an_entity(app, form, hive_eager):
    async def ask():
        return await account_of(app, form).keyed("ada").request("deposit", 5)

    assert asyncio.run(ask()) == 5


def test_a_broken_entity_does_not_start_over(app, hive_eager):
    def broken(ctx, state, _):
        yield state["missing"]

    ada = account_of(app, as_plain, [broken]).keyed("ada")
    with pytest.raises(RequestUnansweredError, match="KeyError"):
        ada.request("broken")
    with pytest.raises(FailedPreconditionError, match="has failed: KeyError"):
        ada.signal("deposit", 1)


def test_a_call_that_would_have_to_wait_says_so(app, hive_eager):
    ada = account_of(app, as_plain).keyed("ada")
    for call in (lambda: ada.request("depost"), lambda: list(ada.watch()), lambda: list(ada.stream())):
        with pytest.raises(FailedPreconditionError, match=r"eager mode cannot.*hive_server"):
            call()
    with pytest.raises(AlreadyExistsError, match=r"the type bank\.account"):
        app.workflow("other")(lambda: None).keyed("ada").signal("go")


def test_a_key_gets_another_run_unless_it_lasts_always(app, hive_eager):
    order = app.workflow("order")(lambda ctx: ctx.signal("paid"))
    assert len({order.keyed("a").signal("paid").task_id for _ in range(2)}) == 2
    once = order.with_options(unique={"lasting": "always"}).keyed("b")
    once.signal("paid")
    with pytest.raises(FailedPreconditionError, match="has completed"):
        once.signal("paid")


def test_an_entity_that_asks_itself_or_never_rests_gets_an_error(app, form, hive_eager, monkeypatch):
    def ask(ctx, state, _):
        yield ctx.ask(ada, "deposit", 1)

    def remind(ctx, state, _):
        yield ctx.send(ada, "remind")

    monkeypatch.setattr(eager_keys, "_SIGNALS_MAX", 5)
    ada = account_of(app, form, [ask, remind]).keyed("ada")
    with pytest.raises(RequestRejectedError, match="waits for the sender"):
        ada.request("ask")
    assert "one message has caused 5 signals" in get_task(ada.signal("remind").task_id).message
