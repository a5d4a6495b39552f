"""A node, a worker and an outside record, for tests of durable functions.

A test writes its function once, as a generator that yields each journal call. It then runs as a plain and as an async
function, on threads and in child processes.
"""

import functools
import inspect
from contextlib import ExitStack

import pytest
from unprefixed import new_app, task, workflow
from waiting_for import SECONDS, eventually

from hive_orchestration.durable.drivers.places import in_step

MODES = ["plain", "async"]
ALL_MODES = [*MODES, "plain-processes", "async-processes"]


def _sampled(modes):
    return [pytest.param(mode, marks=pytest.mark.sampled) for mode in modes]


in_all_modes = pytest.mark.parametrize("scene", _sampled(ALL_MODES), indirect=True)
only_async = pytest.mark.parametrize("scene", ["async"], indirect=True)
only_plain = pytest.mark.parametrize("scene", ["plain"], indirect=True)


def as_plain(generator):
    def function(*args, **kwargs):
        calls, value = generator(*args, **kwargs), None
        try:
            while True:
                value = calls.send(value)
        except StopIteration as end:
            return end.value

    return _like(generator, function)


def as_async(generator):
    async def function(*args, **kwargs):
        calls = generator(*args, **kwargs)
        advance, value = calls.send, None
        while True:
            try:
                call = advance(value)
            except StopIteration as end:
                return end.value
            try:
                advance, value = calls.send, await call
            except BaseException as failure:
                advance, value = calls.throw, failure

    return _like(generator, function)


def _like(generator, function):
    function.__signature__ = inspect.signature(generator)
    return functools.update_wrapper(function, generator)


def result(handle):
    """Waits for a handle of ``ctx.start``; yield this."""
    return handle if inspect.isawaitable(handle) else handle.result()


def expire_step_timeout():
    """Fires the timer of the calling step now. A short ``step_timeout`` could fire before the step's body begins."""
    in_step.get()._time_out()


class Scene:
    def __init__(self, server, mode, folder, stack):
        self.server, self.client, self.mode = server, server.client, mode
        self.functions = {}
        self._record = folder / "record"
        self._record.touch()
        self._stack = stack

    def task(self, function=None, **options):
        return self._declare(task, function, **options)

    def workflow(self, function=None, **options):
        return self._declare(workflow, function, **options)

    def _declare(self, decorator, function, **options):
        """A later function of the same name is the next version of the code."""
        if function is None:
            return functools.partial(self._declare, decorator, **options)
        if inspect.isgeneratorfunction(function):
            function = (as_async if self.mode.startswith("async") else as_plain)(function)
        made = decorator(function, **{"backoff": 0.005, **options})
        self.functions[made.task_type] = made
        return made

    def work(self, slots=1, *, around=None, **options):
        """Starts a worker. With one slot it is always full, so every wait suspends."""
        if self.mode.endswith("processes"):
            options.update(processes=slots, start_method="fork")  # a spawned child cannot import a test's closures
        else:
            options.update(slots=slots)
        worker = new_app(tasks=self.functions.values(), url=self.server.url, token="", **options)
        if around is not None:
            worker.around_task(around)
        worker.start()
        self._stack.callback(stop, worker)
        return worker

    def note(self, text):
        with self._record.open("a") as record:
            record.write(f"{text}\n")
        return text

    def count(self, text):
        """Notes the text, and returns how often that has happened."""
        self.note(text)
        return self.notes().count(text)

    def notes(self):
        return self._record.read_text().splitlines()

    def wait_note(self, text):
        eventually(lambda: text in self.notes(), f"{text} is noted")

    def wait_suspended(self, handle):
        eventually(lambda: self.client.get_task(handle.task_id).reason == "suspended", "the task is suspended")

    def wait_parked(self, handle):
        """Returns the bug."""
        return eventually(lambda: self.client.get_task(handle.task_id).parking, "the task is parked")["message"]

    def finding(self, handle, *, is_bug):
        """The bug that parks the run, or else the log of the completed run."""
        if is_bug:
            return self.wait_parked(handle)
        handle.result(SECONDS)
        return self.log(handle)

    def log(self, handle):
        return self.client.get_task_logs(handle.task_id)

    def wait_open(self, handle, name):
        def is_open():
            return any(entry.name == name and not entry.outcome for entry in handle.journal())

        eventually(is_open, f"{name} is open")

    def ended(self, handle):
        return self.client.get_task(handle.task_id, wait=SECONDS)


def stop(worker):
    worker.stop()
    assert worker.wait(SECONDS)


def outcomes(handle):
    return [(entry.name, entry.outcome) for entry in handle.journal()]


@pytest.fixture(params=_sampled(MODES))
def scene(request, hive_server, tmp_path):
    with ExitStack() as stack:
        yield Scene(hive_server, request.param, tmp_path, stack)
