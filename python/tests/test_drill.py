"""A drill finds planted bugs, and passes correct workflows."""

import asyncio
from collections import Counter
from contextlib import nullcontext
from uuid import uuid4

import pytest
from unprefixed import new_app

from hive_orchestration import Context, InvalidArgumentError, StepFailed, TaskError, current_context
from hive_orchestration.testing import drill

FAULTS = ["{} runs twice", "{} fails before its effect", "{} fails after its effect", "the run is canceled at {}"]

held = Counter()
"""What the outside world holds for the order."""


def take(thing: str) -> None:
    held[thing] = 1


def release(thing: str) -> None:
    held[thing] = 0


def add(thing: str, count: int = 1) -> None:
    held[thing] += count


def all_or_nothing(run) -> bool:
    return +held == ({"money": 1, "parcel": 1} if run.state == "completed" else {})


def cases(workflow, args=(), **options):
    return [run.case for run in drill(workflow, args, **{"setup": held.clear, "check": all_or_nothing, **options})]


def findings(workflow, args=(), **options):
    with pytest.raises(AssertionError, match=f"^the drill of {workflow.task_type} has failed:") as failure:
        cases(workflow, args, **options)
    return str(failure.value).split("\n  ")[1:]


def faults_of(name):
    return [fault.format(name) for fault in FAULTS]


@pytest.fixture
def app():
    return new_app("shop")


@pytest.fixture(params=["plain", "async"])
def order_with(request):
    """Makes an order workflow, which is correct unless it gets other steps."""

    def make(charge=take, refund=release, recall=release, **options):
        async def charge_async(thing: str) -> None:
            await asyncio.sleep(0)
            charge(thing)

        def plain(ctx: Context) -> str:
            with ctx.undo("refund", refund, "money"):
                ctx.step("charge", charge, "money", **options)
                ctx.sleep("cool off", "30d")
                with ctx.undo("recall", recall, "parcel"):
                    ctx.step("ship", take, "parcel")
            return "shipped"

        async def with_async(ctx: Context) -> str:
            async with ctx.undo("refund", refund, "money"):
                await ctx.step("charge", charge_async, "money", **options)
                await ctx.sleep("cool off", "30d")
                async with ctx.undo("recall", recall, "parcel"):
                    await ctx.step("ship", take, "parcel")
            return "shipped"

        app = new_app("shop")
        return app.workflow("order")(plain if request.param == "plain" else with_async)

    return make


def test_a_correct_workflow_passes_every_case(order_with, capsys):
    runs = drill(order_with(), setup=held.clear, check=all_or_nothing)
    charge, ship, sleep = faults_of("charge"), faults_of("ship"), "the run is canceled at cool off"
    undos = [f"{case}, then refund runs twice" for case in [*charge[1:], sleep]]
    undos += [f"{case}, then {undo} runs twice" for case in ship[1:] for undo in ("recall", "refund")]
    assert [run.case for run in runs] == ["no fault", *charge, sleep, *ship, *undos]
    assert [run.state for run in runs[:5]] == ["completed", "completed", "failed", "failed", "canceled"]
    assert [run.result for run in runs[:3]] == ["shipped", "shipped", None]
    assert "charge fails before its effect" in runs[2].message
    assert capsys.readouterr().err == ""


def test_a_charge_that_is_not_safe_to_repeat_is_found(order_with):
    assert findings(order_with(charge=add)) == ["charge runs twice: check failed"]


def test_a_step_with_one_try_never_runs_twice(order_with):
    assert "charge runs twice" not in cases(order_with(charge=add, max_attempts=1))


def test_both_runs_of_a_step_have_one_key_and_each_case_has_another(order_with):
    keys = set()

    def charge(thing: str) -> None:
        if (key := current_context().step_key) not in keys:
            keys.add(key)
            add(thing)

    assert "charge runs twice" in cases(order_with(charge=charge))


def test_a_refund_without_a_charge_and_a_doubled_refund_are_found(order_with):
    found = findings(order_with(refund=lambda thing: add(thing, -1)), check=lambda: min(held.values()) >= 0)
    assert found[0] == "charge fails before its effect: check failed"
    assert "ship fails before its effect, then refund runs twice: check failed" in found


def test_a_missing_undo_is_found(order_with):
    found = findings(order_with(recall=lambda _thing: None))
    assert found == ["ship fails after its effect: check failed", "the run is canceled at ship: check failed"]


def test_a_repeat_that_fails_the_run_is_found_although_the_check_passes(order_with):
    def charge(thing: str) -> None:
        if held[thing]:
            raise TaskError("duplicate row", is_retryable=False)
        take(thing)

    (found,) = findings(order_with(charge=charge))
    assert found.startswith("charge runs twice: the run has failed, and not completed: ")
    assert "duplicate row" in found
    assert findings(order_with(charge=charge), only="charge runs twice") == [found]


def test_an_undo_that_fails_for_ever_when_it_is_repeated_is_found(order_with):
    def refund(thing: str) -> None:
        if held["refunds"]:
            raise ValueError("already refunded")
        add("refunds")
        release(thing)

    found = findings(order_with(refund=refund), check=lambda: None)[0]
    assert found.startswith("charge fails before its effect, then refund runs twice: the run cannot go on: ")
    assert "already refunded" in found


def test_a_repeat_that_fails_for_ever_is_found(order_with):
    def charge(thing: str) -> None:
        if held[thing]:
            raise ValueError("duplicate row")
        take(thing)

    (found,) = findings(order_with(charge=charge))
    assert found.startswith("charge runs twice: ")
    assert "would park" in found
    assert "duplicate row" in found


def test_cleanup_that_misses_a_cancel_is_found(app):
    @app.workflow
    async def order(ctx: Context) -> None:
        try:
            await ctx.step("charge", take, "money")
        except StepFailed:
            await ctx.step("refund", release, "money")
            raise

    found = findings(order, check=lambda run: held["money"] == (run.state == "completed"))
    assert found == ["the run is canceled at charge: check failed"]


def test_a_bug_or_an_endless_wait_on_a_failure_path_is_found(app):
    @app.workflow
    def order(ctx: Context, *, asks: bool) -> None:
        try:
            ctx.step("charge", take, "money")
        except StepFailed:
            ctx.signal("help") if asks else {}["typo"]

    found = findings(order, {"asks": False}, check=lambda: None)
    assert found == [f"{case}: the run cannot go on: KeyError: 'typo'" for case in faults_of("charge")[1:3]]
    assert "cannot go on: the function waits for the signal" in findings(order, {"asks": True}, check=lambda: None)[0]
    assert len(cases(order, {"asks": True}, check=lambda: None, signals={"help": iter([1])})) == 6


def test_approvals_and_signals_reach_every_run_and_a_shield_is_not_canceled(app):
    @app.workflow
    def order(ctx: Context) -> str:
        address = ctx.signal("address", timeout="1d")
        assert ctx.approval("release")
        with ctx.shield():
            ctx.step("ship", take, "parcel")
        return address

    runs = drill(order, check=lambda: None, signals={"address": ["home"]}, approvals={"release": [True]})
    cancels = ["the run is canceled at the signal address", "the run is canceled at release"]
    assert [run.case for run in runs] == ["no fault", *cancels, *faults_of("ship")[:3]]
    assert [run.result for run in runs[:4]] == ["home", None, None, "home"]


@pytest.mark.parametrize("is_shielded", [False, True])
def test_a_cancel_comes_at_a_supplied_signal_outside_a_shield(app, is_shielded):
    @app.workflow
    def order(ctx: Context) -> None:
        ctx.signal("paid")
        with ctx.undo("refund", release, "money"):
            ctx.step("charge", take, "money")
            ctx.sleep("cool off", "1d")
        with ctx.shield() if is_shielded else nullcontext():
            ctx.signal("paid")

    def check(run) -> bool:
        return held["money"] == (run.state == "completed")

    options = {"check": check, "signals": {"paid": [1, 2, 3]}}
    if is_shielded:
        assert "the run is canceled at the signal paid#2" in cases(order, **options)
    else:
        assert findings(order, **options) == ["the run is canceled at the signal paid#2: check failed"]


@pytest.mark.parametrize("bug", ["", "effect", "key"])
def test_a_repeat_follows_a_replay(app, bug):
    @app.workflow
    async def order(ctx: Context) -> None:
        async def wait() -> None:
            await ctx.approval("release", prompt="Ship it?")
            await ctx.sleep("cool off", "1d")

        key = str(uuid4() if bug == "key" else await ctx.uuid("key"))
        add("mails" if bug == "effect" else "nothing", bug == "effect")
        await ctx.all([ctx.step("charge", lambda: take(key)), wait()])

    options = {
        "check": lambda: held["mails"] <= 1 and len(+held) <= 1 + held["mails"],
        "approvals": {"release": [True]},
    }
    if bug:
        assert findings(order, **options) == ["charge runs twice: check failed"]
    else:
        assert "charge runs twice" in cases(order, **options)


def test_a_cancel_ends_the_waits_of_other_branches(app):
    @app.workflow
    async def order(ctx: Context) -> None:
        async def branch() -> None:
            await ctx.approval("release", timeout="1d")
            add("late")

        await asyncio.gather(ctx.sleep("nap", "1h"), branch(), return_exceptions=True)

    (run,) = drill(order, setup=held.clear, check=lambda: not held, only="the run is canceled at nap")
    assert run.state == "canceled"


def test_a_child_task_counts_as_a_step_and_a_child_workflow_has_its_steps_drilled(app):
    @app.task
    async def charge() -> None:
        add("money")

    @app.workflow
    def deliver(ctx: Context) -> None:
        ctx.step("ship", take, "parcel")

    @app.workflow
    async def order(ctx: Context) -> None:
        async with ctx.undo("refund", release, "money"):
            await ctx.call(charge)
            await ctx.call(deliver)

    found = findings(order)
    assert found == ["shop.charge runs twice: check failed", "shop.deliver/ship fails after its effect: check failed"]
    assert cases(order, check=lambda: None)[1:8] == [*faults_of("shop.charge"), *faults_of("shop.deliver/ship")[:3]]


@pytest.mark.parametrize("method", ["ask", "send"])
def test_the_steps_of_an_entity_are_drilled_for_the_messages_of_the_run(app, method):
    def deposit(ctx: Context, state: dict, thing: str) -> None:
        ctx.step("bank", add, thing)

    @app.workflow
    def wallet(ctx: Context, state=None) -> None:
        ctx.serve(state or {}, {"deposit": deposit})

    @app.workflow
    def order(ctx: Context) -> None:
        getattr(ctx, method)(wallet.keyed("ada"), "deposit", "money")

    def setup() -> None:
        held.clear()
        wallet.keyed("ada").request("deposit", "savings")

    def check() -> None:
        wallet.keyed("ada").request("deposit", "interest")

    assert findings(order, check=lambda: held["money"] <= 1) == ["shop.wallet/bank runs twice: check failed"]
    assert cases(order, setup=setup, check=check) == ["no fault", *faults_of("shop.wallet/bank#2")[:3]]


def test_parallel_children_undo_their_own_work(app):
    @app.workflow
    def book(ctx: Context, thing: str) -> None:
        with ctx.undo("release", release, thing):
            ctx.step("take", take, thing)
            ctx.step("confirm", len, thing)

    @app.workflow
    async def trip(ctx: Context) -> None:
        async with ctx.undo("cancel", held.clear):
            await ctx.all([ctx.call(book, "money"), ctx.call(book, "parcel")])

    assert "shop.book#2/confirm fails after its effect, then shop.book#2/release runs twice" in cases(trip)


def test_each_step_of_a_loop_is_drilled_up_to_the_limit(app):
    @app.workflow
    def mail(ctx: Context, count: int) -> None:
        for number in range(count):
            ctx.step("send", add if number == 2 else take, str(number))

    def check() -> None:
        assert set(held.values()) <= {1}, "two mails"

    assert findings(mail, [4], check=check) == ["send#3 runs twice: check failed: AssertionError: two mails"]
    assert len(cases(mail, [2], check=check, max_runs=9)) == 9
    assert findings(mail, [2], check=check, max_runs=8) == [
        "it needs at least 9 runs; use a smaller input, or raise max_runs"
    ]
    assert findings(mail, [0], check=check) == ["the run has completed without any step"]


def test_one_case_can_be_repeated_with_its_log(order_with, capsys):
    order, case = order_with(), "ship fails after its effect, then refund runs twice"
    assert cases(order, only=case) == [case]
    assert "the drill's fault: ship fails after its effect" in capsys.readouterr().err
    [typo] = findings(order, only="shop runs twice")
    assert "not come to 'shop runs twice'; set only to a case such as 'no fault', 'charge runs twice', " in typo
    assert "'ship runs twice'" in typo


def test_a_failure_without_a_fault_ends_the_drill(order_with):
    assert findings(order_with(), check=lambda: pytest.fail("wrong")) == ["no fault: check failed: Failed: wrong"]


def test_state_that_setup_leaves_behind_is_reported(app):
    @app.workflow
    def order(ctx: Context) -> None:
        if not held:
            ctx.step("charge", take, "money")

    held.clear()
    assert "check that setup resets everything" in findings(order, setup=lambda: None, check=lambda: None)[0]


def test_an_async_test_can_drill_with_an_async_setup_and_check(order_with):
    async def setup() -> None:
        held.clear()

    async def check(run) -> bool:
        return all_or_nothing(run)

    async def test() -> list[str]:
        return findings(order_with(charge=add), setup=setup, check=check)

    assert asyncio.run(test()) == ["charge runs twice: check failed"]


@pytest.mark.usefixtures("hive_eager")
def test_each_run_has_new_entities_and_keys_even_in_an_outer_eager_block(app):
    def increase(ctx: Context, state: dict, count: int) -> int:
        state["count"] += count
        return state["count"]

    @app.workflow
    def counter(ctx: Context, state=None) -> None:
        ctx.serve({"count": 0, **(state or {})}, {"add": increase})

    @app.workflow
    def order(ctx: Context) -> None:
        ctx.send(counter.keyed("orders"), "add", 1)
        ctx.step("charge", take, "money")

    keyed = order.with_options(idempotency_key="A1")
    assert len(cases(keyed, check=lambda: counter.keyed("orders").request("add", 0) == 1)) == 5


def test_wrong_arguments_are_refused(app, order_with):
    with pytest.raises(InvalidArgumentError, match="must be a workflow"):
        drill(app.task(take), check=bool)
    with pytest.raises(InvalidArgumentError, match="must be a tuple or a dict"):
        drill(order_with(), "A1", check=bool)
