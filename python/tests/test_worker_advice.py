"""What a worker does about a refused report: what the node advises, or else what the fallback table says."""

import json

import pytest
from fake_node import FakeNode
from scripted_node import Script, assignment
from unprefixed import task
from waiting_for import SECONDS, eventually

from hive_orchestration import File, TaskError, Worker
from hive_orchestration.reports.advice import advice_for

FAILURE = {"action": "fail_attempt", "message": "as advised", "is_retryable": True}
IMPOSED = ("failed", {"message": "as advised", "is_retryable": True})
COMPLETED = ("completed", {"result": 1})


def ends_after(job, advice, **assigned):
    """The last reports of one task. ``advice`` has the node's advice for the first reports of each kind."""

    def item_for(report):
        waiting = next((advice[kind] for kind in advice if kind in report), None)
        return {"status": {"code": "internal", "message": "no"}, "advice": waiting.pop(0)} if waiting else {}

    script = Script(lambda reports: {"items": list(map(item_for, reports))})
    with FakeNode(script) as node, Worker(tasks=[task(job)], url=node.url) as worker:
        script.claims.put([{**assignment(1), **assigned}])
        eventually(lambda: script.reports and not worker._engine._held, "the worker has forgotten the attempt")
    return [(kind, one[kind]) for one in script.reports for kind in ("completed", "failed", "canceled") if kind in one]


@pytest.mark.parametrize(
    ("advice", "ends"),
    [
        ({"completed": [{"action": "send_again"}] * 2}, [COMPLETED] * 3),
        ({"completed": [{"action": "stop_attempt"}]}, [COMPLETED]),
        ({"completed": [{"action": "drop"}]}, [COMPLETED]),
        ({"completed": [FAILURE]}, [COMPLETED, IMPOSED]),
        ({"completed": [FAILURE], "failed": [FAILURE] * 2}, [COMPLETED, IMPOSED]),
        ({"started": [{"action": "drop"}]}, [COMPLETED]),
        ({"started": [{"action": "stop_attempt"}]}, [("canceled", {})]),
        ({"started": [FAILURE]}, [IMPOSED]),
    ],
)
def test_a_worker_follows_the_advice_whatever_the_code_is(advice, ends):
    def job(number):
        return number

    assert ends_after(job, advice, must_confirm_start=True) == ends


@pytest.mark.parametrize(("advice", "end"), [({"action": "stop_attempt"}, ("canceled", {})), (FAILURE, IMPOSED)])
def test_advice_on_a_log_stops_the_function(advice, end):
    def job(ctx, number):
        ctx.log("line")
        return None if ctx.canceled.wait(SECONDS) else number

    assert ends_after(job, {"log": [advice]}) == [end]


def test_a_result_file_that_the_node_refuses_leads_to_a_retry(hive_server):
    @task(backoff=0.001)
    def give(ctx):
        (ctx.folder / "out").write_text("text")
        reference = File(ctx.folder / "out").reference()
        return {**reference, "bytes": 99} if ctx.attempt == 1 else reference

    with Worker(tasks=[give], url=hive_server.url):
        assert give.submit().result(SECONDS)["bytes"] == 4


def test_only_the_refused_failure_loses_a_field():
    def on_reports(reports):
        refusal = {"status": {"code": "invalid_argument", "field": "failed.retry_after_ms"}}
        return {"items": [refusal if one.get("failed", {}).get("retry_after_ms") == 1000 else {} for one in reports]}

    def job(number):
        raise TaskError("later", retry_after=number)

    def failures():
        return [report["failed"] for report in script.reports if "failed" in report]

    script = Script(on_reports)
    with FakeNode(script) as node, Worker(tasks=[task(job)], url=node.url):
        script.claims.put([assignment(1)])
        eventually(lambda: len(failures()) == 2, "the failure is sent again")
        script.claims.put([assignment(2)])
        eventually(lambda: len(failures()) == 3, "the next task has failed")
    assert [(one.get("retry_after_ms"), "error" in one) for one in failures()] == [
        (1000, True),
        (None, True),
        (2000, True),
    ]


@pytest.mark.parametrize(
    ("report", "code", "field", "advice"),
    [
        ({"completed": {}}, "not_leader", "", ["send_again"]),
        ({"completed": {}}, "resource_exhausted", "", ["send_again"]),
        ({"log": {}}, "failed_precondition", "attempt", ["stop_attempt"]),
        ({"log": {}}, "invalid_argument", "log.data", ["drop"]),
        ({"record": {"step": {"outcome": "completed"}}}, "invalid_argument", "record.step.value", ["fail_step"]),
        ({"record": {"step": {"outcome": "failed"}}}, "invalid_argument", "journal", ["fail_attempt", False]),
        ({"record": {"step": {"outcome": "completed"}}}, "resource_exhausted", "journal", ["fail_attempt", False]),
        ({"failed": {"error": {}, "files": []}}, "invalid_argument", "failed.files[0].file", ["send_without", "files"]),
        ({"failed": {"error": {}}}, "invalid_argument", "reports[0].failed.error", ["send_without", "error"]),
        ({"failed": {"is_retryable": True}}, "invalid_argument", "failed.error", ["fail_attempt", True]),
        ({"failed": {"error": {}}}, "invalid_argument", "journal", ["fail_attempt", False]),
        ({"completed": {}}, "invalid_argument", "completed.files[0].file", ["fail_attempt", True]),
        ({"completed": {}}, "invalid_argument", "completed.result", ["fail_attempt", False]),
    ],
)
@pytest.mark.parametrize("given", [{}, {"advice": {"action": "of_a_later_release"}}])
def test_a_refusal_without_known_advice_is_judged_by_its_code_and_field(report, code, field, advice, given):
    found = advice_for(json.dumps(report).encode(), {"status": {"code": code, "field": field}, **given})
    assert [value for name, value in found.items() if name != "message"] == advice
