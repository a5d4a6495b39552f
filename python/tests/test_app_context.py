"""What reaches an app's task from outside: the labels of a submit hook, and no other task's context variables."""

import asyncio
import itertools
from contextlib import nullcontext
from contextvars import ContextVar, copy_context

import pytest
from outbox_scene import Database
from unprefixed import new_app
from waiting_for import SECONDS

from hive_orchestration import AlreadyExistsError, Context, InvalidArgumentError, Submission, outbox
from hive_orchestration.testing import eager

tenant = ContextVar("tenant", default="nobody")


def swap_tenant(name: str) -> str:
    before = tenant.get()
    tenant.set(name)
    return before


def read_labels(ctx: Context, number: int) -> dict[str, str]:
    return dict(ctx.labels)


def test_a_submit_hook_labels_each_call_once(hive_server):
    app, seen = new_app("shop", replay_always=True), []
    schedule = {"cron": "0 3 29 2 *", "schedule": {"arguments": {"number": 0}}}
    function = app.task(labels={"team": "a"}, **schedule)(read_labels)

    @app.on_submit
    def label(submission: Submission) -> None:
        seen.append(submission)
        submission.labels["count"] = str(len(seen))

    @app.workflow
    def parent(ctx: Context) -> dict[str, str]:
        return ctx.call(function, 6)

    with app:
        plan = app.plan()
        handles = [function.submit(1), asyncio.run(function.submit_async(2)), *function.map([3])]
        plan.call(function, 4)
        results = [handle.result(SECONDS) for handle in (*handles, plan.submit(), parent.submit())]
    assert results == [{"team": "a", "count": count} for count in "12346"]
    assert seen[5:] == [Submission("shop.read_labels", {"number": 6}, {"team": "a", "count": "6"})]
    assert function.options["labels"] == {"team": "a"}
    with eager():
        assert function.submit(7).result()["count"] == "7"


@pytest.mark.parametrize("mode", [nullcontext, eager])
def test_the_labels_that_a_hook_adds_may_differ_under_one_idempotency_key(hive_server, mode):
    app, requests = new_app("shop"), itertools.count(1)
    app.on_submit(lambda submission: submission.labels.update(request=str(next(requests))))
    function = app.task(idempotency_key="once", labels={"team": "a"})(read_labels)
    with mode():
        first, again = function.submit(1), function.submit(1)
        assert first.task_id == again.task_id
        assert app.client.get_task(first.task_id).labels == {"team": "a", "request": "1"}
        with pytest.raises(AlreadyExistsError):
            function.with_options(labels={"team": "b"}).submit(1)


def test_the_outbox_refuses_a_hooks_long_label_before_the_commit(tmp_path):
    app = new_app("shop")
    app.on_submit(lambda submission: submission.labels.update(path="x" * submission.payload["number"]))
    function, database = app.task(read_labels), Database("sqlite", tmp_path)
    with database.transaction() as connection:
        outbox.submit(connection, function, 256)
        with pytest.raises(InvalidArgumentError, match=r"at most 256 bytes \(field: labels\.path"):
            outbox.submit(connection, function, 257)
    assert database.counts() == (1, 0)


@pytest.mark.parametrize("user", [None, 7])
def test_the_outbox_refuses_a_label_that_is_no_string_before_the_commit(tmp_path, user):
    function = new_app("shop").task(labels={"user": user})(read_labels)
    refusal = pytest.raises(InvalidArgumentError, match=rf"must be a string, got {user} \(field: labels\.user")
    with Database("sqlite", tmp_path).transaction() as connection, refusal:
        outbox.submit(connection, function, 1)


def test_a_hooks_label_is_a_string_or_is_omitted():
    app = new_app("shop")
    app.on_submit(lambda submission: submission.labels.update(user=submission.payload["number"] or None))
    function = app.task(read_labels)
    with eager():
        assert function.submit(0).result() == {}
        with pytest.raises(InvalidArgumentError, match=r"must be a string, got 7 \(field: labels\.user"):
            function.submit(7)


def test_a_submit_hook_that_returns_a_coroutine_stops_the_submit():
    app = new_app("shop")
    app.on_submit(lambda _: asyncio.Event().wait())
    with eager(), pytest.raises(InvalidArgumentError, match="must be a plain function"):
        app.task(read_labels).submit(1)


def test_nothing_is_sent_if_a_submit_hook_raises(hive_server):
    app = new_app("shop")
    app.on_submit(lambda submission: 1 / submission.payload["number"])
    with pytest.raises(ZeroDivisionError):
        app.task(read_labels).map([1, 0])
    assert app.client.list_tasks() == []


def test_a_submit_hook_that_would_never_run_is_refused():
    async def coroutine(_):
        pass

    def generator(_):
        yield

    for hook in (coroutine, generator, "name"):
        with pytest.raises(InvalidArgumentError, match=r"must be a plain function \(field: hook"):
            new_app("shop").on_submit(hook)


@pytest.mark.parametrize("processes", [0, 1])
def test_a_context_variable_never_reaches_the_next_task(hive_server, processes):
    function = new_app("shop").task(swap_tenant)
    handles = function.map("abcd")
    with new_app(tasks=[function], processes=processes, start_method="fork"):
        assert [handle.result(SECONDS) for handle in handles] == ["nobody"] * 4


@pytest.mark.parametrize("processes", [0, 1])
def test_an_apps_task_does_not_see_the_variables_of_the_workers_start(hive_server, processes):
    function = new_app("shop").task(swap_tenant)

    def handle_request() -> str:
        tenant.set("first request")
        with new_app(tasks=[function], processes=processes, start_method="fork"):
            return function.submit("a").result(SECONDS)

    assert copy_context().run(handle_request) == "nobody"


def test_an_eager_task_does_not_change_the_callers_variables():
    token = tenant.set("caller")
    with eager():
        function = new_app("shop").task(swap_tenant)
        assert [handle.result() for handle in function.map("ab")] == ["caller", "caller"]
    tenant.reset(token)
