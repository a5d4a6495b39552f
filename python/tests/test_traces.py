"""A node's OTLP exporter against the specification, and the ids of its spans."""

import json
import os
import subprocess

import pytest
from outgoing_peers import Peer, api, endpoint, eventually, hivectl, metrics, program, reply

from hive_orchestration.testing import Server

TRACE = "4bf92f3577b34da6a3ce929d0e0e4736"
PARENT = "00f067aa0ba902b7"


@pytest.fixture
def collector():
    with Peer() as made:
        yield made


@pytest.fixture
def node(collector):
    environment = {
        "HIVE_TRACING_ENDPOINT": f"{collector.url}/v1/traces",
        "OTEL_SERVICE_NAME": "billing",
        "OTEL_RESOURCE_ATTRIBUTES": "service.name=loses,region=north",
        "OTEL_EXPORTER_OTLP_HEADERS": "x-key=a%20b%3D, x-team = web",
    }
    with Server([], environment) as server:
        yield server


@pytest.fixture
def worker(node):
    command = [program("hive-worker"), "--endpoint", endpoint(node), "--slots", "2"]
    with subprocess.Popen(command, stderr=subprocess.DEVNULL) as process:
        yield
        process.terminate()


def finish(node, title, headers=()):
    task = api(node, "POST", "/tasks", {"type": "t", "title": title}, headers)["task_id"]
    api(node, "POST", f"/tasks/{task}/cancel", {})


def names_by_post(collector):
    return [[span["name"] for span in post.spans] for post in collector.posts]


def exported_spans(node, collector):
    node.stop()
    return [span for post in collector.posts for span in post.spans]


def assert_well_formed(spans):
    ids = [(span["traceId"], span["spanId"]) for span in spans]
    assert len(set(ids)) == len(ids)
    assert all((span["traceId"], span["parentSpanId"]) in ids for span in spans if "parentSpanId" in span)


def test_a_stopping_node_sends_its_last_spans_with_the_otel_variables(node, collector):
    for _ in range(20):
        finish(node, "last")
    assert len(exported_spans(node, collector)) == 20
    post = collector.posts[0]
    assert (post.headers["x-key"], post.headers["x-team"]) == ("a b=", "web")
    attributes = json.loads(post.body)["resourceSpans"][0]["resource"]["attributes"]
    assert {one["key"]: one["value"]["stringValue"] for one in attributes} == {
        "service.name": "billing",
        "region": "north",
    }


@pytest.mark.parametrize(
    ("status", "body"),
    [(500, b""), (408, b""), (308, b""), (200, b'{"partialSuccess":{"rejectedSpans":"1","errorMessage":"too old"}}')],
)
@pytest.mark.sampled
def test_spans_that_are_refused_for_good_are_reported_and_not_retried(node, collector, status, body):
    collector.answer = lambda handler, _: reply(handler, status, body=body)
    finish(node, "first")
    eventually(lambda: "spans were dropped count=1" in node.log())
    assert "hive_tracing_spans_dropped_total 1\n" in metrics(node)
    finish(node, "second")
    node.stop()
    assert names_by_post(collector) == [["first"], ["second"]]


def test_an_unavailable_collector_is_logged_and_retried_after_its_retry_after(node, collector):
    collector.answer = lambda handler, _: reply(
        handler, 503 if len(collector.posts) == 1 else 200, {"Retry-After": "3"}
    )
    finish(node, "first")
    eventually(lambda: len(collector.posts) == 2)
    assert names_by_post(collector) == [["first"], ["first"]]
    assert collector.posts[1].at - collector.posts[0].at >= 3
    assert "the trace collector is failing: status 503" in node.log()


def test_the_callers_sampling_decision_and_tracestate_are_honored(node, collector):
    finish(node, "not sampled", {"traceparent": f"00-{TRACE}-{PARENT}-00"})
    finish(node, "sampled", {"traceparent": f"00-{TRACE}-{PARENT}-01", "tracestate": "a=b, c=d"})
    finish(node, "later version", {"traceparent": f"01-{TRACE}-{PARENT}-01-more"})
    finish(node, "invalid", {"traceparent": f"00-{TRACE}-{PARENT}-zz", "tracestate": "a=b"})
    spans = exported_spans(node, collector)
    assert {span["name"]: (span["traceId"] == TRACE, span.get("traceState")) for span in spans} == {
        "sampled": (True, "a=b,c=d"),
        "later version": (True, None),
        "invalid": (False, None),
    }


@pytest.mark.usefixtures("worker")
def test_a_process_gets_the_flags_and_tracestate_that_hivectl_had(node):
    environment = {**os.environ, "TRACEPARENT": f"00-{TRACE}-{PARENT}-00", "TRACESTATE": "a=b"}
    words = ["-o", "json", "task", "create", "--", "sh", "-c", "echo $TRACEPARENT $TRACESTATE"]
    task = json.loads(hivectl(node, *words, environment=environment).stdout)["task_id"]
    hivectl(node, "task", "wait", task)
    seen = hivectl(node, "task", "result", "--stdout", task).stdout
    assert seen.startswith(f"00-{TRACE}-")
    assert seen.endswith("-00 a=b\n")


@pytest.mark.usefixtures("worker")
def test_each_run_of_a_retried_plan_has_spans_of_its_own(node, collector, tmp_path):
    (tmp_path / "plan.yaml").write_text(
        "name: nightly\nsteps: [{name: a, run: 'exit 64'}, {name: b, needs: a, run: 'true'}]"
    )
    plan = json.loads(hivectl(node, "-o", "json", "plan", "submit", "--wait", str(tmp_path / "plan.yaml")).stdout)["id"]
    eventually(lambda: any("plan nightly" in names for names in names_by_post(collector)))
    hivectl(node, "plan", "retry", plan).check_returncode()
    hivectl(node, "plan", "wait", plan)
    spans = exported_spans(node, collector)
    assert_well_formed(spans)
    plans = [span["spanId"] for span in spans if span["name"] == "plan nightly"]
    assert [span["parentSpanId"] for span in spans if span["name"] == "a"] == plans
    assert (len(plans), sum(span["name"] == "run" for span in spans)) == (2, 2)


@pytest.mark.usefixtures("worker")
def test_each_firing_of_a_schedule_is_a_trace_of_its_own(node, collector):
    hivectl(node, "schedule", "create", "s", "--every", "1s", "--max-firings", "3", "--", "true").check_returncode()
    eventually(lambda: sum(names.count("run") for names in names_by_post(collector)) == 3)
    spans = exported_spans(node, collector)
    assert_well_formed(spans)
    assert len({span["traceId"] for span in spans}) == 3
