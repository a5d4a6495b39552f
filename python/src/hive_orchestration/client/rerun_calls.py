"""Running a finished plan again as a new plan."""

from collections.abc import Iterable, Mapping
from dataclasses import replace
from typing import Any

from ..context.creates import check_create
from ..messages.exchange import change, in_path
from ..messages.forecasts import FORECAST_SECONDS, StepForecast
from ..messages.node_warnings import log_warnings
from ..messages.records import Id, Record
from ..messages.specs import unique_key
from ..transport.calls import Calls
from ..values.step_refs import StepRef
from .plan_document import PlanLike, plan_document


class RerunStep(Record):
    """What a rerun does with one step."""

    name: str
    """Identifies the step in the plan, as in ``from_steps`` and ``only_steps``."""
    action: str
    """``reuse``, ``run`` or ``leave_out``."""
    reason: str
    """Explains the action for people."""
    forecast: StepForecast | None
    """In a dry run, for a step with a cache and the action ``run``: whether it would hit."""

    @classmethod
    def of(cls, answer: Mapping[str, Any]) -> RerunStep:
        """The record for the node's JSON."""
        forecast = StepForecast.of(answer["forecast"]) if answer.get("forecast") else None
        return cls(name=answer["name"], action=answer["action"], reason=answer.get("reason", ""), forecast=forecast)


class PlanRerun(Record):
    """A plan that was started again, or what a dry run found."""

    plan_id: Id
    """The new plan; empty after a dry run."""
    steps: list[RerunStep]
    """The first 10,000 steps."""
    reused_count: int
    """The number of steps that take their outcome from the earlier plan, without running."""
    run_count: int
    """The number of steps that start again. Some of them may still hit the cache."""
    cached_count: int
    """In a dry run: the steps of ``run_count`` that would hit the cache."""
    unknown_count: int
    """In a dry run: the steps of ``run_count`` whose cache key is not known yet."""
    left_out_count: int
    """The number of steps that neither run nor are reused, as can happen with ``only_steps``."""
    is_replay: bool
    """True if an earlier call with the same idempotency key had already started this rerun."""

    @classmethod
    def of(cls, answer: Mapping[str, Any]) -> PlanRerun:
        """The record for the node's response."""
        log_warnings(f"plan {answer.get('plan_id') or '(dry run)'}", answer)
        return cls(
            plan_id=Id(answer.get("plan_id") or ""),
            steps=[RerunStep.of(step) for step in answer.get("steps", [])],
            reused_count=answer.get("reused_count", 0),
            run_count=answer.get("run_count", 0),
            cached_count=answer.get("cached_count", 0),
            unknown_count=answer.get("unknown_count", 0),
            left_out_count=answer.get("left_out_count", 0),
            is_replay=answer.get("is_replay", False),
        )


class RerunCalls(Calls):
    """The part of :class:`Client` that reruns plans."""

    def rerun_plan(
        self,
        plan_id: str,
        *,
        from_steps: str | Iterable[str] = (),
        only_steps: str | Iterable[str] = (),
        failed: bool = False,
        all_steps: bool = False,
        arguments: Mapping[str, Any] | None = None,
        plan: PlanLike | None = None,
        dry_run: bool = False,
        keep_approvals: bool = False,
        idempotency_key: str = "",
    ) -> PlanRerun:
        """Starts a new plan that reuses the results of one that has ended.

        Choose one of: ``from_steps``, which run with all steps behind them; ``only_steps``, which run alone with their
        earlier inputs; ``failed``; and ``all_steps``. ``arguments`` changes parameters, and ``plan`` replaces the
        document. The steps that these affect run too. ``dry_run`` only reports what would happen.

        An approval is asked again if anything that it guards has changed. ``keep_approvals`` keeps the earlier answers;
        the caller must be allowed to give them.
        """
        if not dry_run:
            check_create("a rerun", idempotency_key)
        body: dict[str, Any] = {
            "from_steps": _step_names(from_steps),
            "only_steps": _step_names(only_steps),
            "failed": failed,
            "all": all_steps,
            "dry_run": dry_run,
            "idempotency_key": idempotency_key or unique_key(),
        }
        if keep_approvals:
            body["keep_approvals"] = True
        if arguments:
            body["arguments"] = dict(arguments)
        if plan is not None:
            body["document"] = plan_document(plan)
        path = f"/plans/{in_path(plan_id, 'plan_id')}/reruns"
        request = change("POST", path, body, is_repeatable=True)
        return self.ask(replace(request, wait=FORECAST_SECONDS) if dry_run else request, PlanRerun.of)


def _step_names(steps: str | Iterable[str]) -> list[str]:
    return [step.name if isinstance(step, StepRef) else step for step in ([steps] if isinstance(steps, str) else steps)]
