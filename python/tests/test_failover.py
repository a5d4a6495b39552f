"""Annotations, typed values, retries of single items and moved schedules survive the loss of the leader."""

from contextlib import closing
from decimal import Decimal

import pytest
from cluster import Cluster
from unprefixed import task

from hive_orchestration import Client, Context, TaskError, Worker, set_client
from hive_orchestration.messages.exchange import get

SECONDS = 30


@pytest.fixture
def cluster():
    with Cluster() as started, closing(Client(started.url)) as client:
        set_client(client)
        yield started, client
        set_client(None)


def test_annotations_and_a_typed_value_survive_a_failover_a_cancel_and_a_retry(cluster):
    nodes, client = cluster

    @task
    def double(amount: Decimal) -> Decimal:
        return amount * 2

    handle = double.submit(Decimal("0.10000000000000000001"))
    client.annotate_task(handle.task_id, {"owner": "qa"}, stage="review")
    nodes.kill_leader()
    client.cancel_task(handle.task_id)
    client.annotate_task(handle.task_id, {"round": "2"})
    client.retry_task(handle.task_id)
    with Worker(tasks=[double]):
        assert handle.result(SECONDS) == Decimal("0.20000000000000000002")
    found = client.list_tasks(stage="review", annotations={"owner": "qa", "round": "2"})
    assert [one.id for one in found] == [handle.task_id]


def test_a_new_leader_retries_only_the_failed_item_of_a_completed_array(cluster):
    nodes, client = cluster
    runs = []

    @task
    def once_more(ctx: Context) -> int:
        runs.append(ctx.item)
        if ctx.item == 2 and ctx.attempt == 1:
            raise TaskError("not yet", is_retryable=False)
        return ctx.item

    with Worker(tasks=[once_more]):
        array = once_more.with_options(items=[1, 2, 3], max_failures=1).submit()
        assert array.result(SECONDS) == [1, None, 3]
        nodes.kill_leader()
        # A retry is never sent twice, so it must not reach the dead leader. A read waits for the new one.
        assert client.get_task(array.task_id).item_counts["failed"] == 1
        client.retry_task(array.task_id)
        assert client.get_task(array.task_id, wait=SECONDS).item_counts["completed"] == 3
    assert sorted(runs) == [1, 2, 2, 3]


def test_a_new_leader_knows_which_runs_follow_a_moved_schedule(cluster):
    nodes, client = cluster

    @task
    def report() -> str:
        return "sent"

    def queues_after_update(queue, every):
        client.set_schedule("reports", report.with_options(queue=queue), every=every)
        return [client.ask(get(f"/tasks/{run}"), lambda found: found["spec"]["queue"]) for run in runs]

    runs = []
    queues_after_update("old", "365d")
    runs += [*client.trigger_schedule("reports"), *client.trigger_schedule("reports")]
    assert queues_after_update("new", "365d") == ["new", "new"]
    client.move_task(runs[0], queue="urgent")
    nodes.kill_leader()
    assert queues_after_update("new", "366d") == ["urgent", "new"]
    assert queues_after_update("newest", "366d") == ["newest", "newest"]
    with Worker(tasks=[report], queues=["newest"]):
        assert [report.handle(run).result(SECONDS) for run in runs] == ["sent", "sent"]
