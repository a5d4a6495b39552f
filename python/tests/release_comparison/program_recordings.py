"""Runs many generated programs on one node, and records what each does.

Each worker serves the queue of its name. If there are two, a run changes its worker at each rest and each lost step.
"""

import itertools
import json
import random
import tempfile
import time
from collections import Counter
from contextlib import ExitStack, closing
from datetime import datetime
from pathlib import Path

from compared_programs import TYPES
from observations import FINAL_STATES, Observation, anonymous
from runner.api import Api
from runner.errors import StepError
from runner.waiting import pause

from hive_orchestration.testing import Server

_WORKER = Path(__file__).with_name("compared_worker")
_RETRY = {"max_attempts": 2, "backoff_initial_ms": 1, "backoff_max_ms": 1}
_RESTS_MAX = 12
_STALL_SECONDS = 40


def _is_at_rest(task):
    status = task["status"]
    is_waiting = status["state"] in ("blocked", "scheduled") and status.get("reason") in ("suspended", "parked")
    return is_waiting or status["state"] in FINAL_STATES


def _is_due_soon(entry):
    due_at = None if entry.get("outcome") else entry.get("due_at")
    return due_at and datetime.fromisoformat(due_at).timestamp() < time.time() + 3600


def _awaits_cancel(orphan):
    return not (orphan.has_ended or orphan.status["parent"].get("is_detached") or "stop" in orphan.status["journal"])


class _Run:
    """Plays the outside world for one program. It acts only while the run and its children are at rest."""

    def __init__(self, api, program, workers, folder):
        self.is_over = False
        self._api = api
        self._program = program
        self._folder = folder
        self._chance = random.Random(program.seed)
        queues = [f"{name}-replaying" if program.replays_always else name for name in workers]
        self._queues = itertools.cycle(queues if program.seed % 2 else queues[::-1])
        self._lines, self._requests = [], []
        self._known = Counter()
        self._aliases = {}
        self._rests = self._parkings = 0
        self._may_retry = self._chance.random() < 0.3
        spec = {"type": program.task_type, "payload": {"body": program.body}, "retry": _RETRY}
        limits = [{"name": "wide"}] if program.has_limit else []
        self.id = api.call("POST", "/tasks", {**spec, "limits": limits, "queue": next(self._queues)})["task_id"]
        self.hangs, self._deployed = folder / f"{self.id}.hangs", folder / f"{self.id}.deployed"

    def advance(self):
        """Returns False if the run is not at rest."""
        tasks = self._tasks()
        if not all(map(_is_at_rest, tasks)):
            return False
        main, *children = seen = [Observation(self._api, task) for task in tasks]
        if any(_is_due_soon(entry) for one in seen if one.status.get("reason") == "suspended" for entry in one.entries):
            return False
        if main.has_ended and any(map(_awaits_cancel, children)):
            return False
        if self._tasks() != tasks:
            return False
        if not (main.has_ended or self._hold(tasks[0])):
            return False
        self._record(seen)
        self._rests += 1
        self.is_over = self._rests > _RESTS_MAX or not self._act(main, children)
        return True

    def lose_step(self):
        """Call after the worker's death."""
        self.hangs.unlink()
        self._lines.append("> kill the worker")
        if self._program.deploy_at and not self._parkings:
            self._deployed.touch()
        self._release()

    def recording(self):
        seen = [Observation(self._api, task) for task in self._tasks()]
        if not self.is_over:
            self._lines.append("> stalled")
            self._record(seen)
        self._lines += [f"{one.id} {line}" for one in seen for line in one.output()]
        for key in self._requests:
            reply = self._api.get(f"/replies?task_id={self.id}&idempotency_key={key}").get("reply")
            self._lines.append(f"reply to {key} {json.dumps(reply)}")
        return anonymous(self._lines, self._aliases)

    def _tasks(self):
        task = self._api.get(f"/tasks/{self.id}")
        if not task["status"].get("has_children"):
            return [task]
        return [task, *self._api.get(f"/tasks?parent_task_id={self.id}&with_result=true")["tasks"]]

    def _hold(self, task):
        """Moves the run to a queue without workers, unless it has woken meanwhile."""
        return self._post("move", queue="held", expected_revision=task["revision"])

    def _record(self, seen):
        """Adds what is new. Each effect counts, but timing decides how many replays see a value."""
        lines = Counter()
        for place, one in enumerate(seen):
            self._aliases |= one.aliases(f"child{place}" if place else "main")
            for entry in one.entries:
                if entry["key"]["name"] == "fan":
                    entry.pop("number", None)
                if entry["key"]["kind"] != "step" and entry.get("due_at") and not entry.get("outcome"):
                    opened_at, due_at = (datetime.fromisoformat(entry[name]) for name in ("opened_at", "due_at"))
                    entry["duration"] = str(due_at - opened_at)
            path = self._folder / one.id
            notes = path.read_text().splitlines() if path.exists() else []
            effects = [note for note in notes if note.startswith("effect")]
            found = [*sorted(set(notes) - set(effects)), *sorted(effects), *sorted(one.journal()), one.state()]
            lines.update(f"{one.id} {line}" for line in found)
        self._lines += (lines - self._known).elements()
        self._known = lines

    def _post(self, action, **body):
        """Returns False if the run's state makes the node refuse the request."""
        refusal = ""
        try:
            self._api.call("POST", f"/tasks/{self.id}/{action}", body)
        except StepError as failure:
            if "failed_precondition" not in str(failure):
                raise
            refusal = " is refused"
        if action != "move":
            self._lines.append(f"> {action} {json.dumps(body)}{refusal}")
        return not refusal

    def _act(self, main, children):
        """Returns whether the run goes on."""
        for child in children:
            if ("signal", "cleanup", 1) in child.asked and main.status.get("reason") != "parked":
                self._lines.append(f"> let {child.id} end")
                self._api.call("POST", f"/tasks/{child.id}/signals/cleanup", {})
                self._release()
                return True
        if main.has_ended:
            retries, self._may_retry = self._may_retry and main.status["state"] != "completed", False
            if not (retries and self._post("retry")):
                return False
            self._release()
            return True
        if main.status["reason"] == "parked":
            return self._unpark()
        if not self._parkings and (self._rests == self._program.deploy_at or ("signal", "deploy", 1) in main.asked):
            self._lines.append("> deploy")
            self._deployed.touch()
        cancels = self._rests == self._program.cancel_at or not main.asked
        count = 1 if self._program.has_branches else self._chance.choice([1, 1, 2, 3])
        for key in self._chance.sample(main.asked, min(count - cancels, len(main.asked))):
            self._answer(*key)
        if cancels:
            self._post("cancel", grace_ms=3_600_000)
        self._release()
        return True

    def _answer(self, kind, name, count):
        chance = self._chance
        if kind == "approval":
            self._post("approve", name=f"{name}#{count}", is_rejected=chance.random() < 0.3)
        elif name not in ("inbox", "orders"):
            self._post(f"signals/{name}", value=name)
        else:
            for _ in range(1 if self._program.has_branches else chance.randint(1, 3)):
                key, is_request = f"message{len(self._requests)}", chance.random() < 0.6
                value = chance.randint(1, 99) if chance.random() < 0.8 else "no number"
                self._requests += [key] * is_request
                self._post(f"signals/{name}", value=value, is_request=is_request, idempotency_key=key * is_request)

    def _unpark(self):
        """Goes back to the old code, then cancels the run, and then gives up."""
        self._parkings += 1
        if self._parkings > 2:
            return False
        if self._deployed.exists():
            self._lines.append("> roll back")
            self._deployed.unlink()
        else:
            self._post("cancel", grace_ms=3_600_000)
        self._release(delay_ms=0)
        return True

    def _release(self, **options):
        self._post("move", queue=next(self._queues), **options)


def _advance_all(api, runs, workers, log):
    """Returns when each run is over or hangs in a step, or when none has advanced for a long time."""
    advanced_at = time.monotonic()
    while time.monotonic() < advanced_at + _STALL_SECONDS:
        if any(worker.poll() is not None for worker in workers):
            raise StepError(f"a worker has exited:\n{log.read_text()[-4000:]}")
        if not (active := [run for run in runs if not (run.is_over or run.hangs.exists())]):
            return
        pause(0.05 + 0.002 * len(active))
        busy = {task["id"] for task in api.get("/tasks?state=queued,leased,running&limit=1000").get("tasks", [])}
        for run in active:
            if run.id not in busy and run.advance():
                advanced_at = time.monotonic()


def record_programs(programs, language, packages):
    """The lines of each program. `packages` has those of one worker, or of two."""
    named = {f"worker{place}": one for place, one in enumerate(packages)}
    node = Server(environment={"HIVE_WORKERS_GRACE_MS": "600000"})
    with node, closing(Api(node.url)) as api, tempfile.TemporaryDirectory(prefix="hive-comparison-") as temporary:
        folder, log = Path(temporary), Path(temporary, "log")
        (folder / "types.json").write_text(json.dumps(TYPES))
        node.client.set_limit("wide", max_running=len(programs))
        runs = active = [_Run(api, program, named, folder) for program in programs]
        while active:
            with ExitStack() as stack:
                workers = []
                for name, one in named.items():
                    worker = one.start(_WORKER, language, [language, name, folder], node.url, log)
                    workers.append(stack.enter_context(worker))
                    stack.callback(worker.kill)
                _advance_all(api, active, workers, log)
            for worker in node.client.get_active_workers():
                node.client.unregister_worker(worker.id)
            active = [run for run in active if run.hangs.exists() and not run.is_over]
            for run in active:
                run.lose_step()
        return [run.recording() for run in runs]
