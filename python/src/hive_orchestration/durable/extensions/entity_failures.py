"""Which of a handler's exceptions reject its message."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from ...context import TaskError, TaskStoppedError
from ...errors import InvalidArgumentError, RequestRejectedError
from ...messages.entries import COMPLETED, SIGNAL
from ...reports.failures import type_name
from ...values.value_types import is_refused_assignment
from ..extension import Foreseen, Request, Runtime, entry_of, failed_number, members_of


def is_foreseen(failure: BaseException, listed: Foreseen) -> bool:
    """Whether it concerns only the message, also in the exception group of a ``TaskGroup``. ``listed``: the function's
    ``no_retry_on``."""
    if members := members_of(failure):
        return all(is_foreseen(member, listed) for member in members)
    if isinstance(failure, Exception) and isinstance(failure, listed):
        return not isinstance(failure, TaskStoppedError)
    if is_refused_assignment(failure):
        return True
    return isinstance(failure, TaskError) or failed_number(failure, with_causes=False) > 0


def is_deliberate(failure: BaseException, runtime: Runtime) -> bool:
    """Whether the program has chosen a foreseen failure: in the handler, a step, a child or an entity that it asked."""
    if members := members_of(failure):
        return all(is_deliberate(member, runtime) for member in members)
    listed = runtime.foreseen if isinstance(runtime.foreseen, tuple) else (runtime.foreseen,)
    number = failed_number(failure, with_causes=False)
    if not number or isinstance(failure, (TaskError, RequestRejectedError, *listed)):
        return True
    fields = next(entry.fields for entry in runtime.closed_entries() if entry.number == number)
    chosen = {type_name(kind) for kind in _with_subclasses((TaskError, *listed))}
    return (fields.get("error") or {}).get("type") in chosen


def can_be_retried(failure: BaseException, runtime: Runtime) -> bool:
    """Whether a retry of the task would repeat the failed call. The node refuses one if other work has followed."""
    number = failed_number(failure, with_causes=False)
    completed = (one for one in runtime.closed_entries() if one.outcome == COMPLETED and one.key.kind != SIGNAL)
    return all(entry.number < number for entry in completed)


def kept_signal(request: Request, why: str) -> InvalidArgumentError:
    """The bug that parks an entity, which then keeps the signal for new code."""
    return InvalidArgumentError(
        f"the signal {entry_of(request).key} cannot be handled, and is kept: {why}",
        next_step="deal with this case in the handler, or raise TaskError there to drop the signal",
    )


def _with_subclasses(classes: Iterable[type]) -> Iterator[type]:
    for kind in classes:
        yield kind
        yield from _with_subclasses(kind.__subclasses__())
