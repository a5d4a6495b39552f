"""W3C trace context: from a task to its function, and from the function to the tasks that it creates.

OpenTelemetry is used only if the program has imported it.
"""

import sys
from collections.abc import Iterator
from contextlib import contextmanager
from importlib import import_module
from typing import Any

from . import Context, current


def has_opentelemetry() -> bool:
    """Whether the program uses OpenTelemetry."""
    return "opentelemetry.trace" in sys.modules


def current_trace_parent() -> str:
    """The traceparent for a new task: the current OpenTelemetry span, else the running task's, else an empty text."""
    if has_opentelemetry():
        carrier: dict[str, str] = {}
        _propagator().inject(carrier)
        if "traceparent" in carrier:
            return carrier["traceparent"]
    context = current.get(None)
    return "" if context is None else context.trace_parent


def traced(spec: dict[str, Any]) -> dict[str, Any]:
    """Put the spec of a new task into the current trace, unless it names one. Returns ``spec``."""
    if "trace_parent" not in spec and (parent := current_trace_parent()):
        spec["trace_parent"] = parent
    return spec


@contextmanager
def continuing_trace(context: Context) -> Iterator[None]:
    """Make the task's span the parent of the OpenTelemetry spans that start inside the block."""
    contexts = import_module("opentelemetry.context")
    token = contexts.attach(_propagator().extract({"traceparent": context.trace_parent}))
    try:
        yield
    finally:
        contexts.detach(token)


def _propagator() -> Any:
    return import_module("opentelemetry.trace.propagation.tracecontext").TraceContextTextMapPropagator()
