"""Tells function code from the code of steps, hooks and the SDK, which all run in copies of the task's context."""

from __future__ import annotations

import contextvars

in_step: contextvars.ContextVar[object] = contextvars.ContextVar("hive_step", default=None)
"""The try of the step whose body runs here. The SDK's own callbacks set some other object."""

in_hook: contextvars.ContextVar[bool] = contextvars.ContextVar("hive_hook", default=False)
"""True for what an ``around_task`` hook starts."""
