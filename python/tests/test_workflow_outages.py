"""A workflow outlasts an outage."""

import asyncio
import threading
from collections import Counter
from contextlib import nullcontext, suppress
from types import SimpleNamespace

import pytest
from durable_scene import as_async, as_plain, expire_step_timeout
from raw_http import hivectl
from unprefixed import new_app
from waiting_for import SECONDS, eventually

from hive_orchestration import (
    Context,
    RequestTimeoutError,
    StepFailed,
    TaskError,
    TaskFailedError,
    current_context,
    get_client,
    testing,
)
from hive_orchestration.durable.drivers import steps
from hive_orchestration.durable.drivers.places import in_step

FAST = {"backoff": 0.001, "backoff_max": 0.001}
both_kinds = pytest.mark.parametrize("kind", [as_plain, as_async])


class Service:
    """Counts its calls by name, and fails them while it is down."""

    def __init__(self):
        self.is_down = True
        self.calls = Counter()

    def call(self, name="mail"):
        self.calls[name] += 1
        if self.is_down:
            raise ConnectionError("503")
        return name

    def refund(self):
        self.calls["refund"] += 1


def decline():
    raise TaskError("declined", is_retryable=False)


@pytest.fixture
def service():
    return Service()


@pytest.fixture
def app(hive_server):
    return new_app("shop", slots=1)


def parking_of(task_id):
    return eventually(lambda: get_client().get_task(task_id).parking, "the run is parked")


def child_of(run):
    def find():
        return next((one.get("child_task_id") for one in run.journal() if one.name.endswith("mail")), None)

    return eventually(find, "the child mail exists")


def order_of(app, service, **options):
    @app.workflow(**FAST, **options)
    async def order(ctx: Context):
        async with ctx.undo("refund", service.refund):
            return await ctx.step("mail", service.call)

    return order


def test_a_step_parks_after_the_default_attempts_and_goes_on_by_itself(app, service):
    order = order_of(app, service)
    with app:
        run = order.submit()
        parking = parking_of(run.task_id)
        assert (parking["cause"], parking["count"] >= 10) == ("step", True)
        eventually(lambda: service.calls["mail"] > 12, "it keeps trying")
        service.is_down = False
        assert (run.result(SECONDS), service.calls["refund"]) == ("mail", 0)


@pytest.mark.parametrize(("chooser", "tries"), [("workflow", 10), ("sender", 10), ("queue", 10)])
def test_attempts_that_somebody_has_chosen_end_the_step(app, service, chooser, tries):
    order = order_of(app, service, queue="orders", **({"max_attempts": tries} if chooser == "workflow" else {}))
    if chooser == "queue":
        get_client().set_queue("orders", max_attempts=tries)
    with app, pytest.raises(TaskFailedError, match="503"):
        (order.with_options(max_attempts=tries) if chooser == "sender" else order).submit().result(SECONDS)
    assert service.calls == {"mail": tries, "refund": 1}


def test_only_a_listed_error_ends_a_step_with_raises(app, service):
    @app.workflow(**FAST)
    def order(ctx: Context):
        with suppress(StepFailed):
            ctx.step("own", service.call, "own", max_attempts=10)
        with suppress(ConnectionError):
            ctx.step("listed", service.call, "listed", raises=[ConnectionError])
        ctx.step("other", service.call, "other", raises=[KeyError])

    with app:
        run = order.submit()
        assert "other" in parking_of(run.task_id)["message"]
        service.is_down = False
        run.result(SECONDS)
    assert (service.calls["own"], service.calls["listed"]) == (10, 10)


@both_kinds
def test_a_failed_sibling_ends_a_step_unless_errors_are_results(app, service, kind):
    @app.workflow(**FAST)
    @kind
    def order(ctx: Context, collects: bool):
        steps = [ctx.start(ctx.step, "pay", decline), ctx.start(ctx.step, "mail", service.call)]
        return (yield ctx.all(steps, return_exceptions=collects))[1]

    with app:
        with pytest.raises(TaskFailedError, match="declined"):
            order.submit(False).result(SECONDS)
        assert service.calls["mail"] == 10
        run = order.submit(True)
        parking_of(run.task_id)
        service.is_down = False
        assert run.result(SECONDS) == "mail"


def test_a_failed_coroutine_ends_only_the_steps_of_its_own_group(app, service):
    @app.workflow(**FAST)
    async def order(ctx: Context):
        async def branch(name, *call):
            await ctx.step(name, *call)

        other = asyncio.ensure_future(branch("other", service.call, "other"))
        with suppress(StepFailed):
            await ctx.all([branch("pay", decline), branch("mail", service.call)])
        ctx.publish("stage", "declined")
        await other

    with app:
        run = order.submit()
        eventually(lambda: run.published("stage") and service.calls["other"] > 11, "only the group has failed")
        service.is_down = False
        run.result(SECONDS)
    assert service.calls["mail"] == 10


@pytest.mark.parametrize("form", ["failure in a group", "group of coroutines", "task", "race", "task group"])
def test_a_failure_ends_the_steps_of_nested_groups(app, service, form):
    if form == "task group" and not hasattr(asyncio, "TaskGroup"):
        form = "task"

    @app.workflow(**FAST)
    async def order(ctx: Context):
        async def mail():
            await ctx.step("mail", service.call)

        async def grouped():
            with suppress(Exception):
                async with asyncio.TaskGroup() as group:
                    group.create_task(mail())

        async with ctx.undo("refund", service.refund):
            pay = ctx.step("pay", decline)
            members = {
                "failure in a group": lambda: [ctx.step("mail", service.call), ctx.all([pay, ctx.step("log", int)])],
                "group of coroutines": lambda: [ctx.all([mail()], return_exceptions=True), pay],
                "task": lambda: [asyncio.gather(asyncio.ensure_future(mail())), pay],
                "race": lambda: [ctx.first([mail()]), pay],
                "task group": lambda: [grouped(), pay],
            }
            await ctx.all(members[form]())

    with app, pytest.raises(TaskFailedError, match="declined"):
        order.submit().result(SECONDS)
    assert service.calls == {"mail": 10, "refund": 1}


@pytest.mark.parametrize("form", ["call", "losing call", "losing task"])
@pytest.mark.parametrize("is_group_open", [False, True])
def test_a_step_that_a_member_has_left_behind_keeps_trying(app, service, form, is_group_open):
    @app.workflow(**FAST)
    async def order(ctx: Context):
        async def mail():
            return await ctx.step("mail", service.call)

        async def begin():
            left.append(ctx.step("mail", service.call))

        left = []
        if form != "call":
            left.append(asyncio.ensure_future(mail()) if form == "losing task" else ctx.step("mail", service.call))
        member = ctx.first([left[0], ctx.step("quick", int)]) if left else begin()
        group = ctx.all([member, ctx.step("pay", decline), *([ctx.signal("go")] if is_group_open else [])])
        with suppress(StepFailed):
            await group
        return await left[0]

    with app:
        run = order.submit()
        eventually(lambda: service.calls["mail"] > 12, "it keeps trying")
        run.signal("go", 1)
        service.is_down = False
        assert run.result(SECONDS) == "mail"


@both_kinds
@pytest.mark.parametrize("form", ["stalled step", "child", "ask", "send"])
def test_a_failed_sibling_ends_parked_work_also_in_a_replay(app, service, kind, form):
    wallet, errors = wallet_of(app, service).keyed("ada"), []

    def hang():
        service.calls["mail"] += 1
        expire_step_timeout()
        current_context().raise_if_canceled()

    @app.task(backoff=0.1, backoff_max=0.1)  # leaves the only slot to the payment
    def mail():
        service.call()

    @app.workflow
    def pay(ctx: Context):
        ctx.signal("answer")
        decline()

    @app.workflow(**FAST)
    @kind
    def order(ctx: Context):
        work = {
            "stalled step": lambda: ctx.start(ctx.step, "mail", hang, step_timeout=3600),
            "child": lambda: ctx.start(mail),
            "ask": lambda: ctx.start(ctx.ask, wallet, "withdraw", 30),
            "send": lambda: ctx.start(ctx.send, wallet, "withdraw", 30),
        }[form]()
        payment = ctx.start(pay)
        try:
            yield ctx.all([payment, work])
        except TaskFailedError as error:
            errors.append(str(error))
        try:
            yield ctx.all([work])
        except (StepFailed, TaskFailedError) as error:
            errors.append(str(error))
        yield ctx.signal("go")

    with app:
        if form in ("ask", "send"):
            interrupt(wallet, service)
        run = order.submit()
        parking_of(run.task_id)
        payment = eventually(lambda: get_client().list_tasks(task_type=pay.task_type), "the payment has begun")[0]
        get_client().signal_task(payment.id, "answer")
        run.wait_until_asked("go", timeout=SECONDS)
        run.signal("go", 1)
        run.result(SECONDS)
    assert len(errors) > 2
    assert all("declined" in text for text in errors[::2])
    assert all(
        {"stalled step": "StepTimeout", "send": "send:withdraw"}.get(form, "given up") in one for one in errors[1::2]
    )


@pytest.mark.parametrize("is_in_entity", [False, True])
def test_a_failed_sibling_does_not_end_cleanup_in_a_shield(app, service, is_in_entity):
    async def pay(ctx, state=None, value=None):
        async def branch():
            try:
                await ctx.step("mail", service.call)
            finally:
                with ctx.shield():
                    await ctx.step("unlock", service.call, "unlock")

        with suppress(StepFailed):
            await ctx.all([branch(), ctx.step("pay", decline)])
        ctx.publish("stage", "declined")

    @app.workflow(**FAST)
    async def order(ctx: Context, state=None):
        await (ctx.serve({}, {"pay": pay}) if is_in_entity else pay(ctx))

    with app:
        run = order.submit()
        if is_in_entity:
            run.signal("pay", 1)
        eventually(lambda: service.calls["unlock"] > 11, "the cleanup keeps trying")
        service.is_down = False
        eventually(lambda: run.published("stage"), "the group has failed")
    assert service.calls["mail"] == 10


@pytest.mark.parametrize("form", ["calls", "groups", "coroutines"])
def test_a_group_raises_the_failure_that_has_ended_its_steps_also_in_a_replay(app, service, form):
    caught = []

    @app.workflow(**FAST)
    async def order(ctx: Context):
        async def branch(name, body):
            with suppress(StepFailed):
                return await ctx.step(name, body)
            raise LookupError(f"the step {name} failed")  # no entry stands behind this error

        member = {"calls": ctx.step, "groups": lambda *call: ctx.all([ctx.step(*call)]), "coroutines": branch}[form]
        try:
            await ctx.all([member("mail", service.call), ctx.step("pay", decline)])
        except (StepFailed, LookupError) as error:
            caught.append(str(error))
        await ctx.signal("go")

    with app:
        run = order.submit()
        eventually(lambda: caught and get_client().get_task(run.task_id).reason == "suspended", "the run is suspended")
        run.signal("go", 1)
        run.result(SECONDS)
    assert len(caught) > 1
    assert all("the step pay failed" in text for text in caught)


@both_kinds
def test_a_sibling_that_has_timed_out_ends_a_step_unless_it_has_a_default(app, service, kind):
    @app.workflow
    def silent(ctx: Context):
        ctx.signal("never")

    @app.workflow(**FAST)
    @kind
    def order(ctx: Context, form: str):
        if form == "ask":
            wait = ctx.start(ctx.ask, silent.keyed("ada"), "go", timeout=0.001)
        else:
            wait = ctx.start(ctx.signal, "go", timeout=0.001, **({"default": 0} if form == "default" else {}))
        return (yield ctx.all([ctx.start(ctx.step, "mail", service.call, form), wait]))

    with app:
        for form in ("signal", "ask"):
            with pytest.raises(TaskFailedError, match="in time"):
                order.submit(form).result(SECONDS)
        run = order.submit("default")
        eventually(lambda: service.calls["default"] > 12, "it keeps trying")
        service.is_down = False
        assert run.result(SECONDS) == ["default", 0]


@pytest.mark.parametrize("event", ["signal", "cancel"])
def test_a_signal_or_cancel_reaches_a_parked_run_before_its_next_try(app, service, event):
    def mail():
        service.calls["mail"] += 1
        raise TaskError("503", retry_after=3600 if service.calls["mail"] == 10 else 0)

    @app.workflow(**FAST)
    async def order(ctx: Context):
        async with ctx.undo("refund", service.refund):
            await ctx.first([ctx.step("mail", mail), ctx.signal("stop")])
            decline()

    with app:
        run = order.submit()
        parking_of(run.task_id)
        run.signal("stop") if event == "signal" else run.cancel()
        ended = get_client().get_task(run.task_id, wait=SECONDS)
    assert (ended.state, service.calls) == ("failed" if event == "signal" else "canceled", {"mail": 10, "refund": 1})


def test_a_step_that_has_timed_out_ten_times_waits_for_an_operator(hive_server, app, service):
    def mail():
        service.calls["mail"] += 1
        if service.is_down:
            expire_step_timeout()
            current_context().raise_if_canceled()

    @app.workflow(**FAST)
    def order(ctx: Context):
        ctx.step("mail", mail, step_timeout=3600)

    with app:
        run = order.submit()
        parking_of(run.task_id)
        eventually(lambda: get_client().get_task(run.task_id).reason == "suspended", "the run is suspended")
        assert service.calls["mail"] == 10
        assert "1 (needs an operator)" in hivectl(hive_server, "task", "failures")
        service.is_down = False
        get_client().retry_task(run.task_id)
        run.result(SECONDS)
    assert service.calls["mail"] == 11


def parent_of(app, service, **options):
    @app.task("mail", **FAST, **options)
    def mail(ctx: Context):
        service.call()
        return ctx.task_id

    @app.workflow(**FAST)
    def order(ctx: Context, by_name: bool = False):
        with ctx.undo("refund", service.refund):
            return ctx.call(mail.task_type, **FAST) if by_name else ctx.call(mail)

    return order


def test_a_child_that_uses_up_the_default_attempts_parks_its_parent_and_goes_on(app, service):
    order = parent_of(app, service)
    with app:
        run = order.submit()
        parking_of(run.task_id)
        eventually(lambda: service.calls["mail"] > 12, "it keeps trying")
        service.is_down = False
        child = get_client().get_task(run.result(SECONDS))
    assert (child.attempt, service.calls["refund"]) == (service.calls["mail"], 0)


@pytest.mark.parametrize("by_name", [False, True])
def test_a_child_fails_after_the_attempts_that_it_declares(app, service, by_name):
    order = parent_of(app, service, max_attempts=12)
    with app, pytest.raises(TaskFailedError, match="503"):
        order.submit(by_name).result(SECONDS)
    assert service.calls == {"mail": 12, "refund": 1}


def test_a_child_fails_after_the_attempts_that_its_queue_sets(app, service):
    get_client().set_queue("mails", max_attempts=10)
    order = parent_of(app, service, queue="mails")
    with app, pytest.raises(TaskFailedError, match="503"):
        order.submit().result(SECONDS)
    assert service.calls == {"mail": 10, "refund": 1}


@pytest.mark.parametrize(("options", "message"), [({}, "would park"), ({"max_attempts": 10}, "503")])
def test_a_direct_call_says_that_a_child_would_park_the_run(service, options, message):
    with pytest.raises((TaskError, TaskFailedError), match=message):
        parent_of(new_app("shop"), service, **options)()
    assert service.calls == Counter(mail=10, refund=len(options))


def interrupt(wallet, service):
    """Cancels an entity that has a state, so that it takes no messages until a retry. Returns its id."""
    service.is_down = False
    wallet.request("withdraw", 1, timeout=SECONDS)
    task_id = wallet.signal("withdraw", 1).task_id
    eventually(lambda: wallet.published("state") == {"balance": 98}, "the entity has a state")
    get_client().cancel_task(task_id)
    assert get_client().get_task(task_id, wait=SECONDS).state == "canceled"
    return task_id


@both_kinds
def test_an_ask_waits_for_an_interrupted_entity(app, service, kind):
    wallet = wallet_of(app, service).keyed("ada")

    @app.workflow(**FAST)
    @kind
    def order(ctx: Context, timeout: float):
        try:
            return (yield ctx.ask(wallet, "withdraw", 30, timeout=timeout))
        except RequestTimeoutError as error:
            return str(error)

    with app:
        task_id = interrupt(wallet, service)
        assert "was never delivered" in order.submit(0.05).result(SECONDS)
        run = order.submit(3600)
        parking_of(run.task_id)
        get_client().retry_task(task_id)
        assert run.result(SECONDS) == 68


@pytest.mark.parametrize("is_in_time", [False, True])
def test_django_commits_a_late_step_as_long_as_it_counts(monkeypatch, is_in_time):
    late_commits = pytest.importorskip("hive_orchestration.django.late_commits")
    monkeypatch.setattr(steps, "_ABANDON_SECONDS", 0)
    monkeypatch.setattr(steps, "_LATE_SECONDS", 3600 if is_in_time else 0)
    ends, has_ended = [], threading.Event()
    connection = SimpleNamespace(commit=lambda: ends.append("commit"), rollback=lambda: ends.append("rollback"))
    late_commits.guard_commits(connection)

    def charge():
        step = in_step.get()
        expire_step_timeout()
        if is_in_time:
            threading.Event().wait(0.1)  # gives a wrong alarm the time to fire
        else:
            eventually(lambda: step._has_ended, "the try is given up")
        try:
            connection.commit()
        finally:
            has_ended.set()

    @new_app("shop").workflow
    def order(ctx: Context):
        with suppress(StepFailed):
            ctx.step("charge", charge, step_timeout=3600, max_attempts=1)
            return "charged"
        return "timed out"

    assert (order(), has_ended.wait(SECONDS)) == ("charged" if is_in_time else "timed out", True)
    assert ends == ["commit" if is_in_time else "rollback"]


def wallet_of(app, service):
    async def withdraw(ctx, state, cents: int):
        await ctx.step("pay", service.call if cents else decline)
        state["balance"] -= cents
        return state["balance"]

    @app.workflow(**FAST)
    async def wallet(ctx: Context, state=None):
        await ctx.serve(state or {"balance": 100}, {"withdraw": withdraw})

    return wallet


def test_an_entity_keeps_a_request_through_an_outage_and_rejects_a_declined_signal(app, service):
    wallet = wallet_of(app, service).keyed("ada")
    with app:
        task_id = wallet.signal("withdraw", 0).task_id
        with pytest.raises(TimeoutError, match="stays pending"):
            wallet.request("withdraw", 30, timeout=0.5)
        parking_of(task_id)
        service.is_down = False
        assert wallet.request("withdraw", 5, timeout=SECONDS) == 65


@both_kinds
def test_a_direct_call_says_that_the_run_would_park(service, kind):
    @new_app("shop").workflow
    @kind
    def order(ctx: Context):
        with suppress(StepFailed):
            yield ctx.step("mail", service.call)

    with pytest.raises(TaskError, match=r"the step mail has failed 10 times, so the run would park.*503"):
        asyncio.run(order()) if kind is as_async else order()
    assert service.calls == {"mail": 10}


def test_eager_mode_says_that_a_run_its_parent_or_an_entity_would_park(service):
    app = new_app("shop")
    order, wallet = order_of(app, service), wallet_of(app, service)

    @app.workflow
    def parent(ctx: Context):
        with suppress(TaskFailedError):
            ctx.call(order)

    with testing.eager():
        for start in (order.submit, parent.submit, lambda: wallet.keyed("ada").signal("withdraw", 30)):
            with pytest.raises(TaskError, match="would park"):
                start()
    assert service.calls == {"mail": 30}


def test_a_local_undo_that_keeps_failing_ends(service):
    @new_app("shop").workflow
    def order(ctx: Context):
        with ctx.undo("refund", service.call):
            decline()

    with pytest.raises(TaskError, match="would park") as raised:
        order()
    assert (isinstance(raised.value, StepFailed), service.calls) == (False, {"mail": 10})


def test_a_plain_task_has_one_key_for_all_its_attempts(app):
    keys = []

    @app.task(**FAST)
    def pay(ctx: Context, who: str):
        keys.append((who, ctx.step_key))
        if ctx.attempt == 1:
            raise ConnectionError("503")

    @app.workflow
    def payroll(ctx: Context):
        ctx.all([ctx.start(pay, who) for who in "abc"])

    with app:
        payroll.submit().result(SECONDS)
    distinct = {key for _, key in keys}
    assert (len(keys), len(set(keys)), len(distinct - {""})) == (6, 3, 3)


@pytest.mark.parametrize(
    ("change", "problem"),
    [
        ("none", ""),
        ("parameter", "address"),
        ("module", "the task was submitted as shop.mail, but this worker has orders.mail"),
        ("removal", "the app no longer has shop.mail"),
    ],
)
def test_a_rehearsal_reports_an_open_child_that_cannot_start(hive_server, change, problem):
    def mail(to: str): ...

    def renamed(address: str): ...

    def order(ctx: Context):
        ctx.all([ctx.start(child, "ada"), ctx.start("billing.charge", {})])  # another app's type is no finding

    mail.__module__ = renamed.__module__ = "shop"
    renamed.__name__ = "mail"
    unstarted, old, new = (new_app("shop") for _ in range(3))
    child = unstarted.task(mail)
    parent = old.workflow(order)
    with old:
        run = parent.submit()
        eventually(lambda: get_client().get_task(run.task_id).reason == "suspended", "the run waits for its children")
    new.workflow(order)
    if change == "module":
        mail.__module__ = "orders"
    if change != "removal":
        new.task(renamed if change == "parameter" else mail)
    found = [(one.task_id, one.outcome, *one.messages) for one in new.rehearse()]
    assert [one[:2] for one in found] == ([(run.task_id, "bug")] if problem else [])
    for _, _, message in found:
        assert message.startswith(f"its child {child_of(run)} cannot start: ")
        assert problem in message


@pytest.mark.parametrize("change", ["parameter", "async parameter", "module"])
def test_a_child_that_the_deployed_code_cannot_start_parks_its_parent(hive_server, service, change):
    def mail(to: str):
        return to

    def renamed(address: str):
        return address

    async def renamed_async(address: str):
        return address

    def moved(to: str):
        return to

    parent, right, wrong = (new_app("shop") for _ in range(3))
    mail.__module__ = renamed.__module__ = renamed_async.__module__ = "shop"
    moved.__module__ = "orders"
    deployed = {"parameter": renamed, "async parameter": renamed_async, "module": moved}[change]
    mail.__name__ = deployed.__name__ = "mail"
    child, other = right.task(**FAST)(mail), wrong.task(deployed)

    @parent.workflow
    def order(ctx: Context):
        with ctx.undo("refund", service.refund):
            return ctx.call(child, "ada")

    with parent:
        with wrong:
            run = order.submit()
            parking_of(run.task_id)
            if change != "module":  # a task that nobody awaits still fails at once
                alone = get_client().get_task(get_client().create_task(other.task_type, {"to": "x"}), wait=SECONDS)
                assert (alone.state, alone.attempt) == ("failed", 1)
        with right:
            assert (run.result(SECONDS), service.calls["refund"]) == ("ada", 0)


@pytest.mark.parametrize("form", ["saga", "fallback", "plain"])
def test_a_cancel_names_the_retried_work_that_followed_a_failure(hive_server, app, service, form):
    @app.workflow(**FAST)
    def order(ctx: Context):
        if form != "plain":
            with suppress(StepFailed):
                ctx.step("ship", decline)
        ctx.step("release", int)
        with ctx.undo("void", int) if form == "fallback" else nullcontext():
            ctx.step("refund", service.call)

    with app:
        run = order.submit()
        parking_of(run.task_id)
        run.cancel()
        task = get_client().get_task(run.task_id, wait=SECONDS)
    is_named = "the cancel has ended the step refund, which began after ship had failed" in task.message
    assert (task.state, is_named) == ("canceled", form == "saga")
    if form == "saga":  # a retry continues the run, as after any cancel without cleanup
        assert "repeats the cleanup" not in task.message
        assert "cleanup_failed" in hivectl(hive_server, "task", "failures")
        service.is_down = False
        with app:
            get_client().retry_task(run.task_id)
            assert get_client().get_task(run.task_id, wait=SECONDS).state == "completed"
        assert "cleanup_failed" not in hivectl(hive_server, "task", "failures")


def test_nobody_is_advised_to_accept_new_arguments_for_an_unfinished_step(app, service):
    price = [900]

    @app.workflow(**FAST)
    def order(ctx: Context):
        ctx.step("charge", service.call, price[0])

    with app:
        run = order.submit()
        parking_of(run.task_id)
    price[0] = 1000
    with app:
        eventually(lambda: "other arguments" in parking_of(run.task_id)["message"], "the change is found")
        message = parking_of(run.task_id)["message"]
    assert ("keep its recorded arguments" in message, "to accept" in message) == (True, False)
