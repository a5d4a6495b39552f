"""In a plain task, a step that modifies its arguments does not make a replay swap results."""

import itertools
import threading

import pytest
from waiting_for import SECONDS

from hive_orchestration import StepFailed, Worker, task
from hive_orchestration.testing import Server, replay

numbers = itertools.count()


@pytest.fixture(scope="module")
def node():
    with Server() as server:
        yield server


def read(_session):
    return next(numbers)


def log_in(session):
    session.setdefault("token", 1)
    return next(numbers)


def fill(rows, name):
    rows.append(name)
    return rows


def by_keyword(ctx, session):
    return [ctx.step("create", log_in, session=session) for _ in range(3)]


def in_new_wrappers(ctx, session):
    return [ctx.step("create", lambda request: log_in(request[0]), [session, size]) for size in (1, 2, 1)]


def by_another_step(ctx, session):
    return [ctx.step("list", read, session), ctx.step("log in", log_in, session), ctx.step("list", read, session)]


def between_children(ctx, session):
    return [ctx.call("read", session), ctx.step("log in", log_in, session), ctx.call("read", session)]


def and_back(ctx, session):
    first = by_another_step(ctx, session)
    return [*first, ctx.step("log out", dict.clear, session), ctx.step("list", read, session)]


def and_again_by_a_closure(ctx, session):
    first = ctx.step("create", log_in, session)
    ctx.step("refresh", lambda: session.update(token=2))
    return [first, ctx.step("create", log_in, session)]


def by_a_failed_step(ctx, session):
    with pytest.raises(StepFailed):
        ctx.step("create", lambda one: log_in(one) / 0, session, max_attempts=1)
    return ctx.step("create", log_in, session)


def by_a_running_step(ctx, session):
    has_logged_in, may_end = threading.Event(), threading.Event()

    def slowly(one):
        number = log_in(one)
        has_logged_in.set()
        may_end.wait(SECONDS)
        return number

    first = ctx.start(ctx.step, "create", slowly, session)
    ctx.step("wait", has_logged_in.wait, SECONDS)
    second = ctx.step("create", log_in, session)
    may_end.set()
    return [first.result(), second]


async def in_branches(ctx, session):
    first = await ctx.all([ctx.step("create", log_in, session) for _ in range(2)])
    return [*first, *await ctx.all([ctx.step("create", log_in, session) for _ in range(2)])]


def record(node, function):
    """The result and journal of a run. The worker has slots to spare, so that a child does not suspend it."""
    child = task(lambda payload: read(payload), task_type="read")  # noqa: PLW0108 - the parameter's name counts
    with Worker(tasks=[function, child], url=node.url, token="", slots=4):
        ended = node.client.get_task(node.client.create_task(function.task_type, {"session": {}}), wait=SECONDS)
    assert ended.state == "completed", ended.message
    return ended.result, node.client.get_journal(ended.id)


@pytest.mark.parametrize(
    "code",
    [
        by_keyword,
        in_new_wrappers,
        by_another_step,
        between_children,
        and_back,
        and_again_by_a_closure,
        by_a_failed_step,
        by_a_running_step,
        in_branches,
    ],
)
def test_a_replay_gets_the_same_results_in_every_state_of_a_modified_argument(node, code):
    function = task(code, on_change="fail")
    result, journal = record(node, function)
    for session in ({}, {"token": 1}, {"token": 2}):
        assert replay(function, journal, session).result == result


def test_calls_that_differ_by_more_than_a_change_of_a_step_can_be_reordered(node):
    names = ["a", "b"]

    @task
    def function(ctx, session):
        ctx.step("log in", log_in, session)
        request, results = {}, {}
        for name in names:
            request["name"] = name
            rows = ctx.step("fill", fill, [], name)
            results[name] = [ctx.step("send", read, one) for one in (request, rows, [session, name])]
        return results

    result, journal = record(node, function)
    names.reverse()
    assert replay(function, journal, {"token": 1}).result == result


def test_calls_with_the_results_of_steps_that_changed_equal_arguments_can_be_reordered(node):
    order = [0, 1, 2]

    @task
    async def function(ctx, session):
        lists = [[], *await ctx.all([ctx.step("fill", fill, [], name) for name in "ab"])]
        return sorted([[index, await ctx.step("send", read, lists[index])] for index in order])

    result, journal = record(node, function)
    order.reverse()
    assert replay(function, journal, {}).result == result
