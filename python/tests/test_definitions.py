"""Stored definitions, from Python, HTTP and hivectl."""

import asyncio
import json
import shlex
from contextlib import closing

import pytest
from cluster import Cluster
from outgoing_peers import hivectl
from raw_http import ask

from hive_orchestration import (
    AlreadyExistsError,
    Client,
    FailedPreconditionError,
    InvalidArgumentError,
    NotFoundError,
)
from hive_orchestration.testing import Server


def greeting(word):
    return (
        f"params:\n  who: world\n  n: {{type: integer}}\nsteps:\n  - name: idle\nresult: \"'{word} ' + params.who\"\n"
    )


@pytest.fixture(scope="module")
def node():
    with Server() as server:
        yield server
        assert json.loads(hivectl(server, "debug", "check", "-o", "json").stdout)["violations"] == []


def run(node, line, status=0):
    ended = hivectl(node, *shlex.split(line))
    assert ended.returncode == status, ended.stderr
    return ended.stdout if status == 0 else ended.stderr


def test_only_new_content_makes_a_version_and_numbers_are_never_reused(node):
    client = node.client
    assert client.define_plan("v.yaml", text=greeting("hi")).version == 1
    same = client.define_plan("v.yaml", text="# a comment\n" + greeting("hi"))
    assert (same.version, same.is_unchanged) == (1, True)
    assert client.define_plan("v.yaml", text=greeting("ho"), dry_run=True).version == 2
    assert client.get_definition("v").versions == [1]
    assert client.define_plan("v.yaml", text=greeting("ho")).version == 2
    assert client.run_definition("v@1").result(30) == "hi world"
    assert client.run_definition("v", {"who": "you"}).result(30) == "ho you"
    first = client.get_definition("v@1")
    assert (first.source, first.versions) == (greeting("hi"), [2, 1])
    assert [(one["name"], one["type"]) for one in first.parameters] == [("who", "string"), ("n", "integer")]
    assert client.delete_definition("v").version == 2
    with pytest.raises(NotFoundError):
        client.run_definition("v")
    assert [one.version for one in client.list_definition_runs("v")] == [2, 1]
    assert client.define_plan("v.yaml", text=greeting("hi")).version == 3
    with pytest.raises(NotFoundError, match="no version 1 any more"):
        client.run_definition("v@1")


@pytest.mark.parametrize("name", ["a/b", "a@1", "..", "x" * 129, "a\nb"])
def test_a_name_must_fit_a_url_and_a_version(node, name):
    with pytest.raises(InvalidArgumentError) as refused:
        node.client.define_plan("p.yaml", text=greeting("hi"), name=name)
    assert refused.value.field == "name"


def test_a_retried_run_is_a_replay_even_after_a_new_version(node):
    client = node.client
    client.define_plan("retry.yaml", text=greeting("hi"))
    first = client.run_definition("retry", {"n": 1}, idempotency_key="k")
    client.define_plan("retry.yaml", text=greeting("ho"))
    again = client.run_definition("retry", {"n": 1}, idempotency_key="k")
    assert (again.plan_id, again.version, again.is_replay) == (first.plan_id, 1, True)
    with pytest.raises(AlreadyExistsError):
        client.run_definition("retry", {"n": 2}, idempotency_key="k")


def test_a_running_plan_keeps_its_version_when_the_definition_is_deleted(node):
    async def scenario(client):
        steps = [{"name": "ask", "wait": {"is_approval": True}}]
        await client.define_plan({"name": "kept", "steps": steps, "result": "'old'"})
        plan = await client.run_definition("kept")
        await client.delete_definition("kept")
        await client.answer_step(plan.plan_id, "ask")
        return await plan.result_async(30)

    assert asyncio.run(scenario(node.client)) == "old"


def test_the_grid_has_a_column_for_each_step_of_any_version_and_forgets_purged_runs(node):
    client = node.client
    client.define_plan("grid.yaml", text="steps: [{name: a}, {name: old, if: 'false'}]")
    old = client.run_definition("grid")
    client.define_plan("grid.yaml", text="steps: [{name: new, type: by-hand}, {name: a}]")
    new = client.run_definition("grid")
    step = client.get_plan_steps(new.plan_id)[0].id
    client.update_task_status(step, "running")
    client.submit_plan_file("pause.yaml", text="steps: [{name: a, wait: 20ms}]").result(30)
    client.update_task_status(step, "completed")
    grid = json.loads(ask(node, "GET", "/definitions/grid/runs?with_steps").content)
    assert grid["step_names"] == ["new", "a", "old"]
    assert [(one["plan_id"], one["step_states"]) for one in grid["runs"]] == [
        (new.plan_id, "660"),
        (old.plan_id, "069"),
    ]
    assert grid["runs"][0]["step_durations_ms"][0] >= 20
    assert grid["runs"][1]["step_durations_ms"] == [0, 0, 0]
    assert [one.plan_id for one in client.list_definition_runs("grid@1")] == [old.plan_id]
    client.delete_task(new.plan_id)
    assert next(one for one in client.list_definitions() if one.name == "grid").last_run.plan_id == old.plan_id


def test_targets_and_a_title_apply_to_one_run_and_the_last_target_gives_the_result(node):
    client = node.client
    text = "steps: [{name: a}, {name: b, type: nobody}]"
    client.define_plan("parts.yaml", text=text, includes={})
    assert client.check_plan_file("parts.yaml", text=text, includes={}).step_count == 2
    for plan in (
        client.run_definition("parts", targets=["a"], title="only a"),
        client.submit_plan_file("parts.yaml", text=text, includes={}, targets=["a"], title="only a"),
    ):
        assert plan.result(30) is None
        assert client.get_task(plan.plan_id).title == "only a"
    newest = client.run_definition("parts")
    assert [one.plan_id for one in client.list_definition_runs("parts", limit=1)] == [newest.plan_id]
    client.define_plan("single.yaml", text="steps: [{name: a, type: by-hand}]\nfinally: [{name: z}]")
    assert len(client.list_definitions(limit=1)) == 1
    single = client.run_definition("single")
    step = client.get_plan_steps(single.plan_id)[0].id
    client.update_task_status(step, "running")
    ask(node, "PATCH", f"/tasks/{step}", {"state": "completed", "result": 7})
    assert single.result(30) == 7


def test_a_large_definition_runs_but_cannot_be_scheduled(node):
    node.client.define_plan("large.yaml", text="steps:\n" + "".join(f"- name: s{n}\n" for n in range(1001)))
    assert node.client.run_definition("large").step_count == 1001
    assert len(node.client.list_definition_runs("large")) == 1
    with pytest.raises(InvalidArgumentError, match="at most 1000 steps"):
        node.client.set_schedule("large", definition="large", cron="@yearly")


def test_a_schedule_starts_the_newest_version_unless_it_is_pinned(node):
    client = node.client
    client.define_plan("timed.yaml", text=greeting("hi"))
    values = {"who": "${{ schedule.name }}", "n": "${{ schedule.fire_time_ms }}"}
    client.set_schedule("newest", definition="timed", params=values, cron="@yearly")
    client.set_schedule("pinned", definition="timed@1", cron="@yearly")
    client.define_plan("timed.yaml", text=greeting("ho"))
    assert client.get_task(client.trigger_schedule("newest")[0], wait=30).result == "ho newest"
    assert client.get_task(client.trigger_schedule("pinned")[0], wait=30).result == "hi world"
    assert [one.version for one in client.list_definition_runs("timed")] == [1, 2]
    assert client.get_schedule("newest").spec["definition"]["arguments"] == values
    assert client.get_definition("timed").schedules == ["newest", "pinned"]

    (warning,) = client.define_plan("timed.yaml", text="steps: [{name: a, end_plan: failed}]").warnings
    assert warning.startswith("schedule newest cannot start this version")
    with pytest.raises(InvalidArgumentError, match="no such parameter"):
        client.trigger_schedule("newest")
    client.set_schedule("newest", definition="timed", cron="@yearly")
    client.get_task(client.trigger_schedule("newest")[0], wait=30)
    assert next(one for one in client.list_schedules() if one.name == "newest").last_finished.state == "failed"

    with pytest.raises(FailedPreconditionError, match='schedule "newest" starts'):
        client.delete_definition("timed")
    client.set_schedule("newest", "a-task", cron="@yearly")
    client.delete_schedule("pinned")
    client.delete_definition("timed")
    with pytest.raises(NotFoundError):
        client.set_schedule("pinned", definition="timed", cron="@yearly")


def test_a_scheduled_run_takes_the_defaults_that_its_queue_has_then(node):
    client = node.client
    client.define_plan("queued.yaml", text="steps: [{name: a, type: t, queue: later}]")
    client.set_schedule("queued", definition="queued", cron="@yearly")
    run(node, "queue create later --max-attempts 7")
    (step,) = client.get_plan_steps(client.trigger_schedule("queued")[0])
    assert json.loads(ask(node, "GET", f"/tasks/{step.id}").content)["spec"]["retry"]["max_attempts"] == 7


def test_hivectl_defines_runs_lists_and_compares(node, tmp_path):
    file = tmp_path / "file.yaml"
    file.write_text(greeting("hi"))
    assert run(node, f"plan define {file} --name cli --dry-run") == "cli@1  valid; nothing was stored\n"
    assert run(node, f"plan define {file} --name cli") == "cli@1  defined\n"
    assert run(node, f"plan define {file} --name cli --from hive --partial --time-scale 1") == "cli@1  unchanged\n"
    file.write_text(greeting("ho"))
    run(node, f"plan define {file} --name cli")
    assert run(node, "plan definitions cli@1 --source") == greeting("hi")
    assert "who, n" in run(node, "plan definitions cli")
    assert any(line.split()[:3] == ["cli", "2", "1"] for line in run(node, "plan definitions").splitlines())
    assert run(node, "plan diff cli") == run(node, "plan diff cli@1 cli@2")
    assert run(node, "plan diff cli").splitlines() == [
        *("--- cli@1", "+++ cli@2", "@@ -3,4 +3,4 @@", "   n: {type: integer}", " steps:", "   - name: idle"),
        *("-result: \"'hi ' + params.who\"", "+result: \"'ho ' + params.who\""),
    ]
    assert run(node, "plan diff cli@2 cli") == ""

    assert run(node, "plan run cli --dry-run -p n=3") == "cli@2  1 steps: valid; nothing was started\n"
    assert "must be an integer" in run(node, "plan run cli -p n=x", 11)
    assert "from 1" in run(node, "plan run cli@0", 11)
    plan = json.loads(run(node, "plan run cli@1 -p who=1 --wait --title T --target idle --key cli -o json"))["id"]
    assert (node.client.get_task(plan).result, node.client.get_task(plan).title) == ("hi 1", "T")
    assert "cli@2" in run(node, "plan run cli --watch")
    assert [line.split()[1:3] for line in run(node, "plan runs cli --limit 1").splitlines()[1:]] == [["completed", "2"]]

    run(node, "schedule create cli --cron @yearly --definition cli@1 -p who=clock")
    run(node, "schedule update cli --jitter 1s")
    assert node.client.get_task(run(node, "schedule trigger cli").strip(), wait=30).result == "hi clock"
    run(node, "schedule update cli --definition cli")
    assert "definition cli\n" in run(node, "schedule show cli")
    run(node, "schedule delete cli")
    assert run(node, "plan undefine cli") == "cli  deleted; its runs are kept\n"
    assert "definition.deleted  cli@2" in run(node, "events tail --no-follow --name 'definition.*'")


@pytest.mark.long
def test_definitions_and_their_schedules_survive_a_failover():
    with Cluster() as nodes, closing(Client(nodes.url)) as client:
        client.define_plan("d.yaml", text=greeting("hi"))
        client.set_schedule("s", definition="d", cron="@yearly")
        first = client.run_definition("d", idempotency_key="k")
        nodes.kill_leader()
        assert client.define_plan("d.yaml", text=greeting("ho")).version == 2
        assert client.run_definition("d", idempotency_key="k").plan_id == first.plan_id
        assert client.get_task(client.trigger_schedule("s")[0], wait=30).result == "ho world"
