"""Reads the scenario files, and generates the pairs of features."""

import itertools
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import yaml

from .errors import UsageError

FOLDER = Path(__file__).resolve().parents[1] / "scenarios"
_LOADER = getattr(yaml, "CSafeLoader", yaml.SafeLoader)

# The feature that each action needs. Every driver has the actions without one.
ACTIONS = {
    **dict.fromkeys(["note", "wait", "block", "value", "repeat", "fail"], ""),
    **dict.fromkeys(["step", "signal", "sleep", "call", "restart"], "journal"),
    **dict.fromkeys(["read", "write"], "files"),
    **dict.fromkeys(["changed", "note_key"], "digests"),
    **dict.fromkeys(["child", "start", "await", "first", "cancel", "id", "send"], "workflows"),
    **dict.fromkeys(["shield", "try", "linger", "throw", "number", "undo"], "workflows"),
    **dict.fromkeys(["branch", "timer", "mistake"], "branches"),
    **dict.fromkeys(["request", "reply", "reject", "publish_value", "emit", "emit_text"], "messages"),
    **dict.fromkeys(["batch", "serve", "should_restart", "loop"], "messages"),
    "raise": "typed_errors",
    "log": "logs",
    "progress": "progress",
    "items": "resources",
    "variable": "hidden_gpus",
    "upload": "file_values",
    "publish": "client",
}
_JOURNAL_CALLS = {"step", "signal", "sleep", "call", "restart", "changed", "child", "start", "shield", "number", "undo"}
_STEP_OPTIONS = {
    "argument": "step_arguments",
    "timeout_ms": "workflows",
    "max_attempts": "workflows",
    "raises": "typed_errors",
}
_STEP_FEATURES = {"deploy": "digests", "rehearse": "workflows"}
_TYPE_SUFFIXES = {"lenient": "digests", "workflow": "workflows", "entity": "messages"}
FEATURES = {*filter(None, ACTIONS.values())} | {
    *("certificates", "cluster", "commands", "cpu_slots", "default_name", "drain", "failure_results", "functions"),
    *("http", "journal_cache", "memory_limits", "nohup", "output_globs", "retry_hints", "step_arguments", "tokens"),
    *("finally", "hung_handlers", "parallel_steps", "workflow_retries"),
}


@dataclass(frozen=True)
class Setup:
    """What runs before a scenario's first step. Neighbors in a file share it if theirs are equal."""

    node: dict[str, Any] = field(default_factory=dict)
    worker: dict[str, Any] = field(default_factory=dict)
    under: str = ""
    cluster: str = ""
    credentials: str = ""


@dataclass(frozen=True)
class Scenario:
    """`steps` has the name and the argument of each step."""

    group: str
    name: str
    setup: Setup
    steps: list[tuple[str, Any]]
    needs: frozenset[str]
    is_long: bool
    timeout_s: float

    @property
    def title(self) -> str:
        return f"{self.group}: {self.name}"


def _inner_actions(name: str, argument: Any) -> list[dict[str, Any]]:
    if name in ("call", "shield"):
        return list(argument)
    if name == "start":
        return [argument["action"]]
    if name == "undo":
        return [{"step": argument["step"]}, *argument["actions"]]
    if name in ("step", "child", "changed", "try", "branch", "loop"):
        return [one for part in ("actions", "then", "else", "catch", "finally") for one in argument.get(part, [])]
    return []


def all_actions(actions: list[dict[str, Any]]) -> Iterator[tuple[str, Any]]:
    """The name and argument of each action, including those inside other actions."""
    for action in actions:
        ((name, argument),) = action.items()
        yield name, argument
        yield from all_actions(_inner_actions(name, argument))


def uses_journal(actions: list[dict[str, Any]]) -> bool:
    return any(name in _JOURNAL_CALLS for name, _ in all_actions(actions))


def _features_of(action: str, argument: Any) -> set[str]:
    features = {ACTIONS[action]}
    if action == "step":
        features |= {feature for option, feature in _STEP_OPTIONS.items() if option in argument}
    if action == "start" and "step" in argument["action"]:
        features.add("parallel_steps")
    if action == "try" and "finally" in argument:
        features.add("finally")
    return features


def _retries_journal(task: dict[str, Any]) -> bool:
    """Whether the task's retry policy is to apply to a workflow's own failure, which not every SDK allows."""
    return uses_journal(task["actions"]) and any(one.get("fail", {}).get("is_retryable") for one in task["actions"])


def load(folder: Path = FOLDER) -> list[Scenario]:
    """The scenarios of all files. Raises UsageError."""
    scenarios = []
    for path in sorted(folder.glob("*.yaml")):
        try:
            document = yaml.load(path.read_text(encoding="utf-8"), _LOADER)
            scenarios += _read_file(path.stem, **_without_anchors(document))
        except (yaml.YAMLError, AttributeError, KeyError, TypeError, ValueError) as failure:
            raise UsageError(f"{path}: {failure}") from failure
    return scenarios


def _without_anchors(document: dict[str, Any]) -> dict[str, Any]:
    return {key: value for key, value in document.items() if not key.startswith("x-")}


def _read_file(
    group: str,
    setup: dict[str, Any] | None = None,
    scenarios: list[dict[str, Any]] | None = None,
    pairs: dict[str, Any] | None = None,
) -> list[Scenario]:
    written = [*(scenarios or []), *_pairs_of(pairs or {})]
    return [_read_scenario(group, **{"setup": setup or {}, **one}) for one in written]


def _read_scenario(
    group: str,
    *,
    name: str,
    setup: dict[str, Any],
    steps: list[Any],
    needs: list[str] | None = None,
    long: bool = False,
    timeout_s: float = 30,
) -> Scenario:
    flat = list(_flatten(steps))
    features = set(needs or [])
    tasks = [one for step, task in flat if step == "submit" for one in (task, *task.get("after", {}).values())]
    tasks += [message["start"] for step, message in flat if step == "message" and "start" in message]
    if any("inputs" in task or "outputs" in task.get("spec", {}) for task in tasks):
        features.add("files")
    if any(map(_retries_journal, tasks)):
        features.add("workflow_retries")
    features |= {_TYPE_SUFFIXES[task["as"]] for task in tasks if "as" in task}
    features |= {_STEP_FEATURES[step] for step, _ in flat if step in _STEP_FEATURES}
    tasks += [code for step, code in flat if step in ("deploy", "message") and "actions" in code]
    for action, argument in all_actions([one for task in tasks for one in task["actions"]]):
        if action not in ACTIONS:
            raise ValueError(f"{name}: there is no action '{action}'")
        features |= _features_of(action, argument)
    if unknown := features - FEATURES - {""}:
        raise ValueError(f"{name}: there is no feature '{min(unknown)}'")
    if not any(step in ("expect", "check") for step, _ in flat):
        raise ValueError(f"{name}: the scenario expects nothing")
    return Scenario(group, name, Setup(**setup), flat, frozenset(features - {""}), long, timeout_s)


def _flatten(steps: list[Any]) -> Iterator[tuple[str, Any]]:
    """A list among the steps comes from an anchor."""
    for step in steps:
        if isinstance(step, list):
            yield from _flatten(step)
        else:
            ((name, argument),) = step.items()
            yield name, argument


class _ConflictError(Exception):
    """Two features exclude each other."""


def _merge(first: Any, second: Any) -> Any:
    if isinstance(first, dict):
        return {**first, **{key: _merge(first[key], one) if key in first else one for key, one in second.items()}}
    if isinstance(first, list):
        return first + second
    if first != second:
        raise _ConflictError
    return first


def _pairs_of(features: dict[str, Any]) -> Iterator[dict[str, Any]]:
    """One scenario for each two features, unless they end the task in different ways."""
    for (first_name, first), (second_name, second) in itertools.combinations(features.items(), 2):
        try:
            yield {"name": f"{first_name} with {second_name}", **_pair(**_merge(first, second))}
        except _ConflictError:
            continue


def _pair(
    *,
    expect: dict[str, Any],
    submit: dict[str, Any] | None = None,
    needs: list[str] | None = None,
    before: list[Any] | None = None,
    end: dict[str, Any] | None = None,
    during: list[Any] | None = None,
) -> dict[str, Any]:
    if end and len(end) > 1:
        raise _ConflictError
    task = _merge(submit or {}, {"actions": [end] if end else []})
    if end:  # a failure has no values
        expect = {key: value for key, value in expect.items() if key != "result"}
    else:
        expect = {"state": "completed", "failures": 0, "result": [], **expect}
    return {"needs": needs, "steps": [before or [], {"submit": task}, during or [], {"expect": expect}]}
