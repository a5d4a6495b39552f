"""Every duration of the public API can be a timedelta or a text. The tests find the parameters by their annotations."""

import asyncio
import dataclasses
import inspect
import re
from datetime import timedelta

import pytest
from unprefixed import new_plan, task
from waiting_for import SECONDS

import hive_orchestration as hive
from hive_orchestration import operations, outbox, testing
from hive_orchestration.messages import specs
from hive_orchestration.transport import in_process

OTHER_FLOATS = {"backoff_multiplier", "backoff_jitter", "progress", "fraction", "cpus"}
TASK_ID = "task-0000000000001"
ARGUMENTS = {
    "change_cluster": {"action": "transfer"},
    "request_task": {"idempotency_key": "key"},
    "set_schedule": {"task_type": "a", "every": 60},
    "start_bulk_change": {"action": "move"},
}


def functions_in(module):
    for name in getattr(module, "__all__", None) or dir(module):
        thing = getattr(module, name)
        if inspect.isfunction(thing):
            yield name, thing
        elif inspect.isclass(thing) and not issubclass(thing, hive.HiveError):  # only the package creates those
            for inner, method in inspect.getmembers(thing, inspect.isfunction):
                if inner == "__init__" or not inner.startswith("_"):
                    yield f"{name}.{inner}", method


def parameters_of_type(word):
    return [
        (name, parameter.name)
        for module in (hive, operations, outbox, testing)
        for name, function in functions_in(module)
        for parameter in inspect.signature(function).parameters.values()
        if re.search(rf"\b{word}\b", str(parameter.annotation))
    ]


def durations_of(owner):
    found = {(name.split(".")[1], one) for name, one in parameters_of_type("Duration") if name.startswith(f"{owner}.")}
    assert found
    return sorted(found)


class SentError(Exception):
    """Ends a call at its first request."""


@pytest.fixture
def sent_by(monkeypatch):
    def stop(request):
        raise SentError(dataclasses.replace(request, call_id="", ends_at=0))

    def first_request(call, *args, **kwargs):
        with pytest.raises(SentError) as sent:
            next(iter(call(*args, **kwargs)))  # a stream or watch sends nothing until it is read
        return sent.value.args[0]

    monkeypatch.setattr(in_process, "answer", stop)
    monkeypatch.setattr(specs, "unique_key", lambda: "key")
    return first_request


def test_no_public_parameter_takes_only_seconds():
    only_floats = set(parameters_of_type("float")) - set(parameters_of_type("timedelta"))
    assert {(name, one) for name, one in only_floats if one not in OTHER_FLOATS and name != "Status.__init__"} == set()


@pytest.mark.parametrize(("method", "name"), [one for one in durations_of("Client") if one[0] != "__init__"])
def test_a_client_sends_the_same_request_as_for_seconds(sent_by, method, name):
    call = getattr(hive.Client(), method)
    parameters = inspect.signature(call).parameters.values()
    given = {one.name: TASK_ID for one in parameters if one.default is one.empty and one.kind != one.VAR_KEYWORD}
    given.update(ARGUMENTS.get(method, {}))
    for seconds in (90_000.5, 0) if name != "every" else (90_000.5,):
        as_number, as_timedelta = (sent_by(call, **{**given, name: one}) for one in (seconds, timedelta(0, seconds)))
        assert as_timedelta == as_number == sent_by(call, **{**given, name: f"{seconds}s" if seconds else 0})


def test_durations_inside_other_values(sent_by):
    def requests(duration, in_ms):
        plan = new_plan(deadline=duration, finally_timeout_ms=in_ms)
        plan.wait_for_signal("go", timeout=duration)
        plan.step("pause", "", wait={"duration_ms": in_ms})
        plan.step("poll", "a", cache={"ttl": duration}, repeat={"every_ms": in_ms}, retry_time_ms=in_ms)
        function = task("a", run_timeout=duration)(lambda: None)
        return (
            plan.document(),
            sent_by(function.with_options(delay=duration, unique={"key": "a", "for_ms": in_ms}).submit),
            sent_by(hive.Client().set_limit, "a", rate=(1, duration), keys={"b": {"rate": (2, duration)}}),
            hive.Client(timeout=duration).settings.timeout,
        )

    assert requests(timedelta(minutes=1), timedelta(minutes=1)) == requests(60, 60_000) == requests("1m", "1m")


@pytest.mark.parametrize(("text", "ms"), [("250ms", 250), ("1.1s", 1100), ("1h 30m", 5_400_000), ("1d1ms", 86_400_001)])
def test_a_text_has_the_units_of_plan_files(text, ms):
    assert new_plan(deadline=text)._head["deadline_ms"] == ms


@pytest.mark.parametrize("text", ["30", "s", "-1s", "1s1m", "1.2.3s", "2 weeks"])
def test_a_text_that_is_no_duration_names_its_option(text):
    for field, call in (("deadline", new_plan), ("drain_timeout", hive.Worker)):
        with pytest.raises(hive.InvalidArgumentError, match=f"field: {field}.*needs a unit"):
            call(**{field: text})


@pytest.mark.parametrize("moment", [timedelta(milliseconds=10), "10ms"])
def test_every_wait_ends_after_its_duration(hive_server, moment):
    function, plan = task("a")(lambda x: x), new_plan()
    plan.call(function, 1)
    handle, created = function.submit(1), plan.submit()
    for wait in (
        lambda: handle.result(moment),
        lambda: handle.wait_until_asked(timeout=moment),
        lambda: created.result(moment),
        lambda: hive.wait_all([handle], moment),
        lambda: hive.wait_first([handle], moment),
        lambda: asyncio.run(handle.result_async(moment)),
        lambda: asyncio.run(created.result_async(moment)),
        lambda: asyncio.run(hive.wait_first_async([handle], moment)),
    ):
        with pytest.raises(hive.DeadlineExceededError):
            wait()
    assert not hive.Context().canceled.wait(moment)
    assert handle.status(timedelta(seconds=SECONDS)) == "queued"


def test_a_worker_runs_with_a_timedelta_for_each_duration(hive_server):
    minute, function = timedelta(minutes=1), task("a")(lambda: 7)
    options = {name: minute for method, name in durations_of("Worker") if method == "__init__"}
    with hive.Worker(tasks=[function], **{**options, "lifetime": timedelta(days=1)}) as worker:
        worker.wait_active(minute)
        assert not worker.wait(timedelta(milliseconds=1))
        assert function.submit().result(minute) == 7
        worker.rehearse(timeout=minute)
