"""The option ``retention`` of task functions and queues."""

import asyncio
from concurrent.futures import ThreadPoolExecutor

import pytest
from unprefixed import new_app, task
from waiting_for import SECONDS, eventually

from hive_orchestration import FailedPreconditionError, InvalidArgumentError, NotFoundError, wait_all, wait_first
from hive_orchestration.client import waiting


def invert(number: int) -> float:
    return 1 / number


@pytest.mark.parametrize("owner", ["task", "queue"])
def test_completed_tasks_are_purged_while_failed_ones_stay(hive_server, owner):
    app, retention = new_app("shop"), {"completed": "1s", "failed": "30d"}
    function = app.task(max_attempts=1, retention=retention if owner == "task" else None)(invert)
    if owner == "queue":
        app.client.set_queue("default", retention=retention)
    failed, completed = function.map([0, 1])
    with app:
        eventually(lambda: app.client.get_task(completed.task_id) is None, "the completed task is purged")
    assert failed.status() == "failed"
    with pytest.raises(NotFoundError):
        completed.result(SECONDS)


def test_the_purge_frees_the_idempotency_key(hive_server):
    client = hive_server.client
    first = client.create_task("job", idempotency_key="once", retention={"canceled": "1s"})
    client.cancel_task(first)
    eventually(lambda: client.get_task(first) is None, "the task is purged")
    assert client.create_task("job", idempotency_key="once") != first


def test_one_duration_covers_all_outcomes_and_a_step_stays_with_its_plan():
    app = new_app("shop")
    function, plan = app.task(retention="2s")(invert), app.plan()
    assert function.spec_of([1], {})["retention"] == {"completed_ms": 2000, "failed_ms": 2000, "canceled_ms": 2000}
    plan.call(function, 1)
    assert "retention" not in plan.document()["steps"][0]["task"]


@pytest.mark.parametrize(
    ("declared", "given", "sent"),
    [
        ({"completed": 1, "failed": 2}, {"completed": 3}, {"completed_ms": 3000, "failed_ms": 2000}),
        (2, {"completed": 3}, {"completed_ms": 3000, "failed_ms": 2000, "canceled_ms": 2000}),
        ({"failed": 2}, 3, {"completed_ms": 3000, "failed_ms": 3000, "canceled_ms": 3000}),
    ],
)
def test_a_call_changes_only_the_outcomes_that_it_names(declared, given, sent):
    assert task(retention=declared)(invert).with_options(retention=given).spec_of([1], {})["retention"] == sent


@pytest.mark.parametrize(
    ("retention", "field"),
    [
        (0, "retention"),
        (True, "retention"),
        ("soon", "retention"),
        ({"failed": 0.5}, "retention.failed"),
        ({"done": 5}, "retention.done"),
    ],
)
def test_a_wrong_retention_is_named(retention, field):
    with pytest.raises(InvalidArgumentError) as refusal:
        task(retention=retention)(invert).spec_of([1], {})
    assert refusal.value.field == field


def test_wait_all_keeps_results_that_are_purged_before_the_last_task_ends(hive_server):
    app = new_app("shop")
    function = app.task(invert)
    last, single = function.with_options(queue="held").submit(1), function.submit(2)
    array = function.with_options(items=[4, 5]).submit()
    app.client.create_hold("queue:held")
    with app, ThreadPoolExecutor() as pool:
        results = pool.submit(wait_all, [last, single, array, function.handle(single.task_id)], SECONDS)
        eventually(lambda: single.ended and array.ended and array.ended.result, "the first results are read")
        for handle in (single, array):
            app.client.delete_task(handle.task_id)
        app.client.release_hold("queue:held")
        assert results.result() == [1, 0.5, [0.25, 0.2], 0.5]


def test_wait_all_asks_for_every_task_while_the_first_ones_keep_ending(hive_server, monkeypatch):
    app, asked, ask = new_app("shop"), [], waiting.ends_of

    def ask_for_first(task_ids, _wait, ends_at):
        asked.extend(task_ids)
        return ask(task_ids[:1], 5, ends_at)

    monkeypatch.setattr(waiting, "_TASKS_MAX", 2)
    monkeypatch.setattr(waiting, "ends_of", ask_for_first)
    handles = app.task(invert).map([1, 2, 4, 5])
    with app:
        assert wait_all(handles, SECONDS) == [1, 0.5, 0.25, 0.2]
    assert asked[:4] == [handle.task_id for handle in handles]


def test_awaited_handles_take_turns_when_all_polls_are_full(hive_server, monkeypatch):
    for name, value in (("_TASKS_MAX", 1), ("_POLLS_MAX", 1), ("_WAIT_SECONDS", 0.05)):
        monkeypatch.setattr(waiting, name, value)
    app = new_app("shop")
    function = app.task(invert)
    handles = function.with_options(delay="1h").submit(1), function.submit(2)

    async def first_result():
        waits = [asyncio.create_task(handle.result_async(SECONDS)) for handle in handles]
        return await waits[1]

    with app:
        assert asyncio.run(first_result()) == 0.5


def test_results_that_were_purged_unread_are_an_error(hive_server):
    app = new_app("shop")
    function = app.task(invert)
    with app:
        array = wait_first([function.with_options(items=[4, 5]).submit()], SECONDS)
    array.ended.item_counts.update(total=3, completed=3)  # the node purges a large array in parts
    with pytest.raises(NotFoundError, match="was purged before all of its results were read"):
        array.result()
    app.client.delete_task(array.task_id)
    eventually(lambda: not app.client.list_tasks(), "the items are purged")
    for handle in (array, function.handle(array.task_id)):
        with pytest.raises(NotFoundError, match="retention"):
            wait_all([handle], SECONDS)


def test_purge_frees_a_key_that_a_canceled_run_blocks(hive_server):
    order = new_app("shop").workflow("order")(lambda ctx: ctx.signal("paid"))
    order.keyed("17").signal("paid")
    run = order.find("17")
    with pytest.raises(FailedPreconditionError):
        run.purge()
    run.cancel()
    assert run.is_done()
    with pytest.raises(FailedPreconditionError):
        order.keyed("17").signal("paid")
    run.purge()
    assert order.keyed("17").signal("paid").task_id != run.task_id
    with pytest.raises(NotFoundError):
        run.status()
