"""Runs many programs at once on one node, with a worker for each revision of the code.

Each worker serves the queue of its revision, and the queue "both". Moving a run to another queue is its deployment.
"""

import http.client
import json
import os
import random
import subprocess
import sys
import time
from collections import namedtuple
from contextlib import ExitStack, closing
from pathlib import Path
from urllib.parse import urlsplit

from hive_orchestration.testing import Server

WORKER = Path(__file__).with_name("program_worker")
FINAL_STATES = ("completed", "failed", "canceled")
STALL_SECONDS = 60
RETRY = {"max_attempts": 10, "backoff_initial_ms": 5, "backoff_max_ms": 5}

Line = namedtuple("Line", "what call value was_killed")
"""A line of the outside record. `was_killed`: its worker was killed later."""


class Api:
    def __init__(self, url):
        self._connection = http.client.HTTPConnection(urlsplit(url).netloc, timeout=STALL_SECONDS)

    def close(self):
        self._connection.close()

    def call(self, method, path, body=None, *, may_be_late=False):
        """`may_be_late`: returns None if the task has moved on, so that the node refuses the request."""
        self._connection.request(method, f"/api/v1{path}", None if body is None else json.dumps(body))
        response = self._connection.getresponse()
        text = response.read().decode()
        if may_be_late and response.status >= 300 and "failed_precondition" in text:
            return None
        assert response.status < 300, f"{method} {path}: {text}"
        return json.loads(text)


class Run:
    """Plays the outside world for one program. Afterwards its attributes say what happened."""

    def __init__(self, api, case, folder):
        self.case = case
        self.task = None
        self.record = []
        self.parkings = []
        self.journal = []
        self.history = []
        self.is_stuck = False
        self.was_canceled = False
        self._api = api
        self._chance = random.Random(case.seed)
        self._wakings_on_old_code = self._chance.randint(0, 2)
        self._wakings_before_cancel = self._chance.randint(0, 2) if case.is_canceled else -1
        self._sent = set()
        self._moved_in_attempt = 0
        self._parked_since = {}
        self._must_hang, self._hangs = folder / f"{case.seed}-must-hang", folder / f"{case.seed}-hangs"
        if case.hanging_id:
            self._must_hang.touch()
        old, new = case.revisions
        spec = {"type": "program", "payload": {"seed": case.seed, "old": old, "new": new}}
        self.id = api.call("POST", "/tasks", {**spec, "queue": "old", "retry": RETRY})["task_id"]

    @property
    def is_over(self):
        return self.is_stuck or (self.task is not None and self.task["status"]["state"] in FINAL_STATES)

    @property
    def awaits_kill(self):
        return not self.is_over and self._must_hang.exists()

    @property
    def has_hung(self):
        return self._hangs.exists()

    def deploy_after_kill(self):
        """Call while there is no old worker, so that the new code meets the lost step."""
        if self.awaits_kill and self.has_hung:
            self._must_hang.unlink()
            self._move("new")

    def advance(self):
        """Returns whether the run has changed."""
        earlier, self.task = self.task, self._api.call("GET", f"/tasks/{self.id}")
        reason = self.task["status"].get("reason")
        if reason == "parked":
            self._deploy_other_revision()
        elif reason == "suspended":
            self._wake()
        return self.task != earlier

    def _post(self, action, **body):
        is_done = self._api.call("POST", f"/tasks/{self.id}/{action}", body, may_be_late=True) is not None
        if is_done:
            self.history.append(f"attempt {self.task['status']['attempt']}: {action} {body}")
        return is_done

    def _move(self, queue, **more):
        if self._post("move", queue=queue, **more):
            self._moved_in_attempt = self._api.call("GET", f"/tasks/{self.id}")["status"]["attempt"]

    def _wake(self):
        entries = self._api.call("GET", f"/tasks/{self.id}/journal?only_open=true")["journal"].get("entries", [])
        signals = {entry["key"]["name"] for entry in entries if entry["key"]["kind"] == "signal"}
        asked = sorted(signals - self._sent - self.case.endless_ids)
        if not asked:
            return
        if len(self._sent) >= self._wakings_on_old_code and not self.awaits_kill:
            self._move("new" if self.case.edit == "guarded" else self._chance.choice(["new", "new", "both", "old"]))
        if len(self._sent) == self._wakings_before_cancel and not self.was_canceled:
            self.was_canceled = self._post("cancel")
            return
        name = self._chance.choice(asked)
        self._sent.add(name)
        self._post(f"signals/{name}", value=name)

    def _deploy_other_revision(self):
        """The run is stuck if both revisions have parked it, and it has not advanced in between."""
        status, queue = self.task["status"], self.task["spec"]["queue"]
        if queue != "both" and status["attempt"] > self._moved_in_attempt:
            self._parked_since[queue] = status["journal"]["parking"]["since_at"]
        self.is_stuck = len(self._parked_since) == 2 and len(set(self._parked_since.values())) == 1
        if not self.is_stuck:
            self._move("new" if queue == "old" else "old", delay_ms=0)


class Scene:
    """A node with an "old" worker and a "new" one."""

    def __init__(self, language, folder):
        self._language = language
        self._folder = folder
        self._workers = {}
        self._killed = set()

    def play(self, cases, *, kills):
        """Runs all cases to their end, and kills a worker so many times, and when steps hang. Returns the runs."""
        if self._language == "typescript":
            subprocess.run([Path(__file__).parents[3] / "scripts/dev/setup/build-typescript"], check=True)
        (self._folder / "record").touch()
        with Server() as node, closing(Api(node.url)) as api, ExitStack() as stack:
            stack.callback(lambda: [self._kill(revision) for revision in list(self._workers)])
            for revision in ("old", "new"):
                self._start(revision, node.url)
            self._wait_for_workers(api)
            runs = [Run(api, case, self._folder) for case in cases]
            self._drive(api, node.url, runs, kills)
            self._collect(api, runs)
            assert not api.call("POST", "/check", {}).get("violations")
        return runs

    def _start(self, revision, url):
        program = ["node", f"{WORKER}.mjs"] if self._language == "typescript" else [sys.executable, f"{WORKER}.py"]
        command = [*program, self._language, revision, self._folder]
        environment = {name: value for name, value in os.environ.items() if not name.startswith("HIVE_")}
        environment |= {"PYTHONPATH": os.pathsep.join(sys.path), "HIVE_URL": url}
        with (self._folder / "workers.log").open("ab") as log:
            self._workers[revision] = subprocess.Popen(command, env=environment, stdout=log, stderr=log)

    def _kill(self, revision):
        worker = self._workers.pop(revision)
        worker.kill()
        worker.wait()
        return worker.pid

    def _check_workers(self):
        for worker in self._workers.values():
            assert worker.poll() is None, (self._folder / "workers.log").read_text()[-4000:]

    def _wait_for_workers(self, api):
        deadline = time.monotonic() + STALL_SECONDS
        while len(api.call("GET", "/workers").get("workers", [])) < len(self._workers):
            self._check_workers()
            assert time.monotonic() < deadline, "the workers have not registered"
            time.sleep(0.05)  # sleep-allowed: the pause between two looks

    def _replace(self, api, url, revision, runs):
        self._killed.add(pid := self._kill(revision))
        for worker in api.call("GET", "/workers")["workers"]:
            if worker["spec"]["name"] == f"{revision}-{pid}":
                api.call("DELETE", f"/workers/{worker['id']}")
        for run in runs if revision == "old" else ():
            run.deploy_after_kill()
        self._start(revision, url)

    def _drive(self, api, url, runs, kills):
        """Returns when all runs are over, or none has changed for a long time."""
        chance = random.Random(runs[0].case.seed)
        kill_at_changes = sorted(chance.sample(range(len(runs), 4 * len(runs) + kills), kills))
        changes, changed_at = 0, time.monotonic()
        while (
            unfinished := [run for run in runs if not run.is_over]
        ) and time.monotonic() < changed_at + STALL_SECONDS:
            for run in unfinished:
                if run.advance():
                    changes, changed_at = changes + 1, time.monotonic()
                if kill_at_changes and changes >= kill_at_changes[0]:
                    del kill_at_changes[0]
                    self._replace(api, url, chance.choice(sorted(self._workers)), runs)
            if (waiting := [run for run in runs if run.awaits_kill]) and all(run.has_hung for run in waiting):
                self._replace(api, url, "old", runs)
            self._check_workers()
            time.sleep(0.05)  # sleep-allowed: the pause between two looks

    def _collect(self, api, runs):
        by_seed = {run.case.seed: run for run in runs}
        for text in (self._folder / "record").read_text().splitlines():
            seed, pid, *fields = json.loads(text)
            by_seed[seed].record.append(Line(*fields, pid in self._killed))
        for run in runs:
            events = api.call("GET", f"/events?after=e0&name=task.parked&task_id={run.id}").get("events", [])
            run.parkings = [event["task"].get("message", "") for event in events]
            run.journal = api.call("GET", f"/tasks/{run.id}/journal")["journal"].get("entries", [])
