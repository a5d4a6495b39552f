"""Names, ids and step arguments that are the same in every replay.

A replay recognizes a step by its name and arguments. The parameters of a model call cannot serve: they hold timestamps,
generated ids and instructions such as today's date. So the arguments are a run's id and inputs, and a place in it.
"""

import asyncio
import hashlib
import json
import uuid
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any
from weakref import WeakKeyDictionary

from pydantic_ai import RunContext
from pydantic_ai.durable_exec import (
    CapabilityOperationParams,
    DynamicToolsetCallToolParams,
    ModelRequestParams,
    ToolsetCallToolParams,
    WorkspaceCallParams,
)
from pydantic_ai.messages import ToolCallPart

from ..context import current_context
from ..durable.extension import current_runtime, fingerprint
from ..errors import FailedPreconditionError
from .inputs import DepsKey, SharedDeps, history_contents, run_instructions

_NAME_BYTES_MAX = 128
_HASH_LENGTH = 12


class _Runs:
    """Numbers the agent runs of one attempt.

    Pydantic AI calls plain functions on threads, so concurrent runs can end, and their successors begin, in another
    order on a replay. Each asyncio task is therefore a branch that counts its own runs, and its own branches.
    """

    def __init__(self, prefix: str) -> None:
        self.prefix = prefix
        self.deps = SharedDeps()
        self._counts: Counter[tuple[str, str | None]] = Counter()
        self._branches: WeakKeyDictionary[Any, str] = WeakKeyDictionary()

    def next_id(self, agent: str) -> str:
        task = asyncio.current_task()
        if task not in self._branches:
            owner, parent = _branch.get()
            self._branches[task] = self._next(parent if owner is self else "", None) + "."
            _branch.set((self, self._branches[task]))
        return f"{self.prefix}{agent}/{self._next(self._branches[task], agent)}"

    def _next(self, branch: str, agent: str | None) -> str:
        self._counts[branch, agent] += 1
        return f"{branch}{self._counts[branch, agent]}"


_runs_by_attempt: WeakKeyDictionary[Any, _Runs] = WeakKeyDictionary()
_branch: ContextVar[tuple[_Runs | None, str]] = ContextVar("hive_agent_branch", default=(None, ""))
_run: ContextVar[str] = ContextVar("hive_agent_run", default="")


def is_in_function_code() -> bool:
    """Whether the caller is the code of a workflow or task, outside its steps."""
    context = current_context()
    try:
        return not context._hive_calls().step_key() and bool(context.task_id)
    except FailedPreconditionError:  # only in a workflow, outside its steps
        return True


def new_run_id(agent: str) -> str:
    """The id of the next run of this agent. It differs from those of other tasks, and of earlier restarts."""
    return _runs().next_id(agent)


@contextmanager
def identified(run: RunContext[Any], deps_key: DepsKey | None) -> Iterator[None]:
    """Surrounds a run, and makes it the :func:`current_run`."""
    runs = _runs()
    with runs.deps.use(run.deps, deps_key) as deps:
        inputs = [deps, run.user_id, run.prompt, *history_contents(run, runs.prefix)]
        token = _run.set(fingerprint([_local_id(run), *inputs], {}).hex())
        try:
            yield
        finally:
            _run.reset(token)


def current_run() -> str:
    """A hash of the run's id and inputs. Steps that come before its ``wrap_run`` hook do not see it yet."""
    return _run.get()


def position_of(run: RunContext[Any]) -> tuple[Any, ...]:
    """The run, its step and its tool call."""
    return (_local_id(run), current_run()), run.run_step, run.tool_call_id


def stable_arguments(params: Any) -> tuple[Any, ...]:
    """The arguments of the step that runs an operation with these parameters."""
    if isinstance(params, (ToolsetCallToolParams, DynamicToolsetCallToolParams)):
        # The call's id stands for its arguments, to which validation may have added a time or a random default.
        return (*position_of(params.ctx), params.name)
    run = getattr(params, "run_context", None) or getattr(params, "ctx", None)
    if run is None:
        return ()
    if isinstance(params, ModelRequestParams):
        return (*position_of(run), params.attempt, run_instructions(params))
    if isinstance(params, CapabilityOperationParams):
        return (*position_of(run), _plain(params.arguments))
    if isinstance(params, WorkspaceCallParams):
        return (*position_of(run), params.call)
    return position_of(run)


def approved_arguments(run: RunContext[Any], call_id: str | None) -> tuple[Any, ...]:
    """The arguments of the step of an approved tool call. They are known before the call, so a rerun can look it up."""
    return "approved", *position_of(run)[:2], call_id, arguments_suffix(run, call_id)


def arguments_suffix(run: RunContext[Any], call_id: str | None) -> str:
    """Ends the name of a tool's step, so that calls with other arguments never share a ``step_key``.

    It hashes what the model has written, which is recorded."""
    for message in reversed(run.messages):
        for part in message.parts:
            if isinstance(part, ToolCallPart) and part.tool_call_id == call_id:
                return "." + short_hash(json.dumps(part.args_as_dict(), sort_keys=True, default=str))
    return ""


def entry_name(text: str) -> str:
    """A valid name for a journal entry. A text that is not one is shortened, and gets its hash as a suffix."""
    data = text.encode(errors="replace")
    if len(data) <= _NAME_BYTES_MAX and text.isprintable() and "#" not in text:
        return text
    start = data[: _NAME_BYTES_MAX - _HASH_LENGTH - 1].decode(errors="ignore")
    return "".join(one if one.isprintable() and one != "#" else "_" for one in start) + f"~{short_hash(text)}"


def short_hash(value: object) -> str:
    """For strings, numbers and tuples of them."""
    return hashlib.sha256(ascii(value).encode()).hexdigest()[:_HASH_LENGTH]


def _local_id(run: RunContext[Any]) -> str:
    """Leaves out the task's id, because a rerun copies entries to another task."""
    return (run.run_id or "").removeprefix(_runs().prefix)


def _runs() -> _Runs:
    context = current_context()
    runtime = current_runtime()  # unlike the context, it can be a weak key
    if runtime not in _runs_by_attempt:
        # A direct call has no task id, but its history can be passed to another direct call.
        _runs_by_attempt[runtime] = _Runs(f"{context.task_id or uuid.uuid4()}/{runtime.machine.generation}/")
    return _runs_by_attempt[runtime]


def _plain(value: Any) -> Any:
    """The strings and numbers in a value. Other objects, such as messages, become None."""
    if isinstance(value, (list, tuple)):
        return [_plain(item) for item in value]
    if isinstance(value, dict):
        return {key: _plain(item) for key, item in value.items() if isinstance(key, str)}
    return value if isinstance(value, (str, int, float)) else None
