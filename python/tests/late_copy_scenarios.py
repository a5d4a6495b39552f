"""For each changing operation: a call, and a later change that a late copy of the call would undo.

A scenario prepares the node and yields the call. The test sends it, and the scenario goes on with the later change.
One that ends at its ``yield`` is about a call that would take effect twice."""

from dataclasses import dataclass
from functools import partial

from api_document import Connection
from journal_session import Session, entry_key

from hive_orchestration.testing import Server

SCENARIOS = {}

TASK = {"type": "idle"}
DOCUMENT = {"name": "plan", "steps": [{"name": "only", "task": TASK}]}
SCHEDULE = {"spec": {"name": "yearly", "cron": ["0 0 1 1 *"], "task": TASK}}
TOKEN = {"name": "ci", "role": "reader"}
WORKER = {"name": "by-hand", "slots": 1, "task_types": ["none"]}


@dataclass
class Scene:
    node: Server
    api: Connection
    webhook_url: str
    ignored: tuple = ()
    """Parts of the state that the scenario lets change by themselves."""

    @property
    def store_mark(self):
        return self.node.folder / "data" / "files" / "hive-mark"

    def call(self, operation, body=None, /, **fields):
        """The request, not sent yet."""
        return partial(self.api.ask, operation, body, **fields)

    def ask(self, operation, body=None, /, **fields):
        return self.api.ask(operation, body, **fields)

    def task(self):
        return self.ask("CreateTasks", TASK)["task_id"]

    def plan(self, document=DOCUMENT):
        return self.ask("CreatePlan", {"document": document})["plan_id"]

    def webhook(self, event="never.sent"):
        return {"name": "hook", "url": self.webhook_url + "private", "filter": {"names": [event]}}

    def running_function(self, **spec):
        worker = Session(self.api, "function")
        task = worker.begin(**spec)
        worker.record(entry_key("step", "first"), step={"outcome": "completed", "value": 1})
        return worker, task


def scenario(operation):
    return partial(SCENARIOS.setdefault, operation)


def plan_file(word):
    return {"name": "ship.yaml", "text": f"steps: [{{name: only, type: {word}}}]"}


def definition(word):
    return {"name": "ship", "file": plan_file(word)}


# ---- tasks


@scenario("CreateTasks")
def _(scene):
    yield scene.call("CreateTasks", TASK)


@scenario("UpdateTaskStatuses")
def _(scene):
    update = partial(scene.call, "UpdateTaskStatuses", task_id=scene.task())
    yield update({"stage": "early"})
    update({"stage": "late"})()


@scenario("CancelTasks")
def _(scene):
    task = scene.task()
    yield scene.call("CancelTasks", {}, task_id=task)
    scene.ask("RetryTasks", {}, task_id=task)


@scenario("RetryTasks")
def _(scene):
    task = scene.task()
    scene.ask("CancelTasks", {}, task_id=task)
    yield scene.call("RetryTasks", {}, task_id=task)
    scene.ask("CancelTasks", {}, task_id=task)


@scenario("MoveTasks")
def _(scene):
    task = scene.task()
    yield scene.call("MoveTasks", {"priority": 5}, task_id=task)
    scene.ask("MoveTasks", {"priority": 7}, task_id=task)


@scenario("PurgeTasks")
def _(scene):
    task = scene.task()
    yield scene.call("PurgeTasks", task_id=task, status=412)
    scene.ask("CancelTasks", {}, task_id=task)


@scenario("StartBulkChange")
def _(scene):
    yield scene.call("StartBulkChange", {"action": "cancel", "filter": {"type": "none"}})


@scenario("StopBulkChange")
def _(scene):
    scene.ignored = ("Tasks", "Queues", "events")
    slow = {"action": "move", "priority": 1, "rate": 1, "filter": TASK}
    upcoming = scene.ask("StartBulkChange", {**slow, "filter": {"type": "none"}})["change"]["id"] + 1
    yield scene.call("StopBulkChange", {}, id=upcoming, status=404)
    scene.ask("CreateTasks", [TASK] * 300, status=200)
    scene.ask("StartBulkChange", slow)


# ---- durable functions


@scenario("SignalTask")
def _(scene):
    yield scene.call("SignalTask", {}, task_id=scene.running_function()[1], name="go")


@scenario("SignalByKey")
def _(scene):
    scene.running_function(unique={"key": "order-1"})
    yield scene.call("SignalByKey", {"unique_key": "order-1", "name": "go"})


@scenario("ApproveTask")
def _(scene):
    worker, task = scene.running_function()
    worker.record(entry_key("approval", "ship"), wait={})
    yield scene.call("ApproveTask", {}, task_id=task)
    worker.record(entry_key("approval", "ship", 2), wait={})


@scenario("ResolveStep")
def _(scene):
    worker, task = scene.running_function()
    worker.record(entry_key("step", "pay"), step={"outcome": "failed"})
    worker.report(failed={"message": "declined"})
    yield scene.call("ResolveStep", {"step": "pay", "result": 1}, task_id=task)
    worker.claim()
    worker.report(failed={"message": "the result does not fit"})


@scenario("RerunTask")
def _(scene):
    worker, task = scene.running_function()
    worker.report(completed={})
    yield scene.call("RerunTask", {"from": "first"}, task_id=task)


# ---- plans and definitions


@scenario("CreatePlan")
def _(scene):
    yield scene.call("CreatePlan", {"document": DOCUMENT})


@scenario("ControlPlan")
def _(scene):
    plan = scene.plan()
    yield scene.call("ControlPlan", {}, plan_id=plan, action="pause")
    scene.ask("ControlPlan", {}, plan_id=plan, action="resume")


@scenario("AnswerStep")
def _(scene):
    plan = scene.plan({"name": "plan", "steps": [{"name": "ask", "wait": {"is_approval": True}}]})
    yield scene.call("AnswerStep", {"is_rejected": True}, plan_id=plan, step="ask")
    scene.ask("ControlPlan", {}, plan_id=plan, action="retry")


@scenario("RerunPlan")
def _(scene):
    plan = scene.plan()
    scene.ask("ControlPlan", {}, plan_id=plan, action="cancel")
    yield scene.call("RerunPlan", {"all": True}, plan_id=plan)


@scenario("SubmitPlanFile")
def _(scene):
    yield scene.call("SubmitPlanFile", {"file": plan_file("idle")})


@scenario("DefinePlan")
def _(scene):
    yield scene.call("DefinePlan", definition("faulty"))
    scene.ask("DefinePlan", definition("fixed"))


@scenario("DeleteDefinition")
def _(scene):
    scene.ask("DefinePlan", definition("idle"))
    yield scene.call("DeleteDefinition", name="ship")
    scene.ask("DefinePlan", definition("idle"))


@scenario("RunDefinition")
def _(scene):
    scene.ask("DefinePlan", definition("idle"))
    yield scene.call("RunDefinition", {}, name="ship")
    scene.ask("DefinePlan", definition("newer"))


# ---- schedules


@scenario("SetSchedule")
def _(scene):
    yield scene.call("SetSchedule", SCHEDULE)
    scene.ask("DeleteSchedule", name="yearly")


@scenario("DeleteSchedule")
def _(scene):
    scene.ask("SetSchedule", SCHEDULE)
    yield scene.call("DeleteSchedule", name="yearly")
    scene.ask("SetSchedule", SCHEDULE)


@scenario("PauseSchedule")
def _(scene):
    scene.ask("SetSchedule", SCHEDULE)
    yield scene.call("PauseSchedule", {}, name="yearly")
    scene.ask("ResumeSchedule", {}, name="yearly")


@scenario("ResumeSchedule")
def _(scene):
    """Refused before it reaches the ledger."""
    yield scene.call("ResumeSchedule", {}, name="yearly", status=404)
    scene.ask("SetSchedule", SCHEDULE)
    scene.ask("PauseSchedule", {}, name="yearly")


@scenario("TriggerSchedule")
def _(scene):
    scene.ask("SetSchedule", SCHEDULE)
    yield scene.call("TriggerSchedule", {}, name="yearly")


# ---- limits, queues and holds


@scenario("SetLimit")
def _(scene):
    yield scene.call("SetLimit", {"name": "bank", "max_running": 100})
    scene.ask("SetLimit", {"name": "bank", "max_running": 1})


@scenario("DeleteLimit")
def _(scene):
    scene.ask("SetLimit", {"name": "bank", "max_running": 1})
    yield scene.call("DeleteLimit", name="bank")
    scene.ask("SetLimit", {"name": "bank", "max_running": 1})


@scenario("HoldLimit")
def _(scene):
    scene.ask("SetLimit", {"name": "bank", "max_running": 1})
    yield scene.call("HoldLimit", {"duration_ms": 3_600_000}, name="bank")
    scene.ask("HoldLimit", {"duration_ms": 0}, name="bank")


@scenario("SetQueue")
def _(scene):
    yield scene.call("SetQueue", {"name": "payments", "max_running": 100})
    scene.ask("SetQueue", {"name": "payments", "max_running": 1})


@scenario("PauseQueue")
def _(scene):
    yield scene.call("PauseQueue", {}, name="payments")
    scene.ask("ResumeQueue", {}, name="payments")


@scenario("ResumeQueue")
def _(scene):
    scene.ask("PauseQueue", {}, name="payments")
    yield scene.call("ResumeQueue", {}, name="payments")
    scene.ask("PauseQueue", {}, name="payments")


@scenario("DeleteQueue")
def _(scene):
    scene.ask("SetQueue", {"name": "payments", "max_running": 1})
    yield scene.call("DeleteQueue", name="payments")
    scene.ask("SetQueue", {"name": "payments", "max_running": 1})


@scenario("CreateHold")
def _(scene):
    yield scene.call("CreateHold", {"name": "type:idle"})
    scene.ask("ReleaseHold", name="type:idle")


@scenario("ReleaseHold")
def _(scene):
    scene.ask("CreateHold", {"name": "type:idle"})
    yield scene.call("ReleaseHold", name="type:idle")
    scene.ask("CreateHold", {"name": "type:idle"})


# ---- workers


@scenario("RegisterWorker")
def _(scene):
    yield scene.call("RegisterWorker", WORKER)
    scene.ask("RegisterWorker", {**WORKER, "slots": 2})


@scenario("DrainWorker")
def _(scene):
    worker = scene.ask("RegisterWorker", WORKER)["worker"]["id"]
    yield scene.call("DrainWorker", {}, worker_id=worker)
    scene.ask("DrainWorker", {"undrain": True}, worker_id=worker)


@scenario("DrainVersion")
def _(scene):
    yield scene.call("DrainVersion", {}, version="v1")
    scene.ask("DrainVersion", {"undrain": True}, version="v1")


@scenario("DeregisterWorker")
def _(scene):
    worker = scene.ask("RegisterWorker", WORKER)["worker"]["id"]
    yield scene.call("DeregisterWorker", worker_id=worker)
    scene.ask("RegisterWorker", WORKER)


# ---- events, webhooks and tokens


@scenario("PublishEvents")
def _(scene):
    yield scene.call("PublishEvents", {"workflow": {"name": "order.paid"}})


@scenario("SetWebhook")
def _(scene):
    yield scene.call("SetWebhook", scene.webhook("first.event"))
    scene.ask("SetWebhook", scene.webhook("second.event"))


@scenario("PauseWebhook")
def _(scene):
    scene.ask("SetWebhook", scene.webhook())
    yield scene.call("PauseWebhook", {}, name="hook")
    scene.ask("ResumeWebhook", {}, name="hook")


@scenario("ResumeWebhook")
def _(scene):
    scene.ask("SetWebhook", scene.webhook())
    yield scene.call("ResumeWebhook", {}, name="hook")
    scene.ask("PauseWebhook", {}, name="hook")


@scenario("DeleteWebhook")
def _(scene):
    scene.ask("SetWebhook", scene.webhook())
    yield scene.call("DeleteWebhook", name="hook")
    scene.ask("SetWebhook", scene.webhook())


@scenario("CreateToken")
def _(scene):
    yield scene.call("CreateToken", TOKEN)
    scene.ask("RevokeToken", name="ci")


@scenario("RevokeToken")
def _(scene):
    scene.ask("CreateToken", TOKEN)
    yield scene.call("RevokeToken", name="ci")
    scene.ask("CreateToken", TOKEN)


# ---- files


@scenario("DropCache")
def _(scene):
    yield scene.call("DropCache", {"all": True})
    scene.ask("SubmitPlanFile", {"file": {"name": "p.yaml", "text": "steps: [{name: a, type: cached, cache: true}]"}})
    worker = Session(scene.api, "cached", features=["guarded_steps"])
    worker.claim()
    worker.report(completed={})


@scenario("AdoptFileStore")
def _(scene):
    yield scene.call("AdoptFileStore", {})
    scene.store_mark.write_text("f" * 64)
