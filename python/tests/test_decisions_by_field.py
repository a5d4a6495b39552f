"""Responses carry fields and codes beside their messages, and the SDK decides by those."""

from contextlib import closing

import pytest
from fake_node import FakeNode
from raw_http import ask

from hive_orchestration import Client, TaskFailedError

PLAN, FIRST, SECOND = (f"task-000800000000{number}" for number in (1, 2, 3))


def failed_task(task_id, message):
    return {"id": task_id, "status": {"state": "failed", "reason_text": message}}


def test_a_failed_plan_raises_the_error_of_the_step_that_failed_it():
    message, fields = "reworded, and step first is not to blame", {"failed_step_task_id": SECOND}
    steps = [{"name": name, "task_id": one, "state": "failed"} for name, one in (("first", FIRST), ("second", SECOND))]

    def answer(_method, place, _body):
        if place == "plans":
            return 200, {"plan_id": PLAN, "step_count": 2}
        if place == PLAN:  # the plan, or its own task
            return 200, {**failed_task(PLAN, message), "plan": {"id": PLAN, **fields}, "steps": steps}
        return 200, failed_task(place, "broken")

    with FakeNode(answer) as node, closing(Client(node.url)) as client, pytest.raises(TaskFailedError) as failure:
        client.submit_plan([{"name": "first"}, {"name": "second"}]).result(20)
    assert failure.value.task["id"] == SECOND


def test_each_warning_has_a_code(hive_server):
    def post(path, body):
        answer = ask(hive_server, "POST", path, body).json()
        codes = answer["warning_codes"]
        assert len(codes) == len(answer.get("warnings") or answer["notes"])
        return codes

    step = {"name": "load", "task": {"type": "idle", "resources": {"fpgas": "9"}}}
    document = {"name": "coded", "steps": [step]}
    of_steps = [{"kind": "resources"}]
    assert post("/plans", {"document": document}) == of_steps
    spec = {"name": "coded", "every_ms": 86_400_000, "catch_up": "all", "plan": document}
    assert post("/schedules", {"spec": spec}) == [{"kind": "schedule_times"}, *of_steps]

    hive_server.client.define_plan("coded.yaml", text="steps: [{name: a}]")
    hive_server.client.set_schedule("starts_coded", definition="coded", cron="@yearly")
    required = {**document, "parameters": [{"name": "day", "is_required": True}]}
    broken = {"kind": "schedule_broken", "schedule": "starts_coded"}
    assert post("/definitions", {"document": required}) == [*of_steps, broken]


def test_a_bulk_change_refuses_label_contains(hive_server):
    change = {"action": "cancel", "filter": {"type": "idle", "label_contains": "shop"}}
    refusal = ask(hive_server, "POST", "/bulk-changes", change).json()
    assert refusal["code"] == "invalid_argument"
    assert refusal["field"].endswith("filter.label_contains")


def test_the_cause_of_a_failed_sub_plan_item_is_given_once(hive_server):
    inner = "{steps: [{name: stop, end_plan: failed, message: out of paper}]}"
    run = hive_server.client.submit_plan_file("print.yaml", text=f"steps: [{{name: a, foreach: [1], plan: {inner}}}]")
    with pytest.raises(TaskFailedError) as failure:
        run.result(20)
    assert str(failure.value).count("out of paper") == 1
