"""What an operator's retry, cancel or restore does with a workflow, its children and its cleanup."""

import asyncio
import threading

import pytest
from durable_scene import only_async, outcomes, scene  # noqa: F401
from file_rig import Rig
from waiting_for import SECONDS, eventually

from hive_orchestration import StepFailed, TaskError, TaskStoppedError, current_context

# ruff: noqa: F811 - the fixture is imported

CANCELS = (TaskStoppedError, asyncio.CancelledError)


class Bank:
    """Refuses the bookings in ``down``."""

    def __init__(self, *down):
        self.down = set(down)
        self.booked = []
        self.keys = {}

    def book(self, what):
        self.keys.setdefault(what, set()).add(current_context().step_key)
        if what in self.down:
            raise TaskError(f"cannot book {what}", is_retryable=False)
        self.booked.append(what)

    def has_stable_keys(self):
        return all(len(keys) == 1 for keys in self.keys.values())


@pytest.fixture
def rig(hive_server, tmp_path):
    made = Rig([hive_server], tmp_path)
    yield made
    made.check_tables()


def refusal(rig, *arguments):
    ended = rig.try_ctl("task", "retry", *arguments)
    assert ended.returncode != 0
    return ended.stderr


def define_payout(scene, bank):
    """The branches pay in turn. Branch c has a fallback."""

    @scene.workflow
    async def payout(ctx, item=None):
        async def branch(who):
            await ctx.signal(who)
            try:
                await ctx.step("pay", bank.book, who)
            except StepFailed:
                if who != "c":
                    raise
                await ctx.step("check", bank.book, "check for c")
            await ctx.step("mail", bank.book, f"mail to {who}")

        scene.note(ctx.task_id)
        for failure in await asyncio.gather(*map(branch, "abcd"), return_exceptions=True):
            if failure:
                raise failure

    return payout


def pay_in_turn(scene, rig, task_id):
    def closed_payments():
        entries = rig.json("task", "journal", task_id)["journal"].get("entries", [])
        return sum(entry["key"]["name"] == "pay" and "outcome" in entry for entry in entries)

    for count, who in enumerate("abcd", 1):
        rig.ctl("task", "signal", task_id, who)
        eventually(lambda count=count: closed_payments() == count, f"the payment to {who} has ended")
    assert scene.client.get_task(task_id, wait=SECONDS).state == "failed"


@only_async
@pytest.mark.parametrize("is_item", [False, True])
@pytest.mark.sampled
def test_the_retry_of_a_plan_does_not_start_its_workflow_over(scene, rig, is_item):
    bank = Bank("a", "c")
    payout = define_payout(scene, bank)
    fan_out = ", foreach: [1]" if is_item else ""
    path = rig.write_plan(f"steps:\n  - {{name: pay, type: {payout.task_type}{fan_out}}}\n")
    plan = rig.json("plan", "submit", path)["plan_id"]
    scene.work()
    task_id = eventually(scene.notes, "the workflow has begun")[0]
    pay_in_turn(scene, rig, task_id)
    bank.down.clear()
    booked = list(bank.booked)
    scene.client.get_task(plan, wait=SECONDS)
    rig.ctl("plan", "retry", plan)
    assert scene.client.get_task(plan, wait=SECONDS).state == "failed"
    assert bank.booked == booked
    assert "not retried: the function went on" in scene.client.get_task(task_id).message


def test_a_workflow_takes_the_result_of_its_repaired_child(scene, rig):
    bank = Bank("pay")

    @scene.workflow
    def payment(ctx):
        scene.note(ctx.task_id)
        yield ctx.step("pay", bank.book, "pay")
        return "receipt"

    @scene.workflow
    def order(ctx):
        receipt = yield ctx.call(payment)
        yield ctx.step("mail", bank.book, receipt)

    scene.work()
    run = order.submit()
    assert scene.ended(run).state == "failed"
    child = scene.notes()[0]
    bank.down.clear()
    assert f"retry {child} first" in refusal(rig, run.task_id)
    rig.ctl("task", "retry", child)
    assert scene.client.get_task(child, wait=SECONDS).state == "completed"
    rig.ctl("task", "retry", run.task_id)
    assert scene.ended(run).state == "completed"
    assert bank.booked == ["pay", "receipt"]
    assert bank.has_stable_keys()


@only_async
def test_a_restore_warns_of_unfinished_runs(scene, rig):
    run = define_payout(scene, Bank()).submit()
    scene.work()
    scene.wait_suspended(run)
    rig.ctl("backup", "copy")
    assert "has 1 unfinished durable function." in rig.ctl("restore", "copy", "--data-dir", "restored")


@pytest.mark.parametrize("is_cut_short", [False, True])
def test_a_retry_repeats_only_the_rest_of_the_cleanup(scene, rig, is_cut_short):
    bank = Bank("refund")

    @scene.workflow
    def order(ctx):
        try:
            yield ctx.step("charge", bank.book, "charge")
            yield ctx.signal("address")
            yield ctx.step("ship", bank.book, "ship")
        except CANCELS:
            with ctx.shield():
                yield ctx.step("release", bank.book, "release")
                yield ctx.signal("account")
                yield ctx.step("refund", bank.book, "refund")
                yield ctx.step("mail", bank.book, "mail")
            raise

    scene.work()
    run = order.submit()
    run.wait_until_asked("address")
    run.cancel()
    run.wait_until_asked("account")
    run.signal("address")
    if is_cut_short:
        rig.ctl("task", "cancel", run.task_id, "--now")
    else:
        run.signal("account")
        assert "cannot book refund" in scene.ended(run).message
    assert "hivectl task retry repeats the cleanup" in scene.ended(run).message

    bank.down.clear()
    rig.ctl("task", "retry", run.task_id)
    if is_cut_short:
        run.signal("account")
    assert scene.ended(run).state == "canceled"
    assert bank.booked == ["charge", "release", "refund", "mail"]
    assert bank.has_stable_keys()
    assert "may have undone" in refusal(rig, run.task_id)


@only_async
def test_a_step_that_returns_after_the_cancel_of_another_is_recorded_as_completed(scene):
    may_return = threading.Event()

    def charge():
        scene.note("charging")
        return may_return.wait(SECONDS)

    @scene.workflow
    async def order(ctx):
        await asyncio.gather(
            ctx.step("idle", asyncio.sleep, SECONDS), ctx.step("charge", charge), return_exceptions=True
        )

    scene.work()
    run = order.submit()
    scene.wait_note("charging")
    run.cancel()
    eventually(lambda: ("idle", "canceled") in outcomes(run), "the cancel has reached the function")
    may_return.set()
    assert scene.ended(run).state == "canceled"
    assert ("charge", "completed") in outcomes(run)


def test_a_retry_does_not_replace_a_child_that_a_client_has_signaled(scene, rig):
    @scene.workflow
    def account(ctx):
        scene.note(ctx.task_id)
        return (yield ctx.signal("deposit")) + (yield ctx.signal("interest"))

    @scene.workflow
    def customer(ctx):
        return (yield ctx.call(account))

    scene.work()
    run = customer.submit()
    child = account.handle(eventually(scene.notes, "the child has begun")[0])
    child.signal("deposit", 100)
    child.wait_until_asked("interest")
    child.cancel()
    assert scene.ended(run).state == "failed"
    assert f"retry {child.task_id} first" in refusal(rig, run.task_id)
    rig.ctl("task", "retry", child.task_id)
    child.signal("interest", 5)
    assert scene.ended(child).state == "completed"
    rig.ctl("task", "retry", run.task_id)
    assert scene.ended(run).result == 105


@pytest.mark.parametrize("moment", ["before", "after"])
def test_a_cancel_around_a_restart_runs_the_cleanup(scene, rig, moment):
    bank = Bank()

    def charge(task_id):
        bank.book("charge")
        if moment == "before":
            rig.ctl("task", "cancel", task_id)
        else:
            rig.ctl("queue", "pause", queue)

    @scene.workflow
    def subscription(ctx):
        try:
            yield ctx.step("remind", bank.book, "remind")
            with ctx.shield():
                yield ctx.step("charge", charge, ctx.task_id)
            ctx.restart()
        except CANCELS:
            with ctx.shield():
                yield ctx.step("release", bank.book, "release")
            raise

    queue = subscription.task_type
    scene.work(queues=[queue])
    run = subscription.with_options(queue=queue).submit()
    if moment == "after":
        eventually(lambda: rig.json("task", "journal", run.task_id)["journal"].get("generation"), "it has restarted")
        run.cancel()
        rig.ctl("queue", "resume", queue)
    assert scene.ended(run).state == "canceled"
    assert bank.booked == ["remind", "charge", "release"]


def test_a_cancel_ends_a_workflow_that_only_shields_and_restarts(scene, rig):
    @scene.workflow
    def endless(ctx):
        with ctx.shield():
            yield ctx.step("cancel", rig.ctl, "task", "cancel", ctx.task_id)
            yield ctx.step("charge", scene.note, "charge")
        ctx.restart()

    scene.work()
    assert scene.ended(endless.submit()).state == "canceled"
    assert scene.notes() == ["charge"]


@only_async
@pytest.mark.parametrize("ending", ["rejection", "timeout", "cancel"])
@pytest.mark.sampled
def test_a_rerun_that_keeps_a_refunded_charge_warns_in_hivectl_and_in_python(scene, rig, caplog, ending):
    bank = Bank()

    @scene.workflow
    async def order(ctx):
        try:
            await ctx.step("charge", bank.book, "charge")
            if not await ctx.approval("release", timeout=0.05 if ending == "timeout" else None):
                raise TaskError("not approved", is_retryable=False)  # noqa: TRY301 - the handler compensates
        except (TaskError, *CANCELS):
            with ctx.shield():
                await ctx.step("refund", bank.book, "refund")
            raise

    scene.work()
    run = order.submit()
    if ending != "timeout":
        run.wait_until_asked(timeout=SECONDS)
        rig.ctl("task", *(["cancel", run.task_id] if ending == "cancel" else ["approve", run.task_id, "--reject"]))
    assert scene.ended(run).state == ("canceled" if ending == "cancel" else "failed")
    assert bank.booked == ["charge", "refund"]

    def preview(entry):
        ended = rig.try_ctl("task", "rerun", run.task_id, "--from", entry, "--dry-run")
        assert ended.returncode == 0
        return ended.stderr

    warning = "the earlier task may have undone them"
    assert warning in preview("release")
    assert warning not in preview("charge")
    again = run.rerun("release")
    assert warning in caplog.text
    if ending != "timeout":
        again.cancel()
    scene.ended(again)
