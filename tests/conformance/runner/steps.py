"""The steps of scenarios. Each function has the name of its step, and raises StepError if the step fails."""

import dataclasses
import json
import signal
import time
from collections.abc import Callable
from typing import Any
from urllib.parse import urlencode

from . import waiting
from .errors import StepError
from .facts import Facts
from .link import DIRECTIONS, Faults
from .nodes import Nodes
from .scenarios import all_actions, uses_journal
from .subject import Subject

_HOLD_SECONDS = 0.5
# What an app sets in each of its plans.
_PLAN_FLAGS = dict.fromkeys(["is_strict", "has_guarded_steps", "has_hermetic_cache", "has_guarded_inputs"], True)

# ---- Steps that run for each kind of worker


def submit(subject: Subject, task: dict[str, Any], _deadline: float) -> None:
    api, name = subject.nodes.api, task.get("task", "main")
    if "after" not in task:
        subject.tasks[name] = api.call("POST", "/tasks", _spec(subject, name, task))["task_id"]
        return
    steps = [{"name": earlier, "task": _spec(subject, earlier, one)} for earlier, one in task["after"].items()]
    steps.append({"name": name, "task": _spec(subject, name, task), "needs": list(task["after"])})
    plan_id = api.call("POST", "/plans", {"document": {**_PLAN_FLAGS, "steps": steps}})["plan_id"]
    subject.tasks |= {step["name"]: step["task_id"] for step in api.get(f"/plans/{plan_id}?with_steps=true")["steps"]}


def _spec(subject: Subject, name: str, task: dict[str, Any]) -> dict[str, Any]:
    inputs = [{"path": path, "file": _upload(subject, what)} for path, what in task.get("inputs", {}).items()]
    spec = subject.new_spec(name, task["actions"], task.get("process", {}))
    if "as" in task or uses_journal(task["actions"]):
        spec["type"] += f".{task.get('as', 'workflow')}"
    return {**spec, **task.get("spec", {}), **({"input_files": inputs} if inputs else {})}


def _upload(subject: Subject, what: str | dict[str, Any]) -> dict[str, Any]:
    if isinstance(what, dict) and "folder" in what:
        return subject.nodes.api.upload_folder(what["folder"])
    return subject.nodes.api.upload((what if isinstance(what, str) else what["text"] * what["times"]).encode())


def open_gate(subject: Subject, gate: str, _deadline: float) -> None:
    (subject.folder / gate).touch()


def request(subject: Subject, words: list[Any], _deadline: float) -> None:
    subject.nodes.api.call(*words)


def response(subject: Subject, expected: dict[str, Any], _deadline: float) -> None:
    try:
        text = json.dumps(subject.nodes.api.call(*expected["to"]))
    except StepError as refusal:
        text = str(refusal)
    if expected["contains"] not in text:
        raise StepError(f"the response is {text[:300]}")


def message(subject: Subject, sent: dict[str, Any], _deadline: float) -> None:
    """Sends a signal or a request, and does not wait for a reply. With a start, it goes to the scenario's key."""
    task, key = sent.get("task", "main"), sent.get("request") or sent.get("idempotency_key", "")
    body = {"value": sent.get("actions", sent.get("value")), "idempotency_key": key, "is_request": "request" in sent}
    subject.actions += all_actions(sent.get("actions", []))
    if "start" in sent:
        target = {"unique_key": subject.folder.name}
        body |= {**target, "name": sent["name"], "start": _spec(subject, task, sent["start"])}
        subject.tasks[task] = subject.nodes.api.call("POST", "/signals", body)["task_id"]
    else:
        target = {"task_id": subject.tasks[task]}
        subject.nodes.api.call("POST", f"/tasks/{subject.tasks[task]}/signals/{sent['name']}", body)
    if "request" in sent:
        subject.requests[key] = urlencode({**target, "idempotency_key": key})


def successor(subject: Subject, names: dict[str, str], deadline: float) -> None:
    earlier = names.get("of", "main")
    expect(subject, {"task": earlier, "state": "completed", "has_successor": True}, deadline)
    status = subject.nodes.api.get(f"/tasks/{subject.tasks[earlier]}")["status"]
    subject.tasks[names["task"]] = status["keyed"]["continued_by_task_id"]


def deploy(subject: Subject, code: dict[str, Any], _deadline: float) -> None:
    subject.deploy(code.get("task", "main"), code["actions"])


def rehearse(subject: Subject, broken: list[str], _deadline: float) -> None:
    """The kinds of worker rehearse one after another, so each gets its own time instead of the step's deadline."""
    found, expected = subject.rehearse(seconds=180), sorted(subject.tasks[name] for name in broken)
    if not isinstance(found, list) or sorted(map(str, found)) != expected:
        raise StepError(f"the rehearsal lists {found}, expected {expected}")


def expect(subject: Subject, expected: dict[str, Any], deadline: float) -> None:
    task = expected.pop("task", "main")

    def find_problem() -> str | None:
        has_exited = subject.processes[-1].poll() is not None and not subject.is_disturbed
        facts = Facts(subject, task)
        problem = facts.find_mismatch(expected)
        if problem and has_exited and expected != {"workers": []}:  # a monitor deregisters it after the exit
            raise StepError(f"the worker has exited with status {subject.processes[-1].returncode}, and {problem}")
        if problem and facts.has_ended_otherwise(expected):
            raise StepError(problem)
        return problem

    try:
        waiting.wait_until(deadline, find_problem)
    except StepError as failure:
        raise StepError(f"{failure}{Facts(subject, task).summary()}") from None


def check(subject: Subject, expected: dict[str, Any], _deadline: float) -> None:
    expect(subject, expected, 0.0)


def worker(subject: Subject, what: str | dict[str, Any], _deadline: float) -> None:
    if isinstance(what, dict):
        subject.start_worker(what["start"])
    elif what == "start":
        subject.start_worker()
    elif what == "crash":
        subject.processes[-1].kill()
        subject.processes[-1].wait()
        subject.deregister()
    elif what == "run out of memory":  # what the kernel writes when it has killed a process
        groups = [group for group in subject.cgroup.iterdir() if group.is_dir()]
        if not groups:
            raise StepError("the worker has created no cgroup for the task")
        for group in groups:
            (group / "memory.oom_control").write_text("oom_kill_disable 0\nunder_oom 0\noom_kill 1\n")
    else:
        subject.processes[-1].send_signal(signal.Signals[what])
    subject.is_disturbed |= what not in ("SIGSTOP", "SIGCONT")


def link(subject: Subject, what: str | dict[str, Any], _deadline: float) -> None:
    """A mapping replaces all earlier faults."""
    if what == "cut":
        subject.link.cut()
    else:
        subject.link.change(Faults() if what == "restore" else _faults(subject, **what))


def lose_response(subject: Subject, how: dict[str, Any], deadline: float) -> None:
    """Opens a gate, and cuts the link once the node has applied the report that follows, before the worker hears so."""
    subject.link.change(Faults(DIRECTIONS["down"]))
    open_gate(subject, how["open"], deadline)
    while True:
        try:
            expect(subject, dict(how["until"]), time.monotonic() + _HOLD_SECONDS)
            break
        except StepError:
            if time.monotonic() > deadline:
                raise
            subject.link.release()  # a worker may wait for the response to an earlier request
    subject.link.cut()
    subject.link.change(Faults())


def _faults(
    subject: Subject,
    *,
    stall: str = "",
    bytes_per_second: dict[str, int] | None = None,
    alter_number: list[int] | None = None,
    alter_file: str = "",
    answer: dict[str, Any] | None = None,
) -> Faults:
    faults = Faults(DIRECTIONS[stall] if stall else set(), bytes_per_second or {})
    if alter_number:
        faults.altered = (alter_number[0], alter_number[1])
    if alter_file:
        tree = subject.nodes.api.upload(alter_file.encode())["tree"]
        faults.altered = (tree, tree[::-1])
    return dataclasses.replace(faults, answer=answer, answers_left=answer.get("times", 1)) if answer else faults


# ---- Steps that run once for all


def node(nodes: Nodes, what: str | dict[str, Any], _deadline: float) -> None:
    if what == "kill":
        nodes.members[0].kill()
    elif what == "start":
        nodes.members[0].start()
    elif isinstance(what, dict):
        nodes.members[0].stop()
        nodes.configure(what["restart"])
        nodes.members[0].start()
    else:
        nodes.send_signal(signal.Signals[what])


def store(nodes: Nodes, what: str, _deadline: float) -> None:
    away = nodes.store.with_name("unmounted")
    source, target = {"unmount": (nodes.store, away), "mount": (away, nodes.store)}[what]
    source.rename(target)


def credentials(nodes: Nodes, what: str, _deadline: float) -> None:
    {"renew": nodes.credentials.renew}[what](nodes.api)


def witness(nodes: Nodes, what: str, deadline: float) -> None:
    """Starts the witness, or waits until it has this state."""
    if what == "start":
        path, part, state = f"/tasks/{nodes.start_witness()}", "status", "running"
    else:
        path, part, state = "/workers/witness", "worker", what

    def find_problem() -> str | None:
        found = nodes.api.get(path)[part]
        why = found.get("failure_text") or found.get("reason_text", "")
        return None if found["state"] == state else f"the witness is {found['state']}, expected {state}. {why}".strip()

    waiting.wait_until(deadline, find_problem)


def allow_ms(_nodes: Nodes, milliseconds: int, _deadline: float) -> None:
    """Gives a worker time to do something wrong. A slow machine can only make a scenario miss a fault here."""
    waiting.pause(milliseconds / 1000)


FOR_EACH: dict[str, Callable[[Subject, Any, float], None]] = {
    "open": open_gate,
    **{step.__name__: step for step in (submit, request, expect, check, worker, link, lose_response)},
    **{step.__name__: step for step in (response, deploy, rehearse, message, successor)},
}
FOR_ALL: dict[str, Callable[[Nodes, Any, float], None]] = {
    step.__name__: step for step in (node, store, credentials, witness, allow_ms)
}
