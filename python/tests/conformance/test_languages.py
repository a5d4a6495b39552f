"""Python and TypeScript call each other's tasks."""

import os
import subprocess
from contextlib import ExitStack, contextmanager

import pytest
from cluster import Cluster
from subjects import addresses_of, typescript_program
from unprefixed import new_app, task, workflow
from waiting_for import SECONDS, START_SECONDS, eventually

from hive_orchestration import Client, Context, Worker

VALUE = {"id": 2**63 + 1, "less": -(2**63), "half": 0.5, "text": "naïve 🐝\u2028", "__proto__": {"a": None}}


@task
def python_echo(payload):
    return payload


@workflow
def python_flow(ctx: Context, payload):
    first = ctx.call("typescript_echo", payload)
    ctx.signal("go")
    return [first, ctx.call("typescript_echo", ctx.call("typescript_echo", b"\xff\x00")).hex()]


@contextmanager
def both_workers(nodes):
    others = {name: value for name, value in os.environ.items() if not name.startswith("HIVE_")}
    urls = [node.url for node in nodes]
    with (
        subprocess.Popen(typescript_program("languages"), env={**others, **addresses_of(nodes)}) as process,
        ExitStack() as stack,
    ):
        stack.callback(process.kill)
        client = Client(urls, token="")
        stack.callback(client.close)
        stack.enter_context(Worker(tasks=[python_echo, python_flow], slots=2, url=urls, token=""))
        yield client


def test_workflows_call_the_other_language_before_and_after_the_leader_is_killed():
    with Cluster() as cluster, both_workers(cluster.nodes) as client:
        flows = [client.create_task(name, VALUE) for name in ("python_flow", "typescript_flow")]
        for flow in flows:
            eventually(
                lambda flow=flow: any(one.outcome for one in client.get_journal(flow)),
                "the first call is over",
                START_SECONDS,
            )
        cluster.kill_leader()
        for flow in flows:
            client.signal_task(flow, "go")
        for flow in flows:
            ended = client.get_task(flow, wait=SECONDS)
            assert (ended.state, ended.result) == ("completed", [VALUE, "ff00"]), ended.message
        for child in ("typescript_echo", "python_echo"):
            assert len(client.list_tasks(task_type=child)) == 3


@pytest.mark.parametrize("value", [VALUE, [1, "two"]], ids=["object", "list"])
@pytest.mark.sampled
def test_a_typescript_step_reads_the_references_of_a_python_plan(hive_server, value):
    @task("typescript_echo")
    def typescript_echo(payload): ...

    plan = new_app().plan("mixed")
    first = plan.call(python_echo, {"list": [0, value]})
    each = plan.call(typescript_echo.with_options(items=first["list"]))
    plan.call(typescript_echo, {"last": each[-1], "whole": first})
    with both_workers([hive_server]) as client:
        assert plan.submit(client=client).result(SECONDS) == {"last": value, "whole": {"list": [0, value]}}
