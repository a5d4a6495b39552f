"""Judges a finished run by its program and the outside record. It knows nothing about journals."""

import json
from collections import defaultdict

from program_generator import CALLS, nodes_of

EFFECTS = ("step", "child")


def doubled_or_swapped(run):
    """A step may run again only if its worker was killed before the function got the result."""
    problems, returned, children = [], set(), defaultdict(set)
    for what, call, value, was_killed in run.record:
        if what == "got" and value != call:
            problems.append(f"swapped: {call} got the result of {value}")
        if what == "step" and call in returned:
            problems.append(f"doubled: {call} ran again after it had returned")
        if what == "got" or (what == "step" and not was_killed):
            returned.add(call if what == "step" else value)
        if what == "child":
            children[call].add(value)
    problems += [f"doubled: {call} ran as {sorted(ids)}" for call, ids in children.items() if len(ids) > 1]
    return list(dict.fromkeys(problems))


class _Model:
    """Follows a result through its program, and collects the effects that must and must not have happened."""

    def __init__(self, *, is_edited):
        self.required, self.forbidden, self.withdrawn = set(), set(), set()
        self._is_edited = is_edited

    def fits(self, nodes, values):
        return len(nodes) == len(values) and all(map(self._fits_node, nodes, values, strict=False))

    def _fits_node(self, node, value):
        op = node["op"]
        if op in (*CALLS, "message", "stamp"):
            self.required |= {node["id"]} if op in EFFECTS else set()
            return value == (1 if op == "message" else node["id"]) and not node.get("never")
        if op == "undo":
            (self.required if node["fails"] else self.forbidden).add(node["id"])
        if op == "race":
            return self._fits_race(node, value["winner"], value["values"])
        if op == "guard":
            untaken = node["old" if value["branch"] == "new" else "new"]
            self.forbidden |= {inner.get("id") for inner in nodes_of(untaken)}
            return self.fits(node[value["branch"]], value["values"])
        if op == "leftover":
            self.required |= _certain_ids(node["body"]) if value else set()
            return True
        if op == "branches":
            return len(value) == len(node["bodies"]) and all(map(self.fits, node["bodies"], value, strict=False))
        return self.fits(node["calls" if op == "all" else "body"], value)

    def _fits_race(self, node, winner, values):
        awaited = [call for call in node["calls"] if node["cancels"] or call["id"] == winner]
        # An edit can remove the signal that had won, so that a canceled call is the first to end.
        if set(values) != {call["id"] for call in awaited} or (values[winner] == "canceled" and not self._is_edited):
            return False
        canceled = [call for call in awaited if values[call["id"]] == "canceled"]
        self.withdrawn |= {call["id"] for call in canceled if call["op"] == "step"}
        return all(self._fits_node(call, values[call["id"]]) for call in awaited if call not in canceled)


def _ids(nodes):
    return {node["id"] for node in nodes_of(nodes) if node["op"] in EFFECTS or node.get("fails")}


def _certain_ids(nodes):
    """The effects of the nodes, except those that depend on a race or a guard."""
    uncertain = [node for node in nodes_of(nodes) if node["op"] in ("race", "guard")]
    return _ids(nodes) - _ids(uncertain)


def _judge_completed(run, effects):
    result = run.task["result"]["payload"]
    program = run.case.revisions[result["revision"] == "new"]
    model = _Model(is_edited=run.case.edit != "none")
    if not model.fits(program["body"], result["values"]):
        yield f"the result does not fit the program: {result}"
        return
    if lost := model.required - effects:
        yield f"lost: {sorted(lost)}"
    # A step whose worker was killed may have had its effect, and be withdrawn in the next attempt.
    returned = {line.call for line in run.record if line.what == "step" and not line.was_killed}
    returned.discard(run.case.hanging_id)  # the value of a step that has noticed its stop does not count
    if extra := (effects - (_ids(program["body"]) - model.forbidden)) | (returned & model.withdrawn):
        yield f"the code that completed the run does not account for {sorted(extra)}"


def _judge_canceled(run, effects):
    cleanups = [_certain_ids(program["cleanup"]) for program in run.case.revisions]
    if "last" not in effects and not any(cleanup <= effects for cleanup in cleanups):
        yield "the cleanup is incomplete"
    if run.case.edit == "none":
        for node in nodes_of(run.case.revisions[0]["body"]):
            if node["op"] == "shield" and _ids([node]) & effects and (lost := _certain_ids([node]) - effects):
                yield f"the cancel has cut a shield short, before {sorted(lost)}"


def _judge_replays(run):
    """For a run that no unguarded edit has touched."""
    if run.parkings:
        yield "the run was parked"
    answers = defaultdict(set)
    for line in run.record:
        if line.what == "won":
            answers[line.call].add(line.value)
    yield from (f"{call} has had several outcomes: {sorted(own)}" for call, own in answers.items() if len(own) > 1)


def _judge_undos(run):
    """Exactly the blocks that have begun and not ended well are undone, each after all effects of its body."""
    entered, left = ({line.call for line in run.record if line.what == what} for what in ("entered", "left"))
    steps = [line.call for line in run.record if line.what == "step"]
    for node in (node for node in nodes_of(run.case.revisions[0]["body"]) if node["op"] == "undo"):
        name = node["id"]
        if (name in steps) != (name in entered - left):
            yield f"{name} has {'wrongly' if name in steps else 'not'} run"
        elif name in steps and {one.get("id") for one in nodes_of(node["body"])} & set(steps[steps.index(name) :]):
            yield f"{name} has run before a step of its block"


def _judge_keys(run):
    """A service that trusts step keys would drop an effect that shares its key, and repeat one that has two."""
    keys, effects = defaultdict(set), defaultdict(set)
    for line in run.record:
        if line.what == "step":
            keys[line.call].add(line.value)
            effects[line.value].add(line.call)
    yield from (f"{call} has had several keys: {sorted(own)}" for call, own in keys.items() if len(own) > 1)
    yield from (f"the key {key} has served {sorted(own)}" for key, own in effects.items() if len(own) > 1)


def problems_of(run):
    """Everything that is wrong with the run. A parking excuses nothing: the run must then end well on one revision."""
    problems = [*doubled_or_swapped(run), *_judge_keys(run)]
    effects = {line.call for line in run.record if line.what in EFFECTS}
    status = run.task["status"]
    if status["state"] == "completed":
        problems += _judge_completed(run, effects)
    elif status["state"] == "canceled" and run.was_canceled:
        problems += _judge_canceled(run, effects)
    elif run.is_stuck:
        problems.append("both revisions park the run")
    else:
        problems.append(f"the run is {status['state']} ({status.get('reason')}): {status.get('failure_text', '')}")
    if run.case.edit != "free":
        problems += _judge_replays(run)
    if run.case.edit == "none":
        problems += _judge_undos(run)
    return problems


def _outline(nodes, indent):
    for node in nodes:
        lists = {key: node[key] for key in ("calls", "body", "new", "old") if key in node}
        lists |= {f"branch {place}": body for place, body in enumerate(node.get("bodies", []))}
        fields = (f"{key}={value}" for key, value in node.items() if key not in (*lists, "op", "id", "bodies"))
        yield " ".join([indent + node.get("id", node["op"]), *fields])
        for name, inner in lists.items():
            yield f"{indent}  {name}:"
            yield from _outline(inner, indent + "    ")


def describe(run, problems):
    case = run.case
    lines = [f"HIVE_PROPERTY_SEED={case.seed} (edit: {case.edit})", *problems]
    for revision, program in zip(("old", "new"), case.revisions[: 1 + (case.edit != "none")], strict=False):
        lines += [f"{revision} program:", *_outline(program["body"], "  ")]
        lines += [f"{revision} cleanup:", *_outline(program["cleanup"], "  ")]
    lines += ["requests:", *(f"  {request}" for request in run.history)]
    lines += ["parked:", *(f"  {message}" for message in dict.fromkeys(run.parkings))]
    shown = ("number", "outcome", "position", "value", "is_inserted", "is_shielded", "attempt")
    lines.append("journal:")
    for entry in run.journal:
        key, fields = entry["key"], {name: entry[name] for name in shown if entry.get(name)}
        lines.append(f"  {key['kind']} {key['name']}#{key['count']} {json.dumps(fields)}")
    effects = (f"{line.call}{'(killed)' * line.was_killed}" for line in run.record if line.what in EFFECTS)
    return "\n".join([*lines, f"effects: {' '.join(effects)}"])
