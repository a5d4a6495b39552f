"""A new node offers the features of the newest rules level from its first request on."""

from hive_orchestration.testing import Server


def test_the_first_plan_may_use_the_newest_functions():
    step = {"name": "a", "task_type": "noop", "title": "${{ trim(' a ') }}"}
    with Server() as server:
        created = server.client.submit_plan({"steps": [step]})
        assert server.client.get_next_planned_subtask(created.plan_id)["title"] == "a"


def test_the_first_task_keeps_its_trace_state():
    parent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
    with Server() as server:
        task = server.client.create_task("noop", trace_parent=parent, trace_state="a=b")
        assert server.client.get_task(task)["spec"]["trace_state"] == "a=b"
