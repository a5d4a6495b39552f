"""Pydantic AI's waits for a resume token, as signals. A token is ``TASK_ID/SIGNAL_NAME``."""

from collections.abc import Awaitable, Callable
from datetime import timedelta
from typing import Any

from pydantic_ai.durable_exec import ExternalEventError, ExternalEventWaiter
from pydantic_core import to_jsonable_python

from ..client import Client, get_client
from ..context import current_context
from ..errors import InvalidArgumentError
from .identity import entry_name, short_hash
from .threads import interrupted_outside_threads

_SIGNAL_PREFIX = "event-"


class SignalWaiter(ExternalEventWaiter):
    """Hands out the token in a step, and then waits for its signal without a worker."""

    def __init__(self, agent: str, run: str) -> None:
        """``run`` keeps the tokens of concurrent runs apart, whose waits a replay can begin in another order."""
        self._agent = agent
        self._run = run

    async def wait(self, name: str, *, ask: Callable[[str], Awaitable[Any]], timeout: timedelta | None) -> Any:
        context = current_context()

        async def hand_out_token(_identity: str) -> Any:
            signal = _SIGNAL_PREFIX + short_hash(context.step_key)
            token = f"{context.task_id}/{signal}"
            return {"signal": signal, "answer": await interrupted_outside_threads(lambda: ask(token))}

        asked = await context.step(entry_name(f"{self._agent}__external_event.{name}"), hand_out_token, self._run)
        if asked["answer"] is not None:
            return asked["answer"]
        event = await context.signal(
            asked["signal"], timeout=timeout, default={"error": f"No answer within {timeout}."}
        )
        if isinstance(event, dict) and "payload" in event:
            return event["payload"]
        raise ExternalEventError(str(event.get("error", event) if isinstance(event, dict) else event))


def resolve_external_event(token: str, payload: object, *, client: Client | None = None) -> Any:
    """Ends the wait that handed out ``token``, with a payload such as ``DeferredToolResults``. Only the first answer
    counts. Blocks, or is awaited in ``async def``."""
    return _send(token, {"payload": to_jsonable_python(payload, by_alias=True)}, client)


def fail_external_event(token: str, reason: str, *, client: Client | None = None) -> Any:
    """Ends the wait that handed out ``token`` with an ``ExternalEventError``."""
    return _send(token, {"error": reason}, client)


def _send(token: str, event: dict[str, Any], client: Client | None) -> Any:
    task_id, _, signal = token.partition("/")
    if not task_id or not signal.startswith(_SIGNAL_PREFIX):
        raise InvalidArgumentError(f"is not the resume token of an agent in a task: {token!r:.200}", field="token")
    return (client or get_client()).signal_task(task_id, signal, event, idempotency_key=signal)
