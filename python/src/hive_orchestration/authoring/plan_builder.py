"""Plans in Python: steps that name each other, or calls whose results go into the next ones."""

from __future__ import annotations

from typing import Any, Dict, Iterable, List, Mapping, Optional, Sequence, Union

from ..client import Client, get_client
from ..client.plan_document import Document, PlanLike, plan_document
from ..client.plan_results import PlanCreated
from ..client.submit_timeout import SubmitClock
from ..errors import InvalidArgumentError
from ..messages.durations import Duration
from ..messages.exchange import milliseconds, text_of
from ..messages.removed import refuse_removed
from ..messages.type_modules import StepModules, with_step_modules
from ..values.codec import Codec
from ..values.references import naming_files
from ..values.step_refs import (
    ArrayRef,
    StepRef,
    StepResult,
    arrays_in,
    check_plain_payload,
    expression_of,
    select_earlier_items,
    source_names,
    steps_in,
    with_markers,
    without_templates,
)
from .app_link import AppLink
from .defaults import FUNCTION_DEFAULTS, check_options
from .need_sources import digest_of, with_item_only_prefix, with_need_sources, with_unread_inputs_prefix
from .tasks import TaskFunction

__all__ = ["PlanBuilder", "StepRef"]


class PlanBuilder:
    """Puts a plan together::

        plan = app.plan("report")
        pages = [plan.call(fetch, url) for url in urls]
        plan.call(summarize, first=pages[0], second=pages[1])
        summary = plan.submit().result()

    The node checks it as a whole, runs each step as soon as all that it needs has completed, and keeps it over crashes.
    """

    def __init__(
        self,
        name: str = "",
        *,
        failure_policy: Optional[str] = None,
        deadline: Duration = 0.0,
        **document: Any,
    ) -> None:
        """``failure_policy``: ``fail_fast``, or ``continue``, with which only what needs a failed step is skipped.
        Its default is that of a plan file.
        ``deadline``: seconds from the submission to the end; 0: none. ``document``: further fields as the API has
        them: ``parameters``, ``arguments``, ``targets``, ``result``, ``max_parallel``, ``finally_timeout_ms``,
        ``description``, ``labels``, ``outputs``."""
        refuse_removed(document)
        self._app: Optional[AppLink] = document.pop("_app", None)
        self._head: Dict[str, Any] = {
            "name": name,
            "failure_policy": failure_policy,
            "deadline_ms": milliseconds(deadline, "deadline"),
            "is_strict": True,
            "has_guarded_steps": True,
            "has_hermetic_cache": True,
            **document,
            "has_guarded_inputs": True,
        }
        self._steps: List[Dict[str, Any]] = []
        self._names: Dict[str, int] = {}
        self._codecs: Dict[str, Codec] = {}
        self._modules: Dict[str, Union[str, StepModules]] = {}
        self._sources: Dict[str, str] = {}
        self._sorted_payloads: Dict[str, Any] = {}  # kept apart, because journals have digests of those in _steps

    def step(
        self,
        name: str,
        task_type: str,
        payload: Any = None,
        *,
        needs: Union[str, Iterable[str]] = (),
        **options: Any,
    ) -> StepRef:
        """Adds a step. ``needs``: what must complete before it. ``options``: as for ``create_task``; ``items`` can also
        be a step, or a part of its result, which is then needed. ``items_of`` takes the items of earlier arrays.

        The payload is sent as it is, so a step in it is an error. :meth:`call` passes results."""
        if name in self._names:
            raise InvalidArgumentError(f"duplicate step name {name!r}", field="name")
        check_plain_payload(payload)
        check_options(options)
        if options.get("is_finally"):
            options.setdefault("fails_plan", True)
        needed = _names_of(needs)
        if options.get("items") is not None:
            options["items"] = _with_expressions(options["items"], needed)
        if isinstance(options.get("cache"), Mapping) and "item_only" in options["cache"]:
            options["cache"] = with_item_only_prefix(options["cache"])
        self._names[name] = 1
        self._steps.append({"name": name, "task_type": task_type, "payload": payload, "needs": needed, **options})
        return StepRef(name) if options.get("items") is None and not options.get("items_of") else ArrayRef(name)

    def call(self, function: TaskFunction[Any, Any, Any], /, *args: Any, **kwargs: Any) -> StepRef:
        """Adds a call as a step, named by the function. A step among the arguments, also within dicts and lists, stands
        for its result, and is needed. ``step[0]`` and ``step["key"]`` stand for parts of it. An array in the option
        ``items_of`` stands for the result of its matching item.

        ``needs=`` names more steps to wait for. If the function itself takes ``needs``, pass them to ``with_options``.
        """
        needs = [] if function.signature.accepts("needs") else _names_of(kwargs.pop("needs", ()))
        if function.options.get("cache"):
            cache = function._source.hermetic_option(function.options["cache"], function.task_type)
            function = function.with_options(cache=cache or True)
        uploading = self._app.client()._with_files() if self._app else function._with_files()
        with uploading, naming_files():
            payload, options = function._parts_to_send(args, kwargs, is_step=True)
        payload, options = with_markers(payload), dict(options)
        options.pop("retention", None)  # a step is purged with its plan
        if items_of := source_names(options.get("items_of")):
            select_earlier_items(payload, items_of)
        if options.get("items") is not None:
            self._check_arrays(with_markers(options["items"]), "items")
            if not options.get("has_templates") and function.signature.item_parameter(args, kwargs, function.options):
                options["items"] = _as_data(options["items"])  # they are arguments, like the payload
        self._check_arrays(payload, "payload")
        if options.get("cache") and isinstance(options.get("items"), (str, StepRef, StepResult)):
            context = function.signature._context
            if not function._source.may_read_inputs(context.name if context else None):
                options["cache"] = with_unread_inputs_prefix(options["cache"])
        needs = [*steps_in(payload), *needs, *_names_of(options.pop("needs", ()))]
        first_name = function.call_name or function._name
        count = self._names.get(first_name, 0) + 1
        name = first_name if count == 1 else f"{first_name}-{count}"
        step = self.step(name, function.task_type, payload, needs=dict.fromkeys(needs), **options)
        self._names[first_name] = count
        self._sorted_payloads[name] = function.signature.sorted_payload(payload, args, kwargs)
        if not options.get("cache"):
            self._sources[name] = function._source.hash()
        if function.type_module:
            self._modules[name] = function.type_module
        if function.signature.result_codec is not None:
            self._codecs[name] = function.signature.result_codec
        return step

    def sub_plan(
        self,
        name: str,
        plan: Union[PlanBuilder, PlanLike, str],
        params: Optional[Mapping[str, Any]] = None,
        *,
        version: int = 0,
        needs: Union[str, Iterable[str]] = (),
        **options: Any,
    ) -> StepRef:
        """Adds a step that runs another plan: a builder, a document, or the name of a stored definition.

        ``params``: the values of its parameters. A step among them stands for its result, and is needed. Strings can
        contain templates, such as ``"${{ item }}"`` with ``items=``. ``version``: of the definition; 0: the newest.
        ``group_by`` names columns of the items, and runs the plan once for each group of rows, sorted by ``order_by``.
        """
        if isinstance(plan, str):
            sub_plan: Dict[str, Any] = {"definition": plan, "version": version}
        elif version:
            raise InvalidArgumentError("only applies to a definition", field="version")
        else:
            sub_plan = {"document": plan.document() if isinstance(plan, PlanBuilder) else plan_document(plan)}
        needed = _names_of(needs)
        payload = _with_templates(dict(params or {}), needed, source_names(options.get("items_of")))
        step = self.step(name, "", payload, needs=needed, **{"has_templates": True, **options, "sub_plan": sub_plan})
        if isinstance(plan, PlanBuilder):
            self._sources[name] = digest_of(plan._sources.values())
        if isinstance(plan, PlanBuilder) and plan._modules:
            self._modules[name] = dict(plan._modules)
        return step

    def wait_for_signal(
        self,
        name: str,
        signal: str = "",
        *,
        timeout: Duration = 0.0,
        on_timeout: str = "",
        needs: Union[str, Iterable[str]] = (),
        **options: Any,
    ) -> StepRef:
        """Adds a step that waits until the plan gets the signal ``signal`` (default: ``name``). The signal's value is
        the step's result. After ``timeout`` seconds the step does as ``on_timeout`` says: ``fail`` (default), ``skip``
        or ``complete``."""
        wait: Dict[str, Any] = {"signal": signal or name, "timeout_ms": milliseconds(timeout, "timeout")}
        if on_timeout:
            wait["on_timeout"] = on_timeout
        return self.step(name, "", needs=needs, wait=wait, **options)

    def _check_arrays(self, value: Any, field: str) -> None:
        """The node hands on the results of items as text, which would change or lose bytes."""
        for name in arrays_in(value):
            if name in self._codecs and self._codecs[name].is_binary:
                raise InvalidArgumentError(
                    f"the items of the step {name!r} return bytes, which an array cannot pass to another step",
                    field=field,
                    next_step="return the bytes inside a dataclass or a list",
                )

    def document(self) -> Document:
        """The plan as the node takes it."""
        steps = [{**step, "payload": self._sorted_payloads.get(step["name"], step["payload"])} for step in self._steps]
        return with_need_sources(plan_document({**self._head, "steps": steps}), self._sources)

    def _document_with_modules(self) -> Document:
        """:meth:`document` has no modules, because a program may store it or send it by itself."""
        return with_step_modules(self.document(), self._modules)

    def submit(self, parent_task_id: str = "", client: Optional[Client] = None) -> PlanCreated:
        """Hands the plan to the node, under a task that exists or one of its own. Blocks, or is awaited in ``async
        def``."""
        parent = {"parent_task_id": text_of(parent_task_id, "parent_task_id")} if parent_task_id else {}
        client = client or (self._app.client() if self._app else get_client())
        with client._with_files(), naming_files():
            steps = client._submission(parent, self._document_with_modules(), "", dict(self._codecs))
        clock = SubmitClock(FUNCTION_DEFAULTS["submit_timeout"], "the plan", "check whether it was created")
        created: PlanCreated = client._run_limited(clock, steps, if_dropped=steps)
        return created


def _names_of(needs: Any) -> List[str]:
    steps = [needs] if isinstance(needs, (str, StepResult)) else needs
    return [step.name if isinstance(step, (StepRef, StepResult)) else step for step in steps]


def _as_data(items: Any) -> Any:
    """Items whose strings stay as they are. A string in place of a whole list is still an expression."""
    if isinstance(items, Mapping):
        return {name: _as_data(values) for name, values in items.items()}
    return without_templates(items) if isinstance(items, (list, tuple)) else items


def _with_templates(value: Any, needs: List[str], items_of: Sequence[str]) -> Any:
    """A JSON value with templates in place of steps, which are added to ``needs``."""
    if isinstance(value, Mapping):
        return {name: _with_templates(one, needs, items_of) for name, one in value.items()}
    if isinstance(value, (list, tuple)):
        return [_with_templates(one, needs, items_of) for one in value]
    return _with_expressions(value, needs, items_of)


def _with_expressions(items: Any, needs: List[str], items_of: Sequence[str] = ()) -> Any:
    """The items of an array, with templates in place of steps, which are added to ``needs``."""
    if isinstance(items, Mapping):
        return {name: _with_expressions(values, needs) for name, values in items.items()}
    if isinstance(items, (StepRef, StepResult)):
        needs += [] if items.name in needs else [items.name]
        return expression_of(items, items_of)
    if isinstance(items, (list, tuple)) and any(steps_in(with_markers(items))):
        raise InvalidArgumentError(
            "cannot contain steps", field="items", next_step="pass one step that returns the whole list"
        )
    return items
