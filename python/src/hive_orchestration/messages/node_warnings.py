"""The warnings in the node's responses."""

from __future__ import annotations

import logging
from collections.abc import Mapping
from typing import Any

_log = logging.getLogger("hive_orchestration")


def log_warnings(subject: str, answer: Mapping[str, Any]) -> None:
    """Logs each warning of the response, after ``subject``."""
    if "warning" in answer:
        _log.warning("%s: %s", subject, answer["warning"])
    for warning in answer.get("warnings") or answer.get("notes") or ():
        _log.warning("%s: %s", subject, warning)
