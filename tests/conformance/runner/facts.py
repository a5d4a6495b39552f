"""What a scenario can expect: facts about a task, the worker and the link, and how they are compared."""

import json
import re
from collections.abc import Callable
from datetime import datetime
from typing import Any
from urllib.parse import quote

from .subject import Subject

_SHOWN_CHARACTERS_MAX = 300
_LONG_TEXT = 200
_STEP_KEY = re.compile(r"(?P<seed>[^/]{1,18})(?P<rest>/\d+/.+#\d+)")
_OPERATORS: dict[str, Callable[[Any, Any], bool]] = {
    "contains": lambda actual, part: actual is not None and part in actual,
    "lacks": lambda actual, part: actual is not None and part not in actual,
    "below": lambda actual, bound: actual < bound,
    "above": lambda actual, bound: actual > bound,
    "one_of": lambda actual, choices: actual in choices,
}


def _shorten(text: str) -> str:
    """A long text that repeats a part becomes PART*TIMES."""
    if len(text) < _LONG_TEXT:
        return text
    period = (text + text).find(text, 1)
    return text if period == len(text) else f"{text[:period]}*{len(text) // period}"


def _show(value: Any) -> str:
    text = json.dumps(value, ensure_ascii=False)
    return text if len(text) <= _SHOWN_CHARACTERS_MAX else f"{text[:_SHOWN_CHARACTERS_MAX]}..."


def _matches(actual: Any, expected: Any) -> bool:
    if isinstance(expected, dict) and expected and set(expected) <= set(_OPERATORS):
        return all(_OPERATORS[name](actual, operand) for name, operand in expected.items())
    return json.dumps(actual, sort_keys=True) == json.dumps(expected, sort_keys=True)  # true is not 1


class Facts:
    """One look at a task and its worker. Each method `read_NAME` returns the fact NAME."""

    def __init__(self, subject: Subject, task: str) -> None:
        self._subject = subject
        self._api = subject.nodes.api
        self._task_name = task
        self._fetched: dict[str, Any] | None = None

    def find_mismatch(self, expected: dict[str, Any]) -> str | None:
        for name, value in expected.items():
            actual = getattr(self, f"read_{name}")()
            if not _matches(actual, value):
                return f"{name} is {_show(actual)}, expected {_show(value)}"
        return None

    def has_ended_otherwise(self, expected: dict[str, Any]) -> bool:
        """Whether waiting is of no use, because the task has ended and the facts about it differ."""
        fixed = {name: expected[name] for name in ("state", "attempt", "failures", "result") if name in expected}
        is_over = bool(fixed) and self.read_state() in ("completed", "failed", "canceled")
        return is_over and self.find_mismatch(fixed) is not None

    def summary(self) -> str:
        """The task's state, for the end of a failure's message."""
        if self._task_name not in self._subject.tasks or not self._subject.nodes.is_up:
            return ""
        message = self.read_message().strip()
        return f" (the task is {self.read_state()} in attempt {self.read_attempt()}{message and ': '}{message[:300]})"

    @property
    def _task(self) -> dict[str, Any]:
        # Not functools.cached_property: in Python 3.11, its lock would make all stages wait for one dead node.
        if self._fetched is None:
            self._fetched = self._api.get(f"/tasks/{self._subject.tasks[self._task_name]}")
        return self._fetched

    @property
    def _status(self) -> dict[str, Any]:
        return self._task["status"]

    @property
    def _payload(self) -> Any:
        return self._task.get("result", {}).get("payload")

    def _content(self, tree: str, path: str = "") -> str:
        query = f"?path={quote(path)}" if path else ""
        return _shorten(self._api.raw("GET", f"/files/{tree}/content{query}").decode(errors="replace"))

    def _output(self, tree: str) -> str | dict[str, str]:
        """A file's text, or the texts of a folder's files by path."""
        paths = [entry.get("path", "") for entry in self._api.get(f"/files/{tree}")["entries"]]
        return self._content(tree) if paths == [""] else {path: self._content(tree, path) for path in paths}

    def _readable(self, value: Any) -> Any:
        if isinstance(value, list):
            return [self._readable(one) for one in value]
        if isinstance(value, dict):
            is_file = "$file" in value
            return (
                {"file": self._content(value["$file"])} if is_file else {k: self._readable(v) for k, v in value.items()}
            )
        if isinstance(value, str) and value.startswith("task-") and value in (ids := list(self._children())):
            return f"child {ids.index(value) + 1}"
        return _shorten(value) if isinstance(value, str) else value

    def _children(self) -> dict[str, str]:
        """The state of each child by its id, oldest first."""
        children = self._api.get(f"/tasks?parent_task_id={self._task['id']}")["tasks"]
        return dict(sorted((child["id"], child["status"]["state"]) for child in children))

    def read_state(self) -> str:
        return self._status["state"]

    def read_attempt(self) -> int:
        return self._status["attempt"]

    def read_failures(self) -> int:
        return self._status["failures"]

    def read_reason(self) -> str | None:
        return self._status.get("reason")

    def read_message(self) -> str:
        """A command says why it fails on stderr."""
        stderr = (self._payload or {}).get("stderr", "") if self._subject.driver.task_command else ""
        return f"{self._status.get('failure_text') or self._status.get('reason_text', '')} {stderr}".strip()

    def read_result(self) -> Any:
        if self._payload is None or not self._subject.driver.task_command:
            return self._readable(self._payload)
        try:
            return self._readable(json.loads(self._payload["stdout"]))
        except KeyError, ValueError:
            return self._payload

    def read_outputs(self) -> dict[str, str | dict[str, str]]:
        files = self._task.get("result", {}).get("files", [])
        return {one["name"]: self._output(one["file"]["tree"]) for one in files if one.get("name")}

    def read_retry_delay_ms(self) -> int | None:
        if self.read_state() != "scheduled":
            return None
        times = self._status["due_at"], self._status["past_attempts"][-1]["ended_at"]
        return round((datetime.fromisoformat(times[0]) - datetime.fromisoformat(times[1])).total_seconds() * 1000)

    def read_is_limit_held(self) -> bool:
        limit = self._api.get(f"/limits/{self._task['spec']['limits'][0]['name']}")
        return any("held_until_at" in key.get("state", {}) for key in limit["keys"])

    def read_ppm(self) -> int:
        return self._status["progress_ppm"]

    def read_progress(self) -> str:
        return self._status.get("progress_message", "")

    def _log_lines(self, *, of_actions: bool) -> list[str]:
        written = {line for name, line in self._subject.actions if name == "log"}
        lines = self._api.raw("GET", f"/tasks/{self._task['id']}/logs").decode(errors="replace").splitlines()
        return [line for line in lines if (line in written) == of_actions]

    def read_log(self) -> list[str]:
        """Only the lines of `log` actions, because a worker may add its own."""
        return self._log_lines(of_actions=True)

    def read_warnings(self) -> str:
        return "\n".join(self._log_lines(of_actions=False))

    def read_parking(self) -> str | None:
        """The bug, as long as the function has not got past it."""
        return self._status.get("journal", {}).get("parking", {}).get("message")

    def read_version(self) -> str:
        return self._status.get("run", {}).get("version", "")

    def read_explanation(self) -> str:
        return json.dumps(self._api.get(f"/tasks/{self._task['id']}/explain"))

    def read_children(self) -> list[str]:
        return list(self._children().values())

    def read_is_stopping(self) -> bool:
        return "stop" in self._status.get("journal", {})

    def read_reports(self) -> list[str]:
        """The events of the reports that the node has applied, except for logs."""
        names = "task.started,task.progressed,task.completed,task.failed,task.retry_scheduled,task.canceled"
        events = self._api.get(f"/events?after=e0&name={names}&task_id={self._task['id']}")["events"]
        return [event["task"]["name"].removeprefix("task.") for event in events]

    def read_published(self) -> list[str]:
        names = ",".join(name for action, name in self._subject.actions if action == "publish")
        return [event["task"]["name"] for event in self._api.get(f"/events?after=e0&name={names}")["events"]]

    def _entries(self) -> list[tuple[str, dict[str, Any]]]:
        """Without memos, because each SDK chooses what it records in them."""
        entries = self._api.get(f"/tasks/{self._task['id']}/journal")["journal"]["entries"]
        entries = [entry for entry in entries if not entry.get("is_memo")]
        return [(f"{entry['key']['kind']} {entry['key']['name']}", entry) for entry in entries]

    def read_journal(self) -> list[str]:
        return sorted(f"{name} {entry['outcome']}" for name, entry in self._entries() if "outcome" in entry)

    def read_open(self) -> list[str]:
        return sorted(name for name, entry in self._entries() if "outcome" not in entry)

    def read_flags(self) -> list[str]:
        flags = ("inserted", "marker", "rejected", "shielded")
        return sorted(f"{name} {flag}" for name, entry in self._entries() for flag in flags if entry.get(f"is_{flag}"))

    def read_step_keys(self) -> list[str]:
        """The noted keys. Their seeds are random, so they become SEED1, SEED2 and so on."""
        seeds: dict[str, str] = {}
        keys = []
        for key in filter(None, map(_STEP_KEY.fullmatch, self.read_notes())):
            is_id = key["seed"].startswith("task-")
            keys.append(
                (key["seed"] if is_id else seeds.setdefault(key["seed"], f"SEED{len(seeds) + 1}")) + key["rest"]
            )
        return keys

    def read_generation(self) -> int:
        return self._api.get(f"/tasks/{self._task['id']}/journal")["journal"].get("generation", 0)

    def read_has_successor(self) -> bool:
        return "continued_by_task_id" in self._status.get("keyed", {})

    def read_dropped(self) -> str | None:
        events = self._api.get(f"/events?after=e0&name=task.signals_dropped&task_id={self._task['id']}")["events"]
        return events[0]["task"]["message"] if events else None

    def _replies(self) -> dict[str, dict[str, Any]]:
        requests = self._subject.requests.items()
        return {name: self._api.get(f"/replies?{query}").get("reply", {}) for name, query in requests}

    def read_replies(self) -> dict[str, Any]:
        return {
            name: reply.get("value") if reply.get("outcome") == "replied" else reply.get("outcome", "pending")
            for name, reply in self._replies().items()
        }

    def read_rejections(self) -> str:
        return "\n".join(reply["message"] for reply in self._replies().values() if reply.get("outcome") == "rejected")

    def read_published_values(self) -> dict[str, Any]:
        values = self._api.get(f"/tasks/{self._task['id']}/published").get("values", [])
        return {one["name"]: one["value"] for one in values}

    def _stream(self) -> tuple[list[dict[str, Any]], bool]:
        """All items, and whether the stream has ended."""
        items: list[dict[str, Any]] = []
        after = "0"
        while True:
            page = self._api.get(f"/tasks/{self._task['id']}/stream?after={quote(after)}")
            items += page.get("items", [])
            if page.get("is_ended") or not page.get("items"):
                return items, page.get("is_ended", False)
            after = page["next_after"]

    def read_stream(self) -> list[Any]:
        items, is_ended = self._stream()
        shown = [self._readable(item.get("value")) if item["kind"] == "value" else "discard" for item in items]
        return [*shown, "end"] if is_ended else shown

    def read_view(self) -> list[Any]:
        """The values that remain after the discards."""
        values: list[dict[str, Any]] = []
        for item in self._stream()[0]:
            is_value = item["kind"] == "value"
            values = [*values, item] if is_value else [one for one in values if one["try_id"] != item["try_id"]]
        return [self._readable(item.get("value")) for item in values]

    def read_bytes_down(self) -> int:
        return self._subject.link.bytes_down

    def read_notes(self) -> list[str]:
        path = self._subject.folder / "notes"
        return [_shorten(line) for line in path.read_text().splitlines()] if path.exists() else []

    def read_workers(self) -> list[str]:
        return sorted(worker["state"] for worker in self._subject.workers())

    def read_slots(self) -> list[int]:
        return [worker["spec"]["slots"] for worker in self._subject.workers()]

    def read_hung(self) -> list[str]:
        names = {task_id: name for name, task_id in self._subject.tasks.items()}
        hung = [one for worker in self._subject.workers() for one in worker.get("hung_handlers", [])]
        own = [one for one in hung if one["task_id"] in names]
        return sorted({f"{names[one['task_id']]} {one.get('step', '')}".strip() for one in own})

    def read_blocked(self) -> list[bool]:
        return sorted(worker.get("is_blocked", False) for worker in self._subject.workers())

    def read_exit_status(self) -> int | None:
        return self._subject.processes[-1].poll()

    def read_link(self) -> list[str]:
        return sorted(self._subject.link.seen)
