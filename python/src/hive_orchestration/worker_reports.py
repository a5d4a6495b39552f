"""The JSON text of the reports that a worker sends."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any

from .codec import plain

_encode = json.JSONEncoder(separators=(",", ":"), ensure_ascii=False, allow_nan=False, default=plain).encode


def name_of(attempt: Mapping[str, Any]) -> str:
    """Task and attempt as they stand in reports, and in the list of what a worker holds."""
    return f'"task_id":"{attempt["task_id"]}","attempt":{attempt["attempt"]}'


def report_text(name: str, kind: str, body: Mapping[str, Any]) -> bytes:
    """A report of the attempt ``name``. Raises TypeError or ValueError for what JSON cannot hold."""
    return f'{{{name},"{kind}":{_encode(body)}}}'.encode()
