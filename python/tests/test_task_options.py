"""The options of ``create_task``, ``@task`` and schedules."""

from datetime import UTC, date, datetime

import pytest
from unprefixed import new_plan, task

from hive_orchestration import InvalidArgumentError, Worker, create_task, get_client, get_task
from hive_orchestration.messages.exchange import get

SECONDS = 20
TRACE = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"


def spec_of(task_id):
    return get_client().ask(get(f"/tasks/{task_id}"), lambda answer: answer["spec"])


def test_backoff_start_time_timeouts_and_trace_reach_the_node(hive_server):
    spec = spec_of(
        create_task(
            "a",
            "a,b",
            content_type="text/csv",
            backoff=0.25,
            backoff_multiplier=1.5,
            backoff_max=30,
            backoff_jitter=0.2,
            start_at=datetime(2100, 1, 2, tzinfo=UTC),
            trace_parent=TRACE,
            trace_state="vendor=1",
            items={"n": [1, 2]},
            exclude={"n": 1},
            include=[{"n": 3}],
        )
    )
    assert spec["retry"] == {
        "max_attempts": 10,
        "fallback_attempts": 10,
        "backoff_initial_ms": 250,
        "backoff_multiplier_permille": 1500,
        "backoff_max_ms": 30_000,
        "jitter_permille": 200,
    }
    assert (spec["payload"], spec["content_type"]) == ("a,b", "text/csv")
    assert spec["not_before_at"] == "2100-01-02T00:00:00.000Z"
    assert spec_of(create_task("a", queue_timeout=7))["timeouts"]["queue_ms"] == 7000
    assert (spec["trace_parent"], spec["trace_state"]) == (TRACE, "vendor=1")
    assert (spec["fan_out"]["exclude"], spec["fan_out"]["include"]) == ([{"n": 1}], [{"n": 3}])


@pytest.mark.parametrize(
    "wrong", [{"backoff": "1"}, {"backoff_jitter": 20}, {"backoff_multiplier": 0.5}, {"start_at": 5}, {"include": [1]}]
)
def test_a_wrong_value_names_its_option(wrong, hive_server):
    with pytest.raises(InvalidArgumentError) as refused:
        create_task("a", **wrong)
    assert [refused.value.field] == list(wrong)


def test_an_unknown_option_fails_where_it_is_written():
    with pytest.raises(InvalidArgumentError, match="did you mean max_attempts") as refused:
        task(max_atempts=5)(lambda: None)
    assert refused.value.field == "max_atempts"
    with pytest.raises(TypeError, match="did you mean backoff_jitter"):
        task(lambda: None).with_options(jitter=0.1)
    with pytest.raises(InvalidArgumentError, match="pass it to the function's decorator"):
        task(lambda: None).with_options(retry_on=OSError)
    with pytest.raises(InvalidArgumentError, match="must be exception types"):
        task(retry_on="OSError")(lambda: None)


def test_the_rules_of_a_step_are_options_too():
    plan = new_plan()
    plan.call(task("a", allow_failure=True, backoff=2)(lambda: None).with_options(condition="true"))
    step = plan.document()["steps"][0]
    assert (step["allow_failure"], step["condition"], step["task"]["retry"]) == (
        True,
        "true",
        {"fallback_attempts": 10, "backoff_initial_ms": 2000},
    )


def test_only_the_chosen_exceptions_are_retried(hive_server):
    @task(retry_on=OSError, no_retry_on=[PermissionError], max_attempts=2, backoff=0.001)
    def fails(name):
        raise {"network": ConnectionError, "denied": PermissionError, "bug": KeyError}[name]

    with Worker(tasks=[fails]):
        ended = [get_task(handle.task_id, wait=SECONDS) for handle in fails.map(["network", "denied", "bug"])]
    assert [(one.state, one.attempt) for one in ended] == [("failed", 2), ("failed", 1), ("failed", 1)]


def test_a_schedule_takes_a_task_function_or_a_built_plan(hive_server):
    @task(priority=4, max_attempts=7)
    def report(day: date, at: datetime) -> str:
        return f"{day:%B} {type(at).__name__}"

    client = get_client()
    arguments = {"day": date(2025, 1, 2), "at": "${{ schedule.fire_time }}"}
    client.set_schedule("report", report, arguments, every=3600, priority=5)
    plan = new_plan()
    plan.call(report, date(2025, 2, 1), datetime(2025, 1, 1))
    client.set_schedule("plan", plan=plan, every=3600)
    with Worker(tasks=[report]):
        fired = get_task(client.trigger_schedule("report")[0], wait=SECONDS)
        assert get_task(client.trigger_schedule("plan")[0], wait=SECONDS).state == "completed"
    assert (fired.result, fired.priority, spec_of(fired.id)["retry"]["max_attempts"]) == ("January datetime", 5, 7)
    with pytest.raises(TypeError, match="missing a required argument: 'at'"):
        client.set_schedule("wrong", report, {"day": date(2025, 1, 2)}, every=3600)


def test_a_queue_has_its_own_retention(hive_server):
    assert hive_server.client.set_queue("reports", retention=3600).retention_ms == 3_600_000
