"""The descriptions, bounds, required fields and examples of the OpenAPI document, checked against a node."""

import itertools
import json
from contextlib import closing
from urllib.parse import urlencode

import pytest
from api_document import API, Connection
from journal_session import Session, entry_key
from jsonschema import Draft202012Validator
from webhook_receiver import Receiver

from hive_orchestration.testing import Server

FORMAT_RANGES = {
    "int32": (-(2**31), 2**31 - 1),
    "uint32": (0, 2**32 - 1),
    "int64": (None, None),
    "uint64": (0, None),
}
# The nth item of a list or map, unless it is a distinct name.
ITEMS = {
    "limits": lambda n: {"name": f"l{n}"},
    "outputs": lambda n: {"name": f"o{n}", "path": f"o{n}"},
    "resource_variants": lambda n: {"resources": {"cpus": str(n + 1)}},
    "resources": lambda _: "1",
    "parameters": lambda n: {"name": f"p{n}"},
    "columns": lambda n: {"name": f"c{n}"},
    "vary": lambda _: "HIVE_STEP",
    "reasons": lambda _: "retry_backoff",
    "keys": lambda n: {"key": f"{n:04}"},
    "workflows": lambda n: {"type": f"n{n}"},
    "published": lambda n: {"name": f"n{n}", "value": None},
    "cron": lambda n: f"{n} 0 1 1 *",
}


@pytest.fixture
def api():
    # A Session sends no heartbeats, and must last for the whole test.
    settings = ["--set", "webhooks.allow_private_addresses=true", "--set", "workers.grace_ms=120000"]
    with Server(settings) as server, closing(Connection(server.url)) as made:
        yield made


def schemas_of(api):
    return api.description.document["components"]["schemas"]


def objects_in(value, skipped_key=None):
    if isinstance(value, dict):
        if skipped_key in value:
            return
        yield value
    if isinstance(value, (dict, list)):
        for inner in value.values() if isinstance(value, dict) else value:
            yield from objects_in(inner, skipped_key)


def request_schemas(api):
    """The schemas that a request body can contain, by name."""
    found, waiting = {}, [one.body for one in api.description.operations()]
    while waiting:
        for part in objects_in(waiting.pop(), "readOnly"):
            name = part.get("$ref", "").rpartition("/")[2]
            if name and name not in found:
                found[name] = schemas_of(api)[name]
                waiting.append(found[name])
    return found


def is_accepted(api, method, path, body=None, headers=None):
    answer = api.send(method, API + path, b"" if body is None else json.dumps(body).encode(), headers)
    assert answer.status in (200, 201, 400, 404), answer.content
    items = answer.json().get("items", [])
    return answer.status < 400 and not any("status" in item and "code" in item["status"] for item in items)


@pytest.fixture
def places(api):
    """For each schema of requests: a valid value, and a function that tells whether the node accepts a value.

    A field that needs other surroundings than the rest of its schema has an entry of its own.
    """

    def post(path, method="POST"):
        return lambda body: is_accepted(api, method, path, body)

    def inside(place, field, *, is_list=False, **more):
        valid, send = place
        return lambda value: send({**valid, **more, field: [value] if is_list else value})

    def fresh_task(value):
        return is_accepted(api, "PATCH", f"/tasks/{api.ask('CreateTasks', {'type': 't'})['task_id']}", value)

    def with_groups(fan_out):
        row = dict.fromkeys([*fan_out["group_by"], *fan_out.get("order_by", ())], "a")
        step = {"name": "groups", "task": {"type": "t", "fan_out": {**fan_out, "items": [row]}}}
        return post("/plans")({"document": {"steps": [step]}})

    def after_arrays(fan_out):
        names = fan_out["items_of"]
        steps = [{"name": name, "task": {"type": "t", "fan_out": {"items": [1]}}} for name in names]
        steps.append({"name": "later", "needs": names, "task": {"type": "t", "fan_out": fan_out}})
        return post("/plans")({"document": {"steps": steps}})

    worker = Session(api, "function")
    held = {"task_id": worker.begin(), "attempt": 1}
    session = f"/sessions/{worker.id}"
    task = ({"type": "t"}, post("/tasks"))
    submission = ({"document": {"steps": [{"name": "a"}]}}, post("/plans"))
    plan = ({"steps": [{"name": "a"}]}, inside(submission, "document"))
    step = (
        {"name": "a", "task": {"type": "process", "payload": {"argv": ["true"]}}},
        inside(plan, "steps", is_list=True),
    )
    parameter = ({"name": "p", "type": "list"}, inside(plan, "parameters", is_list=True))
    timed = {"name": "s", "cron": ["0 0 1 1 *"]}
    scheduling = ({"spec": {**timed, "task": {"type": "t"}}}, post("/schedules"))
    limit = ({"name": "l"}, post("/limits"))
    by_hand = ({"name": "w", "journal_level": 23}, post("/workers"))
    types = [f"n{n}" for n in range(256)]
    worker.record(entry_key("sleep", "first"), wait={"duration_ms": 0})  # only a run that has begun has a version
    file = {"name": "d.yaml", "text": "steps: [{name: a}]"}
    api.ask("DefinePlan", {"file": file})
    files = ({"file": file}, post("/plan_files"))
    reports = ({"reports": [{**held, "started": {}}]}, post(session + "/reports"))
    report = ({**held, "started": {}}, inside(reports, "reports", is_list=True))
    record = inside((held, report[1]), "record")
    message = {"unique_key": "function", "name": "go"}
    note = ({}, inside(({**held, "record": {}}, report[1]), "journal"))
    event = ({}, post("/events"))
    with closing(Receiver()) as receiver:
        yield {
            "NewTask": task,
            "TaskSpec": task,
            "RetryPolicy": ({}, inside(task, "retry")),
            "Timeouts": ({}, inside(task, "timeouts")),
            "Retention": ({}, inside(task, "retention")),
            "FanOut": ({"range_first": 1, "range_last": 2}, inside(task, "fan_out")),
            "FanOut.items_of": ({}, after_arrays),
            "FanOut.group_by": ({}, with_groups),
            "FanOut.order_by": ({"group_by": ["sample"]}, with_groups),
            "Axis": ({"name": "a", "values": [1]}, inside(({}, inside(task, "fan_out")), "axes", is_list=True)),
            "LimitUse": ({"name": "unset"}, inside(task, "limits", is_list=True)),
            "Fairness": ({"key": "k"}, inside(task, "fairness")),
            "Unique": ({"key": "k"}, inside(task, "unique")),
            "OutputSpec": ({"name": "o", "path": "o"}, inside(task, "outputs", is_list=True)),
            "TaskStatusUpdate": ({"has_progress": True, "state": "running"}, fresh_task),
            "GetTasksRequest": ({"task_ids": [held["task_id"]]}, post("/tasks/wait?wait=1ms")),
            "ListTasksRequest": ({}, lambda query: is_accepted(api, "GET", "/tasks?" + urlencode(query, doseq=True))),
            "BulkChange": ({"action": "move", "priority": 1, "filter": {"type": "none"}}, post("/bulk-changes")),
            "CreatePlanRequest": submission,
            "PlanDocument": plan,
            "PlanStepSpec": step,
            "PlanParameter": parameter,
            "ParameterColumn": ({"name": "c"}, inside(parameter, "columns", is_list=True)),
            "CachePolicy": ({}, inside((step[0]["task"], inside(step, "task")), "cache")),
            "StepRepeat": ({"until": "true", "max_rounds": 1}, inside(step, "repeat")),
            "StepWait": ({"is_approval": True}, inside(step, "wait", task={})),
            "ExitRule": ({"exit_code": 3, "action": "skip"}, inside(step, "on_exit", is_list=True)),
            "DefinePlanRequest": ({"file": file}, post("/definitions")),
            "PlanFile": (file, inside(files, "file")),
            "SetScheduleRequest": scheduling,
            "ScheduleSpec": (scheduling[0]["spec"], inside(scheduling, "spec")),
            "DefinitionCall": ({"name": "d"}, inside((timed, inside(scheduling, "spec")), "definition")),
            "Limit": limit,
            "Rate": ({"count": 1, "per_ms": 1}, inside(limit, "rate")),
            "KeyLimit": ({}, inside(limit, "keys", is_list=True)),
            "Queue": ({"name": "q"}, post("/queues")),
            "CreateHoldRequest": ({"name": "type:none"}, post("/holds")),
            "WorkerSpec": by_hand,
            "WorkflowType": ({"type": "t"}, inside(by_hand, "workflows", is_list=True)),
            "DrainVersionRequest": (
                {"version": "v1"},
                lambda body: "version" in body and post(f"/worker-versions/{body['version']}/drain")({}),
            ),
            "MoveTasksRequest": ({}, post(f"/tasks/{held['task_id']}/move")),
            "OpenSessionRequest": (
                {"name": "s", "task_types": types, "queues": ["none"], "journal_level": 23},
                post("/sessions"),
            ),
            "ClaimRequest": ({}, post(session + "/claim?wait=1ms")),
            "SessionReports": reports,
            "TaskReport": report,
            "JournalRecord": (
                {"key": entry_key("step", "work"), "step": {"outcome": "completed"}},
                inside((held, report[1]), "record"),
            ),
            "JournalKey": (
                {"kind": "sleep", "name": "nap", "count": 1},
                inside(({"wait": {"duration_ms": 1}}, inside((held, report[1]), "record")), "key"),
            ),
            "Deliver": (message, inside(({"key": entry_key("step", "send")}, record), "deliver")),
            "Deliver.timeout_ms": (message, inside(({"key": entry_key("ask", "go")}, record), "deliver")),
            "JournalNote": note,
            "PublishedValue": ({"name": "n", "value": 1}, inside(note, "published", is_list=True)),
            "StreamEmit": ({"step": entry_key("step", "emitting"), "values": [1]}, inside((held, report[1]), "emit")),
            "SignalByKeyRequest": ({"unique_key": "function", "name": "go"}, post("/signals")),
            "Webhook": ({"name": "w", "url": receiver.url, "filter": {"names": ["none.*"]}}, post("/webhooks")),
            "CreateTokenRequest": ({"role": "reader"}, post("/tokens")),
            "CreateTaskTokenRequest": ({}, post(f"/tasks/{held['task_id']}/tokens")),
            "TaskEvent": ({"name": "demo.happened"}, inside(event, "task")),
            "WorkflowEvent": ({"name": "demo.happened"}, inside(event, "workflow")),
            "WantedPiece": ({"hash": "0" * 64, "bytes": 1}, inside(({}, post("/pieces")), "pieces", is_list=True)),
        }


def edges(schema):
    """Pairs of a size or number at a bound, and the first one beyond it. A format's own range is left out."""
    least, most = FORMAT_RANGES.get(schema.get("format"), (None, None))
    for key, bound in {**schema, **schema.get("x-bounds-in-requests", {})}.items():
        if key in ("minimum", "minLength") and bound != least:
            yield bound, bound - 1
        elif key in ("maximum", "maxLength", "maxItems", "maxProperties") and bound != most:
            yield bound, bound + 1


def sized(name, schema, size):
    item = ITEMS.get(name, "n{}".format)
    if schema["type"] == "array":
        return [item(n) for n in range(size)]
    if schema["type"] == "object":
        return {f"k{n}": item(n) for n in range(size)}
    if name == "name_by":
        return "${{ item".ljust(size - 2) + "}}"
    return "x" * size if schema["type"] == "string" else size


def test_everything_has_a_description(api):
    missing = []
    for name, schema in schemas_of(api).items():
        parts = {name: schema, **{f"{name}.{field}": one for field, one in schema.get("properties", {}).items()}}
        missing += [place for place, one in parts.items() if not one.get("description", "").partition("\n")[0]]
        missing += [
            f"{name}: {word}"
            for word, text in zip(schema.get("enum", []), schema.get("x-enum-descriptions", []), strict=False)
            if not text
        ]
    for operation in api.description.operations():
        missing += [f"{operation.name}: {one['name']}" for one in operation.parameters if not one["description"]]
    assert not missing, "add comments in proto/"


def test_every_integer_has_a_format_and_bookkeeping_is_marked(api):
    integers = [one for one in objects_in(api.description.document) if one.get("type") == "integer"]
    assert {one.get("format") for one in integers} == set(FORMAT_RANGES)
    plan = schemas_of(api)["PlanSpec"]
    assert plan["properties"]["content_hash"]["x-internal"]
    assert plan["properties"]["content_hash"]["format"] == "uint64"
    assert "content_hash" not in plan["required"]
    assert schemas_of(api)["TaskSpec"]["properties"]["made_for"]["readOnly"]


@pytest.mark.long
def test_the_node_refuses_a_request_without_a_required_field(api, places):
    api.ask("CreateTasks", {"type": "t", "unique": {"key": "function"}})
    wrong = []
    for name, schema in request_schemas(api).items():
        for field in schema.get("required", []):
            valid, accepts = places[name]
            without = {key: value for key, value in valid.items() if key != field}
            if accepts(without) or not accepts(valid):
                wrong.append(f"{name}.{field}")
    assert not wrong


@pytest.mark.long
def test_the_node_accepts_a_field_at_its_bound_and_refuses_it_beyond(api, places):
    wrong = []
    for name, schema in request_schemas(api).items():
        for field, one in schema.get("properties", {}).items():
            for at, beyond in edges(one):
                valid, accepts = places.get(f"{name}.{field}") or places[name]
                if [accepts({**valid, field: sized(field, one, size)}) for size in (at, beyond)] != [True, False]:
                    wrong.append(f"{name}.{field} at {at}")
    assert not wrong


@pytest.mark.long
def test_the_node_accepts_a_parameter_at_its_bound_and_refuses_it_beyond(api):
    api.ask("SetSchedule", {"spec": {"name": "s", "every_ms": 10**9, "task": {"type": "t"}}})
    worker = Session(api, "function")
    known = {"name": "s", "task_id": worker.begin(), "session_id": worker.id}
    bodies = {"ReportOverHttp": {"reports": [{**worker.held, "started": {}}]}}
    for key, request in itertools.product(("x", "x" * 128), repeat=2):
        signal = {"unique_key": key, "name": "say", "is_request": True, "idempotency_key": request}
        api.ask("SignalByKey", {**signal, "start": {"type": "keyed"}})
    needed = {"GetReply": {"unique_key": "x", "idempotency_key": "x"}, "GetPublishedByKey": {"unique_key": "x"}}
    wrong = []
    for operation in api.description.operations():
        query = needed.get(operation.name, {})
        for one in (one for one in operation.parameters if one["in"] != "header"):
            for at, beyond in edges(one["schema"]):
                path, body = operation.path.format(**known), bodies.get(operation.name)
                values = [sized(one["name"], one["schema"], size) for size in (at, beyond)]
                targets = [f"{path}?{urlencode({**query, one['name']: value}, doseq=True)}" for value in values]
                if [is_accepted(api, operation.method, target, body) for target in targets] != [True, False]:
                    wrong.append(f"{operation.name}: {one['name']} at {at}")
    assert not wrong


def test_the_node_accepts_a_header_at_its_bound_and_refuses_it_beyond(api):
    headers = [
        one for operation in api.description.operations() for one in operation.parameters if one["in"] == "header"
    ]
    bounds = {(one["name"], at, beyond) for one in headers for at, beyond in edges(one["schema"])}
    assert {name for name, _, _ in bounds} == {"Hive-Call-Id"}
    for name, *sizes in bounds:
        assert [is_accepted(api, "POST", "/queues/q/pause", {}, {name: "x" * size}) for size in sizes] == [True, False]


def test_every_example_matches_its_schema_and_is_accepted(api):
    path = {"task_id": api.ask("CreateTasks", {"type": "t"})["task_id"], "name": "greet"}
    api.ask("DefinePlan", schemas_of(api)["DefinePlanRequest"]["examples"][0])
    untried = {name for name, schema in schemas_of(api).items() if "examples" in schema}
    assert "NewTask" in untried
    # Cancel last, because the other examples need a waiting task.
    for operation in sorted(api.description.operations(), key=lambda one: one.name == "CancelTasks"):
        for body in operation.body.get("anyOf", [operation.body]) if operation.body else []:
            name = body["$ref"].rpartition("/")[2]
            for example in schemas_of(api)[name].get("examples", []):
                Draft202012Validator({**body, "components": api.description.document["components"]}).validate(example)
                assert is_accepted(api, operation.method, operation.path.format(**path), example), name
                untried.discard(name)
    assert not untried


def test_a_64_bit_integer_may_be_a_string(api):
    spec = {"type": "t", "delay_ms": "60000", "fan_out": {"range_first": str(-(2**63)), "range_last": str(1 - 2**63)}}
    stored = api.ask("GetTasks", task_id=api.ask("CreateTasks", spec)["task_id"])["spec"]
    assert (stored["delay_ms"], stored["fan_out"]["range_first"]) == (60_000, -(2**63))
    schedule = {"name": "s", "every_ms": "3600000", "task": {"type": "t"}, "max_firings": str(2**64 - 1)}
    assert api.ask("SetSchedule", {"spec": schedule})["schedule"]["spec"]["max_firings"] == 2**64 - 1
    api.ask("OpenSession", {"name": "w", "incarnation": str(2**64 - 1)})
    api.ask("ListBulkChanges", older_than=2**64 - 1)


def test_a_string_that_is_no_64_bit_integer_is_refused(api):
    for text in ("", " 1", "1 ", "+1", "1.0", "1e3", "0x10", "-1", str(2**64)):
        spec = {"name": "s", "every_ms": 1_000, "task": {"type": "t"}, "max_firings": text}
        assert api.ask("SetSchedule", {"spec": spec}, status=400)["detail"].count("must be an integer") == 1
        assert api.ask("OpenSession", {"name": "w", "incarnation": text}, status=400)["field"] == "incarnation"
    assert api.ask("CreateTasks", {"type": "t", "priority": "1"}, status=400)["field"] == "priority"


def test_sparse_responses_have_their_required_fields(api):
    """Connection.ask checks each response. Dry runs and replays leave out the most."""
    api.ask("SetSchedule", {"spec": {"name": "s", "every_ms": 1_000, "task": {"type": "t"}}, "is_dry_run": True})
    api.ask("DefinePlan", {"name": "d", "document": {"steps": [{"name": "a"}]}, "is_dry_run": True})
    api.ask("StartBulkChange", {"action": "cancel", "filter": {"type": "none"}, "is_dry_run": True})
    for spec in ({"idempotency_key": "k"}, {"unique": {"key": "k"}}):
        first, second = (api.ask("CreateTasks", {"type": "t", **spec}) for _ in range(2))
        assert second == {**first, "is_replay": True}
    worker = Session(api, "function")
    task = worker.begin()
    worker.report(log={"data": "no stream"})
    worker.report(failed={})
    assert api.ask("GetTaskLogs", task_id=task, headers={"Accept": "application/json"})["chunks"]
    assert api.ask("ListTasks", with_error_groups="true")["error_groups"]
    api.ask(
        "GetLimit",
        name=api.ask("SetLimit", {"name": "l", "keys": [{"key": "k"}]})["limit"]["name"],
        key="k",
        has_key="true",
    )
    items = api.ask("WaitForTasks", {"task_ids": [task, "task-0000000000zzz"]})["items"]
    assert [("task" in item, "status" in item) for item in items] == [(True, False), (False, True)]


def test_every_output_in_a_response_has_the_path_that_clients_of_release_1_1_require(api):
    def stored(output):
        gate = {"name": "gate", "wait": {"is_approval": True}}
        step = {"name": "make", "needs": ["gate"], "task": {"type": "make", "outputs": [output]}}
        api.ask("CreatePlan", {"document": {"steps": [gate, {**step, "has_templates": True}]}})
        return [one for task in api.ask("ListTasks", type="make")["tasks"] for one in task["spec"]["outputs"]]

    (output,) = stored({"name": "o", "path_template": "${{ 1 + 1 }}.txt"})
    assert output["path"] == ""
    assert stored(output) == [output, output]
    assert "path" in schemas_of(api)["OutputSpec"]["x-required-in-responses"]
