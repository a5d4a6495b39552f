"""Plan files that the node reads."""

import json
from concurrent.futures import ThreadPoolExecutor

import pytest
from outgoing_peers import hivectl
from raw_http import ask

from hive_orchestration import AlreadyExistsError, InvalidArgumentError
from hive_orchestration.testing import Server

GREET = """\
params:
  who: {required: true}
steps:
  - {name: idle}
result: "'hello ' + params.who"
"""


@pytest.fixture(scope="module")
def node():
    with Server() as server:
        yield server


def test_a_file_is_submitted_once_with_its_arguments_and_named_after_its_path(node, tmp_path):
    (tmp_path / "greet.yaml").write_text(GREET, encoding="utf-16")
    plan = node.client.submit_plan_file(tmp_path / "greet.yaml", {"who": "Zoë"}, idempotency_key="once")
    assert plan.result(30) == "hello Zoë"
    assert node.client.get_execution_plan_status(plan.plan_id).name == "greet"
    again = node.client.submit_plan_file(tmp_path / "greet.yaml", {"who": "Zoë"}, idempotency_key="once")
    assert (again.plan_id, again.is_replay) == (plan.plan_id, True)
    with pytest.raises(AlreadyExistsError):
        node.client.submit_plan_file(tmp_path / "greet.yaml", {"who": "Al"}, idempotency_key="once")


@pytest.mark.parametrize(
    "text",
    [
        "steps:\n  - {name: a}\n  - {name: b, needs: c}\n",
        "steps:\n  - name: a\n    rnu: x\n",
        "steps:\n  - {name: a, if: 'params.x'}\n",
        '{"steps": [\n{"name": "a", "priority": "high"}]}',
        "steps: [\n",
        "steps:\n  - {name: a, run: *nowhere}\n",
        "steps: " + "[" * 200 + "]" * 200,
        "",
    ],
)
def test_the_node_reports_a_mistake_as_hivectl_does(node, tmp_path, text):
    path = tmp_path / "bad.yaml"
    path.write_text(text)
    with pytest.raises(InvalidArgumentError) as refused:
        node.client.check_plan_file(path)
    assert refused.value.message.startswith(f"{path}:")
    assert refused.value.message in hivectl(node, "plan", "submit", "--dry-run", str(path)).stderr


def test_a_dry_run_warns_and_checks_arguments_without_submitting(node):
    before = len(node.client.list_plans())
    checked = node.client.check_plan_file("w.yaml", text="steps: [{name: a, type: t, resources: {fpgas: 1}}]")
    assert (checked.step_count, checked.document["name"]) == (1, "w")
    assert "fpgas" in checked.warnings[0]
    assert node.client.check_plan_file("g.yaml", text=GREET).document["parameters"][0]["is_required"]
    with pytest.raises(InvalidArgumentError) as refused:
        node.client.check_plan_file("g.yaml", {}, text=GREET)
    assert refused.value.field == "arguments.who"
    assert len(node.client.list_plans()) == before


def test_a_yaml_body_is_the_file_and_the_query_has_the_rest(node):
    yaml = {"Content-Type": "application/yaml"}
    made = ask(node, "POST", '/plan_files?name=g.yaml&arguments={"who":"web"}', GREET, yaml)
    assert made.status == 201
    assert node.client.get_task(json.loads(made.content)["plan_id"], wait=30).result == "hello web"
    refused = json.loads(ask(node, "POST", "/plan_files?is_dry_run", "steps:\n- nmae: a\n", yaml).content)
    assert refused["detail"].startswith("plan:2: steps[0].nmae: ")
    assert json.loads(ask(node, "POST", "/definitions?name=web", GREET, yaml).content)["definition"]["version"] == 1


def test_the_node_reads_only_the_files_that_it_is_sent(node, tmp_path):
    child = tmp_path / "child.yaml"
    child.write_text("steps: [{name: a}]\nresult: \"'from disk'\"\n")
    parent = "steps: [{name: c, plan: child.yaml}]\nresult: steps.c.json\n"
    for text in (parent, parent.replace("child.yaml", str(child))):
        with pytest.raises(InvalidArgumentError, match=r"parent\.yaml:1: steps\[0\]\.plan: .*includes"):
            node.client.submit_plan_file(tmp_path / "parent.yaml", text=text)
    sent = {str(child): "steps: [{name: a}]\nresult: \"'sent'\"\n"}
    assert node.client.submit_plan_file(tmp_path / "parent.yaml", text=parent, includes=sent).result(30) == "sent"
    assert (
        node.client.submit_plan_file(tmp_path / "parent.yaml", text=parent, includes=[child]).result(30) == "from disk"
    )


NESTED = "".join(f"x-{n + 1}: &a{n + 1} [{', '.join([f'*a{n}'] * 10)}]\n" for n in range(9))
MANY_STEPS = "steps:\n" + "".join(f"- {{name: s{n}, run: x}}\n" for n in range(1000))


@pytest.mark.parametrize(
    "text",
    [
        pytest.param("x-0: &a0 x\n" + NESTED + "steps: [{name: a, type: t, payload: *a9}]", id="aliases"),
        pytest.param("defaults: {env: {A: " + "x" * 100_000 + "}}\n" + MANY_STEPS, id="defaults"),
        pytest.param("x-0: &d {defaults: {env: {A: " + "x" * 100_000 + "}}}\n<<: *d\n" + MANY_STEPS, id="merged"),
    ],
)
def test_a_small_file_that_expands_beyond_the_limit_is_refused(node, text):
    with pytest.raises(InvalidArgumentError, match="too large for the node to read"):
        node.client.check_plan_file("big.yaml", text=text)


def test_a_file_larger_than_a_message_is_refused(node):
    with pytest.raises(InvalidArgumentError, match="bytes"):
        node.client.check_plan_file("big.yaml", text=GREET + "#" * (3 << 20))


def test_more_files_than_reading_threads_take_turns(node):
    def greet(number):
        return node.client.submit_plan_file("g.yaml", {"who": str(number)}, text=GREET).result(60)

    with ThreadPoolExecutor(12) as threads:
        assert list(threads.map(greet, range(12))) == [f"hello {number}" for number in range(12)]
