"""For each operation that is open to scoped callers: a request about the things of one team.

A case prepares these things with that team's own tokens. The test then sends the request with a token of the same
team, or of another one."""

import json
from dataclasses import dataclass, field
from typing import Any, Callable, Dict, List, Optional, Tuple

from api_document import Answer
from journal_session import entry_key
from message_session import Events
from scope_scene import YEARLY, Caller, Json, Team, Worker, new_name, sha256, step


@dataclass
class Request:
    body: Any = None
    fields: Json = field(default_factory=dict)
    shows: str = ""
    """A text in the answer to a caller inside the scope."""
    refusal: Optional[str] = "permission_denied"
    """The code for a caller outside the scope. None: the request succeeds, and only shows nothing."""
    may_name_place: bool = False
    """The refusal says which type or queue the caller's scope lacks."""
    event_stream: str = ""
    """The path, if the request is for server-sent events."""

    def send(self, caller: Caller, operation: str) -> Answer:
        if not self.event_stream:
            return caller.send(operation, self.body, **self.fields)
        with Events(caller.node.server.url, self.event_stream, caller.headers, **self.fields) as events:
            if events.status != 200:
                return Answer(events.status, {}, events.read_through("}").encode())
            return Answer(200, {}, json.dumps(events.next()).encode())


Case = Callable[[Team], Request]
CASES: Dict[str, List[Case]] = {}


def case(*operations: str) -> Callable[[Case], Case]:
    def add(function: Case) -> Case:
        for operation in operations:
            CASES.setdefault(operation, []).append(function)
        return function

    return add


def ended_task(team: Team, outcome: str = "completed") -> str:
    worker = team.begin()
    worker.report(log={"stream": "stdout", "data": team.secret})
    worker.record_step(value=team.secret)
    worker.report(**{outcome: {"result": team.secret}})
    worker.close()
    return worker.held["task_id"]


def talking_function(team: Team) -> Tuple[str, str]:
    """A function that has replied, published and emitted. Returns its task and its unique key."""
    key = new_name("key")
    worker = team.begin(unique={"key": key})
    team.submitter.ask("SignalByKey", {"unique_key": key, "name": "ask", "is_request": True, "idempotency_key": key})
    reply = {"request": entry_key("signal", "ask"), "value": team.secret}
    worker.report(record={"key": entry_key("step", "ask.reply:1"), "reply": reply})
    worker.report(record={}, journal={"published": [{"name": "state", "value": team.secret}]})
    worker.report(emit={"step": entry_key("step", "talk"), "values": [team.secret]})
    return worker.held["task_id"], key


def waiting_plan(team: Team) -> str:
    steps = step("first", team.spec()), step("second", team.spec(), needs=["first"])
    return team.submitter.submit(*steps, step("ask", wait={"is_approval": True}), name=team.secret)


def held_file(team: Team) -> Tuple[Worker, Json]:
    file = team.submitter.upload(team.secret.encode())
    return team.begin(payload=file), file


# Tasks


@case("CreateTasks")
def one_new_task(team: Team) -> Request:
    return Request(team.spec())


@case("CreateTasks")
def a_batch_with_an_array(team: Team) -> Request:
    return Request([team.spec(fan_out={"items": [1, 2]})])


@case("GetTasks", "GetPayload", "GetJournal")
def a_running_task(team: Team) -> Request:
    worker = team.begin()
    worker.record_step(value=team.secret)
    return Request(fields={"task_id": worker.held["task_id"]}, shows=team.secret)


@case("GetTasks")
def a_wait_for_a_running_task(team: Team) -> Request:
    return Request(fields={"task_id": team.begin().held["task_id"], "wait": "10ms"}, shows=team.secret)


@case("GetResult", "GetTaskLogs", "GetTasks")
def an_ended_task(team: Team) -> Request:
    return Request(fields={"task_id": ended_task(team)}, shows=team.secret)


@case("GetTasks")
def a_wait_for_an_ended_task(team: Team) -> Request:
    return Request(fields={"task_id": ended_task(team), "wait": "10s"}, shows=team.secret)


@case("GetTaskLogs")
def a_followed_log(team: Team) -> Request:
    return Request(fields={"task_id": ended_task(team), "follow": "true", "accept": "text/plain"}, shows=team.secret)


@case("GetTaskLogs")
def a_log_as_json(team: Team) -> Request:
    return Request(fields={"task_id": ended_task(team), "accept": "application/json"}, shows=team.secret)


@case("WaitForTasks")
def a_wait_for_any_ended_task(team: Team) -> Request:
    return Request({"task_ids": [ended_task(team)], "with_result": True}, {"wait": "10s"}, shows=team.secret)


@case("WaitForTasks")
def a_wait_for_any_running_task(team: Team) -> Request:
    return Request({"task_ids": [team.begin().held["task_id"]]}, {"wait": "200ms"})


@case("ListTasks")
def a_list_of_tasks(team: Team) -> Request:
    ended_task(team, "failed")
    parts = ("newest_first", "with_payload", "with_result", "with_counts", "with_error_groups")
    return Request(fields=dict.fromkeys(parts, "true"), shows=team.secret, refusal=None)


@case("CancelTasks", "ExplainTask")
def a_queued_task(team: Team) -> Request:
    return Request(fields={"task_id": team.create()})


@case("CreateTaskToken")
def a_token_for_a_browser(team: Team) -> Request:
    return Request({}, {"task_id": team.create()}, shows="token")


@case("UpdateTaskStatuses")
def a_new_stage(team: Team) -> Request:
    return Request({"stage": "checked"}, {"task_id": team.create()})


@case("MoveTasks")
def a_new_priority(team: Team) -> Request:
    return Request({"priority": 5}, {"task_id": team.create()})


@case("RetryTasks", "PurgeTasks")
def a_failed_task(team: Team) -> Request:
    return Request(fields={"task_id": ended_task(team, "failed")})


@case("ReadEvents")
def a_page_of_events(team: Team) -> Request:
    cursor = team.admin.cursor()
    return Request(fields={"after": cursor}, shows=ended_task(team), refusal=None)


# Durable functions


@case("SignalTask")
def a_signal(team: Team) -> Request:
    return Request({"value": 1}, {"task_id": team.create(), "name": "go"})


@case("SignalTask")
def a_request_that_waits(team: Team) -> Request:
    task, key = talking_function(team)
    fields = {"task_id": task, "name": "ask", "wait": "10ms"}
    return Request({"is_request": True, "idempotency_key": key}, fields)


@case("SignalByKey")
def a_signal_by_key(team: Team) -> Request:
    return Request({"unique_key": talking_function(team)[1], "name": "go"}, refusal="already_exists")


@case("SignalByKey")
def a_repeated_request_by_key(team: Team) -> Request:
    key = talking_function(team)[1]
    body = {"unique_key": key, "name": "ask", "is_request": True, "idempotency_key": key}
    return Request(body, {"wait": "10s"}, shows=team.secret, refusal="already_exists")


@case("SignalByKey")
def a_signal_with_a_start(team: Team) -> Request:
    return Request({"unique_key": new_name("key"), "name": "go", "start": team.spec()})


@case("GetReply")
def a_reply_by_key(team: Team) -> Request:
    key = talking_function(team)[1]
    return Request(fields={"unique_key": key, "idempotency_key": key}, shows=team.secret)


@case("GetReply")
def a_reply_by_id(team: Team) -> Request:
    task, key = talking_function(team)
    team.submitter.ask("SignalTask", {"is_request": True, "idempotency_key": key + "b"}, task_id=task, name="ask")
    return Request(fields={"task_id": task, "idempotency_key": key + "b", "wait": "10ms"})


@case("GetPublished", "GetStream")
def a_function_by_id(team: Team) -> Request:
    return Request(fields={"task_id": talking_function(team)[0], "wait": "10ms"}, shows=team.secret)


@case("GetPublishedByKey", "GetStreamByKey")
def a_function_by_key(team: Team) -> Request:
    return Request(fields={"unique_key": talking_function(team)[1], "wait": "10ms"}, shows=team.secret)


@case("GetStream")
def server_sent_values_by_id(team: Team) -> Request:
    return Request(event_stream=f"/tasks/{talking_function(team)[0]}/stream", shows=team.secret)


@case("GetStreamByKey")
def server_sent_values_by_key(team: Team) -> Request:
    return Request(fields={"unique_key": talking_function(team)[1]}, event_stream="/stream", shows=team.secret)


@case("ApproveTask")
def an_open_approval(team: Team) -> Request:
    worker = team.begin()
    worker.report(record={"key": entry_key("approval", team.secret), "wait": {}})
    return Request({}, {"task_id": worker.held["task_id"]}, shows=team.secret)


@case("ResolveStep")
def a_failed_step(team: Team) -> Request:
    worker = team.begin()
    task = worker.held["task_id"]
    worker.report(record={"key": entry_key("step", team.secret), "step": {"outcome": "failed"}})
    worker.report(failed={"message": "declined"})
    return Request({"step": team.secret, "result": 1}, {"task_id": task})


@case("RerunTask")
def a_rerun_of_a_function(team: Team) -> Request:
    return Request({}, {"task_id": ended_task(team)})


@case("RerunTask")
def a_dry_rerun_of_a_function(team: Team) -> Request:
    return Request({"dry_run": True}, {"task_id": ended_task(team)})


# Plans, definitions and schedules


@case("CreatePlan")
def a_new_plan(team: Team) -> Request:
    return Request({"document": {"steps": [step("only", team.spec())]}})


def plan_file(team: Team) -> Json:
    return {
        "name": "plan.yaml",
        "text": f"steps: [{{name: only, type: {team.type}, queue: {team.queue}, cache: true}}]",
    }


@case("SubmitPlanFile")
def a_plan_file(team: Team) -> Request:
    return Request({"file": plan_file(team)})


@case("SubmitPlanFile")
def a_forecast(team: Team) -> Request:
    return Request({"file": plan_file(team), "is_dry_run": True, "with_forecast": True}, shows="forecast")


@case("GetPlanStatus", "GetNextStep")
def a_running_plan(team: Team) -> Request:
    return Request(fields={"plan_id": waiting_plan(team)}, shows=team.secret)


@case("GetPlanStatus")
def a_wait_for_a_plan(team: Team) -> Request:
    return Request(fields={"plan_id": waiting_plan(team), "wait": "10ms", "with_steps": "true"}, shows=team.secret)


@case("ListPlans")
def a_list_of_plans(team: Team) -> Request:
    waiting_plan(team)
    return Request(shows=team.secret, refusal=None)


@case("CheckDependencies")
def a_blocked_step(team: Team) -> Request:
    return Request(fields={"task_id": team.admin.steps(waiting_plan(team))["second"]["task_id"]}, shows=team.secret)


@case("GetStepInputs")
def a_running_step(team: Team) -> Request:
    waiting_plan(team)
    worker = team.start_worker()
    worker.claim()
    worker.report(completed={"result": team.secret})
    return Request(fields={"task_id": worker.claim()["task_id"]}, shows=team.secret)


@case("AnswerStep")
def an_approval_step(team: Team) -> Request:
    return Request({}, {"plan_id": waiting_plan(team), "step": "ask"})


@case("ControlPlan")
def a_canceled_plan(team: Team) -> Request:
    return Request({}, {"plan_id": waiting_plan(team), "action": "cancel"})


def ended_plan(team: Team) -> str:
    plan = team.submitter.submit(step(team.secret, team.spec()))
    worker = team.start_worker()
    worker.run(plan)
    worker.close()
    return plan


@case("RerunPlan")
def a_rerun_of_a_plan(team: Team) -> Request:
    return Request({"all": True}, {"plan_id": ended_plan(team)}, shows=team.secret)


@case("RerunPlan")
def a_dry_rerun_of_a_plan(team: Team) -> Request:
    return Request({"all": True, "dry_run": True}, {"plan_id": ended_plan(team)}, shows=team.secret)


@case("GetDefinition")
def a_definition(team: Team) -> Request:
    name = team.admin.define(step("only", team.spec()))
    return Request(fields={"name": name}, shows=team.secret, may_name_place=True)


@case("RunDefinition")
def a_run_of_a_definition(team: Team) -> Request:
    return Request({}, a_definition(team).fields, may_name_place=True)


@case("RunDefinition")
def a_dry_run_of_a_definition(team: Team) -> Request:
    return Request({"is_dry_run": True}, a_definition(team).fields, may_name_place=True)


@case("SetSchedule")
def a_new_schedule(team: Team) -> Request:
    return Request({"spec": {"name": new_name("schedule"), **YEARLY, "task": team.spec()}})


@case("SetSchedule")
def a_dry_run_of_a_schedule(team: Team) -> Request:
    return Request({**a_new_schedule(team).body, "is_dry_run": True})


@case("GetSchedule", "DeleteSchedule", "PauseSchedule", "TriggerSchedule")
def a_schedule(team: Team) -> Request:
    return Request(fields={"name": team.submitter.schedule(task=team.spec())})


@case("ResumeSchedule")
def a_paused_schedule(team: Team) -> Request:
    request = a_schedule(team)
    team.submitter.ask("PauseSchedule", {"message": team.secret}, **request.fields)
    return request


@case("ListSchedules")
def a_list_of_schedules(team: Team) -> Request:
    a_schedule(team)
    return Request(shows=team.secret, refusal=None)


# Files


@case("WantPieces")
def a_stored_piece(team: Team) -> Request:
    content = team.secret.encode()
    team.submitter.upload(content)
    return Request({"pieces": [{"hash": sha256(content), "bytes": len(content)}]}, refusal=None)


@case("PutPiece")
def the_bytes_of_a_piece(team: Team) -> Request:
    """Whoever has the bytes may upload them."""
    a_stored_piece(team)
    return Request(team.secret, {"hash": sha256(team.secret.encode())}, refusal=None)


@case("AddTree")
def a_tree_of_uploaded_pieces(team: Team) -> Request:
    team.submitter.put_piece(team.secret.encode())
    return Request({"entries": [team.worker.put_piece(team.secret.encode())]}, refusal="failed_precondition")


@case("GetTree")
def a_listing(team: Team) -> Request:
    return Request(fields={"tree": held_file(team)[1]["$file"]}, shows=sha256(team.secret.encode()))


@case("GetFileContent")
def a_download(team: Team) -> Request:
    return Request(fields={"tree": held_file(team)[1]["$file"]}, shows=team.secret)


@case("GetPiece")
def a_piece(team: Team) -> Request:
    return Request(fields={**a_download(team).fields, "hash": sha256(team.secret.encode())}, shows=team.secret)


@case("GetTaskTree")
def a_listing_of_a_held_task(team: Team) -> Request:
    worker, file = held_file(team)
    return Request(fields={**worker.held, "tree": file["$file"]}, shows=sha256(team.secret.encode()))


@case("GetTaskPiece")
def a_piece_of_a_held_task(team: Team) -> Request:
    fields = {**a_listing_of_a_held_task(team).fields, "hash": sha256(team.secret.encode())}
    return Request(fields=fields, shows=team.secret)


# Workers


@case("RegisterWorker", "OpenSession")
def a_new_worker(team: Team) -> Request:
    return Request({"name": new_name("machine"), "task_types": [team.type], "queues": [team.queue]})


def registered_worker(team: Team) -> Json:
    spec = {**a_new_worker(team).body, "role": team.secret}
    return team.worker.ask("RegisterWorker", spec)["worker"]


@case("GetWorker", "DrainWorker", "DeregisterWorker", "Heartbeat")
def a_worker_by_id(team: Team) -> Request:
    return Request(fields={"worker_id": registered_worker(team)["id"]})


@case("GetWorker", "DrainWorker", "DeregisterWorker", "Heartbeat")
def a_worker_by_name(team: Team) -> Request:
    return Request(fields={"worker_id": registered_worker(team)["spec"]["name"]})


@case("HeartbeatOfSession", "DrainSession", "CloseSession")
def a_session(team: Team) -> Request:
    return Request(fields={"session_id": team.begin().session}, refusal="not_found")


@case("ClaimTasks")
def a_session_with_work(team: Team) -> Request:
    team.create()
    worker = team.start_worker()
    return Request({}, {"session_id": worker.session, "wait": "10s"}, shows=team.secret, refusal="not_found")


@case("ReportOverHttp")
def a_report(team: Team) -> Request:
    worker = team.begin()
    return Request({"reports": [{**worker.held, "completed": {}}]}, {"session_id": worker.session}, refusal="not_found")


@case("WhoAmI")
def the_caller_itself(_: Team) -> Request:
    return Request(shows="operations", refusal=None)
