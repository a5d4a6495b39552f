"""An entity of an app loses no acknowledged message and no state."""

import asyncio
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Literal

import pytest
from cluster import Cluster
from durable_scene import as_async, as_plain, only_async, only_plain, outcomes, scene, stop  # noqa: F401
from old_runs import begin_old_run
from test_commands import command
from unprefixed import new_app
from waiting_for import SECONDS, eventually

from hive_orchestration import (
    Client,
    FailedPreconditionError,
    RequestRejectedError,
    StepFailed,
    TaskError,
    TaskFailedError,
)

# ruff: noqa: F811 - the fixture is imported


class DeclinedError(TaskError):
    pass


def decline():
    raise DeclinedError("declined", is_retryable=False)


@contextmanager
def declining_if_rejected():
    try:
        yield
    except RequestRejectedError:
        decline()


def deposit(ctx, state, cents: int):
    state["cents"] += yield ctx.step("book", int, cents)
    return state["cents"]


def bank_of(scene):
    """A step that fails until the test notes "up"."""

    def bank(cents):
        if "up" not in scene.notes():
            raise TaskError(scene.note("down"))
        return cents

    return bank


def account_of(scene, *handlers, **options):
    """The handle of an entity. Each call is a new version of its code."""
    form = as_async if scene.mode == "async" else as_plain

    @scene.workflow(backoff_max="50ms")
    @form
    def account(ctx, state=None):
        yield ctx.serve(state or {"cents": 0}, {one.__name__: form(one) for one in (deposit, *handlers)}, **options)

    return account.keyed("ada")


def run_of(scene, signaled):
    return scene.functions["account"].handle(signaled.task_id)


def balance_of(account):
    return account.request("deposit", 0, timeout=SECONDS)


def test_a_signal_outlasts_an_outage_which_rejects_a_request_with_its_own_attempts(scene):
    def wire(ctx, state, cents):
        state["cents"] += yield ctx.step("wire", bank_of(scene), cents, **({"max_attempts": 2} if cents == 1 else {}))

    ada = account_of(scene, wire)
    scene.work()
    with pytest.raises(RequestRejectedError, match="down"):
        ada.request("wire", 1, timeout=SECONDS)
    ada.signal("wire", 50)
    eventually(lambda: scene.notes().count("down") > 12, "the step has had more than the default tries")
    scene.note("up")
    assert balance_of(ada) == 50
    assert [group.message.split()[0] for group in scene.client.list_failure_groups()] == ["request"]


def test_a_rejected_signal_is_listed_among_the_failures(scene):
    def wire(ctx, state, cents):
        state["cents"] += cents
        yield ctx.step("wire", decline)

    ada = account_of(scene, wire, restart_every=1)
    ada.signal("wire", 1)
    run = ada.signal("wire", 50).task_id
    scene.work(replay_always=True)
    assert balance_of(ada) == 0
    (group,) = scene.client.list_failure_groups(task_type="account")
    assert (group.task_id, group.reason, scene.client.get_task(run).lost_work["count"]) == (run, "message_dropped", 2)
    assert "declined" in group.message


def test_a_request_that_fails_after_it_has_sent_a_message_is_listed(scene):
    def wire(ctx, state, cents):
        yield ctx.send(scene.functions["account"].keyed("bob"), "deposit", cents)
        yield ctx.step("mail", decline)

    ada = account_of(scene, wire)
    scene.work()
    with pytest.raises(RequestRejectedError, match="declined"):
        ada.request("wire", 5, timeout=SECONDS)
    (group,) = scene.client.list_failure_groups()
    assert "request wire (the state is restored, but send:deposit was delivered" in group.message


def test_the_sender_and_the_operator_learn_of_a_request_with_an_unknown_outcome(scene):
    def wire(ctx, state, cents):
        yield ctx.step("pay", bank_of(scene) if cents else lambda _: decline(), cents, max_attempts=1)

    ada = account_of(scene, wire)
    scene.work()
    with pytest.raises(RequestRejectedError, match=r"declined$"):
        ada.request("wire", 0, timeout=SECONDS)
    with pytest.raises(RequestRejectedError, match="pay#2 may have had its effect"):
        ada.request("wire", 5, timeout=SECONDS)
    (group,) = scene.client.list_failure_groups()
    assert "may have had its effect" in group.message


def test_a_value_that_the_annotation_refuses_waits_for_newer_code(scene):
    def wire(ctx, state, cents: int):
        return (yield from deposit(ctx, state, cents))

    ada = account_of(scene, wire)
    old = scene.work()
    with pytest.raises(RequestRejectedError, match="annotation"):
        ada.request("wire", "1", timeout=SECONDS)
    assert "is kept: the value does not fit" in scene.wait_parked(run_of(scene, ada.signal("wire", "50")))
    stop(old)

    def wire(ctx, state, cents: Literal["50"]):
        return (yield from deposit(ctx, state, cents))

    account_of(scene, wire)
    scene.work()
    assert balance_of(ada) == 50


def test_an_operator_drops_a_kept_signal_with_the_printed_commands(scene):
    def wire(ctx, state, cents: int):
        return (yield from deposit(ctx, state, cents))

    ada = account_of(scene, wire)
    *_, run = [run_of(scene, ada.signal("wire", cents)) for cents in (100, "50", 1)]
    old = scene.work()
    commands = f"hivectl task signal {run.task_id} ctx.drop:0.2 && hivectl task retry {run.task_id}"
    assert commands in scene.wait_parked(run)
    stop(old)
    run.signal("ctx.drop:0.2")
    scene.client.retry_task(run.task_id)
    old = scene.work()
    assert balance_of(ada) == 101
    assert [group.reason for group in scene.client.list_failure_groups()] == ["message_dropped"]
    stop(old)

    def wire(ctx, state, cents):
        return (yield from deposit(ctx, state, cents))

    account_of(scene, wire)
    scene.work()
    assert balance_of(ada) == 101
    assert "pile up" not in scene.log(run)


@only_plain
def test_a_failure_that_an_open_wait_has_followed_parks_the_entity(scene):
    def wire(ctx, state, cents):
        try:
            yield ctx.step("wire", bank_of(scene), cents, max_attempts=1)
        finally:
            ctx.start(ctx.sleep, "later", "1h")

    run = run_of(scene, account_of(scene, wire).signal("wire", 50))
    scene.work()
    assert "is kept" in scene.wait_parked(run)


@dataclass
class Balance:
    cents: int = 0


def test_a_state_that_its_annotation_refuses_is_a_bug(hive_eager):
    @new_app("bank").workflow(max_attempts=1)
    def account(ctx, state: Balance):
        ctx.serve(state, {"set": lambda _, own, cents: setattr(own, "cents", cents)})

    ada = account.keyed("ada", Balance())
    with pytest.raises(RequestRejectedError, match="the state would be invalid"):
        ada.request("set", 0.5)
    with pytest.raises(TaskFailedError, match="is kept: the state would be invalid"):
        account.handle(ada.signal("set", 0.5).task_id).result()


@pytest.mark.parametrize("raises", [[], [TaskError]])
def test_a_step_without_further_tries_keeps_its_signal_for_a_retry(scene, raises):
    def wire(ctx, state, cents):
        state["cents"] += yield ctx.step("wire", bank_of(scene), cents, max_attempts=1, raises=raises)

    ada = account_of(scene, wire)
    run = run_of(scene, ada.signal("deposit", 100))
    ada.signal("wire", 50)
    ada.signal("deposit", 1)
    scene.work()
    assert scene.ended(run).state == "failed"
    scene.note("up")
    scene.client.retry_task(run.task_id)
    assert balance_of(ada) == 151


def test_a_failure_that_no_retry_can_repeat_parks_the_entity_until_its_code_decides(scene):
    def wire(ctx, state, cents):
        try:
            yield ctx.step("wire", bank_of(scene), cents, max_attempts=1)
        except StepFailed:
            yield ctx.step("tell", scene.note, "told")
            if "fixed" not in scene.notes():
                raise
            decline()

    ada = account_of(scene, wire)
    ada.signal("deposit", 100)
    run = run_of(scene, ada.signal("wire", 50))
    scene.work()
    assert "the signal wire cannot be handled, and is kept" in scene.wait_parked(run)
    scene.note("fixed")
    assert balance_of(ada) == 100


@only_plain
def test_a_signal_that_makes_the_state_too_large_is_kept(scene):
    def grow(ctx, state, size):
        state["text"] = "x" * (yield ctx.step("size", int, size))

    run = run_of(scene, account_of(scene, grow).signal("grow", 2**20))
    scene.work()
    assert "is kept: the state would have" in scene.wait_parked(run)


@pytest.mark.parametrize(("operation", "balance"), [("retry_task", 100), ("delete_task", 0)])
def test_a_canceled_entity_refuses_messages_until_it_is_continued_or_reset(scene, operation, balance):
    ada = account_of(scene, idle="1h")
    run = run_of(scene, ada.signal("deposit", 100))
    scene.work()
    balance_of(ada)
    run.cancel()
    assert scene.ended(run).state == "canceled"
    with pytest.raises(FailedPreconditionError, match="retry"):
        ada.signal("deposit", 1)
    getattr(scene.client, operation)(run.task_id)
    assert balance_of(ada) == balance


@pytest.mark.parametrize("now", [False, True])
def test_a_cancel_during_a_message_loses_none(scene, now):
    def wire(ctx, state, cents):
        state["cents"] += yield ctx.step("wire", bank_of(scene), cents)

    ada = account_of(scene, wire)
    run = run_of(scene, ada.signal("wire", 50))
    ada.signal("deposit", 1)
    scene.work()
    scene.wait_note("down")
    scene.client.cancel_task(run.task_id, now=now)
    scene.note("up")
    assert scene.ended(run).state == "canceled"
    scene.client.retry_task(run.task_id)
    assert balance_of(ada) == 51


def test_an_entity_continues_after_a_cancel_that_met_the_work_of_an_earlier_message(scene):
    def notify(ctx, state, cents):
        ctx.start(ctx.step, "mail", bank_of(scene), cents)
        return (yield from deposit(ctx, state, cents))

    ada = account_of(scene, notify)
    run = run_of(scene, ada.signal("notify", 50))
    scene.work()
    balance_of(ada)
    run.cancel()
    scene.note("up")
    assert scene.ended(run).state == "canceled"
    scene.client.retry_task(run.task_id)
    assert balance_of(ada) == 50
    assert ("mail", "completed") in outcomes(run)


@only_async
@pytest.mark.parametrize("replay_always", [False, True])
def test_the_branch_of_a_handler_gives_way_to_a_later_handler_and_to_a_cancel(scene, replay_always):
    app = new_app("bank", replay_always=replay_always)

    @app.workflow
    async def cart(ctx, state):
        reminders = []

        async def remind():
            await ctx.sleep("reminder", "30d")

        async def add(ctx, state, item):
            if reminders:
                reminders.pop().cancel()
            reminders.append(asyncio.ensure_future(remind()))
            state.append(item)
            return state

        await ctx.serve(state, {"add": add})

    with app:
        run = cart.submit([])
        assert [run.request("add", item, timeout=SECONDS) for item in "ab"] == [["a"], ["a", "b"]]
        eventually(lambda: ("reminder", "withdrawn") in outcomes(run), "the first reminder is canceled")
        run.cancel()
        assert scene.ended(run).state == "canceled"
        scene.client.retry_task(run.task_id)
        assert run.request("add", "c", timeout=SECONDS) == ["a", "b", "c"]


@only_async
def test_the_timer_of_a_handler_outlasts_a_cancel(scene):
    app = new_app("bank")

    @app.workflow
    async def cart(ctx, state):
        async def remind():
            try:
                await ctx.sleep("reminder", "30d")
            finally:
                await ctx.step("release", scene.note, "released")

        await ctx.serve(state, {"add": lambda *_: bool(asyncio.ensure_future(remind())), "ping": lambda *_: None})

    def timers():
        run.request("ping", timeout=SECONDS)
        return [(one.get("outcome"), one["due_at"]) for one in run.journal() if one.name == "reminder"]

    with app:
        run = cart.submit([])
        run.signal("add")
        before = eventually(timers, "the timer is recorded")
        run.cancel()
        assert scene.ended(run).state == "canceled"
        scene.client.retry_task(run.task_id)
        assert (timers(), scene.notes()) == (before, [])


@pytest.mark.parametrize("options", [{}, {"idle": "1h"}])
def test_an_idle_entity_leaves_a_drained_version(scene, options):
    ada = account_of(scene, **options)
    old = scene.work(version="v1")
    run = run_of(scene, ada.signal("deposit", 100))
    scene.wait_suspended(run)
    assert scene.client.drain_worker_version("v1").runs == 1
    eventually(lambda: not scene.client.list_tasks(version="v1"), "the entity has restarted")
    stop(old)
    scene.work(version="v2")
    assert balance_of(ada) == 100


def test_an_entity_moves_into_an_app_with_its_past(scene):
    def wire(ctx, state, cents):
        state["cents"] += yield ctx.step("wire", bank_of(scene), cents)

    ada = account_of(scene, wire, restart_every=1)
    ada.signal("wire", 50)
    ada.signal("deposit", 100)
    begin_old_run(scene, "an entity outside an app has dropped a signal in an outage")
    scene.work()
    assert [balance_of(ada) for _ in range(3)] == [100] * 3
    run = run_of(scene, ada.signal("deposit", 0))
    run.cancel()
    scene.ended(run)
    with pytest.raises(FailedPreconditionError, match="retry"):  # since its restart, it has an app's rules
        balance_of(ada)


@only_plain
def test_a_failed_child_keeps_its_signal_for_a_retry(scene):
    child = scene.task(bank_of(scene), max_attempts=1)

    def wire(ctx, state, cents):
        state["cents"] += yield ctx.call(child, cents)

    ada = account_of(scene, wire)
    run = run_of(scene, ada.signal("wire", 50))
    scene.work()
    assert scene.ended(run).state == "failed"
    scene.note("up")
    scene.client.retry_task(run.task_id)
    assert balance_of(ada) == 50


@only_plain
def test_an_outage_of_an_asked_entity_keeps_the_signal_for_a_retry(scene):
    def book(ctx, state, cents):
        return (yield ctx.step("book", bank_of(scene), cents, max_attempts=2))

    def wire(ctx, state, cents):
        state["cents"] += yield ctx.ask(scene.functions["account"].keyed("bob"), "book", cents)

    ada = account_of(scene, wire, book)
    run = run_of(scene, ada.signal("wire", 50))
    scene.work()
    assert scene.ended(run).state == "failed"
    scene.note("up")
    scene.client.retry_task(run.task_id)
    assert balance_of(ada) == 50


@only_plain
def test_a_cancel_lets_the_undo_block_of_a_handler_finish(scene):
    def wire(ctx, state, cents):
        with ctx.undo("refund", scene.note, "refunded"):
            state["cents"] += yield ctx.step("wire", bank_of(scene), cents)

    ada = account_of(scene, wire, restart_every=1)
    run = run_of(scene, ada.signal("wire", 50))
    scene.work()
    scene.wait_note("down")
    run.cancel()
    scene.note("up")
    assert scene.ended(run).state == "canceled"
    scene.client.retry_task(run.task_id)
    assert (balance_of(ada), scene.notes().count("refunded")) == (50, 0)


def test_a_drain_waits_for_the_work_of_an_earlier_message(scene):
    def notify(ctx, state, cents):
        ctx.start(ctx.step, "mail", lambda: scene.note(bank_of(scene)("mailed")))
        return (yield from deposit(ctx, state, cents))

    ada = account_of(scene, notify)
    run = run_of(scene, ada.signal("notify", 50))
    scene.work(version="v1", replay_always=True)
    scene.wait_note("down")
    scene.client.drain_worker_version("v1")
    eventually(lambda: ("drain.restart:1", "completed") in outcomes(run), "the entity has noticed the drain")
    assert balance_of(ada) == 50
    scene.note("up")
    eventually(lambda: not scene.client.list_tasks(version="v1"), "the entity has restarted")
    assert scene.notes().count("mailed") == 1


def wallet_of(app, is_async):
    """An entity that pays others. It takes a payment back if the receiver rejects it."""
    form = as_async if is_async else as_plain

    def receive(ctx, state, cents):
        if cents > 100:
            decline()
        return (yield from deposit(ctx, state, cents))

    def pay(ctx, state, cents):
        with ctx.undo("refund", ctx.send, wallet.keyed("fees"), "receive", -1):
            ctx.send(wallet.keyed("fees"), "receive", 1)
            with declining_if_rejected():
                ctx.ask(wallet.keyed("bob"), "receive", cents)
        state["cents"] -= cents

    async def pay_async(ctx, state, cents):
        async with ctx.undo("refund", ctx.send, wallet.keyed("fees"), "receive", -1):
            await ctx.send(wallet.keyed("fees"), "receive", 1)
            with declining_if_rejected():
                await ctx.ask(wallet.keyed("bob"), "receive", cents)
        state["cents"] -= cents

    @app.workflow
    @form
    def wallet(ctx, state=None):
        handlers = {"deposit": form(deposit), "receive": form(receive), "pay": pay_async if is_async else pay}
        yield ctx.serve(state or {"cents": 0}, handlers)

    return wallet


def check_payments(wallet):
    signals = [wallet.keyed("ada").signal("pay", cents) for cents in (10, 900, 20)]
    assert [balance_of(wallet.keyed(key)) for key in ("ada", "bob", "fees")] == [-30, 30, 2]
    return wallet.handle(signals[0].task_id)


def test_two_entities_that_ask_each_other_do_not_hang(scene):
    app = new_app("bank")
    form = as_async if scene.mode == "async" else as_plain

    def pay(ctx, state, other):
        with declining_if_rejected():
            yield ctx.ask(purse.keyed(other), "deposit", 5)
        state["cents"] -= 5

    @app.workflow
    @form
    def purse(ctx, state=None):
        yield ctx.serve(state or {"cents": 0}, {"deposit": form(deposit), "pay": form(pay)})

    purse.keyed("eve").signal("pay", "max")
    purse.keyed("max").signal("pay", "eve")
    with app:
        for name in ("eve", "max"):
            balance_of(purse.keyed(name))  # its payment has ended
        assert sorted(balance_of(purse.keyed(name)) for name in ("eve", "max")) == [-5, 5]


def test_handlers_send_ask_and_undo(scene):
    app = new_app("bank", replay_always=True)
    wallet = wallet_of(app, scene.mode == "async")
    with app:
        run = check_payments(wallet)
        run.cancel()
        scene.ended(run)
        scene.client.retry_task(run.task_id)
        assert balance_of(wallet.keyed("ada")) == -30


@pytest.mark.parametrize("is_async", [False, True])
def test_handlers_send_ask_and_undo_in_eager_mode(hive_eager, is_async):
    check_payments(wallet_of(new_app("bank"), is_async))


PROGRAM = """
from pathlib import Path
from hive_orchestration import Hive

app = Hive("bank")

def deposit(ctx, state, cents):
    ctx.step("book", lambda: Path("up").read_text())
    state["cents"] += cents
    return state["cents"]

@app.workflow(backoff="100ms", backoff_max="1s")
def account(ctx, state={"cents": 0}):
    ctx.serve(state, {"deposit": deposit})
"""


@pytest.mark.long
def test_signals_outlast_an_outage_with_a_killed_worker_and_leader(tmp_path):
    (tmp_path / "bank.py").write_text(PROGRAM)
    with Cluster() as cluster:
        urls = ",".join(node.url for node in cluster.nodes)
        client = Client(urls, token="")
        ada = client.keyed("ada", "bank.account")
        with command(tmp_path, "worker", "bank", "--url", urls) as (worker, _):
            (run,) = {ada.signal("deposit", cents).task_id for cents in (1, 10, 100)}
            eventually(lambda: any(one.get("tries", 0) > 3 for one in client.get_journal(run)), "the step fails")
            worker.kill()
        cluster.leader().kill()
        with command(tmp_path, "rehearse", "bank", "--url", urls) as (rehearsal, output):
            assert rehearsal.wait(SECONDS) == 0, output()
        (tmp_path / "up").touch()
        with command(tmp_path, "worker", "bank", "--url", urls):
            assert balance_of(ada) == 111
        client.close()


@only_plain
def test_an_entity_that_is_canceled_before_any_worker_has_run_it_keeps_its_messages(scene):
    ada = account_of(scene)
    run = run_of(scene, ada.signal("deposit", 50))
    run.cancel()
    with pytest.raises(FailedPreconditionError, match=run.task_id):
        ada.signal("deposit", 1)
    scene.client.retry_task(run.task_id)
    scene.work()
    assert balance_of(ada) == 50


def test_a_context_variable_ends_with_its_handler(scene):
    user = ContextVar("user", default="nobody")

    def log_in(ctx, state, name):
        user.set(name)
        token = user.set("guest")
        yield ctx.step("wait", int)
        user.reset(token)
        if name == "eve":
            raise TaskError("denied")
        return (yield ctx.step("look", user.get))

    def who(ctx, state, _):
        return (yield ctx.step("look", user.get))

    account = account_of(scene, log_in, who)
    scene.work()
    assert account.request("log_in", "ada", timeout=SECONDS) == "ada"
    with pytest.raises(RequestRejectedError, match="denied"):
        account.request("log_in", "eve", timeout=SECONDS)
    assert account.request("who", timeout=SECONDS) == "nobody"


def test_cleanup_runs_after_a_restart_in_a_handler(scene):
    def reset(ctx, state, _):
        yield ctx.restart(state={"is_reset": True})

    @scene.workflow
    def entity(ctx, state=None):
        if state:
            return state
        try:
            yield ctx.serve({}, {"reset": (as_async if scene.mode == "async" else as_plain)(reset)})
        finally:
            yield ctx.step("clean", scene.note, "cleaned")

    run = entity.submit()
    run.signal("reset")
    scene.work()
    assert (run.result(SECONDS), scene.notes()) == ({"is_reset": True}, ["cleaned"])
