"""Chooses the policy of one attempt: some of it comes from the run, and the rest from the code."""

from collections.abc import Mapping
from typing import Any, NamedTuple

from ..authoring.tasks import TaskFunction
from .checks.bugs import Foreseen
from .machine.policy import Mode, Policy
from .old_runs import facts_of


class Rules(NamedTuple):
    """One attempt's policy and its function's settings. The defaults are those of a context without a task."""

    policy: Policy = Policy(Mode.LOCAL)
    key_prefix: str = ""
    foreseen: Foreseen = ()
    retry: Mapping[str, int] = {}
    """The fields of a RetryPolicy that the function declares."""

    @classmethod
    def of(cls, assignment: Mapping[str, Any], function: TaskFunction[Any, Any, Any], mode: Mode) -> Rules:
        """The rules of an attempt that a node has assigned."""
        options, spec, facts = function.durable, assignment.get("spec", {}), facts_of(assignment)
        has_limits = bool(spec.get("limits"))
        policy = Policy(
            mode,
            accepts_changed_arguments=options.on_change == "fail",
            owns_children=(has_limits and options.keep_limits) or bool(spec.get("unique", {}).get("is_serial")),
            lingers=not has_limits,
            has_digests=facts.has_digests,
            is_guarded=facts.is_guarded,
            has_final_cancel=facts.has_final_cancel,
        )
        return cls(policy, assignment.get("step_key_prefix", ""), function.no_retry_on, function._declared.retry)

    @classmethod
    def local(cls, function: TaskFunction[Any, Any, Any], key_prefix: str = "") -> Rules:
        """The rules of a function that runs without a node."""
        policy = Policy(Mode.LOCAL, accepts_changed_arguments=function.durable.on_change == "fail")
        return cls(policy, key_prefix, function.no_retry_on, function._declared.retry)
