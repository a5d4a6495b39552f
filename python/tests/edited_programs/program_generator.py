"""Generates durable programs as data, and edits them. program_worker.py and program_worker.mjs perform them.

A program has a `body`, and a `cleanup` that runs in a shield after a cancel. Both are lists of these nodes:

| op | Fields | Value |
|---|---|---|
| `step` | `id`, `name`, `ms`, and a `fault`: `once` is retried, and `always` is caught | `id` |
| `child`, `signal`, `sleep` | `id`; `ms`, or `never` if it only ends by a cancel | `id` |
| `all` | `calls` | Their values |
| `race` | `id`, `calls`, `cancels` | The `winner`'s id, and the `values` of the calls that it has awaited |
| `shield` | `body` | Its values |
| `branches` | `bodies`, which run side by side if the function is async | Their values |
| `leftover` | `id`, an endless `wait`, and the `body` that cleans up after it in a branch | Whether it has begun |
| `guard` | `id`, `new`, `old` | The `branch` that it took, and its `values` |
| `undo` | `id` of the step that undoes the `body`, and whether the block `fails` at its end | The body's values |
| `message` | `id`, which it sends to an entity before it asks how often that has arrived | 1 |
| `stamp` | `id`; it reads the time and a UUID | `id` |

Every `id` is unique, and is the argument of its step or child. Steps and children are the effects. A step with
`hangs` does not return after its effect, until its worker is killed.
"""

import copy
import functools
import itertools
import random
from dataclasses import dataclass

CALLS = ("step", "child", "signal", "sleep")
LAST_STEP = {"op": "step", "id": "last", "name": "last", "ms": 0}


@dataclass(frozen=True)
class Case:
    """`revisions`: the program of the old workers, and that of the new ones. `edit`: "none", "guarded" or "free"."""

    seed: int
    edit: str
    revisions: tuple
    is_canceled: bool
    hanging_id: str = ""

    @functools.cached_property
    def endless_ids(self):
        nodes = [node for program in self.revisions for node in program["body"] + program["cleanup"]]
        return {node["id"] for node in nodes_of(nodes) if node.get("never")}


def nodes_of(nodes):
    """The nodes and all that they contain."""
    for node in nodes:
        yield node
        for inner in _lists_of(node):
            yield from nodes_of(inner)


def _lists_of(node):
    return [node[key] for key in ("calls", "body", "new", "old") if key in node] + node.get("bodies", [])


class _Generator:
    def __init__(self, seed):
        self.chance = random.Random(seed)
        self._numbers = itertools.count(1)

    def _id(self, op):
        return f"{op}{next(self._numbers)}"

    def call(self, ops=("step", "step", "step", "child", "child", "signal", "sleep"), faults=("once",)):
        op = self.chance.choice(ops)
        node = {"op": op, "id": self._id(op), "ms": self.chance.choice([0, 0, 1, 10, 50])}
        if op == "step":
            node["name"] = self.chance.choice(["pay", "pay", "mail"])
            if self.chance.random() < 0.2:
                node["fault"] = self.chance.choice(faults)
        return node

    def _calls(self):
        return [self.call() for _ in range(self.chance.randint(2, 3))]

    def _race(self):
        calls, cancels = self._calls(), self.chance.random() < 0.6
        if self.chance.random() < 0.5:
            endless = self.call(["signal", "sleep", "child"] if cancels else ["signal", "sleep"])
            calls.insert(self.chance.randint(0, len(calls)), {**endless, "never": True})
        return {"op": "race", "id": self._id("race"), "calls": calls, "cancels": cancels}

    def _rare_node(self, depth):
        op = self.chance.choice(["message", "stamp", *["undo"] * 2 * depth])
        node = {"op": op, "id": self._id(op)}
        if op == "undo":
            node.update(ms=0, body=self.sequence(depth - 1), fails=self.chance.random() < 0.5)
        return node

    def node(self, depth):
        ops = ["call"] * 5 + ["all", "race", "race"]
        if depth:
            ops += ["branches", "shield"]
        if self.chance.random() < 0.4:
            return self._rare_node(depth)
        op = self.chance.choice(ops)
        if op == "call":
            return self.call(faults=("once", "always"))
        if op == "race":
            return self._race()
        if op == "all":
            return {"op": op, "calls": self._calls()}
        if op == "shield":
            return {"op": op, "body": self.sequence(depth - 1)}
        return {"op": op, "bodies": [self.sequence(depth - 1) for _ in range(2)]}

    def sequence(self, depth):
        return [self.node(depth) for _ in range(self.chance.randint(1, 3))]

    def program(self):
        """Signals part the body, because a run changes its workers while it waits for one."""
        body = [node for _ in range(2) for node in (*self.sequence(2), self.call(["signal"]))]
        cleanup = [self.call(["step", "child"]) for _ in range(2)]
        return {"body": [*body, self.node(1)], "cleanup": cleanup}

    def _places(self, program):
        """Each list of nodes, and whether it may hold only calls."""
        inner = [(one, "calls" in node) for node in nodes_of(program["body"]) for one in _lists_of(node)]
        return [(program["body"], False)] * 3 + [(program["cleanup"], False), *inner]

    def guard(self, program):
        """Adds, removes or replaces a node behind `changed`."""
        nodes = self.chance.choice([nodes for nodes, are_calls in self._places(program) if not are_calls])
        start = self.chance.randint(0, len(nodes))
        end = start + self.chance.randint(0, 1)
        new = [self.node(0)] if start == end or self.chance.random() < 0.5 else []
        nodes[start:end] = [{"op": "guard", "id": self._id("guard"), "new": new, "old": nodes[start:end]}]

    def edit(self, program):
        nodes, _ = self.chance.choice([place for place in self._places(program) if place[0]])
        place, other = self.chance.randrange(len(nodes)), self.chance.randrange(len(nodes))
        how = self.chance.choice(["add", "add", "remove", "reorder", "reorder", "change", "guard"])
        if how == "guard":
            self.guard(program)
        elif how == "remove" and sum(not node.get("never") for node in nodes) > 1:
            del nodes[place]
        elif how == "reorder" and place != other:
            nodes[place], nodes[other] = nodes[other], nodes[place]
        elif how == "change" and nodes[place]["op"] in CALLS:
            nodes[place]["id"] = self._id(nodes[place]["op"])
        else:
            nodes.insert(place, self.call())

    def add_leftover(self, programs):
        """Adds the same branch to equal programs. Only their end or their cancel ends its wait."""
        wait = self.call(["signal", "sleep", "child"])
        node = {**wait, "op": "leftover", "wait": wait["op"], "never": True, "body": self.sequence(1)}
        place = self.chance.randrange(len(programs[0]["body"]))
        for program in programs:
            program["body"].insert(place, node)

    def add_hanging_step(self, program):
        """Returns its id."""
        nodes = self.chance.choice([nodes for nodes, _ in self._places(program) if nodes is not program["cleanup"]])
        step = {**self.call(["step"]), "hangs": True}
        nodes.insert(self.chance.randint(0, len(nodes)), step)
        return step["id"]

    def edit_hanging_step(self, program, edit):
        """Replaces, removes or renames it, or adds a step of the same name before it."""
        nodes, are_calls, place = next(
            (nodes, are_calls, place)
            for nodes, are_calls in self._places(program)
            for place, node in enumerate(nodes)
            if node.get("hangs")
        )
        step = nodes[place]
        other = {**self.call(["step"]), "name": step["name"]}
        if edit == "free":
            nodes[place : place + 1] = self.chance.choice([[other], [], [{**step, "name": "renamed"}], [other, step]])
        elif edit == "guarded" and not are_calls:
            end = place + self.chance.randint(0, 1)
            nodes[place:end] = [{"op": "guard", "id": self._id("guard"), "new": [other], "old": nodes[place:end]}]


def generate(seed, edit, *, hangs=False):
    """`hangs` adds a step in which the old worker is killed, and aims an edit at that step."""
    generator = _Generator(seed)
    old = generator.program()
    hanging_id = generator.add_hanging_step(old) if hangs else ""
    new = copy.deepcopy(old)
    if hangs:
        generator.edit_hanging_step(new, edit)
    for _ in range(0 if edit == "none" else generator.chance.randint(*((0, 1) if hangs else (1, 3)))):
        (generator.guard if edit == "guarded" else generator.edit)(new)
    for program in (old, new):
        program["body"].append(LAST_STEP)  # it raises a cancel again that a race has caught
    is_canceled = generator.chance.random() < 0.25
    for _ in range(generator.chance.randint(0, 2) if edit == "none" else 0):
        generator.add_leftover((old, new))
    return Case(seed, edit, (old, new), is_canceled, hanging_id)
