"""The warnings in the node's responses, and those about what it would silently accept."""

import functools
import logging
import os
from collections.abc import Mapping
from typing import Any

_log = logging.getLogger("hive_orchestration")

_DROPPED = "dropped_settings"

_has_app = False


def always_show_advice() -> None:
    """Makes every client log the node's advice. An app calls this, because it may share any client."""
    global _has_app
    _has_app = True


def shows_advice() -> bool:
    """Whether to log remarks about calls that may well be correct. Without a handler they go to stderr, where they
    would disturb a pipe or make cron send mail."""
    return _log.hasHandlers() or os.isatty(2)


def log_warnings(subject: str, answer: Mapping[str, Any], *, is_advice: bool = False) -> None:
    """Logs each warning of the response, after ``subject``. ``is_advice``: all of them are mere advice."""
    lines = [answer["warning"]] if "warning" in answer else answer.get("warnings") or answer.get("notes") or ()
    kinds = {line: code.get("kind") for line, code in zip(lines, answer.get("warning_codes", ()), strict=False)}
    for line in lines:
        is_marked = line in answer.get("advice", ()) or kinds.get(line) == _DROPPED
        if _has_app or shows_advice() or not (is_advice or is_marked):
            _log.warning("%s: %s", subject, line)


def log_cache_warnings(ended: Mapping[str, Any]) -> None:
    """Logs the warnings about a plan's cached steps. ``ended`` is a plan or any task, in the API's form."""
    for warning in ended.get("status", {}).get("cache_warnings", ()):
        _log.warning("plan %s: %s", ended["id"], warning["message"])


@functools.lru_cache(maxsize=1000)
def warn_once(message: str) -> None:
    """Logs a warning, unless this process has logged it already."""
    _log.warning("%s", message)
