"""What to do about a refused report. The node says so, unless the request was refused as a whole."""

import json
import re
from collections.abc import Mapping
from typing import Any

SEND_AGAIN, SEND_WITHOUT, DROP = "send_again", "send_without", "drop"
FAIL_STEP, FAIL_ATTEMPT, STOP_ATTEMPT = "fail_step", "fail_attempt", "stop_attempt"
REPLAY = "replay"

_DETAILS = ("error", "retry_after_ms")
_ACTIONS = (SEND_AGAIN, SEND_WITHOUT, DROP, FAIL_STEP, FAIL_ATTEMPT, STOP_ATTEMPT, REPLAY)
_PASSING = ("unavailable", "not_leader", "deadline_exceeded")
_OMISSIBLE = (*_DETAILS, "files", "hold_limits_ms")  # this worker's failures have no result
_KEY = re.compile(r"^\w+")


def advice_for(text: bytes, item: Mapping[str, Any]) -> Mapping[str, Any]:
    """The ReportAdvice for the report ``text``, whose answer ``item`` has a ``status``."""
    advice: Mapping[str, Any] = item.get("advice") or {}
    return advice if advice.get("action") in _ACTIONS else _fallback(json.loads(text), item["status"])


def _fallback(report: Mapping[str, Any], status: Mapping[str, Any]) -> Mapping[str, Any]:
    """The advice for a refusal that has none."""
    code, field = status.get("code"), status.get("field", "").removeprefix("reports[0].")
    if code in _PASSING or (code == "resource_exhausted" and field != "journal"):
        return {"action": SEND_AGAIN}
    if code in ("failed_precondition", "not_found"):
        return {"action": STOP_ATTEMPT}
    if report.keys() & {"started", "progress", "log"}:
        return {"action": DROP}
    message = f"the node rejected the result: {status.get('message', '')}"
    failed, step = report.get("failed", {}), report.get("record", {}).get("step")
    if code == "invalid_argument":
        if step and (step.get("outcome") != "failed" or step.get("is_retryable")):
            return {"action": FAIL_STEP, "message": message}
        for key in _KEY.findall(field.removeprefix("failed.")) or _DETAILS:
            if key in failed and key in _OMISSIBLE:
                return {"action": SEND_WITHOUT, "omit": key}
    is_retryable = field.startswith("completed.files") or failed.get("is_retryable", False)
    return {"action": FAIL_ATTEMPT, "message": message, "is_retryable": is_retryable}
