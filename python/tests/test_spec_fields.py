"""Every field of the task spec can be set from Python, over HTTP, with hivectl and in a plan file.

The C++ client takes the TaskSpec message itself. hivectl hands its spec to that client, so its cases cover C++ too.
"""

import json
import os
import re
import subprocess
from pathlib import Path

import pytest

from hive_orchestration.messages.exchange import change, get
from hive_orchestration.testing import find_program

PROTO = Path(__file__).parents[2] / "proto/hive/v1/task.proto"
TRACE_ID = "0af7651916cd43dd8448eb211c80319c"
TRACE = f"00-{TRACE_ID}-b7ad6b7169203331-01"
TIME = "2100-01-02T03:04:05.000Z"

SET_BY_THE_NODE = ("plan_id", "step_index", "made_for", "required_worker_id", "preferred_worker_id")
SET_BY_THE_NODE += ("retry.has_default_attempts", "checked_inputs")
# These only keep how a plan file spelled its numbers, such as 007.
SPELLINGS = ("fan_out.range_digits", "fan_out.number_spellings")
# These need stored files, or a plan: see test_files.py, test_file_values.py and test_step_cache.py.
OF_FILES = ("files.", "input_files.", "outputs.", "cache.")
# Only a call of a task function sets these: see test_type_modules.py and test_app_requests.py.
OF_FUNCTIONS = ("type_module", "unique.is_type_checked", "unique.keeps_signals", "retry.fallback_attempts")
OF_FUNCTIONS += ("unique.is_serial",)
OF_FUNCTIONS += ("context_labels", "keeps_merged_key")
# These need an earlier step, or follow from other fields: see pipelines/test_python_pipelines.py.
OF_PIPELINES = ("fan_out.items_of", "fan_out.group_by", "fan_out.order_by", "worker_features")
# A step shares these with its plan.
OF_THE_PLAN = ("idempotency_key", "unique", "retention")

# Some fields exclude each other, so there are several tasks. Each is given as the HTTP API's spec, which is also what
# the node must return, as Python keywords, as hivectl options and as a step of a plan file.
CASES = {
    "task": (
        {
            "title": "Title",
            "description": "Description",
            "payload": "a,b",
            "content_type": "text/csv",
            "priority": 7,
            "required_capabilities": ["gpu"],
            "labels": {"team": "web"},
            "worker_selector": {"zone": "a"},
            "stage": "new",
            "annotations": {"owner": "ada"},
            "not_before_at": TIME,
            "delay_ms": 9000,
            "retry": {
                "max_attempts": 5,
                "backoff_initial_ms": 250,
                "backoff_multiplier_permille": 1500,
                "backoff_max_ms": 30_000,
                "jitter_permille": 200,
            },
            "timeouts": {"queue_ms": 61_000, "run_ms": 62_000, "total_ms": 63_000},
            "queue": "slow",
            "limits": [{"name": "api", "key": "acme", "units": 2}],
            "fairness": {"key": "acme", "weight": 3},
            "idempotency_key": "once",
            "unique": {"key": "one", "lasting": "always", "for_ms": 64_000, "on_conflict": "reject"},
            "trace_parent": TRACE,
            "trace_state": "vendor=1",
        },
        {
            "title": "Title",
            "description": "Description",
            "payload": "a,b",
            "content_type": "text/csv",
            "priority": 7,
            "required_capabilities": ["gpu"],
            "labels": {"team": "web"},
            "worker_selector": {"zone": "a"},
            "stage": "new",
            "annotations": {"owner": "ada"},
            "start_at": TIME,
            "delay": 9,
            "max_attempts": 5,
            "backoff": 0.25,
            "backoff_multiplier": 1.5,
            "backoff_max": 30,
            "backoff_jitter": 0.2,
            "queue_timeout": 61,
            "run_timeout": 62,
            "total_timeout": 63,
            "queue": "slow",
            "limits": ["api:acme=2"],
            "fair_key": "acme",
            "fair_weight": 3,
            "idempotency_key": "once",
            "unique": {"key": "one", "lasting": "always", "for_ms": 64_000, "on_conflict": "reject"},
            "trace_parent": TRACE,
            "trace_state": "vendor=1",
        },
        f"""--title Title --description Description --payload a,b --content-type text/csv --priority 7 --require gpu
        --label team=web --worker-label zone=a --stage new --annotation owner=ada --start-at {TIME} --delay 9s
        --max-attempts 5 --backoff 250ms --backoff-multiplier 1.5 --backoff-max 30s --backoff-jitter 0.2
        --queue-timeout 61s --run-timeout 62s --total-timeout 63s --queue slow --limit api:acme=2 --fair-key acme=3
        --key once --unique one --unique-while always --unique-for 64s --on-conflict reject""",
        f"""title: Title, description: Description, payload: "a,b", content_type: text/csv, priority: 7,
        requires: [gpu], labels: {{team: web}}, worker_labels: {{zone: a}}, stage: new, annotations: {{owner: ada}},
        start_at: "{TIME}", delay: 9s,
        retry: {{max_attempts: 5, backoff: 250ms, multiplier: 1.5, backoff_max: 30s, jitter: 0.2}},
        timeouts: {{queue: 61s, run: 62s, total: 63s}}, queue: slow, limits: ["api:acme=2"],
        fairness: {{key: acme, weight: 3}}""",
    ),
    "retention": (
        {"retention": {"completed_ms": 60_000, "failed_ms": 120_000, "canceled_ms": 180_000}},
        {"retention": {"completed": 60, "failed": "2m", "canceled": "3m"}},
        "--keep-completed 1m --keep-failed 2m --keep-canceled 3m",
        "priority: 0",
    ),
    "resources": (
        {
            "resources": {"memory": "1GiB"},
            "resource_variants": [{"resources": {"gpus": "1"}}],
            "prefer": {"disk": "ssd"},
        },
        {"resources": {"memory": "1GiB", "variants": [{"gpus": 1}]}, "prefer": {"disk": "ssd"}},
        "--resource memory=1GiB --variant gpus=1 --prefer disk=ssd",
        "resources: {memory: 1GiB, variants: [{gpus: 1}]}, prefer: {disk: ssd}",
    ),
    "list": (
        {"fan_out": {"items": [1, 2], "max_parallel": 2, "max_failures": 1}},
        {"items": [1, 2], "max_parallel": 2, "max_failures": 1},
        "--from-json items.json --max-parallel 2 --max-failures 1",
        "foreach: [1, 2], max_parallel: 2, max_failures: 1",
    ),
    "names": (
        {"fan_out": {"axes": [{"name": "id", "values": ["a"]}], "name_by": "id"}},
        {"items": {"id": ["a"]}, "name_by": "id"},
        '--axis id=["a"] --name-by id',
        "foreach: {id: [a]}, name_by: id",
    ),
    "range": (
        {"fan_out": {"range_first": 3, "range_last": 5, "max_failures_percent": 50}},
        {"items": range(3, 6), "max_failures": "50%"},
        "--array 3-5 --max-failures 50%",
        'array: 3-5, max_failures: "50%"',
    ),
    "matrix": (
        {"fan_out": {"axes": [{"name": "n", "values": [1, 2]}], "exclude": [{"n": 1}], "include": [{"n": 3}]}},
        {"items": {"n": [1, 2]}, "exclude": {"n": 1}, "include": {"n": 3}},
        '--axis n=[1,2] --exclude [{"n":1}] --include [{"n":3}]',
        "foreach: {n: [1, 2]}, exclude: {n: 1}, include: {n: 3}",
    ),
}


def fields_of(message, proto):
    """The fields of a message under their names in JSON, those of inner messages as `outer.inner`."""
    body = re.search(rf"^( *)message {message} {{(.*?)^\1}}", proto, re.MULTILINE | re.DOTALL)
    if body is None or message == "Label":
        return []
    own = re.sub(r"(message|enum) \w+ {.*?}", "", body[2], flags=re.DOTALL)
    fields = []
    for kind, name in re.findall(r"(\w+) (\w+) = \d+", own):
        fields += [f"{name}.{inner}" for inner in fields_of(kind, proto)] or [name.replace("_unix_ms", "_at")]
    return fields


def flattened(value, prefix=""):
    """The values of a spec by the same names."""
    if isinstance(value, list) and value and prefix in ("limits.", "fan_out.axes."):
        return flattened(value[0], prefix)
    if isinstance(value, dict) and prefix not in (
        "labels.",
        "worker_selector.",
        "annotations.",
        "resources.",
        "prefer.",
    ):
        return {path: one for name in value for path, one in flattened(value[name], f"{prefix}{name}.").items()}
    return {prefix[:-1]: value}


def test_the_cases_have_every_field_of_the_schema():
    fields = fields_of("TaskSpec", re.sub(r"//.*", "", PROTO.read_text()))
    left_out = SET_BY_THE_NODE + SPELLINGS + OF_FILES + OF_FUNCTIONS + OF_PIPELINES
    settable = {field for field in fields if not field.startswith(left_out)}
    assert {"type", *(field for case in CASES.values() for field in flattened(case[0]))} == settable


def hivectl(server, *arguments):
    port = json.loads((server.folder / "data/ports.json").read_text())["clients"]
    program = Path(find_program()).with_name("hivectl")
    command = [program, *arguments, "--endpoint", f"127.0.0.1:{port}", "-o", "json"]
    environment = {"PATH": os.environ["PATH"], "TRACEPARENT": TRACE, "TRACESTATE": "vendor=1"}
    (server.folder / "items.json").write_text("[1, 2]")
    return json.loads(subprocess.check_output(command, cwd=server.folder, env=environment, timeout=60))


def create(server, how, case):
    spec, keywords, options, step = case
    if how == "http":
        return server.client.ask(change("POST", "/tasks", {"type": "a", **spec}), lambda answer: answer["task_id"])
    if how == "python":
        return server.client.create_task("a", **keywords)
    if how == "hivectl":
        return hivectl(server, "task", "create", "--type", "a", *options.split())["task_id"]
    (server.folder / "plan.yaml").write_text(f"steps: [{{name: a, type: a, {step}}}]")
    return hivectl(server, "plan", "submit", "plan.yaml")["first_step_task_id"]


@pytest.mark.parametrize("how", ["http", "python", "hivectl", "plan file"])
def test_every_field_reaches_the_node(how, hive_server):
    hive_server.client.set_limit("api", max_running=5)
    for case in CASES.values():
        task = hive_server.client.ask(get(f"/tasks/{create(hive_server, how, case)}"), dict)
        stored = flattened({**task["spec"], **{name: task["status"].get(name) for name in ("stage", "annotations")}})
        expected = flattened({"type": "a", **case[0]})
        if how == "plan file":
            expected = {field: value for field, value in expected.items() if not field.startswith(OF_THE_PLAN)}
        if expected.pop("trace_parent", None):  # A step has a span of its own in the trace.
            assert TRACE_ID in stored["trace_parent"]
        assert {field: stored.get(field) for field in expected} == expected
