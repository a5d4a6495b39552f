"""``ctx.emit``: sends what one try of a step appends to the task's stream."""

import threading
from collections import deque
from typing import Any

from ...errors import FailedPreconditionError, InvalidArgumentError
from ...messages.entries import Key
from ...reports.encoding import to_json
from ..links.link import Answer
from .replayer import Replayer

_VALUE_BYTES_MAX = 64 * 1024
_GENERATION_BYTES_MAX = 64 * 1024 * 1024
_ITEM_BYTES = 64  # what each item counts beside its value
_UNSENT_BYTES_MAX = 4 * 1024 * 1024
# A request has up to 200 reports, and the node takes 100,000 values in one request.
_REPORT_VALUES_MAX = 500
_REPORT_BYTES_MAX = 256 * 1024
_LOOK_SECONDS = 0.1


class TryOutput:
    """Queues and sends the values that one try emits. Only one report travels at a time, so that a repeated one cannot
    leave a gap. Methods take the replayer's lock."""

    def __init__(self, replayer: Replayer, step: Key, try_number: int) -> None:
        self.refusal: dict[str, Any] | None = None
        """The ``message`` and ``is_retryable`` of the try's failure, once the node has refused values."""
        self._replayer = replayer
        self._head = b'{%b,"emit":{"step":%b,"try_number":%d' % (
            replayer.name.encode(),
            to_json(step.json()),
            try_number,
        )
        self._changed = threading.Condition(replayer.lock)
        self._unsent: deque[bytes] = deque()
        self._unsent_bytes = self._sent_count = 0
        self.is_sending = False
        """Whether some values are not acknowledged yet."""

    def add(self, value: bytes) -> bool:
        """Queues a value's JSON. Returns whether the caller must now call :meth:`send`, without the lock."""
        replayer, size = self._replayer, _ITEM_BYTES + len(value)
        if len(value) > _VALUE_BYTES_MAX:
            raise InvalidArgumentError(
                f"must be at most 64 KiB as JSON, got {len(value):,} bytes", field="value", next_step="emit it in parts"
            )
        with self._changed:
            if self.refusal is not None:
                raise FailedPreconditionError(self.refusal["message"])
            if replayer.stream_bytes + size > _GENERATION_BYTES_MAX:
                raise FailedPreconditionError(
                    "the stream has reached its limit of 64 MiB",
                    next_step="emit fewer and larger values, or call ctx.restart earlier",
                )
            replayer.add_stream_bytes(size)
            self._unsent.append(value)
            self._unsent_bytes += _ITEM_BYTES + len(value)
            was_sending, self.is_sending = self.is_sending, True
        return not was_sending

    def send(self) -> None:
        """Sends the queued values, and goes on with later ones as the answers come."""
        while report := self._next_report():
            asked = self._replayer.link.ask_soon(report)
            if not asked.done():
                asked.add_done_callback(self._go_on)
                return
            self._heed(asked)

    def wait_for_room(self) -> None:
        """Blocks a step that emits faster than its values travel."""
        with self._changed:
            while self._unsent_bytes > _UNSENT_BYTES_MAX and not self._replayer.is_stopped:
                self._changed.wait(_LOOK_SECONDS)

    def wait_until_sent(self) -> None:
        """Blocks until the node has answered for all values."""
        with self._changed:
            self._changed.wait_for(lambda: not self.is_sending)

    def drop_unsent(self) -> None:
        """Discards the queued values. Call when the try cannot complete any more."""
        with self._changed:
            self._unsent.clear()
            self._unsent_bytes = 0

    def _next_report(self) -> bytes:
        values: list[bytes] = []
        size = 0
        with self._changed:
            while self._unsent and len(values) < _REPORT_VALUES_MAX and size < _REPORT_BYTES_MAX:
                values.append(self._unsent.popleft())
                size += _ITEM_BYTES + len(values[-1])
            first = self._sent_count
            self._sent_count += len(values)
            self._unsent_bytes -= size
            self.is_sending = bool(values)
            self._changed.notify_all()
        return b'%b,"first_index":%d,"values":[%b]}}' % (self._head, first, b",".join(values)) if values else b""

    def _go_on(self, asked: Answer) -> None:
        self._heed(asked)
        self.send()

    def _heed(self, asked: Answer) -> None:
        """Takes the node's answer to a report. A refusal only fails the try, whose record then finds out whether the
        whole attempt is over."""
        item = asked.item()
        if "status" in item:
            message = f"the node refused the step's emitted values: {item['status'].get('message', '')}"
            with self._changed:
                self.refusal = {"message": message, "is_retryable": bool(item["advice"].get("is_retryable"))}
                self.drop_unsent()
