"""Generates durable programs whose course does not depend on timing. compared_worker.py and .mjs perform them.

A program is a list of nodes. Each has an `op`, which names a method of the workers, and a unique `id`.

Only one part of a program is active at a time. Every other part waits at a gate: a signal or approval that the test
answers once the whole run is at rest. The exception is a group of calls named "fan", which may end in any order.
"""

import itertools
import random
from dataclasses import dataclass, replace

NEVER_MS = 30 * 86_400_000
_OPTIONS = {
    "on_change": ("warn", "fail", "strict"),
    "on_bug": ("fail", "park"),
    "structured": (False, True),
    "keep_limits": (False, True),
}
TYPES = {
    "-".join(map(str, values)).lower(): dict(zip(_OPTIONS, values, strict=False))
    for values in itertools.product(*_OPTIONS.values())
}
_TASK, *_, _WORKFLOW = TYPES


@dataclass(frozen=True)
class Program:
    """`cancel_at` and `deploy_at` count the run's rests. A wait for the signal "deploy" also brings the new code.

    With branches, a run gets only one message at each rest.
    """

    seed: int
    task_type: str
    body: list
    has_branches: bool
    has_limit: bool
    replays_always: bool
    cancel_at: int
    deploy_at: int

    @property
    def title(self):
        return f"seed {self.seed} ({self.task_type})"


@dataclass(frozen=True)
class _Place:
    depth: int = 2
    is_branch: bool = False


class _Generator:
    def __init__(self, seed, language):
        self._seed = seed
        self._chance = random.Random(seed)
        self._numbers = itertools.count(1)
        self._type = self._pick(_TASK, _WORKFLOW, _WORKFLOW, *self._chance.sample(list(TYPES), 3))
        self._theme = self._pick("calm", "calm", "cancel", "cancel", "cancel in a step", "edit", "edit", "entity")
        self._has_branches = self._maybe(0.5) and language != "plain"
        self._is_async = language != "plain"
        self._is_structured = TYPES[self._type]["structured"]
        self._replays_always = self._maybe(0.1)
        self._can_stop_steps = self._is_structured or not (language == "async" or self._replays_always)
        self._may_lose_step = self._maybe(0.4)

    def program(self):
        top = _Place()
        branch = _Place(depth=1, is_branch=True)
        body = [*self._sequence(top), self._branches(branch) if self._has_branches else self._gate(), self._node(top)]
        if self._theme == "cancel in a step":
            body.insert(self._chance.randint(1, len(body)), self._canceling_step())
        if self._theme == "edit":
            body = [*self._edited(body[-2:]), self._new("signal", name="deploy"), self._step()]
        elif self._has_branches and self._maybe(0.5):
            body.append(self._new("start", member=self._branch(branch), body=[self._prompt_call()], ends="leave"))
        body = [*body[: self._pick(0, 1)], self._entity()] if self._theme == "entity" else body + self._end()
        if self._maybe(0.6):
            body = [self._with_cleanup(body), self._step()]
        if self._is_structured and not self._has_branches and self._maybe(0.3):
            forgotten = self._pick(self._step, self._failing_step)()
            body.append(self._new("start", member=forgotten, body=[], ends="leave"))
        return Program(
            self._seed,
            self._type,
            body,
            self._has_branches,
            has_limit=self._maybe(0.7),
            replays_always=self._replays_always,
            cancel_at={"cancel": self._pick(1, 1, 2, 3), "entity": 5}.get(self._theme, 0),
            deploy_at=self._pick(1, 2, 9, 9, 9) if self._theme == "edit" else 0,
        )

    def _pick(self, *choices):
        return self._chance.choice(choices)

    def _maybe(self, probability):
        return self._chance.random() < probability

    def _new(self, op, **fields):
        given = {name: value for name, value in fields.items() if value is not None}
        return {"op": op, "id": f"{op}{next(self._numbers)}", **given}

    def _several(self, make):
        return [make() for _ in range(self._pick(2, 2, 3))]

    # ---- single calls

    def _step(self, **fields):
        usual = {"name": self._pick("pay", "pay", "mail"), "emits": self._maybe(0.15), "on_thread": self._maybe(0.2)}
        return self._new("step", **{**usual, **fields})

    def _failing_step(self, **fields):
        error = self._pick("ordinary", "typed", "typed", "final", "retryable")
        return self._step(error=error, failures=self._pick(1, 2), raises=self._maybe(0.6), **fields)

    def _child(self, body, **fields):
        return self._new("child", type=self._pick(_TASK, _WORKFLOW), body=body, **fields)

    def _gate(self):
        return self._new(self._pick("signal", "signal", "signal", "approval"), ms=self._pick(None, None, NEVER_MS))

    def _mail(self, op="signal", **fields):
        """A wait for a name of which the run may have several signals, some of the wrong type."""
        return self._new(op, name="inbox", is_typed=self._maybe(0.3), **fields)

    def _prompt_call(self):
        """A call that ends by itself."""
        return self._pick(
            self._step,
            self._step,
            self._step,
            lambda: self._new("sleep", ms=1),
            lambda: self._new(self._pick("signal", "approval"), ms=1),
            lambda: self._child([self._step()]),
        )()

    def _failure(self):
        return self._pick(
            self._failing_step,
            self._failing_step,
            self._failing_step,
            lambda: self._step(hangs=True, timeout_ms=20),
            lambda: self._child([self._new("raise", error="final")]),
            lambda: self._new("raise", error=self._pick("final", "retryable", "ordinary", "mistake")),
        )()

    def _canceling_step(self):
        if self._maybe(0.5):
            return self._new("shield", body=[self._step(sends="cancel"), self._prompt_call()])
        return self._step(sends="cancel", hangs=True, survives=self._maybe(0.4))

    # ---- blocks

    def _sequence(self, place):
        return [self._node(place) for _ in range(self._pick(1, 1, 2))]

    def _node(self, place):
        if self._may_lose_step and self._maybe(0.25):
            self._may_lose_step = False
            return self._step(is_lost=True, emits=False)
        inner = replace(place, depth=place.depth - 1)
        makers = [self._prompt_call] * 3 + [self._gate, self._race, self._handle]
        if self._theme != "edit":  # messages about changed code list the entries in the order of their ends
            makers.append(self._fan)
        makers.append(lambda: self._new("publish", name=self._pick("stage", "total")))
        makers.append(lambda: self._mostly_caught(self._failure()))
        if not place.is_branch:
            makers += [self._message] * 2
        if place.depth:
            makers.append(lambda: self._new("shield", body=self._sequence(inner)))
            makers.append(lambda: self._with_cleanup(self._sequence(inner)))
        if place.depth and self._has_branches:
            makers += [lambda: self._branches(replace(inner, is_branch=True))]
        return self._pick(*makers)()

    def _mostly_caught(self, node):
        return self._new("try", body=[node]) if self._maybe(0.8) else node

    def _with_cleanup(self, body):
        """A cancel reaches all branches at once, so their cleanups begin with a gate."""
        gates = [self._gate()] if self._has_branches or self._maybe(0.3) else []
        work = self._failing_step() if self._maybe(0.15) else self._prompt_call()
        cleanup = [self._new("shield", body=[*gates, work])] if gates or self._maybe(0.6) else [work]
        clause = self._pick("on_cancel", "on_cancel", "finally")
        return self._new("try", body=body, rethrows=self._maybe(0.6), **{clause: cleanup})

    def _message(self):
        quiet_ms = 1 if self._has_branches else NEVER_MS  # a short timer would race with the other signals of a burst
        return self._pick(
            self._mail,
            lambda: self._mail("request", ms=self._pick(None, NEVER_MS), body=[self._step()], rejects=self._maybe(0.3)),
            lambda: self._mail("batch", size=self._pick(2, 3), quiet_ms=self._pick(None, quiet_ms)),
            lambda: self._new("first", members=[self._mail(), self._gate()], cancels=self._maybe(0.3)),
        )()

    def _fan(self):
        op = self._pick("all", "gather") if self._is_async else "all"
        settles = self._maybe(0.4)
        makers = [self._step, self._failing_step] if settles or op == "all" else [self._step]
        members = self._several(lambda: self._pick(*makers)(name="fan", emits=False))
        gates = [self._gate() for _ in range(self._pick(0, 0, 1, 2))]
        return self._mostly_caught(self._new(op, members=members + gates, settles=settles))

    def _race(self):
        if self._can_stop_steps and self._theme == "calm" and self._maybe(0.5):
            winner = self._new("signal")
            loser = self._step(sends=winner["id"], hangs=True, survives=self._maybe(0.4))
            return self._new("first", members=[loser, winner], cancels=True)
        rival = self._pick(self._prompt_call, self._gate, lambda: self._new("sleep", ms=NEVER_MS))()
        members = self._chance.sample([self._gate(), rival], 2)
        op = self._pick("first", "first", "race") if self._is_async else "first"
        return self._new(op, members=members, cancels=self._maybe(0.5))

    def _handle(self):
        """Starts a child, and deals with it once it waits."""
        gate = self._new("signal", name="parent")
        cleanup = [self._new("shield", body=[self._new("signal", name="cleanup")])]
        child = self._child([self._new("try", body=[gate], on_cancel=cleanup, rethrows=True)], detach=self._maybe(0.2))
        return self._new("start", member=child, body=[self._gate()], ends=self._pick("signal", "cancel", "leave"))

    def _branch(self, place):
        body = [self._gate(), self._node(place)]
        if self._maybe(0.3):
            body.append(self._failure() if self._maybe(0.8) else self._restart())
        return self._new("branch", body=[self._with_cleanup(body)] if self._maybe(0.4) else body)

    def _branches(self, place):
        op = self._pick("gather", "gather", "group", "all", "first", "race", "start", "start", "start")
        if op == "start":
            body = [self._prompt_call(), self._gate()]
            ends = self._pick("await", "event", "cancel", "cancel", "leave", "leave")
            return self._new(op, member=self._branch(place), body=body, ends=ends)
        members = [self._branch(place), self._branch(place)]
        node = self._new(op, members=members, cancels=self._maybe(0.5), settles=self._maybe(0.3))
        return self._mostly_caught(node)

    def _restart(self):
        return self._new("restart", body=[self._step(), self._mail()])

    def _end(self):
        return self._pick([], [], [], [self._restart()], [self._failure()])

    def _entity(self):
        place = _Place(depth=1, is_branch=True)
        handlers = {"inbox": self._sequence(place), "orders": [self._pick(self._step, self._failure)()]}
        idle_ms = self._pick(None, None, NEVER_MS, 1)
        return self._new("serve", handlers=handlers, idle_ms=idle_ms, restart_every=self._pick(None, 1, 2))

    def _edited(self, body):
        """Replaces up to two neighbors, here or in a block, when the new code is deployed."""
        start = self._chance.randrange(len(body))
        if body[start]["op"] in ("try", "shield") and self._maybe(0.5):
            body[start]["body"] = self._edited(body[start]["body"])
            return body
        old = body[start : start + self._pick(0, 1, 1, 1, 2)]
        if self._maybe(0.4):
            old = [self._step(name="pay"), self._step(name="pay", is_lost=self._maybe(0.3), emits=False)]
            body[start:start] = old
        new = self._pick([], old[1:], old[::-1], [self._step()], [self._prompt_call(), *old], [self._step(), *old[1:]])
        if self._maybe(0.4):
            new = [self._new("changed", new=new, old=old)]
        edit = self._new("edit", old=new, new=old) if self._maybe(0.15) else self._new("edit", old=old, new=new)
        return [*body[:start], edit, *body[start + len(old) :]]


def generate(seed, language):
    return _Generator(seed, language).program()
