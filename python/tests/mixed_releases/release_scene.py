"""A node with workers of release 1.1.0 and of today, and the journals that the former leave behind."""

from contextlib import ExitStack
from pathlib import Path

import pytest
from release_packages import TODAY, released
from waiting_for import SECONDS, eventually

from hive_orchestration.testing import Server

WORKER = Path(__file__).with_name("release_worker")
LANGUAGES = ["plain", "async", "typescript"]
CASES = ["first_step", "running_step", "open_step", "waits", "children", "race", "guards", "cancel", "cleanup"]


class Scene(ExitStack):
    """The "old" worker has the release's package. Each worker serves the default queue, and the queue of its name."""

    def __init__(self, language, folder):
        super().__init__()
        self.language = language
        self.folder = folder
        self.node = None
        self._workers = {}

    @property
    def client(self):
        return self.node.client

    def start_node(self, program=None):
        """Replaces the running node, on the same data and port. The default program is today's."""
        with pytest.MonkeyPatch.context() as patch:
            if program:
                patch.setenv("HIVED", str(program))
            node = Server(data_dir=self.folder / "data")
        if self.node:
            self.node.stop()
            node.url = self.node.url
        self.callback(node.close)
        self.node = node.start()

    def start_worker(self, name):
        packages = released("1.1.0") if name == "old" else TODAY
        arguments = [self.language, name, self.folder]
        worker = packages.start(WORKER, self.language, arguments, self.node.url, self.folder / f"{name}.log")
        self._workers[name] = self.enter_context(worker)
        self.callback(worker.kill)
        eventually(lambda: self._registered(name), f"the {name} worker has registered")

    def _registered(self, name):
        assert self._workers[name].poll() is None, self.log_of(name)
        return [worker for worker in self.client.get_active_workers() if worker.name == name]

    def kill_worker(self, name):
        (registered,) = self._registered(name)
        self._workers[name].kill()
        self._workers[name].wait()
        self.client.unregister_worker(registered.id)

    def log_of(self, name):
        return (self.folder / f"{name}.log").read_text()

    def submit(self, task_type, case, **options):
        return self.client.create_task(task_type, {"case": case}, backoff=0.01, **options)

    def keys(self, task):
        """The key of each step's try that has begun."""
        path = self.folder / task
        return path.read_text().splitlines() if path.exists() else []

    def children(self, task):
        return sorted(child.id for child in self.client.list_tasks(parent_task_id=task))

    def wait_for(self, task, name):
        """Waits until the task is suspended, and has an open entry of this name."""

        def is_waiting():
            is_open = any(entry.name == name and not entry.outcome for entry in self.client.get_journal(task))
            return is_open and self.client.get_task(task).reason == "suspended"

        eventually(is_waiting, f"{task} waits for {name}")

    def result(self, task, state="completed"):
        ended = self.client.get_task(task, wait=SECONDS)
        assert ended.state == state, ended
        return ended.result


def leave_journals(scene):
    """Has the old worker begin each case as both types, and kills it. Returns the task of each case and type."""
    scene.start_worker("old")
    tasks = {
        (case, task_type): scene.submit(task_type, "cancel" if case == "cleanup" else case)
        for case in CASES
        for task_type in ("task", "upgraded")
    }
    for (case, _), task in tasks.items():
        _advance(scene, case, task)
    scene.kill_worker("old")
    for task_type in ("task", "upgraded"):
        scene.client.cancel_task(tasks["cancel", task_type])
    return tasks


def _advance(scene, case, task):
    client = scene.client
    if case.endswith("_step"):
        eventually(lambda: len(scene.keys(task)) >= (1 if case == "first_step" else 2), f"{case} has begun")
    elif case == "waits":
        scene.wait_for(task, "release")
    elif case == "children":
        scene.wait_for(task, "task")
        for child in scene.children(task):
            scene.wait_for(child, "go")
    elif case == "race":
        scene.wait_for(task, "ready")
        for name, value in (("vote", 1), ("vote", 2), ("ready", None)):
            client.signal_task(task, name, value)
    elif case in ("cancel", "cleanup"):
        scene.wait_for(task, "never")
    if case == "cleanup":
        client.cancel_task(task)
    if case in ("race", "guards", "cleanup"):
        scene.wait_for(task, "go")


def check_finishes(scene, case, task):
    """Today's worker finishes the task with the release's results and step keys, and repeats no recorded step."""
    client = scene.client
    if case == "waits":
        client.approve_task(task, "release", message="yes")
    for number, child in enumerate(scene.children(task)):
        client.signal_task(child, "go", number)
    if case in ("waits", "race", "guards", "cancel", "cleanup"):
        client.signal_task(task, "go", "go")

    vote = 2 if scene.language == "typescript" else 1  # there, the loser of the race has taken the first vote
    result, steps = {
        "first_step": (None, ["pay#1", "pay#1"]),
        "running_step": (None, ["pay#1", "pay#2", "pay#2"]),
        "open_step": (None, None),
        "waits": ([None, "yes", "go"], ["pay#1"]),
        "children": ([0, 1], []),
        "race": ([vote, vote], ["rival#1", "count#1"]),
        "guards": ([True, False, True], ["pay#1"]),
    }.get(case, (None, ["refund#1", "mail#1"]))
    assert scene.result(task, "canceled" if case in ("cancel", "cleanup") else "completed") == result
    if case == "open_step":
        assert set(scene.keys(task)) == {f"{task}/0/pay#1"}
    else:
        assert scene.keys(task) == [f"{task}/0/{step}" for step in steps]
    for child in scene.children(task):
        assert scene.keys(child) == [f"{child}/0/pay#1"]
    assert "has not asked for" not in client.get_task_logs(task)
