"""Chooses the policy of one attempt: some of its traits come from the run, and the others from the code."""

from __future__ import annotations

import functools
from collections.abc import Mapping
from typing import Any, NamedTuple

from ..authoring.durable_options import DurableOptions
from ..authoring.tasks import TaskFunction
from .checks.bugs import Foreseen
from .machine.policy import Policy, policy_of


class Rules(NamedTuple):
    """One attempt's policy and its function's settings. The defaults are those of a context without a task."""

    policy: Policy = policy_of("local", "structured", "strict")
    key_prefix: str = ""
    foreseen: Foreseen = ()
    retry: Mapping[str, int] = {}
    """The fields of a RetryPolicy that an app's function declares."""

    @classmethod
    def of(cls, assignment: Mapping[str, Any], function: TaskFunction[Any, Any, Any], **more: bool) -> Rules:
        """The rules of an attempt that a node has assigned. ``more``: further traits."""
        options, prefix = function.durable, assignment.get("step_key_prefix", "")
        spec = assignment.get("spec", {})
        has_limits = bool(spec.get("limits"))
        policy = _policy_of(
            options,
            structured=assignment.get("is_structured"),
            limits=has_limits,
            kept_limits=has_limits and options.keep_limits,
            serial_key=spec.get("unique", {}).get("is_serial"),
            unguarded=not assignment.get("is_guarded"),
            old_journal=not prefix,
            **more,
        )
        return cls(policy, prefix, function.no_retry_on, function._declared.retry)

    @classmethod
    def local(cls, function: TaskFunction[Any, Any, Any], key_prefix: str = "") -> Rules:
        """The rules of a function that runs without a node."""
        policy = _policy_of(function.durable, structured=True, local=True)
        return cls(policy, key_prefix, function.no_retry_on, function._declared.retry)


@functools.cache
def _policy_of(options: DurableOptions, **traits: bool | None) -> Policy:
    return policy_of(options.on_change, *(trait for trait, applies in traits.items() if applies))
