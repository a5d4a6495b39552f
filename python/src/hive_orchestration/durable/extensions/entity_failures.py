"""Which of a handler's exceptions reject its message."""

from ...context import TaskError, TaskStoppedError
from ...errors import InvalidArgumentError
from ...messages.entries import COMPLETED, STEP
from ...values.value_types import is_refused_assignment
from ..extension import Foreseen, Request, Runtime, Scope, entry_of, failed_number, members_of


def is_foreseen(failure: BaseException, listed: Foreseen) -> bool:
    """Whether a handler's exception concerns only its message, and so is no bug. In the exception group of a
    ``TaskGroup``, all members must. ``listed``: the function's ``no_retry_on``."""
    if members := members_of(failure):
        return all(is_foreseen(member, listed) for member in members)
    if isinstance(failure, Exception) and isinstance(failure, listed):
        return not isinstance(failure, TaskStoppedError)
    if is_refused_assignment(failure):
        return True
    return isinstance(failure, TaskError) or failed_number(failure) > 0


def is_deliberate(failure: BaseException, runtime: Runtime) -> bool:
    """Whether the program has chosen a foreseen failure, in the handler or in a step. A failed child or a rejected ask
    never counts, because the journal does not show whether an outage has caused it."""
    if members := members_of(failure):
        return all(is_deliberate(member, runtime) for member in members)
    if not (number := failed_number(failure)):
        return isinstance(failure, (TaskError, runtime.foreseen))
    fields = next(entry.fields for entry in runtime.closed_entries() if entry.number == number)
    return "is_final" in (fields.get("error_fields") or {})


def can_be_retried(failure: BaseException, runtime: Runtime) -> bool:
    """Whether a retry of the task would repeat the failed call. The node refuses one if other work has followed."""
    number = failed_number(failure)
    return number > 0 and not runtime.has_called_since(number)


def drop_name(runtime: Runtime, request: Request) -> str:
    """The name of the signal by which an operator lets the entity drop this message."""
    return f"ctx.drop:{runtime.machine.generation}.{entry_of(request).number}"


def kept_signal(
    runtime: Runtime, request: Request, why: str, advice: str = "handle this case, or raise TaskError to reject it"
) -> InvalidArgumentError:
    """The bug that parks an entity, which then keeps the signal for new code."""
    task = runtime.context.task_id
    commands = f"hivectl task signal {task} {drop_name(runtime, request)} && hivectl task retry {task}"
    return InvalidArgumentError(
        f"the signal {entry_of(request).key} cannot be handled, and is kept: {why:.500}",
        next_step=f"{advice}; to drop only this signal, run: {commands}",
    )


def half_done(failure: BaseException, scope: Scope, runtime: Runtime) -> str:
    """A remark if a failed call has cut a handler short, and no undo has run: either that call is a step with an
    unknown outcome, or a ``ctx.send`` came before it."""
    number = failed_number(failure)
    if not number or any(call.undo_after is not None for call in scope.calls):
        return ""
    failed = next((entry for entry in runtime.closed_entries() if entry.number == number), None)
    # Only an error that is final or listed in `raises` has fields.
    is_unknown = (
        failed and failed.key.kind == STEP and failed.fields.get("error") and not failed.fields.get("error_fields")
    )
    if failed and is_unknown:
        return f"the state is restored, but {failed.key} may have had its effect"
    completed = (call.key for call in scope.calls if call.entry is not None and call.entry.outcome == COMPLETED)
    sent = next((key for key in completed if key.name.startswith("send:")), None)
    return f"the state is restored, but {sent} was delivered; put it into ctx.undo" if sent else ""
