"""Plans in Python: steps that name each other, or calls whose results go into the next ones."""

from __future__ import annotations

from typing import Any, Dict, Iterable, List, Optional, Union

from .client import Client, get_client
from .errors import InvalidArgumentError
from .exchange import milliseconds
from .answers import PlanCreated
from .plan_document import Document, plan_document
from .signatures import RESULT_OF
from .tasks import TaskFunction


class StepRef(str):
    """A step of a plan, by its name: for ``needs``, or as an argument in place of its result."""

    __slots__ = ()


class PlanBuilder:
    """Puts a plan together::

        plan = PlanBuilder("report")
        pages = [plan.call(fetch, url) for url in urls]
        plan.call(summarize, first=pages[0], second=pages[1])
        created = plan.submit()

    The node checks it as a whole, runs each step as soon as all that it needs has completed, and keeps it over crashes.
    """

    def __init__(
        self, name: str = "", *, failure_policy: str = "fail_fast", deadline: float = 0.0, **document: Any
    ) -> None:
        """``failure_policy``: ``fail_fast``, or ``continue``, with which only what needs a failed step is skipped.
        ``deadline``: seconds from the submission to the end; 0: none. ``document``: further fields as the API has
        them: ``parameters``, ``arguments``, ``targets``, ``result``, ``max_parallel``, ``finally_timeout_ms``,
        ``description``, ``labels``."""
        self._head: Dict[str, Any] = {
            "name": name,
            "failure_policy": failure_policy,
            "deadline_ms": milliseconds(deadline, "deadline"),
            **document,
        }
        self._steps: List[Dict[str, Any]] = []
        self._names: Dict[str, int] = {}

    def step(
        self,
        name: str,
        task_type: str,
        payload: Any = None,
        *,
        needs: Union[str, Iterable[str]] = (),
        **options: Any,
    ) -> StepRef:
        """Adds a step. ``needs``: what must complete before it. ``options``: as for ``create_task``."""
        if name in self._names:
            raise InvalidArgumentError(f"duplicate step name {name!r}", field="name")
        self._names[name] = 1
        needed = [needs] if isinstance(needs, str) else list(needs)
        self._steps.append({"name": name, "task_type": task_type, "payload": payload, "needs": needed, **options})
        return StepRef(name)

    def call(self, function: TaskFunction[Any, Any, Any], /, *args: Any, **kwargs: Any) -> StepRef:
        """Adds a call as a step, named by the function. A step among the arguments, also within dicts and lists, stands
        for its result, and is needed."""
        needs: List[StepRef] = []
        payload = _with_results_of(function.signature.payload_of(args, kwargs), needs)
        count = self._names.get(function.task_type, 0) + 1
        name = function.task_type if count == 1 else f"{function.task_type}-{count}"
        step = self.step(name, function.task_type, payload, needs=dict.fromkeys(needs), **function.options)
        self._names[function.task_type] = count
        return step

    def document(self) -> Document:
        """The plan as the node takes it."""
        return plan_document({**self._head, "steps": self._steps})

    def submit(self, parent_task_id: str = "", client: Optional[Client] = None) -> PlanCreated:
        """Hands the plan to the node, under a task that exists or one of its own. Blocks, or is awaited in ``async
        def``."""
        client = client or get_client()
        if parent_task_id:
            return client.create_planned_subtasks_from_plan(parent_task_id, self.document())
        return client.submit_plan(self.document())


def _with_results_of(value: Any, needs: List[StepRef]) -> Any:
    """``value`` with what stands for results in place of steps, which are added to ``needs``."""
    if isinstance(value, StepRef):
        needs.append(value)
        return {RESULT_OF: str(value)}
    if isinstance(value, dict):
        return {name: _with_results_of(one, needs) for name, one in value.items()}
    if isinstance(value, (list, tuple)):
        return [_with_results_of(one, needs) for one in value]
    return value
