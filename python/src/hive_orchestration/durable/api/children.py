"""Turns the arguments of ``ctx.call`` into the API's request for a child."""

from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

from ...authoring.defaults import check_options, options_of_call
from ...authoring.plan_builder import PlanBuilder
from ...authoring.tasks import TaskFunction
from ...client.definition_calls import definition_call
from ...client.task_calls import task_spec
from ...errors import InvalidArgumentError
from ...messages.entries import COMPLETED, Entry
from ...messages.type_modules import with_module
from ...values.codec import Codec
from ..results.values import Outcome


class Child(NamedTuple):
    """A child that a function asks for. ``call`` encodes it, which a replay does not need."""

    name: str
    codec: Codec | None
    call: Callable[[], dict[str, Any]]
    arguments: tuple[Sequence[Any], Mapping[str, Any]]
    """The positional and keyword arguments that its digest covers."""
    is_detached: bool


def child_of(target: Any, args: Sequence[Any], kwargs: dict[str, Any]) -> Child:
    """The child that the arguments of ``ctx.call`` ask for. Raises InvalidArgumentError if ``target`` is no task
    function, type or plan, and no definition is named."""
    is_parameter = isinstance(target, TaskFunction) and target.signature.accepts("detach")
    flags = {"is_detached": True} if not is_parameter and kwargs.pop("detach", False) else {}
    if isinstance(target, TaskFunction):

        def call() -> dict[str, Any]:
            payload, options = target._parts_to_send(tuple(args), kwargs)
            made = _task(target.task_type, payload, **options)
            with_module(made["task"], target.type_module)
            return {**made, **flags}

        arguments = args, _with_items(kwargs, target.options)
        return Child(target.call_name or target.task_type, target.signature.result_codec, call, arguments, bool(flags))
    if isinstance(target, str):
        arguments = args or [kwargs.get("payload")], _with_items({}, kwargs)
        return Child(target, None, lambda: {**_task(target, *args, **kwargs), **flags}, arguments, bool(flags))
    if isinstance(target, PlanBuilder) and not args and not kwargs:
        document = target._document_with_modules()
        arguments = [step["payload"] for step in target._steps if step.get("payload") is not None], {}
        return Child(document.get("name") or "plan", None, lambda: {"plan": document, **flags}, arguments, bool(flags))
    if target is None and not args and kwargs.keys() - {"params"} == {"definition"}:
        wanted = definition_call(kwargs["definition"], kwargs.get("params"))
        body = {"definition": kwargs["definition"], "arguments": wanted.get("arguments", {}), **flags}
        return Child(wanted["name"], None, lambda: body, ([body["arguments"]], {}), bool(flags))
    raise InvalidArgumentError(
        f"must be a task function, a task type, a plan without arguments, or definition=, got {target!r:.200}",
        field="child",
        next_step="decorate the function with @app.task, or run it with ctx.step",
    )


def checked_options(target: Any, kwargs: dict[str, Any]) -> tuple[dict[str, Any], bool]:
    """The keywords of a child, without ``result``, and whether the caller expects a result.

    Raises InvalidArgumentError if it does, and the child is known to have none."""
    is_function = isinstance(target, TaskFunction)
    is_argument = target.signature.accepts if is_function else lambda _: False
    expects_result = not is_argument("result") and kwargs.pop("result", True) and not kwargs.get("detach")
    is_array = (target.options if is_function else kwargs).get("items") is not None
    if expects_result and is_array:
        raise _no_result("an array gives only the counts of its items", "use ctx.all with one child for each item")
    if expects_result and isinstance(target, PlanBuilder) and not target.document().get("result"):
        raise _no_result("the plan has no result", "give it one")
    if isinstance(target, str):
        check_options(kwargs)
        kwargs = options_of_call(kwargs, "")
    return kwargs, bool(expects_result)


def definition_outcome(outcome: Outcome, entry: Entry) -> Any:
    """The result of a child that runs a stored definition. Raises InvalidArgumentError if it has none, which only its
    run can show."""
    if entry.outcome == COMPLETED and "value" not in entry.fields:
        raise _no_result(f"the definition {entry.key.name!r} has no result", "give it one")
    return outcome(entry)


def _no_result(problem: str, remedy: str) -> InvalidArgumentError:
    return InvalidArgumentError(problem, field="child", next_step=f"{remedy}, or pass result=False to only wait for it")


def _with_items(kwargs: Mapping[str, Any], options: Mapping[str, Any]) -> Mapping[str, Any]:
    """The keywords for a child's digest, with an array's items. Those are given as an option, but are arguments."""
    items = options.get("items")
    if items is None:
        return kwargs
    return {**kwargs, "#items": repr(items) if isinstance(items, range) else items}


def _task(task_type: str, payload: Any = None, **options: Any) -> dict[str, Any]:
    spec = task_spec(task_type, payload, **options)
    if not options.get("idempotency_key"):  # the entry already makes the child unique
        del spec["idempotency_key"]
    return {"task": spec, "has_priority": "priority" in options}
