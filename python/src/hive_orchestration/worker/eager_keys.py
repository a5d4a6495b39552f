"""Keyed handles in eager mode: a message runs its function until that waits for the next one."""

import contextvars
import threading
from collections import Counter, OrderedDict
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

from ..durable.links.link import Item
from ..durable.links.local import LocalLink
from ..errors import AlreadyExistsError, FailedPreconditionError
from ..messages.answers import Task
from ..messages.entries import COMPLETED, SIGNAL, Key
from ..messages.specs import Spec

_SIGNALS_MAX = 1000  # Entities that keep signaling each other would never rest.
_REMEMBERED_MAX = 10_000  # idempotency keys of one mailbox
_BUSY_SECONDS = 60.0
_NEEDS_NODE = "test this with a node, such as the fixture hive_server"


class _Cause(NamedTuple):
    """The work that one message from outside has caused."""

    callers: tuple[Mailbox, ...]
    """The keys whose functions wait for the code that runs here."""
    signaled: list[Mailbox]
    """The receiver of each signal. They are woken when all callers are at rest, because they may ask those in turn."""


_cause: contextvars.ContextVar[_Cause | None] = contextvars.ContextVar("hive_eager_cause", default=None)


@dataclass
class SentMessage:
    """A SignalTaskRequest, and its reply once there is one."""

    body: Mapping[str, Any]
    count: int
    """Its position among the messages of its name."""
    reply: Mapping[str, Any] | None = None


class EagerLink(LocalLink):
    """The journal of an eager task. Its messages and children belong to the cause of the current attempt."""

    needs_replay = False
    """Whether a drill has suspended the attempt, so that the next one follows at once."""

    def begin_attempt(self, suspend: Callable[[], None]) -> None:
        """Call in the function's context, which the reports of an async one lack. ``suspend`` ends the attempt."""
        self._cause = _cause.get()
        self._suspend = suspend

    def around_task(self, _run: Any, body: Callable[[], Any], /) -> Any:
        """Calls the function of an attempt. A drill adds its faults here."""
        return body()

    def ask(self, report: bytes) -> Item:
        token = _cause.set(self._cause)
        try:
            return super().ask(report)
        finally:
            _cause.reset(token)


class MailboxLink(EagerLink):
    """The journal of a key's run. A message enters it only when the function waits for it, so a restart moves none.
    Time stands still while the function waits for a message, or an idle entity would end at once."""

    def __init__(self, waiting: list[SentMessage], **options: Any) -> None:
        super().__init__(**options)
        self.has_taken = False
        self._waiting = waiting
        self._taken: dict[Key, SentMessage] = {}

    def skip_time(self, awaited: Sequence[Key]) -> Mapping[str, Any] | None:
        signals = {key.name: key for key in awaited if key.kind == SIGNAL}
        if not signals:
            return super().skip_time(awaited)
        message = next((one for one in self._waiting if one.body["name"] in signals), None)
        if message is None:
            self._suspend()
            return {}
        self._waiting.remove(message)
        body, key = message.body, signals[message.body["name"]]
        self._taken[key], self.has_taken = message, True
        with self._lock:
            entry = self._close(key, outcome=COMPLETED, value=body["value"], is_request="is_request" in body)
        return {"last_number": entry["number"]}

    def restart(self) -> None:
        super().restart()
        self._taken.clear()

    def _apply(self, key: Key, record: Mapping[str, Any]) -> Mapping[str, Any]:
        if (reply := record.get("reply")) is None:
            return super()._apply(key, record)
        outcome = "rejected" if reply.get("is_rejected") else "replied"
        self._taken[Key.of(reply["request"])].reply = {**reply, "outcome": outcome}
        return self._close(key, outcome=COMPLETED)


Resume = Callable[[], Task]
"""Runs a task until it ends or waits for a message."""

Start = Callable[[Spec, list[SentMessage]], tuple[MailboxLink, Resume]]
"""Creates a task that takes its messages from the list."""


class Mailbox:
    """The messages and the runs of one key. Any thread may call it."""

    def __init__(self, key: str, start: Start) -> None:
        self.task: Task | None = None
        """The latest run, as it was when it last came to rest."""
        self._subject = f"the key {key!r}"
        self._start = start
        self._spec: Spec = {}
        self._run: tuple[MailboxLink, Resume] | None = None
        self._sent: OrderedDict[str, SentMessage] = OrderedDict()
        self._counts: Counter[str] = Counter()
        self._waiting: list[SentMessage] = []
        self._lock = threading.Lock()

    def send(self, body: Mapping[str, Any]) -> dict[str, Any]:
        """Takes a SignalTaskRequest with a start, and returns the node's response. Raises HiveError."""
        cause, earlier, is_request = _cause.get() or _Cause((), []), self.task, "is_request" in body
        if len(cause.signaled) == _SIGNALS_MAX:
            raise FailedPreconditionError(
                f"one message has caused {_SIGNALS_MAX:,} signals, the limit of eager mode", next_step=_NEEDS_NODE
            )
        if is_request and self in cause.callers:
            raise FailedPreconditionError(
                f"{self._subject} cannot reply, because it waits for the sender", next_step="send a signal instead"
            )
        is_replay = body["idempotency_key"] in self._sent
        message = self._sent[body["idempotency_key"]] if is_replay else self._accept(body)
        if is_request and message.body["value"] != body["value"]:
            raise AlreadyExistsError("was used for a request with another value", field="idempotency_key")
        if is_request:
            self._wake(cause)
        else:
            cause.signaled.append(self)
        if not cause.callers:
            for mailbox in cause.signaled:  # The list grows meanwhile.
                mailbox._wake(cause)
        task_id = self.task.id if self.task else ""
        has_started = not is_replay and (earlier is None or earlier.is_final)
        answer = {"task_id": task_id, "count": message.count, "is_replay": is_replay, "has_started": has_started}
        return {**answer, "reply": self._reply_to(message)} if is_request else answer

    def holder(self) -> Task | None:
        """The run that holds the key now."""
        return None if self.task is None or (self.task.is_final and self._may_start_again()) else self.task

    def _accept(self, body: Mapping[str, Any]) -> SentMessage:
        task = self.task
        if task is not None and not task.is_final and task.task_type != body["start"]["type"]:
            raise AlreadyExistsError(f"{self._subject} is held by a task of the type {task.task_type}", field="key")
        if task is not None and task.is_final and not self._may_start_again():
            raise FailedPreconditionError(f"the run of {self._subject} has {task.state}: {task.message or task.id}")
        self._spec = body["start"]
        self._counts[body["name"]] += 1
        message = self._sent[body["idempotency_key"]] = SentMessage(body, self._counts[body["name"]])
        if len(self._sent) > _REMEMBERED_MAX:
            self._sent.popitem(last=False)
        self._waiting.append(message)
        return message

    def _may_start_again(self) -> bool:
        assert self.task is not None
        assert self._run is not None
        loses_state = self.task.state != COMPLETED and "state" in self._run[0].output.published
        return not loses_state and self._spec.get("unique", {}).get("lasting") != "always"

    def _wake(self, cause: _Cause) -> None:
        """Runs the function, and its successors, until none takes a message."""
        if not self._lock.acquire(timeout=_BUSY_SECONDS):
            raise FailedPreconditionError(f"{self._subject} is busy in another thread", next_step=_NEEDS_NODE)
        token = _cause.set(cause._replace(callers=(*cause.callers, self)))
        try:
            while self._waiting:
                if self._run is None or self.task is None or self.task.is_final:
                    self._run = self._start(self._spec, self._waiting)
                link, resume = self._run
                self.task = resume()
                if not self.task.is_final:
                    return
                if not (self.task.state == COMPLETED and link.has_taken and self._may_start_again()):
                    self._waiting.clear()
        finally:
            _cause.reset(token)
            self._lock.release()

    def _reply_to(self, message: SentMessage) -> Mapping[str, Any]:
        assert self.task is not None
        if message.reply is not None:
            return message.reply
        if self.task.is_final:
            return {"outcome": "unanswered", "message": f"{self.task.id} has {self.task.state}: {self.task.message}"}
        raise FailedPreconditionError(
            f"{self._subject} waits for another message before it replies, and eager mode cannot wait",
            next_step=f"check the request's name, or {_NEEDS_NODE}",
        )
