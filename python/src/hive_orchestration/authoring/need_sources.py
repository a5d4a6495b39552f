"""Adds the sources of uncached functions to the keys of the cached steps after them.

A step without declared outputs may leave its work anywhere, but only a cached step can carry a source hash. So that
hash has the form ``OWN+NEEDS``, and the node compares only ``OWN`` with the worker's. A prefix of the hash
says whether the keys of an array's items cover the step that lists them.
"""

import graphlib
import hashlib
from collections.abc import Iterable, Mapping
from typing import Any

from ..client.plan_document import Document
from ..errors import InvalidArgumentError
from ..messages.source_hashes import UNREAD_INPUTS
from ..values.step_refs import ArrayRef, StepRef, expression_of, steps_in

_ITEM_ONLY = "item:"
_WHOLE_LIST = "list:"


def with_unread_inputs_prefix(cache: Any) -> Any:
    """The ``cache`` option of an array whose function seems not to read ``inputs``. The worker checks that."""
    policy = {} if cache is True else cache
    return cache if "item_only" in policy else {**policy, "source_hash": UNREAD_INPUTS + policy.get("source_hash", "")}


def with_item_only_prefix(cache: Mapping[str, Any]) -> dict[str, Any]:
    """A step's ``cache`` option, without the key ``item_only``."""
    policy = dict(cache)
    is_item_only = policy.pop("item_only")
    if not isinstance(is_item_only, bool):
        raise InvalidArgumentError("must be True or False", field="cache.item_only")
    return {**policy, "source_hash": (_ITEM_ONLY if is_item_only else _WHOLE_LIST) + policy.get("source_hash", "")}


def digest_of(hashes: Iterable[str]) -> str:
    """Empty if all hashes are."""
    text = " ".join(filter(None, hashes))
    return text and hashlib.sha256(text.encode()).hexdigest()[:32]


def with_need_sources(document: Document, sources: Mapping[str, str]) -> Document:
    """``sources`` has the hashes of the uncached steps, by name."""
    steps = {step["name"]: step for step in document["steps"]}
    if not sources or not any("cache" in step["task"] or "sub_plan" in step for step in steps.values()):
        return document
    try:
        order = list(graphlib.TopologicalSorter({name: step["needs"] for name, step in steps.items()}).static_order())
    except graphlib.CycleError:
        return document  # the node names the cycle
    passed_on: dict[str, str] = {}
    for name in filter(steps.__contains__, order):
        step = steps[name]
        needs = {need: passed_on.get(need, "") for need in step["needs"]}
        if not step["task"].get("outputs"):
            passed_on[name] = digest_of([sources.get(name, ""), *needs.values()])
        if digest := digest_of(one for need, one in needs.items() if not _only_lists_items(need, step["task"])):
            steps[name] = _with_digest(step, digest)
    return {**document, "steps": list(steps.values())}


def _only_lists_items(need: str, task: Document) -> bool:
    items = task.get("fan_out", {}).get("items")
    is_lister = isinstance(items, str) and items in (expression_of(StepRef(need)), expression_of(ArrayRef(need)))
    is_cached_function = "cache" in task and task.get("type") != "process"
    prefixed = task.get("cache", {}).get("source_hash", "")
    if prefixed.startswith(_WHOLE_LIST) or (
        is_cached_function and not prefixed.startswith((_ITEM_ONLY, UNREAD_INPUTS))
    ):
        return False
    return is_lister and need not in steps_in(task.get("payload"))


def _with_digest(step: Document, digest: str) -> Document:
    if inner := (step.get("sub_plan") or {}).get("document"):
        inner = {**inner, "steps": [_with_digest(one, digest) for one in inner.get("steps", ())]}
        return {**step, "sub_plan": {**step["sub_plan"], "document": inner}}
    if (cache := step.get("task", {}).get("cache")) is None:
        return step
    own, _, earlier = cache.get("source_hash", "").partition("+")
    cache = {**cache, "source_hash": f"{own}+{digest_of([earlier, digest])}"}
    return {**step, "task": {**step["task"], "cache": cache}}
