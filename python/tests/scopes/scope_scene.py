"""Callers with scoped tokens, and workers that speak the protocol by hand."""

import hashlib
import itertools
import json
import time
from functools import cached_property
from typing import Any, Callable, Dict, List, Optional, Sequence
from urllib.parse import quote, urlencode

from api_document import Answer, Description
from journal_session import entry_key
from raw_http import ask
from waiting_for import SECONDS, eventually

from hive_orchestration.testing import Server

Json = Dict[str, Any]

# The workers send no heartbeats.
SETTINGS = {"HIVE_WORKERS_GRACE_MS": "600000"}
FINAL = ("completed", "failed", "canceled", "skipped")
YEAR_MS = 365 * 86_400_000
# The times of a schedule that fires once a year, and did so just before the tests began.
YEARLY = {"every_ms": YEAR_MS, "offset_ms": int(time.time() - 60) * 1_000 % YEAR_MS}

_numbers = itertools.count(1000)


def new_name(stem: str) -> str:
    return f"{stem}{next(_numbers)}"


def sha256(content: bytes) -> str:
    return hashlib.sha256(content).hexdigest()


def file_ref(file: Json) -> Json:
    """A file's value, as the fields `files` and `input_files` take it."""
    return {"tree": file["$file"], "bytes": file["bytes"]}


def step(name: str, task: Optional[Json] = None, **more: Any) -> Json:
    return {"name": name, "task": task or {}, **more}


def step_record(**outcome: Any) -> Json:
    """The end of a durable function's step."""
    return {"key": entry_key("step", new_name("step")), "step": {"outcome": "completed", **outcome}}


def is_json(answer: Answer) -> bool:
    return bool(answer.content) and "json" in answer.headers.get("content-type", "")


def refusal_code(answer: Answer) -> Optional[str]:
    """The code of a refused request, or of the first refused item of a batch."""
    if answer.status >= 400:
        return answer.json()["code"]
    body = answer.json() if is_json(answer) else None
    items = body["items"] if isinstance(body, dict) and isinstance(body.get("items"), list) else []
    return next((item["status"]["code"] for item in items if "code" in item.get("status", {})), None)


def accepted(answer: Answer) -> Any:
    assert refusal_code(answer) is None, answer.content
    return answer.json() if is_json(answer) else answer.content


def refused(answer: Answer, code: str = "permission_denied") -> str:
    assert refusal_code(answer) == code, answer.content
    return answer.content.decode()


def as_task(task_or_plan: str) -> str:
    return task_or_plan.replace("plan-", "task-")


def as_plan(task_or_plan: str) -> str:
    return task_or_plan.replace("task-", "plan-")


class Node:
    def __init__(self, server: Server, is_follower: bool = False) -> None:
        self.server = server
        self.is_follower = is_follower
        document = ask(server, "GET", "/openapi.json").json()
        self.operations = {one.name: one for one in Description(document).operations()}
        self.admin = Caller(self, "", "")
        self.workers: List[Worker] = []

    def token(self, role: str, task_types: Sequence[str] = (), queues: Sequence[str] = ()) -> "Caller":
        name = new_name(role)
        request = {"name": name, "role": role, "task_types": list(task_types), "queues": list(queues)}
        caller = Caller(self, name, self.admin.ask("CreateToken", request)["secret"])
        if self.is_follower:
            eventually(lambda: caller.send("WhoAmI").status == 200, "the follower knows the token")
        return caller

    def close_workers(self) -> None:
        while self.workers:
            self.workers.pop().close()


class Caller:
    """Sends operations by name. Without a secret, it is the node's own user, who may do everything."""

    def __init__(self, node: Node, name: str, secret: str) -> None:
        self.node = node
        self.name = name
        self.headers = {"Authorization": f"Bearer {secret}"} if secret else {}

    def send(self, operation: str, body: Any = None, /, *, accept: str = "", **fields: Any) -> Answer:
        """`fields` fill the path, and then the query."""
        described = self.node.operations[operation]
        path = described.path
        for name in [name for name in fields if f"{{{name}}}" in path]:
            path = path.replace(f"{{{name}}}", quote(str(fields.pop(name)), safe=""))
        query = "?" + urlencode(fields, doseq=True) if fields else ""
        headers = {**self.headers, **({"Accept": accept} if accept else {})}
        return ask(self.node.server, described.method, path + query, body, headers)

    def ask(self, operation: str, body: Any = None, /, **fields: Any) -> Any:
        return accepted(self.send(operation, body, **fields))

    def create(self, spec: Json) -> str:
        return self.ask("CreateTasks", spec)["task_id"]

    def task(self, task: str) -> Json:
        return self.ask("GetTasks", task_id=task)

    def task_ids(self, **filters: Any) -> List[str]:
        return [task["id"] for task in self.ask("ListTasks", limit=1000, **filters)["tasks"]]

    def send_plan(self, *steps: Json, **document: Any) -> Answer:
        return self.send("CreatePlan", {"document": {"steps": steps, **document}})

    def submit(self, *steps: Json, **document: Any) -> str:
        return accepted(self.send_plan(*steps, **document))["plan_id"]

    def plan(self, plan: str, **query: Any) -> Json:
        return self.ask("GetPlanStatus", plan_id=plan, **query)["plan"]

    def steps(self, plan: str) -> Dict[str, Json]:
        return {one["name"]: one for one in self.ask("GetPlanStatus", plan_id=plan, with_steps="true")["steps"]}

    def send_schedule(self, name: str, **spec: Any) -> Answer:
        times = {} if "every_ms" in spec else YEARLY
        return self.send("SetSchedule", {"spec": {"name": name, **times, **spec}})

    def schedule(self, **spec: Any) -> str:
        name = new_name("schedule")
        accepted(self.send_schedule(name, **spec))
        return name

    def define(self, *steps: Json, **document: Any) -> str:
        name = new_name("definition")
        self.ask("DefinePlan", {"name": name, "document": {"steps": steps, **document}})
        return name

    def put_piece(self, content: bytes) -> Json:
        """Returns the piece's entry for a tree."""
        piece = sha256(content)
        if self.ask("WantPieces", {"pieces": [{"hash": piece, "bytes": len(content)}]})["missing"]:
            self.ask("PutPiece", content.decode(), hash=piece)
        return {"bytes": len(content), "pieces": [piece]}

    def add_tree(self, *entries: Json) -> Json:
        file = self.ask("AddTree", {"entries": entries})["file"]
        return {"$file": file["tree"], "bytes": file["bytes"]}

    def upload(self, content: bytes) -> Json:
        return self.add_tree(self.put_piece(content))

    def can_read(self, file: Json) -> bool:
        return self.send("GetTree", tree=file["$file"]).status == 200

    def cursor(self) -> str:
        return self.ask("ReadEvents", limit=1)["last_cursor"]

    def events(self, after: str, **filters: Any) -> List[Json]:
        return self.ask("ReadEvents", after=after, limit=10_000, **filters)["events"]


class Worker:
    """A session. Its reports are about the task that it claimed last."""

    def __init__(self, caller: Caller, **spec: Any) -> None:
        self.caller = caller
        self.spec = {"name": new_name("machine"), "slots": 16, "supports_files": True, "journal_level": 23}
        self.spec |= {"features": ["guarded_steps"], **spec}  # without it, its results are not cached
        opened = caller.ask("OpenSession", self.spec)
        self.session = opened["session_id"]
        self.id = opened["worker"]["id"]
        self.held: Json = {}
        caller.node.workers.append(self)

    def poll(self, wait: str = "50ms") -> Optional[Json]:
        tasks = self.caller.ask("ClaimTasks", {"max": 1}, session_id=self.session, wait=wait)["tasks"]
        if tasks:
            self.held = {"task_id": tasks[0]["task_id"], "attempt": tasks[0]["attempt"]}
        return tasks[0] if tasks else None

    def claim(self) -> Json:
        return eventually(lambda: self.poll("5s"), "the worker has a task")

    def send_report(self, **body: Any) -> Answer:
        return self.caller.send("ReportOverHttp", {"reports": [{**self.held, **body}]}, session_id=self.session)

    def report(self, **body: Any) -> Json:
        return accepted(self.send_report(**body))["items"][0]

    def record_step(self, **outcome: Any) -> None:
        self.report(record=step_record(**outcome))

    def close(self) -> None:
        self.caller.send("CloseSession", session_id=self.session)

    def send_call(self, **call: Any) -> Answer:
        return self.send_report(record={"key": entry_key("call", new_name("call")), "call": call})

    def call(self, **call: Any) -> Json:
        """Returns the call's entry."""
        return accepted(self.send_call(**call))["items"][0]["journal"]["entry"]

    def can_read(self, file: Json) -> bool:
        return self.caller.send("GetTaskTree", tree=file["$file"], **self.held).status == 200

    def run(self, task_or_plan: str, handler: Callable[[Json], Optional[Json]] = lambda _: None) -> List[Json]:
        """Completes tasks with what `handler` returns until this one has ended. Returns their assignments."""
        assignments = []
        deadline = time.monotonic() + SECONDS
        while self.caller.node.admin.task(as_task(task_or_plan))["status"]["state"] not in FINAL:
            assert time.monotonic() < deadline, f"{task_or_plan} has not ended"
            if assignment := self.poll():
                assignments.append(assignment)
                self.report(completed=handler(assignment) or {})
        return assignments


class Team:
    """A scope with a token for each role. Its `secret` is in all its data, and nobody outside may see that."""

    def __init__(self, node: Node) -> None:
        self.node = node
        self.admin = node.admin
        self.name = new_name("team")
        self.secret = new_name("secret")
        self.type = f"{self.name}.work"
        self.queue = f"{self.name}.main"
        self.second_queue = f"{self.name}.second"
        self.scope = {"task_types": [f"{self.name}.*"], "queues": [f"{self.name}.*"]}

    def neighbor(self, differs_in: str) -> "Team":
        other = Team(self.node)
        other.type = other.type if differs_in == "type" else self.type
        other.queue = other.queue if differs_in == "queue" else self.queue
        other.scope = {"task_types": [other.type], "queues": [other.queue]}
        return other

    @cached_property
    def reader(self) -> Caller:
        return self.node.token("reader", **self.scope)

    @cached_property
    def submitter(self) -> Caller:
        return self.node.token("submitter", **self.scope)

    @cached_property
    def worker(self) -> Caller:
        return self.node.token("worker", **self.scope)

    def spec(self, **more: Any) -> Json:
        return {"type": self.type, "queue": self.queue, "title": self.secret, "payload": self.secret, **more}

    def create(self, **more: Any) -> str:
        return self.submitter.create(self.spec(**more))

    def start_worker(self, caller: Optional[Caller] = None, **spec: Any) -> Worker:
        return Worker(caller or self.worker, **{"task_types": [self.type], "queues": [self.queue], **spec})

    def begin(self, **more: Any) -> Worker:
        """A worker that holds a new task."""
        worker = self.start_worker()
        task = self.create(**more)
        assert worker.claim()["task_id"] == task
        return worker

    def tasks(self) -> List[Json]:
        """All tasks of its type and queue, as the admin sees them."""
        return self.admin.ask("ListTasks", type=self.type, queue=self.queue, limit=1000)["tasks"]

    def assert_hidden_in(self, shown: Any, *ids: str) -> None:
        text = shown if isinstance(shown, str) else json.dumps(shown)
        assert [one for one in (self.secret, self.name, *map(as_task, ids), *map(as_plan, ids)) if one in text] == [], (
            text
        )
