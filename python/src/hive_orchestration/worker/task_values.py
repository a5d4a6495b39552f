"""``ctx.publish`` in a task, whose values go with its last report. A workflow's machine sends its own."""

import threading
from collections.abc import Callable
from typing import Any

from ..durable.links.link import Link
from ..durable.machine.published import Published
from ..durable.results.values import published_json
from ..reports.encoding import Report, encode_record


class TaskValues:
    """The values that one attempt has published. Any thread may use it."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._published = Published()

    def set(self, name: str, value: Any) -> None:
        """Takes a copy of the value. Raises InvalidArgumentError beyond the limits."""
        text = published_json(name, value)
        with self._lock:
            self._published.set(name, text)

    def added_to(self, report: Report, attempt: str, new_link: Callable[[], Link]) -> Report:
        """The attempt's last report with the values. Removals that do not fit it are sent ahead."""
        with self._lock:
            update = self._published.take(0, may_be_ignored=False)
        if update is None or report.kind == "returned":
            return report
        *removals, note = update.notes()
        for removal in removals:
            new_link().ask_soon(encode_record(attempt, b'{"is_quiet":true}', removal, ""))
        return report.replace(journal=note)
