"""Runs the files in tests/transcripts, whose README describes their format."""

import functools
import os
from pathlib import Path

import pytest
from app_policy import app_policy
from model_node import ModelHost, ModelNode

from hive_orchestration.durable.machine.calls import Call, CancelReached, Group
from hive_orchestration.durable.machine.core import Machine
from hive_orchestration.durable.machine.protocol import Deliver, End, Fate, RunStep, Send, StopStep, Stuck
from hive_orchestration.durable.machine.waits import Agenda
from hive_orchestration.durable.machine.work import MARK, RUN
from hive_orchestration.messages.entries import Key

FILES = sorted((Path(__file__).parents[3] / "tests/transcripts").glob("*.txt"))
OUTPUT = "    -> "
FLAGS = ("detached", "timeout", "free", "draining", "retry")
CALL_FLAGS = ("single", "undo")  # these can also name a handle


def text_of(key):
    return f"{key.kind}:{key}"


def key_of(text):
    kind, _, rest = text.partition(":")
    name, _, count = rest.partition("#")
    return Key(kind, name, int(count or 1))


def describe_record(record):
    what = next(name for name in ("open", "withdraw", "wait", "call", "deliver", "step") if name in record)
    if what == "step":
        what = str(record["step"]["value"]).lower() if record.get("is_marker") else record["step"]["outcome"]
    flags = [flag for flag in ("shielded", "inserted") if record.get(f"is_{flag}")]
    return " ".join(["send", what, text_of(Key.of(record["key"])), *flags, *["undo"] * ("undo" in record)])


def describe_ending(ending):
    if ending is None:
        return "end"
    keys = [text_of(Key.of(key)) for key in ending.body.get("awaited", ())]
    return " ".join(["end", ending.kind, *["all"] * ending.body.get("needs_all", False), *keys])


class Conversation:
    """Each method `on_WORD` takes one kind of input, and may return a last line of output."""

    def __init__(self):
        self.node, self.now = ModelNode(), 0.0
        self.on_attempt()

    def say(self, line):
        command, *words = line.split()
        flags = (*FLAGS, *CALL_FLAGS) if command in ("step", "child", "ask") else FLAGS
        words = [f"{word}=yes" if word in (flags if place else FLAGS) else word for place, word in enumerate(words)]
        options = dict(word.split("=") for word in words if "=" in word)
        try:
            verdict = getattr(self, f"on_{command}")(*(word for word in words if "=" not in word), **options)
        except CancelReached:
            verdict = "refused"
        return [*self.outputs(), *filter(None, [verdict])]

    def outputs(self):
        for finding in self.machine.findings[self.findings_told :]:
            yield f"{'bug' if finding.is_bug else 'warning'} {finding.kind}"
        self.findings_told = len(self.machine.findings)
        while self.machine.actions:
            action = self.machine.actions.popleft()
            if isinstance(action, Send) and action.id:
                self.unanswered.append(action)
                if "key" in action.record:
                    yield describe_record(action.record)
            elif isinstance(action, RunStep):
                yield f"run {text_of(action.call.key)} try {action.try_number}"
            elif isinstance(action, StopStep):
                yield f"stop {text_of(action.call.key)}"

    def on_attempt(self, *traits):
        self.machine, self.agenda = Machine(self.node.page(), app_policy(*traits), self.now), Agenda()
        self.handles, self.unanswered, self.findings_told = {}, [], 0

    def call(self, kind, body, handle, *, name="", args="none", shield=0, prompt="", **flags):
        fingerprint = args.encode() if kind in ("call", "ask") or body is RUN else b""
        call = Call(
            kind,
            name or handle,
            fingerprint,
            is_marker=body is MARK,
            is_detached="detached" in flags,
            tries_max=int("single" in flags),
            prompt=prompt,
            message=flags.get("message"),
        )
        if "undo" in flags:
            call.mark_as_undo(0)
        self.handles[handle] = call
        while self.machine.shield_count < int(shield):
            self.machine.new_shield()
        needs_body = self.machine.call(call, int(shield)) and ("timeout" in flags or not call.is_signal)
        self.machine.submit(call, body if needs_body else None, self.agenda)

    on_step = functools.partialmethod(call, "step", RUN)
    on_guard = functools.partialmethod(call, "step", MARK)
    on_sleep = functools.partialmethod(call, "sleep", {"wait": {}})
    on_signal = functools.partialmethod(call, "timeout", {"wait": {}})
    on_child = functools.partialmethod(call, "call", {"call": {}})
    on_ask = functools.partialmethod(call, "ask", {"deliver": {}})

    def on_approval(self, handle, prompt=""):
        self.call("approval", {"wait": {"prompt": prompt}}, handle, prompt=prompt)

    def on_all(self, handle, *members, is_all=True):
        self.handles[handle] = Group([self.handles[member] for member in members], is_all=is_all)

    on_first = functools.partialmethod(on_all, is_all=False)

    def on_watch(self, *handles):
        for handle in handles:
            self.machine.watch(self.handles[handle], self.agenda)

    def on_unwatch(self, *handles):
        for handle in handles:
            self.machine.unwatch(self.handles[handle], self.agenda)

    def on_cancel(self, handle, shield=0):
        self.machine.cancel(self.handles[handle], [int(shield)])

    def on_restart(self):
        self.machine.restart({}, 0, self.agenda, self.now, ModelHost(), can_close=True)

    def on_function(self, fate):
        self.fate = Fate[fate.upper()]
        self.machine.function_ended(self.fate, self.agenda)

    def on_conclude(self):
        self.machine.conclude("" if self.fate is Fate.RETRIED else "ends", has_failed=self.fate is not Fate.RETURNED)

    def on_rest(self, **host):
        verdict = self.machine.at_rest(self.agenda, self.now, ModelHost(**host))
        if isinstance(verdict, Deliver):
            return self.describe_delivery(verdict.waits) or self.on_rest(**host)
        if isinstance(verdict, Stuck):
            return " ".join(["stuck", *map(text_of, verdict.keys)])
        return describe_ending(self.machine.ending) if isinstance(verdict, End) else type(verdict).__name__.lower()

    def describe_delivery(self, waits):
        names = {wait: handle for handle, wait in self.handles.items()}

        def result_of(wait):
            return names[wait.winner] if isinstance(wait, Group) else f"{text_of(wait.entry.key)} {wait.entry.outcome}"

        return ", ".join(f"deliver {names[wait]}: {result_of(wait)}" for wait in waits if wait in names)

    def on_ended(self, handle, outcome):
        self.machine.step_ended(self.handles[handle], outcome, b"", self.now)

    def on_answer(self, retry=False):
        while self.unanswered:
            send = self.unanswered.pop(0)
            self.machine.answered(send, self.node.answer(send.record, retries=retry), self.now)
            for action in list(self.machine.actions):
                if isinstance(action, Send) and action.id and "key" not in action.record:  # it asks for news
                    self.machine.actions.remove(action)
                    self.unanswered.append(action)

    def on_refuse(self, advice):
        while self.unanswered:
            self.machine.answered(self.unanswered.pop(0), {"status": {}, "advice": {"action": advice}}, self.now)

    def on_node(self, event, subject="", outcome="completed"):
        if event == "signal":
            self.node.signal(subject)
        elif event == "close":
            self.node.close(key_of(subject), outcome)
        else:
            assert event == "cancel"
            self.node.is_cancel_pending = True

    def on_hear(self):
        self.machine.heard(self.node.page(), self.now)

    def on_stop(self):
        self.machine.end("stopped", {})

    def on_after(self, seconds):
        self.now += float(seconds)


def with_outputs(lines):
    for line in lines:
        if line.startswith(OUTPUT):
            continue
        yield line
        if line.startswith("=="):
            conversation = Conversation()
        elif line and not line.startswith("#"):
            yield from (OUTPUT + output for output in conversation.say(line))


def test_there_are_transcripts():
    assert FILES


@pytest.mark.parametrize("path", FILES, ids=lambda path: path.stem)
def test_the_machine_follows_the_transcripts(path):
    actual = "".join(f"{line}\n" for line in with_outputs(path.read_text().splitlines()))
    if os.environ.get("HIVE_UPDATE_GENERATED"):
        path.write_text(actual)
    assert actual == path.read_text()
