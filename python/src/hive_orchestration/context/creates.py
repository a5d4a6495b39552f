"""Lets the running function object to a new task, plan or signal that a replay would repeat."""

import contextvars
from collections.abc import Callable

create_check: contextvars.ContextVar[Callable[[str, str], None] | None] = contextvars.ContextVar(
    "hive_create_check", default=None
)
"""Set in a task's function and in all that it starts, but not in hooks. It gets what the caller does, and what
each replay would do again. The second text is empty for a call with an idempotency key."""

_CREATE_ADVICE = "use ctx.start or ctx.call, move the call into ctx.step, or give it an idempotency key"
_SEND_ADVICE = (
    "move the call into ctx.step, or give it an idempotency key; to signal a child, use its handle from ctx.start"
)


def check_create(subject: str, idempotency_key: object = "") -> None:
    """Every call that creates a task or plan begins with this, on its caller's thread. Raises in a workflow outside
    its steps, unless the caller has given a key. ``subject``: such as ``a plan``."""
    if (check := create_check.get()) is not None:
        check(f"creates {subject}", "" if idempotency_key else f"create another; {_CREATE_ADVICE}")


def check_send(subject: str, idempotency_key: object) -> None:
    """The same for a call that sends a signal or a request. ``subject``: such as ``the signal 'paid'``."""
    if (check := create_check.get()) is not None:
        check(f"sends {subject}", "" if idempotency_key else f"send it again; {_SEND_ADVICE}")
