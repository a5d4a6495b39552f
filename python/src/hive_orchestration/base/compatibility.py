"""The libraries that release 1.2.0 has recognized by name, and whose treatment its programs rely on.

The workflow runtime asks general questions, and this module adds those libraries to the answers. Do not add others:
a library that is not named here gets the runtime's general rules.
"""

import functools
import sys
from types import FrameType
from typing import Any

from .interpreter import function_of, module_of, parent_task_of

# These start tasks for one call, such as that of a tool or a node, but watch them only part of the time. By the general
# rule, such a task could not emit. Programs also use them inside steps, where no adapter is involved.
_PER_CALL_MODULES = (
    "hive_orchestration.pydantic_ai.",
    "langgraph.pregel.",
    "pydantic_ai._agent_graph",
    "pydantic_ai._tool_execution",
)


def serves_one_call(frame: FrameType) -> bool:
    """Whether a task with this outermost frame works only for its creator, even while nobody awaits it."""
    return module_of(frame).startswith(_PER_CALL_MODULES)


# ---- anyio has threads and task groups of its own. By the general rule, a wait for such a thread could be a bug.


def is_in_thread_call(frame: FrameType) -> bool:
    """Whether the frame waits for a thread that belongs to no executor."""
    return function_of(frame) == "run_sync_in_worker_thread"


def is_join_callback(callback: Any) -> bool:
    """Whether a done callback belongs to gather, wait, a task group or the like, and so holds whoever waits."""
    function = callback.func if isinstance(callback, functools.partial) else callback
    return (getattr(function, "__module__", None) or "").startswith(("asyncio.", "anyio."))


def host_of(group: object) -> Any:
    """The task that has entered a task group."""
    return parent_task_of(group) or getattr(getattr(group, "cancel_scope", None), "_host_task", None)


# ---- gevent raises its timeouts inside blocking calls. By the general rule, a replay would silently miss them.

BLOCKING_TIMEOUT = "a gevent timeout"


def has_blocking_timeouts() -> bool:
    """Whether a timeout of the program can interrupt any blocking call, with any exception."""
    return "gevent.timeout" in sys.modules


def is_outer_timeout(failure: BaseException) -> bool:
    """Whether this is such a timeout, and its ``with`` block has not been left yet."""
    module: Any = sys.modules.get("gevent.timeout")
    return module is not None and isinstance(failure, module.Timeout) and failure.timer is not module._FakeTimer
