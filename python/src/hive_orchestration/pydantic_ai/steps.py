"""Runs each operation of an agent, such as a model call or a tool call, as a step."""

import copy
import dataclasses
import functools
from collections.abc import Mapping, Sequence
from contextvars import ContextVar
from typing import Any

from pydantic_ai import exceptions
from pydantic_ai.durable_exec import (
    JSON_CODEC,
    NON_RETRYABLE_ERRORS,
    DurableOperation,
    DurableOperationBackend,
    DynamicToolsetCallToolParams,
    JournalOperationNamer,
    ModelRequestId,
    ToolsetCallToolId,
    ToolsetCallToolParams,
    durable_unit_scope,
    is_non_retryable,
    model_error_retry_after,
    record_durable_unit,
)
from pydantic_ai.usage import RunUsage

from ..context import TaskError, current_context
from ..durable.extension import current_runtime
from ..reports.failures import text_of
from .deps_changes import unchanged_deps
from .identity import approved_arguments, arguments_suffix, entry_name, stable_arguments
from .inputs import DepsKey
from .options import METADATA_KEY, checked_options
from .threads import interrupted_outside_threads, uninterrupted
from .tokens import emit_text

_RETRY_AFTER_SECONDS_MAX = 3600.0
_TRIES_MAX = 1000  # of a step
_MISMATCH_ADVICE = (
    "give the agent's run the same prompt, history and deps in every replay; if the deps hold something that varies,"
    " such as a counter or a password, select the rest with HiveDurability(deps_key=...)"
)

# A capability's operation can raise these to steer the agent. Those of tools are recorded as results.
_DECISIONS = (exceptions.ModelRetry, exceptions.ToolFailed, exceptions.ApprovalRequired, exceptions.CallDeferred)
_FINAL_ERRORS = (exceptions.ModelRequestRejectedError, *_DECISIONS)
_LIBRARY_ERRORS = (exceptions.AgentRunError, *NON_RETRYABLE_ERRORS, *_DECISIONS)
_TOOL_CALLS = (ToolsetCallToolParams, DynamicToolsetCallToolParams)

_execution: ContextVar[int] = ContextVar("hive_agent_execution", default=1)


@dataclasses.dataclass(frozen=True)
class Settings:
    """The arguments of :class:`HiveDurability` that concern steps."""

    model_steps: Mapping[str, Any]
    tool_steps: Mapping[str, Any]
    raises: tuple[type[Exception], ...]
    stream: bool
    deps_key: DepsKey | None


class StepBackend(DurableOperationBackend[Mapping[str, Any]]):
    """Pydantic AI's interface to ``ctx.step``. An operation's configuration is a dict of step options."""

    def __init__(self, agent: str, default_model_id: str | None, settings: Settings) -> None:
        self._namer = JournalOperationNamer(agent, default_model_id=default_model_id or "default")
        self._settings = settings

    def bind(self, operation: DurableOperation[Any, Any, Any]) -> _BoundOperation:
        return _BoundOperation(operation, self._namer, self._settings)

    def config_for_tool(self, operation: Any, *, tool: Any, tool_name: str) -> Mapping[str, Any]:  # noqa: ARG002
        own = None if tool is None else (tool.tool_def.metadata or {}).get(METADATA_KEY)
        return {**self._settings.tool_steps, **checked_options(own, f"{tool_name}.metadata.{METADATA_KEY}")}

    def registrations(self) -> Sequence[Any]:
        return ()

    def execution_attempt(self) -> int:
        return _execution.get()


class _BoundOperation:
    def __init__(
        self, operation: DurableOperation[Any, Any, Any], namer: JournalOperationNamer, settings: Settings
    ) -> None:
        self.operation = operation
        self._namer = namer
        self._settings = settings

    async def __call__(self, params: Any, *, config: Any = None) -> Any:
        operation, settings = self.operation, self._settings
        if config is None:
            config = {"model": settings.model_steps, "tool": settings.tool_steps}.get(operation.config_role, {})
        name = self._name(params)
        body = _Body(operation, params, settings)
        options = {"raises": [*_LIBRARY_ERRORS, *settings.raises], **config}
        try:
            record = await current_runtime().step(name, body.run, self._arguments(params), options, _MISMATCH_ADVICE)
        finally:
            record_durable_unit(executed=body.tries > 0)
        if "usage" in record:
            params.ctx.usage.incr(JSON_CODEC.load(RunUsage, record["usage"]))
        return operation.result_codec.load(record["result"])

    def _arguments(self, params: Any) -> tuple[Any, ...]:
        if isinstance(self.operation.operation_id, ToolsetCallToolId) and params.ctx.tool_call_approved:
            return approved_arguments(params.ctx, params.ctx.tool_call_id)
        return stable_arguments(params)

    def _name(self, params: Any) -> str:
        operation_id, label_of = self.operation.operation_id, self.operation.invocation_label
        if isinstance(operation_id, ModelRequestId):  # so that a deployment can turn streaming on or off
            operation_id = dataclasses.replace(operation_id, streaming=False)
        label = None if label_of is None else label_of(params)
        suffix = arguments_suffix(params.ctx, params.ctx.tool_call_id) if isinstance(params, _TOOL_CALLS) else ""
        return entry_name(self._namer.invocation_name(operation_id, label=label).operation_name + suffix)


class _Body:
    """The function of one step."""

    def __init__(self, operation: DurableOperation[Any, Any, Any], params: Any, settings: Settings) -> None:
        self._operation = operation
        self._params = params
        self._is_emitting = settings.stream
        self._deps_key = settings.deps_key
        self.tries = 0

    async def run(self, _identity: tuple[Any, ...]) -> Any:
        self.tries += 1
        _execution.set(max(current_context().attempt - 1, 0) * _TRIES_MAX + self.tries)
        try:
            with durable_unit_scope():
                return await (self._call_tool() if isinstance(self._params, _TOOL_CALLS) else self._call())
        except TaskError:
            raise
        except Exception as failure:
            is_retryable = not (is_non_retryable(failure) or isinstance(failure, _FINAL_ERRORS))
            seconds = model_error_retry_after(failure, maximum=_RETRY_AFTER_SECONDS_MAX)
            if is_retryable and seconds is None:
                raise
            message = f"{type(failure).__name__}: {text_of(failure)}"
            raise TaskError(message, is_retryable=is_retryable, retry_after=seconds) from failure

    async def _call(self) -> dict[str, Any]:
        operation_id = self._operation.operation_id
        result = await self._operation.handler(self._params)
        if self._is_emitting and isinstance(operation_id, ModelRequestId) and not operation_id.streaming:
            emit_text(result.text or "")
        return {"result": self._operation.result_codec.dump(result)}

    async def _call_tool(self) -> dict[str, Any] | None:
        """Also records the usage of agents that the tool runs, so that usage limits decide alike in every replay."""
        run = self._params.ctx
        if self._is_emitting and isinstance(self._operation.operation_id, ToolsetCallToolId):
            current_context().emit({"type": "tool", "tool": self._params.name})
        before, usage = copy.copy(run.usage), copy.copy(run.usage)
        params = dataclasses.replace(self._params, ctx=dataclasses.replace(run, usage=usage))
        with unchanged_deps(params.name, run.deps, self._deps_key):
            result = await self._await_tool(params)
        record = {"result": self._operation.result_codec.dump(result)}
        if record["result"].get("result", True) is None and current_runtime().has_step_seen_stop():
            return None  # the tool has given up, so its step is not complete
        if usage != before:
            record["usage"] = JSON_CODEC.dump(RunUsage, usage - before)
        return record

    async def _await_tool(self, params: Any) -> Any:
        call = functools.partial(self._operation.handler, params)
        is_async = getattr(getattr(params, "tool", None), "is_async", None)
        if isinstance(params, DynamicToolsetCallToolParams):
            return await interrupted_outside_threads(call)
        return await (uninterrupted(call) if is_async is False else call())
