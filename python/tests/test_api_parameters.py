"""Every query and header parameter in the OpenAPI document has an effect. A new parameter needs a case here."""

import re
from contextlib import closing

import pytest
from api_document import API, Connection
from api_files import CONTENT, PIECE, do_files
from api_messages import do_messages
from journal_session import Session, entry_key
from late_copy_scenarios import SCENARIOS
from raw_http import event_stream, port_of
from waiting_for import eventually
from webhook_receiver import Receiver

from hive_orchestration.testing import Server

PAST = "2020-01-01T00:00:00Z"
FUTURE = "2100-01-01T00:00:00Z"
BOUNDS = {"created_after": FUTURE, "created_before": PAST, "finished_after": FUTURE, "finished_before": PAST}
STALE = {"If-Match": '"0123456789abcdef-1"'}


class Trial:
    """Makes requests with and without a parameter, and remembers which parameters had an effect."""

    def __init__(self, server, api):
        self.server = server
        self.ask = api.ask
        self.send = api.send
        self.proven = set()

    def changes(self, operation, view, **fields):
        """Returns a function that gives the view of the response with one more parameter, which must differ."""
        plain = view(self.ask(operation, **fields))

        def with_parameter(**parameter):
            seen = view(self.ask(operation, **fields, **parameter))
            assert seen != plain, f"{operation} ignores {parameter}"
            self.prove(operation, *parameter)
            return seen

        return with_parameter

    def prove(self, operation, *names):
        self.proven |= {(operation, name) for name in names}

    def task(self, **spec):
        return self.ask("CreateTasks", {"type": "t", **spec})["task_id"]

    def plan(self, name, *steps):
        document = {"name": name, "steps": [{"task": {"type": "step"}, **step} for step in steps]}
        return self.ask("CreatePlan", {"document": document})["plan_id"]

    def finish(self, task, state="completed", **more):
        self.ask("UpdateTaskStatuses", {"state": "running"}, task_id=task)
        self.ask("UpdateTaskStatuses", {"state": state, **more}, task_id=task)

    def claim(self, task_type, count, **worker):
        """Opens a session, and returns it with the worker's id and the attempts that it has claimed."""
        opened = self.ask("OpenSession", {"name": task_type, "slots": count, "task_types": [task_type], **worker})
        held = []
        while len(held) < count:
            tasks = self.ask("ClaimTasks", {}, session_id=opened["session_id"], wait="10s")["tasks"]
            held += [{"task_id": one["task_id"], "attempt": one["attempt"]} for one in tasks]
        return opened["session_id"], opened["worker"]["id"], held


def column(name, *path):
    """A view of a list response: one value of each item."""

    def value_of(item):
        for key in path:
            item = item[key]
        return item

    return lambda answer: [value_of(item) for item in answer[name]]


def try_task_lists(trial):
    first = trial.task(
        type="a", title="One", labels={"k": "v"}, queue="night", stage="s", annotations={"a": "b"}, payload=1
    )
    failed = trial.task(retry={"max_attempts": 1})
    trial.finish(failed, "failed", message="broken")
    plan = trial.plan("listed", {"name": "a"})
    array = trial.task(type="item", fan_out={"items": [1]})
    _, worker, (item,) = trial.claim("item", 1)
    listed = trial.changes("ListTasks", column("tasks", "id"))
    assert listed(type="a") == listed(label="k=v") == listed(queue="night") == listed(title_contains="one") == [first]
    assert listed(label_contains="V") == listed(label_contains="v", label="k=v") == [first]
    assert listed(label_contains="k") == []
    assert listed(stage="s") == listed(annotation="a=b") == [first]
    assert listed(states="failed") == [failed]
    assert listed(plan_id=plan) == [trial.ask("GetPlanStatus", plan_id=plan, with_steps="true")["steps"][0]["task_id"]]
    assert listed(array_id=array) == listed(worker_id=worker) == [item["task_id"]]
    assert listed(limit=1) == [first]
    assert listed(page_token=trial.ask("ListTasks", limit=1)["next_page_token"])[0] == failed
    assert listed(newest_first="true")[-1] == first
    assert [listed(**{name: time}) for name, time in BOUNDS.items()] == [[]] * 4
    counts = trial.changes("ListTasks", lambda answer: answer.get("counts"), type="a")
    assert counts(with_counts="true")["total"] == 1
    (group,) = trial.changes("ListTasks", column("error_groups", "id"))(with_error_groups="true")
    assert listed(error_group=group) == [failed]


def try_one_task(trial):
    task = trial.task(payload=1)
    trial.finish(task, result=234)
    shown = trial.changes("GetTasks", lambda one: ("payload" in one["spec"], "result" in one), task_id=task)
    assert shown(with_payload="false") == (False, True)
    assert shown(with_result="false") == (True, False)
    newest = trial.changes(
        "ListTasks",
        lambda page: [("payload" in one["spec"], "result" in one) for one in page["tasks"]],
        newest_first="true",
        limit=1,
    )
    assert (newest(with_payload="true"), newest(with_result="true")) == ([(True, False)], [(False, True)])
    assert trial.ask("GetResult", task_id=task, headers={"Range": "bytes=1-1"}, status=206) == b"3"
    trial.ask("GetPayload", task_id=task, headers={"Range": "bytes=1-1"}, status=416)
    trial.prove("GetResult", "Range")
    trial.prove("GetPayload", "Range")

    array = trial.task(type="part", fan_out={"items": [1, 2]}, retry={"max_attempts": 1})
    session, _, (good, bad) = trial.claim("part", 2)
    logs = [{**good, "log": {"stream": "stdout", "data": "abcdef"}}, {**good, "completed": {}}]
    trial.ask("ReportOverHttp", {"reports": [*logs, {**bad, "failed": {}}]}, session_id=session)
    states = trial.changes("GetTasks", lambda one: one.get("item_states"), task_id=array, wait="10s")
    assert sorted(states(with_item_states="true")) == ["6", "7"]
    (waited,) = trial.ask("WaitForTasks", {"task_ids": [array], "with_item_states": True})["items"]
    assert sorted(waited["task"]["item_states"]) == ["6", "7"]
    log = trial.changes("GetTaskLogs", bytes, task_id=good["task_id"])
    assert (log(offset=4), log(limit_bytes=2)) == (b"ef", b"ab")


def try_plans(trial):
    steps = [{"name": "a", "task": {"type": "input", "fan_out": {"items": [1, 2]}}}, {"name": "b"}]
    plan = trial.plan("newest", *steps, {"name": "c", "needs": ["a", "b"]})
    session, _, items = trial.claim("input", 2)
    trial.ask("ReportOverHttp", {"reports": [{**one, "completed": {}} for one in items]}, session_id=session)
    _, second, last = column("steps", "task_id")(trial.ask("GetPlanStatus", plan_id=plan, with_steps="true"))
    trial.finish(second)
    inputs = trial.changes("GetStepInputs", column("inputs", "step_name"), task_id=last)
    assert (inputs(first=1), inputs(limit=1)) == (["b"], ["a"])
    items_shown = trial.changes(
        "GetStepInputs", lambda answer: re.findall(r"item\W+(\d)", str(answer["inputs"])), task_id=last
    )
    assert items_shown(first_item=1) == ["2"]
    # The node waits for an attempt that it does not know, by default for a minute.
    assert trial.send("GET", f"{API}/tasks/{last}/inputs?attempt=9&timeout=100ms").status in (503, 504)
    trial.prove("GetStepInputs", "attempt")
    assert trial.changes("ExplainTask", lambda answer: answer["state"], task_id=plan)(step="b") == "completed"

    names = column("steps", "name")
    assert trial.changes("GetPlanStatus", names, plan_id=plan)(with_steps="true") == ["a", "b", "c"]
    page = trial.changes("GetPlanStatus", names, plan_id=plan, with_steps="true")
    assert (page(steps_offset=2), page(steps_limit=1)) == (["c"], ["a"])
    columns = trial.changes("GetPlanStatus", lambda answer: answer.get("columns"), plan_id=plan)
    assert columns(with_columns="true")["states"] == "663"
    graph = trial.changes("GetPlanStatus", lambda answer: answer["columns"]["names"], plan_id=plan, with_columns="true")
    assert graph(with_graph="true") == ["a", "b", "c"]
    arrays = trial.changes(
        "GetPlanStatus", lambda answer: answer["columns"]["arrays"], plan_id=plan, with_columns="true"
    )
    assert [array["indices"] for array in arrays(with_items="true")] == [[0, 1]]
    work = trial.changes("GetPlanStatus", lambda answer: answer.get("work"), plan_id=plan)
    assert [(one["step_name"], one["ran"]) for one in work(with_work="true")] == [("a", 2), ("b", 1)]

    trial.ask("ControlPlan", {}, plan_id=plan, action="pause")
    plans = trial.changes("ListPlans", column("plans", "spec", "name"))
    assert plans(limit=1) == plans(states="paused") == plans(name_contains="new") == ["newest"]
    assert plans(before_id=plan) == ["listed"]
    assert plans(oldest_first="true") == ["listed", "newest"]
    assert [plans(**{name: time}) for name, time in BOUNDS.items()] == [[]] * 4


def try_large_arguments(trial):
    arguments = {"large": "x" * 70_000, "small": "y"}
    document = {
        "name": "large",
        "parameters": [{"name": name} for name in arguments],
        "arguments": arguments,
        "steps": [{"name": "a", "task": {}}],
    }
    plan = trial.ask("CreatePlan", {"document": document})["plan_id"]

    def view(answer):
        return answer["plan"]["spec"]["arguments"], [one["name"] for one in answer.get("parameters", [])]

    assert view(trial.ask("GetPlanStatus", plan_id=plan)) == ({"small": "y"}, [])
    assert trial.changes("GetPlanStatus", view, plan_id=plan)(with_parameters="true") == (arguments, ["large", "small"])


def try_folder_parts(trial):
    """Two outputs that together exceed the paths of one tree. do_files() has stored their piece."""
    entries = [{"path": str(number), "bytes": len(CONTENT), "pieces": [PIECE]} for number in range(5001)]
    output = {"name": "out", "file": trial.ask("AddTree", {"entries": entries})["file"]}
    array = {"type": "parts", "fan_out": {"items": [1, 2]}, "outputs": [{"name": "out", "path": "out"}]}
    join = {"type": "parts", "input_files": [{"path": "all", "source": "${{ steps.each.files.out }}"}]}
    steps = [{"name": "each", "task": array}, {"name": "join", "needs": ["each"], "task": join, "has_templates": True}]
    trial.plan("parts", *steps)
    session, _, items = trial.claim("parts", 2, supports_files=True, features=["folder_parts"])
    reports = [{**item, "completed": {"files": [output]}} for item in items]
    trial.ask("ReportOverHttp", {"reports": reports}, session_id=session)
    (held,) = trial.ask("ClaimTasks", {}, session_id=session, wait="30s")["tasks"]
    tree = held["spec"]["input_files"][0]["file"]["tree"]
    for operation, fields in (("GetTree", {}), ("GetTaskTree", {"task_id": held["task_id"], "attempt": 1})):
        assert trial.ask(operation, tree=tree, status=412, **fields)["field"] == "accepts_parts"
        parts = trial.ask(operation, tree=tree, accepts_parts="true", **fields)["parts"]
        listings = [trial.ask(operation, tree=part["file"]["tree"], **fields)["entries"] for part in parts]
        assert sum(map(len, listings)) == 2 * len(entries)
        trial.prove(operation, "accepts_parts")


def try_named_lists(trial, url):
    for name in "xy":
        trial.ask("SetLimit", {"name": name, "max_running": 1})
        trial.ask("SetQueue", {"name": name})
        trial.ask("CreateHold", {"name": f"type:{name}"})
        trial.ask("SetSchedule", {"spec": {"name": name, "cron": ["0 0 29 2 *"], "task": {"type": "t"}}})
        trial.ask("SetWebhook", {"name": name, "url": url + "secret", "filter": {"names": ["my.never"]}})
        trial.task(limits=[{"name": "x", "key": name}])
        trial.ask("StartBulkChange", {"action": "cancel", "filter": {"type": name}})
    for operation, view, first, last in (
        ("ListLimits", column("limits", "limit", "name"), "x", "y"),
        ("ListQueues", column("queues", "queue", "name"), "x", "y"),
        ("ListHolds", column("holds", "name"), "type:x", "type:y"),
        ("ListSchedules", column("schedules", "spec", "name"), "x", "y"),
    ):
        names = trial.changes(operation, view)
        assert (len(names(limit=1)), names(after_name=first)) == (1, [last])
    keys = trial.changes("GetLimit", lambda answer: [one.get("key", "") for one in answer["keys"]], name="x")
    assert (keys(limit=1), keys(after_key="x"), keys(key="y")) == (["x"], ["y"], ["y"])
    assert keys(has_key="true") == [""]
    changes = trial.changes("ListBulkChanges", column("changes", "id"))
    (newest,) = changes(limit=1)
    assert newest not in changes(older_than=newest)
    assert trial.changes("GetSchedule", lambda answer: len(answer["next"]), name="x")(next_count=2) == 2
    assert trial.changes("ListWebhooks", column("webhooks", "name"))(name="y") == ["y"]
    assert "secret" not in str(trial.changes("ListWebhooks", column("webhooks", "url"))(mask_urls="true"))
    trial.ask("ReleaseHold", name="type:x", message="all clear")
    assert "all clear" in str(trial.ask("ReadEvents", names="hold.released"))
    trial.prove("ReleaseHold", "message")


def try_definitions(trial):
    for name, step in ("xa", "xb", "ya"):
        trial.ask("DefinePlan", {"name": name, "document": {"steps": [{"name": step}]}})
        trial.ask("RunDefinition", {}, name=name)
    names = trial.changes("ListDefinitions", column("definitions", "name"))
    assert (names(limit=1), names(after_name="x")) == (["x"], ["y"])
    assert trial.changes("GetDefinition", lambda answer: answer["definition"]["version"], name="x")(version=1) == 1
    runs = trial.changes("ListDefinitionRuns", column("runs", "version"), name="x")
    newest = trial.ask("ListDefinitionRuns", name="x", limit=1)["next_before_id"]
    assert (runs(limit=1), runs(version=1), runs(before_id=newest)) == ([2], [1], [1])
    steps = trial.changes("ListDefinitionRuns", lambda answer: answer["step_names"], name="x")
    assert steps(with_steps="true") == ["b", "a"]
    trial.ask("SetSchedule", {"spec": {"name": "z", "cron": ["0 0 1 1 *"], "definition": {"name": "x"}}})
    trial.ask("TriggerSchedule", {}, name="z")
    assert runs(schedule="z") == [2]
    assert trial.changes("GetSchedule", lambda answer: answer["step_names"], name="z")(with_steps="true") == ["b"]


def try_workers(trial):
    gone = trial.ask("RegisterWorker", {"name": "gone"})["worker"]["id"]
    trial.ask("DeregisterWorker", worker_id=gone, session=99, status=412)
    trial.prove("DeregisterWorker", "session")
    trial.ask("DeregisterWorker", worker_id=gone)
    trial.ask("RegisterWorker", {"name": "last"})
    workers = trial.changes("ListWorkers", column("workers", "spec", "name"))
    assert "gone" not in workers(active_only="true")
    assert len(workers(limit=1)) == 1
    assert workers(after_id=gone) == workers(name="last") == ["last"]
    closed, deregistered = trial.task(type="closed"), trial.task(type="deregistered")
    trial.ask("CloseSession", session_id=trial.claim("closed", 1)[0], blocker=closed)
    trial.ask("DeregisterWorker", worker_id=trial.claim("deregistered", 1)[1], blocker_task_id=deregistered)

    def runs_alone(task):
        return trial.ask("GetTasks", task_id=task)["status"].get("runs_alone_until_attempt")

    eventually(lambda: runs_alone(closed) and runs_alone(deregistered), "the blockers run alone")
    trial.prove("CloseSession", "blocker")
    trial.prove("DeregisterWorker", "blocker_task_id")


def try_events(trial):
    cursor = trial.ask("ReadEvents", limit=1)["last_cursor"]
    task, plan = trial.task(type="rare"), trial.plan("rare", {"name": "a"})
    worker = trial.ask("RegisterWorker", {"name": "rare", "task_types": ["none"]})["worker"]["id"]

    def names(answer):
        return [part["name"] for event in answer["events"] for part in event.values() if isinstance(part, dict)]

    assert trial.changes("ReadEvents", names)(after=cursor)[0] == "task.created"
    assert names(trial.ask("ReadEvents", headers={"Last-Event-ID": cursor})) == names(
        trial.ask("ReadEvents", after=cursor)
    )
    trial.prove("ReadEvents", "Last-Event-ID")
    events = trial.changes("ReadEvents", names, after=cursor)
    assert events(limit=1) == ["task.created"]
    assert events(names="worker.*") == events(worker_ids=worker) == ["worker.registered"]
    assert events(task_ids=task) == events(task_types="rare")
    assert "worker.registered" not in events(plan_ids=plan)
    trial.ask("PublishEvents", {"task": {"name": "my.event", "subject": "s"}})
    assert trial.changes("ReadEvents", names, after=cursor)(subjects="s") == ["my.event"]
    with event_stream(port_of(trial.server.url), "with_status=true") as stream:
        assert stream.read_through("event: status\n")
    trial.prove("ReadEvents", "with_status")
    assert trial.changes("GetStatus", lambda answer: len(answer["activity"]))(activity_periods=1) == 1
    (period,) = trial.ask("GetStatus", activity_periods=1, activity_period_ms=600_000)["activity"]
    assert period["begin_at"][15:19] == "0:00"
    trial.prove("GetStatus", "activity_period_ms")


def try_conditions(trial):
    task, plan = trial.task(), trial.plan("conditions", {"name": "a"})
    worker = trial.ask("RegisterWorker", {"name": "conditions", "task_types": ["none"]})["worker"]["id"]
    for operation, fields in {
        "GetTasks": {"task_id": task},
        "GetPlanStatus": {"plan_id": plan},
        "GetWorker": {"worker_id": worker},
    }.items():
        trial.ask(operation, headers={"If-None-Match": "*"}, status=304, **fields)
        trial.prove(operation, "If-None-Match")
    canceled = trial.task()
    trial.ask("CancelTasks", task_id=canceled)
    schedule = {"spec": {"name": "x", "every_ms": 3_600_000, "task": {"type": "t"}}}
    for operation, body, fields in (
        ("MoveTasks", {"priority": 1}, {"task_id": task}),
        ("UpdateTaskStatuses", {"state": "running"}, {"task_id": task}),
        ("CancelTasks", None, {"task_id": task}),
        ("RetryTasks", None, {"task_id": canceled}),
        ("PurgeTasks", None, {"task_id": task}),
        ("ControlPlan", None, {"plan_id": plan, "action": "pause"}),
        ("SetSchedule", schedule, {}),
        ("DrainWorker", None, {"worker_id": worker}),
        ("DeregisterWorker", None, {"worker_id": worker}),
    ):
        trial.ask(operation, body, headers=STALE, status=412, **fields)
        trial.prove(operation, "If-Match")
        if operation in ("PurgeTasks", "DeregisterWorker"):
            trial.ask(operation, expected_revision="0123456789abcdef", status=412, **fields)
            trial.prove(operation, "expected_revision")
        trial.ask(operation, body, **fields)
    plan_body = {"document": {"name": "once", "steps": [{"name": "a", "task": {}}]}}
    for operation, body in (("CreateTasks", {"type": "t"}), ("CreatePlan", plan_body)):
        replays = [trial.ask(operation, body, headers={"Idempotency-Key": "k"})["is_replay"] for _ in range(2)]
        assert replays == [False, True]
        trial.prove(operation, "Idempotency-Key")
    file = {"file": {"name": "keyed.yaml", "text": "name: keyed\nsteps: [{name: a, wait: 1ms}]\n"}}
    trial.ask("DefinePlan", file)
    done = trial.plan("done", {"name": "a", "task": {}})
    for operation, body, fields in (
        ("SubmitPlanFile", file, {}),
        ("RunDefinition", {}, {"name": "keyed"}),
        ("RerunPlan", {"all": True}, {"plan_id": done}),
    ):
        once = {"Idempotency-Key": operation}
        assert [trial.ask(operation, body, headers=once, **fields)["is_replay"] for _ in range(2)] == [False, True]
        trial.prove(operation, "Idempotency-Key")


def try_waits(trial):
    def timed_out():
        """A task that fails by itself, shortly after a request without a wait has been answered."""
        return trial.task(type="nobody", timeouts={"total_ms": 300})

    assert trial.ask("GetTasks", task_id=timed_out(), wait="30s")["status"]["state"] == "failed"
    assert trial.ask("GetTaskLogs", task_id=(task := timed_out()), follow="true") == b""
    assert trial.ask("GetTasks", task_id=task)["status"]["state"] == "failed"
    plan = trial.plan("timed", {"name": "a", "task": {}, "wait": {"duration_ms": 300}})
    assert trial.ask("GetPlanStatus", plan_id=plan, wait="30s")["plan"]["status"]["state"] == "completed"
    # These wait for 30 s and 20 s by default, long enough to see the task.
    late = trial.task(type="late", delay_ms=10_000, timeouts={"total_ms": 15_000})
    assert trial.ask("WaitForTasks", {"task_ids": [late]}, wait="1ms")["items"] == []
    session = trial.ask("OpenSession", {"name": "late", "task_types": ["late"]})["session_id"]
    assert trial.ask("ClaimTasks", {}, session_id=session, wait="1ms")["tasks"] == []
    trial.task(type="next")
    session, _, (held,) = trial.claim("next", 1)
    following = trial.task(type="next")
    answer = trial.ask("ReportOverHttp", {"reports": [{**held, "completed": {}}]}, session_id=session, claim=1)
    assert [one["task_id"] for one in answer["tasks"]] == [following]
    trial.prove("ReportOverHttp", "claim")
    trial.prove("GetTaskLogs", "follow")
    for operation in ("GetTasks", "GetPlanStatus", "WaitForTasks", "ClaimTasks"):
        trial.prove(operation, "wait")


def try_journals(trial, api):
    worker = Session(api, "function")
    task = worker.begin(unique={"key": "function"})
    for count in (1, 2, 3):
        worker.record(entry_key("step", "large", count), step={"outcome": "completed", "value": "x" * 150_000})
    worker.record(entry_key("approval", "ship"), wait={})
    child = worker.record(entry_key("call", "child"), call={"task": {"type": "child"}})["entry"]["child_task_id"]

    def numbers(answer):
        return [one["number"] for one in answer["journal"]["entries"]]

    listed = trial.changes("GetJournal", numbers, task_id=task)
    assert listed(after=2) == listed(page_token=trial.ask("GetJournal", task_id=task)["journal"]["next_page_token"])
    assert listed(without_values="true") == [1, 2, 3, 0, 0]
    assert listed(only_open="true") == [0, 0]
    assert listed(only_asked="true") == [0]
    assert trial.changes("GetJournal", numbers, task_id=task, only_asked="true")(name="other") == []
    assert trial.changes("GetJournal", numbers, task_id=task, after=2)(only_closed="true") == [3]
    worker.record(entry_key("sleep", "nap"), wait={"duration_ms": 200})
    assert numbers(trial.ask("GetJournal", task_id=task, after=3, wait_ms=1000))[0] == 4
    trial.prove("GetJournal", "wait_ms")
    tasks = trial.changes("ListTasks", column("tasks", "id"))
    assert tasks(parent_task_id=task) == [child]
    assert task in tasks(waits_for_approval="true")
    assert tasks(has_journal="true") == [task]
    worker.report(parked={"message": "a bug"})
    assert tasks(is_parked="true") == [task]
    worker.claim()
    worker.report(suspended={"awaited": [entry_key("signal", "never")]})
    once = {"Idempotency-Key": "journal"}
    replays = [trial.ask("SignalTask", {}, task_id=task, name="go", headers=once)["is_replay"] for _ in range(2)]
    assert replays == [False, True]
    assert trial.ask("SignalByKey", {"unique_key": "function", "name": "go"}, headers=once)["is_replay"]
    trial.ask("CancelTasks", {"is_immediate": True}, task_id=task)
    assert [trial.ask("RerunTask", {}, task_id=task, headers=once)["is_replay"] for _ in range(2)] == [False, True]
    for operation in ("SignalTask", "SignalByKey", "RerunTask"):
        trial.prove(operation, "Idempotency-Key")


def try_demand(trial):
    trial.task(type="sized", queue="sized", resources={"fpgas": "1"})
    trial.task(type="picky", required_capabilities=["fpga"])
    trial.task(type="picky", worker_selector={"rack": "7"})
    trial.task(type="later", delay_ms=600_000)
    for _ in range(2):
        trial.task(type="plain")
    trial.task(type="long", timeouts={"run_ms": 600_000})
    demand = trial.changes("GetDemand", lambda answer: answer)
    demand(queues="sized")
    demand(task_types="sized")
    demand(capabilities="fpga")
    demand(label="rack=7")
    demand(resource="fpgas=1")
    demand(lifetime_ms=1000)
    demand(slots=100)
    demand(due_within_ms=700_000)
    demand(with_unmatched="true")
    trial.task(type="sized", resources={"fpgas": "1"})
    trial.changes("GetDemand", lambda answer: answer, task_types="sized", resource="fpgas=2")(grants_max=2)


def try_versions(trial, api):
    worker = Session(api, "pinned", journal_level=23, version="v1")
    task = worker.begin()
    worker.report(suspended={"awaited": [entry_key("signal", "never")]})
    assert trial.changes("ListTasks", column("tasks", "id"))(version="v1") == [task]
    trial.ask("MoveTasks", {"to_version": "v2"}, task_id=task)
    trial.ask("SignalTask", {}, task_id=task, name="never")
    assert trial.changes("GetDemand", lambda answer: answer["startable"], task_types="pinned")(version="v2") == 1


def try_attempts(trial, api):
    worker = Session(api, "flaky", journal_level=23, version="v3")
    retry = {"backoff_initial_ms": 600_000, "backoff_max_ms": 600_000}
    task = worker.begin(retry=retry, idempotency_key="flaky", unique={"key": "flaky"})
    worker.report(failed={"message": "No route", "is_retryable": True})
    trial.task(type="flaky", delay_ms=600_000)
    listed = trial.changes("ListTasks", column("tasks", "id"), type="flaky")
    assert listed(reasons="retry_backoff") == listed(error_contains="no route") == listed(min_failures=1) == [task]
    assert listed(ran_on_version="v3") == listed(slowest_first="true") == [task]
    assert listed(idempotency_key="flaky") == listed(unique_key="flaky") == [task]
    groups = trial.changes("ListTasks", column("error_groups", "retrying"), type="flaky", with_error_groups="true")
    assert groups(with_retried="true") == [1]

    assert trial.changes("GetTypeStats", column("types", "type"))(type="flaky") == ["flaky"]
    begins = trial.changes("GetTypeStats", lambda answer: answer["types"][0]["previous"]["begin_at"], type="flaky")
    assert begins(period_ms=43_200_000)[15:19] == "0:00"


def try_declarations(trial):
    task = {"type": "declared"}
    trial.ask("SetSchedule", {"spec": {"name": "declared", "cron": ["0 0 29 2 *"], "task": task}})
    trial.ask("OpenSession", {"name": "declaring", "task_types": ["declared"], "labels": {"hive.schedules.0": "abc"}})
    is_declared = trial.changes("GetSchedule", lambda answer: answer.get("is_declared"), name="declared")
    assert is_declared(declaration="abc") is True


def try_timeouts(trial, api):
    """A timeout only shows when the node does not answer, so this proves that every route reads it."""
    for operation in api.description.operations():
        target = API + re.sub("{.*?}", "7", operation.path) + "?timeout=soon"
        assert api.send(operation.method, target).json()["field"] == "timeout", operation.name
        trial.prove(operation.name, "timeout")


def try_call_ids(trial):
    """test_late_copies.py shows the effect of the header on each of these operations."""
    for operation in SCENARIOS:
        trial.prove(operation, "Hive-Call-Id")


@pytest.mark.long
def test_every_documented_parameter_has_an_effect():
    settings = ["--set", "webhooks.allow_private_addresses=true", "--set", "workers.grace_ms=120000"]
    with closing(Receiver()) as receiver, Server(settings) as server, closing(Connection(server.url)) as api:
        trial = Trial(server, api)
        try_task_lists(trial)
        try_one_task(trial)
        try_plans(trial)
        try_named_lists(trial, receiver.url)
        try_definitions(trial)
        try_workers(trial)
        try_events(trial)
        try_conditions(trial)
        try_call_ids(trial)
        try_waits(trial)
        try_journals(trial, api)
        trial.proven |= do_files(api)
        trial.proven |= do_messages(api, server.url)
        try_folder_parts(trial)
        try_large_arguments(trial)
        try_demand(trial)
        try_versions(trial, api)
        try_attempts(trial, api)
        try_declarations(trial)
        try_timeouts(trial, api)
        operations = api.description.operations()
        parameters = [(one.name, each) for one in operations for each in one.parameters if each["in"] != "path"]
        documented = {(operation, each["name"]) for operation, each in parameters}
        deprecated = {(operation, each["name"]) for operation, each in parameters if each.get("deprecated")}
        assert documented - trial.proven == deprecated == {("GetWorker", "name")}
