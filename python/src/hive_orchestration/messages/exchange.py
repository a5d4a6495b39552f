"""What goes to a node and comes back, whoever carries it."""

from __future__ import annotations

import contextlib
import json
import math
import os
from dataclasses import dataclass
from datetime import timedelta
from typing import Any, Callable, Dict, Generator, Mapping, Optional, Sequence, TypeVar, Union
from urllib.parse import quote, urlencode

from ..base.framework import is_lazy_text
from ..errors import HiveError, InternalError, InvalidArgumentError, error_of
from ..values.references import Referable
from .durations import Duration, seconds_of
from .long_integers import parse_leniently, why_unreadable
from .node_warnings import warn_once

API = "/api/v1"
CALL_ID_HEADER = "hive-call-id"

T = TypeVar("T")

QueryValue = Union[str, int, bool, Sequence[str]]

_ROUNDING = 1e-6
"""Of a millisecond: 1.1 s are 1100.0000000000002 of them."""


def _other_to_json(value: Any) -> Any:
    if is_lazy_text(value):
        return str(value)
    return value.reference() if isinstance(value, Referable) else json.JSONEncoder().default(value)


_decoder = json.JSONDecoder()
def json_encoder(default: Callable[[Any], Any]) -> Callable[[Any], str]:
    """Writes compact Unicode text, and refuses NaN. ``default`` converts the values that are not JSON."""
    return json.JSONEncoder(separators=(",", ":"), ensure_ascii=False, allow_nan=False, default=default).encode


_encode = json_encoder(_other_to_json)


@dataclass(frozen=True)
class Request:
    """One request. ``is_repeatable``: doing it twice does no harm, so it is sent again when its answer was lost."""

    method: str
    path: str
    body: Optional[bytes] = None
    is_repeatable: bool = False
    wait: float = 0.0
    """Seconds for which the node may hold its answer back, on top of the usual time."""
    ends_at: float = math.inf
    """When the caller waits no longer, by ``time.monotonic()``, however long the client would try."""
    call_id: str = ""
    """Shared by all tries of a change, so that the node carries out only one of them."""
    patience: float = 0.0
    """Seconds for which it is retried on top of the usual time, if that is more than ``wait``."""
    is_read: bool = False
    """It changes nothing, although its method is not GET."""


def new_call_id() -> str:
    """A value for :attr:`Request.call_id`."""
    return os.urandom(16).hex()


@dataclass(frozen=True)
class Reply:
    """An answer that is no error."""

    status: int
    content_type: str
    body: bytes
    url: str = "the node"
    """Who has answered, for error messages."""

    def json(self) -> Any:
        """The body as JSON. Whatever is none did not come from a node."""
        try:
            return _decoder.decode(self.body.decode())
        except ValueError:
            answer = self.lenient_json()
        if why := why_unreadable(answer):
            raise InternalError(
                f"the response cannot be read: {why}",
                next_step="send such a number as a string, or raise PYTHONINTMAXSTRDIGITS",
            )
        return answer

    def lenient_json(self) -> Any:
        """The same with :func:`parse_leniently`."""
        try:
            return parse_leniently(self.body)
        except ValueError:
            raise InternalError(
                f"the response is not valid JSON: {self.url} sent {self.content_type or 'no content type'}",
                next_step="check that the URL points to a node's HTTP API, and that no proxy compresses its responses",
            ) from None


Steps = Generator[Request, Reply, T]
"""An operation of one or more requests: yields each, is sent its reply, and returns its value. It is written once and
carried by blocking and by asynchronous connections alike."""


def get(
    path: str, query: Optional[Mapping[str, QueryValue]] = None, wait: Duration = 0.0, ends_at: float = math.inf
) -> Request:
    """A read of ``path`` below the API. Empty values of ``query`` are left out."""
    wait = seconds_of(wait, "wait")
    return Request("GET", API + path + query_text(query or {}), is_repeatable=True, wait=wait, ends_at=ends_at)


def change(method: str, path: str, body: Any = None, *, is_repeatable: bool = False) -> Request:
    """A change, with ``body`` as JSON unless it is None."""
    return Request(method, API + path, None if body is None else encode(body), is_repeatable=is_repeatable)


def texts_of(**texts: str) -> Dict[str, Any]:
    """A body of those that are not empty."""
    return {name: text for name, text in texts.items() if text}


def encode(value: Any) -> bytes:
    """JSON as bytes. InvalidArgumentError for what JSON cannot hold."""
    try:
        return _encode(value).encode()
    except (TypeError, ValueError, RecursionError) as failure:
        raise InvalidArgumentError(
            f"cannot be serialized as JSON: {failure}{_place_of_unfit(value)}",
            field="payload",
            next_step="use only dict, list, str, int, float, bool and None",
        ) from None


def _place_of_unfit(value: Any) -> str:
    """Where the first value of a type that JSON lacks is, as a remark for a message. Empty if there is none."""
    pending, seen = [("", value)], set()
    while pending:
        place, part = pending.pop()
        if isinstance(part, (dict, list, tuple)):
            if id(part) not in seen:
                seen.add(id(part))
                form, members = ("{}.{}", part.items()) if isinstance(part, dict) else ("{}[{}]", enumerate(part))
                pending += reversed([(form.format(place, key), one) for key, one in members])
            continue
        try:
            _encode(part)
        except (TypeError, ValueError, RecursionError):
            return f" (at {place.lstrip('.'):.200})" if place else ""
    return ""


def query_text(query: Mapping[str, QueryValue]) -> str:
    """``?a=1&b=2``; a list gives its key several times."""
    pairs = []
    for key, value in query.items():
        values: Sequence[Any] = [value] if isinstance(value, (str, int)) else value
        pairs += [
            (key, str(one).lower() if isinstance(one, bool) else str(one)) for one in values if one not in ("", False)
        ]
    return "?" + urlencode(pairs) if pairs else ""


def text_of(text: str, field: str) -> str:
    """``text``. Refuses what is none, such as a call whose ``await`` was forgotten, and an empty one."""
    if not isinstance(text, str) or not text:
        hint = "await the call that returned it" if hasattr(text, "__await__") else "pass an id or a name"
        raise InvalidArgumentError(f"must be a string, got {text!r}", field=field, next_step=hint)
    return text


def in_path(text: str, field: str) -> str:
    """An id or name as part of a path."""
    return quote(text_of(text, field), safe="")


def reply_or_error(url: str, status: int, headers: Mapping[str, str], body: bytes) -> Union[Reply, HiveError]:
    """An answer as its reply, or as the error that it tells of."""
    if "hive-warning" in headers:
        warn_once(headers["hive-warning"])
    content_type = headers.get("content-type", "")
    if 200 <= status < 300:
        return Reply(status, content_type, body, url)
    problem: Dict[str, Any] = {}
    if "json" in content_type:
        with contextlib.suppress(ValueError):
            parsed = json.loads(body)
            problem = parsed if isinstance(parsed, dict) else {}
    retry_after = headers.get("retry-after", "")
    return error_of(problem, status, float(retry_after) if retry_after.isdigit() else 0.0)


def once(request: Request) -> Steps[Any]:
    """The operation of one request whose value is the JSON of its reply."""
    reply = yield request
    return reply.json()


def milliseconds(seconds: Duration, field: str) -> int:
    """A duration for a node. What is more than nothing does not become nothing, which has a meaning of its own."""
    seconds = seconds_of(seconds, field)
    if not isinstance(seconds, (int, float)) or not math.isfinite(seconds):
        raise InvalidArgumentError(
            f"must be a number of seconds, got {seconds!r}",
            field=field,
            next_step="a timedelta works too; for no limit, omit the argument",
        )
    return math.ceil(seconds * 1000 - _ROUNDING)


def signed_milliseconds(duration: Duration, field: str) -> int:
    """The same, but a text can be negative too."""
    if isinstance(duration, str) and duration.startswith("-"):
        return -milliseconds(duration[1:], field)
    return milliseconds(duration, field)


def with_milliseconds(fields: Mapping[str, Any]) -> Dict[str, Any]:
    """A copy of fields in the API's own form, in which durations such as ``every_ms`` may be a ``timedelta`` or a
    text with a unit."""
    converted = dict(fields)
    for name, value in converted.items():
        is_duration = name.endswith("_ms") and not name.endswith("_unix_ms")
        if is_duration and (isinstance(value, timedelta) or (isinstance(value, str) and value[-1:].isalpha())):
            converted[name] = milliseconds(value, name)
    return converted


def seconds_text(seconds: Duration, field: str) -> str:
    """A duration for a query: 1.5 is ``1500ms``."""
    return f"{milliseconds(seconds, field)}ms"
