"""Polling and canceling, against a node without workers."""

from unittest.mock import Mock

from snakemake_executor_plugin_hive.run_tasks import RunTasks

PAYLOAD = {"argv": ["true"]}


def test_a_poll_reads_lists_instead_of_single_tasks(node):
    client = Mock(wraps=node.client)
    tasks = RunTasks(client)
    ids = [tasks.create("rule", "title", PAYLOAD) for _ in range(30)]
    for start in (0, 10):
        for task_id in ids[start : start + 10]:
            node.client.cancel_task(task_id)
        client.reset_mock()
        assert list(tasks.poll(ids[start:])) == ids[start : start + 10]
        assert [call[0] for call in client.method_calls] == ["list_tasks"] * 3


def test_a_deleted_task_has_ended(node):
    tasks = RunTasks(node.client)
    task_id = tasks.create("€" * 100, "€" * 100, PAYLOAD)
    assert tasks.poll([task_id]) == {}
    node.client.cancel_task(task_id)
    node.client.delete_task(task_id)
    assert tasks.poll([task_id]) == {task_id: None}


def test_a_cancel_finds_a_task_whose_id_never_arrived_and_spares_other_runs(node):
    tasks = RunTasks(node.client)
    done = tasks.create("rule", "title", PAYLOAD)
    node.client.update_task_status(done, "completed", force=True)
    unknown = node.client.create_task("process", PAYLOAD, labels=dict([tasks.label.split("=")]))
    other = RunTasks(node.client).create("rule", "title", PAYLOAD)
    assert tasks.cancel() == []
    assert [node.client.get_task(one).state for one in (done, unknown, other)] == ["completed", "canceled", "queued"]
