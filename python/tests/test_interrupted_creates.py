"""A create that is interrupted at any point does not hold up or fail the other creates of its client."""

import asyncio
import itertools
import sys
import threading
from concurrent.futures import Future

import pytest
from waiting_for import SECONDS

from hive_orchestration.client import creating


def in_background(function, *arguments):
    """A daemon thread, so that a create that hangs fails its test and not the whole run."""
    outcome = Future()

    def run():
        try:
            outcome.set_result(function(*arguments))
        except BaseException as failure:
            outcome.set_exception(failure)

    threading.Thread(target=run, daemon=True).start()
    return outcome


def at_line(number, action):
    """A trace function that calls ``action`` before that line of the module runs, as a signal handler could."""
    lines = itertools.count()

    def trace(frame, event, _argument):
        if frame.f_code.co_filename != creating.__file__:
            return None
        if event == "line" and next(lines) == number:
            action()
        return trace

    return trace


class Crowd:
    """Creates that wait behind a request which is held back. The second in line, the victim, sends for the rest."""

    def __init__(self, client):
        self.client = client
        self.creator = creating.BlockingCreator(self.send)
        self.is_sending, self.may_send = threading.Event(), threading.Event()
        self.arrived = threading.Semaphore(0)
        crowd = self

        class Line(list):
            def append(self, creation):
                super().append(creation)
                crowd.arrived.release()

        self.creator._line = Line()

    def send(self, steps):
        self.is_sending.set()
        assert self.may_send.wait(SECONDS)
        self.client.blocking.run(steps)

    def create(self, key):
        return self.creator.create({"type": "a", "idempotency_key": key}).task_id

    def victim(self, key, trace):
        before = sys.gettrace()
        sys.settrace(trace)
        try:
            return self.create(key)
        except KeyboardInterrupt:
            self.arrived.release()  # it may not have reached the line
            return None
        finally:
            sys.settrace(before)

    def join(self, function, *arguments):
        outcome = in_background(function, *arguments)
        assert self.arrived.acquire(timeout=SECONDS)
        return outcome


def interrupt():
    raise KeyboardInterrupt


def test_an_exception_at_any_line_of_a_create_spares_the_others(hive_server):
    for number in itertools.count():
        crowd = Crowd(hive_server.client)
        first = crowd.join(crowd.create, f"first-{number}")
        assert crowd.is_sending.wait(SECONDS)
        victim = crowd.join(crowd.victim, f"victim-{number}", at_line(number, interrupt))
        others = [crowd.join(crowd.create, f"other-{number}-{place}") for place in range(2)]
        crowd.may_send.set()
        assert len({one.result(SECONDS) for one in (first, *others)}) == 3
        was_spared = victim.result(SECONDS)
        assert in_background(crowd.create, f"later-{number}").result(SECONDS)
        if was_spared:
            break
    assert number > 30


def test_a_signal_handler_can_create_at_any_line_of_a_create(hive_server):
    crowd, inner = Crowd(hive_server.client), []
    crowd.may_send.set()
    for number in itertools.count():
        trace = at_line(number, lambda: inner.append(crowd.create(f"inner-{len(inner)}")))
        assert in_background(crowd.victim, f"outer-{number}", trace).result(SECONDS)
        if len(inner) == number:
            break
    assert len(set(inner)) > 20


@pytest.mark.parametrize("has_begun", [False, True])
def test_canceling_all_tasks_of_a_loop_does_not_stop_later_creates(hive_server, has_begun):
    async def main():
        waiting = asyncio.ensure_future(hive_server.client.create_task("a"))
        for _ in range(1 + has_begun):
            await asyncio.sleep(0)
        for other in asyncio.all_tasks() - {asyncio.current_task()}:
            other.cancel()
        later = await asyncio.wait_for(hive_server.client.create_task("a"), SECONDS)
        return waiting.cancelled(), bool(later)

    assert asyncio.run(main()) == (True, True)
