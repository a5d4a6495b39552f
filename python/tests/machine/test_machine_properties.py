"""Random programs on the workflow machine, with late answers, held ends, retries, cancels and lost attempts.

HIVE_PROPERTY_SEED repeats a program, and HIVE_PROPERTY_SEQUENCES sets how many run.
"""

import ast
import os
import random
from collections import Counter
from contextlib import suppress
from pathlib import Path

from app_policy import app_policy
from model_node import ModelHost, ModelNode

from hive_orchestration.durable import machine as package
from hive_orchestration.durable.machine.calls import Call, CancelReached, Group
from hive_orchestration.durable.machine.core import Machine
from hive_orchestration.durable.machine.protocol import (
    Deliver,
    End,
    Fate,
    Phase,
    Release,
    RunStep,
    Send,
    Settled,
    StopStep,
    Wake,
)
from hive_orchestration.durable.machine.waits import Agenda
from hive_orchestration.durable.machine.work import MARK, RUN
from hive_orchestration.messages.entries import Key

FIRST_SEED = int(os.environ.get("HIVE_PROPERTY_SEED", "1"))
SEEDS = range(FIRST_SEED, FIRST_SEED + int(os.environ.get("HIVE_PROPERTY_SEQUENCES", "200")))
OLD_RUN = ("not_guarded", "no_final_cancel")
TRAITS = [(), (), (), ("accepts_changed_arguments",), ("replay_always",), ("not_guarded",), OLD_RUN]
CALLS = [("step", RUN)] * 4 + [("step", MARK), ("sleep", {"wait": {}}), ("call", {"call": {}}), ("timeout", None)]


def branch(machine, agenda, dice):
    """Yields what it waits for. Its calls depend only on `dice`."""

    def new_call():
        kind, body = dice.choice(CALLS)
        arguments = dice.choice([b"x", b"y"]) if body is RUN or kind == "call" else b""
        call = Call(kind, dice.choice("ab"), arguments, is_marker=body is MARK)
        needs_body = machine.call(call, machine.new_shield() if dice.random() < 0.2 else 0)
        machine.submit(call, body if needs_body else None, agenda)
        return call

    with suppress(CancelReached):
        for _ in range(dice.randint(1, 4)):
            if dice.random() < 0.5:
                yield new_call()
                continue
            members = [new_call(), new_call()]
            yield (group := Group(members, is_all=dice.random() < 0.5))
            if dice.random() < 0.5:
                machine.cancel(group)
                yield Group(members, is_all=True)


class Attempt:
    """Asks the machine only when a driver would, so a lost wake-up leaves it with nothing to do."""

    def __init__(self, seed, node, timing, counts):
        self.node, self.timing, self.counts = node, timing, counts
        self.machine, self.agenda = Machine(node.page(), app_policy(*TRAITS[seed % len(TRAITS)]), 0.0), Agenda()
        self.results, self.sent, self.answers, self.running, self.waiting = [], [], [], {}, {}
        self.is_woken, self.has_ended = True, False
        self.held, self.mark, self.true_count, self.moves = None, None, 0, {}
        for number in range(1 + seed % 3):
            self.resume(branch(self.machine, self.agenda, random.Random(seed * 3 + number)))

    def run(self):
        """Returns False if the attempt is lost."""
        while not self.has_ended:
            self.perform()
            events = [(self.rest, self.is_woken), (self.apply, self.sent), (self.answer, self.answers)]
            possible = [event for event, can in (*events, (self.end_step, self.running)) if can]
            assert possible, "the machine waits for nothing"
            phase = self.machine.phase
            self.timing.choice(possible)()
            assert self.machine.phase >= phase
            assert not self.machine.findings, "the code has not changed"
            if self.timing.random() < 0.01:
                return False
            if self.machine.policy.holds_ends and self.timing.random() < 0.05:
                self.node.signal(self.timing.choice("ab"))
            if self.timing.random() < 0.005 and all(one["outcome"] != "canceled" for one in self.node.closed):
                self.node.is_cancel_pending = True
                self.machine.heard(self.node.page(), 0.0)
        if self.machine.has_held_end:  # it goes with the result
            self.release()
            while self.sent:
                self.apply()
            while self.answers:
                self.answer()
        assert [*self.running, *self.sent, *self.answers] == []
        return True

    def release(self):
        if self.held is not None:
            self.sent.append((self.held, None))
        self.held = None

    def true_results(self):
        """The results without those that followed a held end which the node does not have."""
        if self.mark is None or self.node.has_end(self.mark):
            return self.results
        return self.results[: self.true_count]

    def resume(self, code):
        if (wait := next(code, None)) is not None:
            self.waiting[wait] = code
            self.machine.watch(wait, self.agenda)

    def perform(self):
        while self.machine.actions:
            action = self.machine.actions.popleft()
            self.counts[type(action)] += 1
            if isinstance(action, Send) and action.held_number:
                self.held, self.mark = action, action.call.key
                self.true_count = len(self.results)
            elif isinstance(action, Send):
                self.release()
                self.sent.append((action, self.mark))
            elif isinstance(action, Release):
                self.release()
            elif isinstance(action, RunStep):
                assert self.mark is None or self.node.has_end(self.mark), "a body runs before the last end is stored"
                assert action.call not in self.running
                assert "number" not in self.node.entries.get(action.call.key, {}), "a closed step runs again"
                assert action.call.key in self.node.entries, "a step runs before it is opened"
                self.running[action.call] = "failed"
            elif isinstance(action, StopStep):
                assert not action.call.shield
                self.running[action.call] = "canceled"
            self.is_woken |= isinstance(action, Wake)

    def rest(self):
        if not (self.waiting or self.machine.phase >= Phase.CLOSING):
            self.machine.function_ended(Fate.RETURNED, self.agenda)
        verdict = self.machine.at_rest(self.agenda, 0.0, ModelHost())
        self.is_woken, self.has_ended = isinstance(verdict, (Deliver, Settled)), isinstance(verdict, End)
        if isinstance(verdict, Settled):
            self.machine.conclude("returns", has_failed=False)
        for wait in verdict.waits if isinstance(verdict, Deliver) else ():
            if wait in self.waiting:
                number = None if isinstance(wait, Call) and wait.key.kind == "step" else wait.number  # it can move
                self.results.append((number, [call.key for call in wait.calls() if call.number]))
                self.resume(self.waiting.pop(wait))

    def apply(self):
        send, mark = self.sent.pop(0)
        if mark is not None and not self.node.has_end(mark):
            self.answers.append((send, {"status": {}, "advice": {"action": "replay"}}))
            return
        record = dict(send.record)
        if record.get("position") in self.moves:  # as the worker does
            record["position"] = self.moves[record["position"]]
        item = self.node.answer(record, retries=self.timing.random() < 0.5)
        if send.held_number and item["journal"]["entry"]["number"] > send.held_number:
            self.moves[send.held_number] = item["journal"]["entry"]["number"]
            self.counts["moved"] += 1
        self.answers.append((send, item))

    def answer(self):
        self.machine.answered(*self.answers.pop(self.timing.randrange(len(self.answers))), 0.0)

    def end_step(self):
        call = self.timing.choice(list(self.running))
        outcome = self.timing.choice(["completed", self.running.pop(call)])
        self.machine.step_ended(call, outcome, b"", 0.0, is_alone=len(self.waiting) == 1)


def wake(node, suspension, timing):
    awaited = [Key.of(key) for key in suspension["awaited"]]
    for key in awaited if suspension["needs_all"] else timing.sample(awaited, min(len(awaited), 1)):
        assert key.kind != "step", "only the worker could close it"
        assert key.kind == "signal" or key in node.entries
        if "number" not in node.entries.get(key, {}):
            node.close(key)


def run_to_end(seed, counts):
    node, timing, longest = ModelNode(), random.Random(seed), []
    for _ in range(200):
        attempt = Attempt(seed, node, timing, counts)
        has_ended = attempt.run()
        shorter, longest = sorted([longest, attempt.true_results()], key=len)
        assert longest[: len(shorter)] == shorter, "a replay has seen other results"
        if has_ended and attempt.machine.ending is None:
            assert attempt.results == longest
            return
        if has_ended:
            wake(node, attempt.machine.ending.body, timing)
    raise AssertionError("the run does not end")


def test_every_replay_sees_the_same_results_and_no_closed_step_runs_again():
    counts = Counter()
    for seed in SEEDS:
        try:
            run_to_end(seed, counts)
        except Exception as failure:
            raise AssertionError(f"HIVE_PROPERTY_SEED={seed}") from failure
    assert len(SEEDS) < 100 or (counts[RunStep] and counts[StopStep] and counts["moved"])


def test_the_machine_imports_only_pure_modules():
    imported = set()
    for path in Path(package.__file__).parent.glob("*.py"):
        for node in ast.walk(ast.parse(path.read_text())):
            if isinstance(node, ast.Import):
                imported |= {alias.name for alias in node.names}
            elif isinstance(node, ast.ImportFrom) and node.level != 1:
                imported.add(node.module)
    standard = {"__future__", "collections", "collections.abc", "enum", "functools", "heapq", "itertools", "json"}
    standard |= {"dataclasses", "math", "typing"}
    assert imported - standard == {"digests", "errors", "messages.entries", "reports.advice"}
