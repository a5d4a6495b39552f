"""A new node offers the features of the newest rules level from its first request on."""

from hive_orchestration.testing import Server


def test_the_first_plan_may_use_the_newest_functions():
    step = {"name": "a", "task_type": "noop", "title": "${{ trim(' a ') }}", "has_templates": True}
    with Server() as server:
        created = server.client.submit_plan({"steps": [step]})
        assert server.client.get_next_planned_subtask(created.plan_id)["title"] == "a"
