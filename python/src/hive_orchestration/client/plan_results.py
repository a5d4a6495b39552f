"""A submitted plan and its result."""

from collections.abc import Mapping
from typing import Any

from ..base import providers
from ..errors import InvalidArgumentError
from ..messages.answers import Step, Task
from ..messages.durations import Duration
from ..messages.exchange import Steps, get, once
from ..messages.node_warnings import log_warnings
from ..messages.records import Id, Items, Record
from .core import ClientCore
from .nested_waits import guarded
from .results import add_items, lacks_items, result_of
from .waiting import end_of
lazy from ..values.codec import Codec

_PAGE = 1000


class PlanCreated(Record):
    """A plan that the node has accepted. Its steps are tasks of their own."""

    plan_id: Id
    """Identifies both the plan and its parent task, so calls for tasks accept it too."""
    step_count: int
    """The number of steps in the plan. An array or a sub-plan counts as one."""
    first_step_task_id: Id
    """The task of the first step in the node's order, where a step follows those that it needs. Empty for a plan that
    was started from a file or a definition."""
    is_replay: bool
    """True if the call created nothing and returned an earlier plan, as for a repeated idempotency key."""
    warnings: list[str]
    """Likely mistakes that the node found in the plan. Each is also logged."""

    _client: ClientCore | None = None
    _urls: tuple[str, ...] = ()
    _last_step = ""  # empty: the plan has a `result` expression
    _codecs: Mapping[str, Codec] = {}

    @classmethod
    def of(
        cls, answer: Mapping[str, Any], client: ClientCore, document: Mapping[str, Any], codecs: Mapping[str, Codec]
    ) -> PlanCreated:
        """The record for the node's answer to ``document``. ``codecs`` rebuild the results of steps, by name."""
        created = cls(
            plan_id=Id(answer["plan_id"]),
            step_count=answer.get("step_count", 0),
            first_step_task_id=Id(answer.get("first_step_task_id", "")),
            is_replay=answer.get("is_replay", False),
            warnings=answer.get("warnings", []),
        )
        log_warnings(f"plan {created.plan_id}", answer)
        created._client, created._urls, created._codecs = client, client.settings.urls, codecs
        if not document.get("result"):
            names = [step["name"] for step in document["steps"] if not step.get("is_finally")]
            created._last_step = next(reversed(document.get("targets") or names), "")
        return created

    def result(self, timeout: Duration | None = None, *, step: str = "") -> Any:
        """Blocks until the plan has ended, and returns the result of ``step``.

        The default is the plan's ``result`` expression if it has one, or else its last step, not counting ``finally``
        steps and error handlers that had no failure to handle.

        Raises :class:`TaskFailedError` with the error of a failed step, :class:`TaskCanceledError` if the plan was
        canceled or the step was skipped, and :class:`DeadlineExceededError` after ``timeout`` seconds.
        """
        with self._connected()._with_files():
            return result_of(*self._connected().blocking.run(self._outcome(timeout, step)))

    async def result_async(self, timeout: Duration | None = None, *, step: str = "") -> Any:
        """The same for ``async def``."""
        with self._connected()._with_files():
            return result_of(*await self._connected().here().run(self._outcome(timeout, step)))

    def __getstate__(self) -> dict[str, Any]:
        return {**vars(self), "_client": None}

    def _connected(self) -> ClientCore:
        client: ClientCore = self._client or providers.find_client(self._urls)
        return client

    def _default_step(self) -> Steps[str]:
        """The last step; empty if the plan has a ``result`` expression."""
        yield from ()
        return self._last_step

    def _outcome(self, timeout: Duration | None, step: str) -> Steps[tuple[Task, Codec | None]]:
        """Waits for the plan, and returns the task that has the wanted result or the plan's failure, with its codec."""
        plan = yield from guarded(end_of(self.plan_id, timeout), self._connected().settings, [self.plan_id], timeout)
        name = str(step) or (yield from self._default_step())
        found: str | None = None
        if plan.state == "failed":
            answer = yield from once(get(f"/plans/{plan.id}"))
            found = answer["plan"].get("failed_step_task_id") or (yield from _failed_step_by_released_words(plan))
        elif plan.state == "completed" and name:
            views = yield from _step_views(plan.id)
            if not step:
                name = _before_unused_handlers(name, views)
            found = next((one["task_id"] for one in views if one["name"] == name), None)
            if not found:
                raise InvalidArgumentError(f"the plan has no step named {name!r}", field="step")
        task = (yield from end_of(found, None)) if found else plan
        codec = self._codecs.get(name)
        if lacks_items(task):
            yield from add_items(task, codec)
        if not found and plan.reason == "plan_failed":
            yield from _add_cause(task)
        return task, codec


def _add_cause(plan: Task) -> Steps[None]:
    """Gives a plan that went on after failures the error of a step, as an array gets that of an item."""
    page = yield from once(get("/tasks", {"plan_id": plan.id, "state": "failed", "limit": _PAGE}))
    failed = [one["id"] for one in page["tasks"] if one["id"] != plan.id and not one["status"].get("allows_failure")]
    if failed:
        step = yield from end_of(failed[0], None)
        if lacks_items(step):
            yield from add_items(step, None)
        plan["failed_item"], plan["error"] = step, step.error


def _before_unused_handlers(name: str, views: list[dict[str, Any]]) -> str:
    """``name``, or the last step of the plan's regular work if ``name`` would only have run after a failure."""
    unused: set[str] = set()
    for one in views:
        follows_handlers = one.get("reason") == "branch_not_taken" and unused.issuperset(one["needs"])
        if one.get("reason") == "nothing_failed" or follows_handlers:
            unused.add(one["name"])
    if name not in unused:
        return name
    regular: dict[int, str] = {
        one["position"]: one["name"]
        for one in views
        if one["name"] not in unused and not one.get("is_finally") and one.get("reason") != "not_targeted"
    }
    return regular[max(regular)] if regular else name


def _failed_step_by_released_words(plan: Task) -> Steps[str | None]:
    """The failed step that the plan's message names. Release 1.1.0 and earlier stored no other trace of it."""
    steps = yield from steps_of(plan.id)
    return next((one.id for one in steps if one.state == "failed" and f"step {one.name} " in plan.message), None)


def steps_of(plan_id: str) -> Steps[Items[Step]]:
    """All steps of a plan, without payloads."""
    views = yield from _step_views(plan_id)
    return Items(Step.of(one) for one in views)


def _step_views(plan_id: str) -> Steps[list[dict[str, Any]]]:
    """All steps of a plan as the node lists them, each after those that it needs."""
    steps: list[dict[str, Any]] = []
    offset = 0
    while True:
        page = get(f"/plans/{plan_id}", {"with_steps": True, "steps_offset": offset, "steps_limit": _PAGE})
        answer = yield from once(page)
        steps.extend(answer.get("steps", []))
        offset = answer.get("next_steps_offset", 0)
        if not offset:
            return steps
