"""The capability that makes an agent durable."""

from collections.abc import AsyncIterable, Iterable, Mapping
from contextvars import ContextVar
from datetime import datetime
from typing import Any, get_args

from pydantic_ai import AgentRunResult, DeferredToolRequests, DeferredToolResults, RunContext, UserError
from pydantic_ai.durable_exec import (
    BaseDurabilityCapability,
    DurabilityEngineSpec,
    conversation_id_from_run_id,
    replay_scope,
)
from pydantic_ai.messages import AgentStreamEvent
from pydantic_ai.models import Model
from pydantic_ai.output import OutputContext
from pydantic_ai.toolsets import AbstractToolset

from ..context import TaskError, current_context
from ..durable.extension import DivergedError, Suspended
from ..errors import InvalidArgumentError
from ..messages.durations import Duration
from ..messages.exchange import milliseconds
from .approvals import Approvals
from .defaults import keep_defaults
from .external_events import SignalWaiter
from .history import use_recorded_times
from .identity import current_run, entry_name, identified, is_in_function_code, new_run_id
from .inputs import DepsKey
from .options import METADATA_KEY, StepOptions, checked_options
from .results import ResultCodec
from .sessions import closed_on_host
from .steps import Settings, StepBackend
from .tokens import emit_tokens, may_stream

_node_may_stream: ContextVar[bool] = ContextVar("hive_agent_may_stream", default=False)


def _unserializable(failure: Exception) -> TaskError:
    return TaskError(f"the result cannot be serialized as JSON: {failure}", is_retryable=False)


class HiveDurability(BaseDurabilityCapability[Any]):
    """Inside a workflow, runs an agent's model calls and tool calls as steps. Elsewhere it has no effect.

    Put it among an agent's ``capabilities``. Its methods are hooks that Pydantic AI calls.

    **Tools.** Toolsets need an ``id``, and must be given to the agent's constructor: ``run(toolsets=...)`` and
    ``@agent.toolset`` are refused. In a tool that is a step, Pydantic AI refuses ``cancel()``, ``request_compaction()``
    and ``dequeue()`` on its ``RunContext``. An agent that a tool runs is part of that tool's step, so a retry repeats
    all its calls. Its usage counts if you pass it the ``usage`` of the tool's ``RunContext``, except in failed
    attempts. A step's name ends with a hash of the arguments that the model wrote, so calls with other arguments never
    share a ``step_key``. Arguments that a hook or ``override_args`` replaces do not change the key.

    **Results.** The journal stores each response and tool result once, and never a whole history. One that is not JSON
    of at most 1 MiB fails its step without a retry. The agent gets a tool's result as JSON, so hooks see a dataclass or
    a model as a dict, and bytes as base64. A dict with exactly the fields of a serialized ``BinaryContent`` becomes a
    file. A hook must not wait on a timer during a step, because a replay could end that race differently.

    **Streams.** With a ``FallbackModel`` or ``ModelFallback``, the text of each response arrives at once. The stream
    holds 64 MiB between two restarts, which is about 700,000 tokens. After that, model calls fail.

    **Deferred tools.** A ``HandleDeferredToolCalls`` capability is asked before a person is. If its handler takes a
    resume token, the run waits without a worker for :func:`resolve_external_event` or :func:`fail_external_event`. An
    agent whose ``output_type`` includes ``DeferredToolRequests`` returns the calls to the workflow. If you pass that
    type only to ``run``, also set ``ask_approvals=False``.

    **Errors.** The exception group of a ``FallbackModel``, and an error with more than 16 KiB of fields, arrive as
    ``StepFailed``. ``RetryOnModelErrors`` repeats a step that has used up its attempts, so with it, set
    ``max_attempts`` to 1 in ``model_steps``.

    **Threads.** A canceled step waits for a plain tool, except if an async tool has started the thread itself, if the
    library's own tool ``timeout`` has expired, or if the tool belongs to a ``DynamicToolset`` and runs on your own
    thread executor.
    """

    engine_spec = DurabilityEngineSpec(
        engine_name="hive",
        durable_unit_noun="step",
        durable_container_noun="workflow",
        codec=ResultCodec(),
        serialization_failure=_unserializable,
        # A replay must not connect to an MCP server, so the first step that needs the server does.
        toolset_lifecycles={"function": "enter-always", "mcp": "enter-in-durable-unit", "dynamic": "enter-never"},
        unsupported_runtime_toolset_kinds=frozenset({"function", "mcp", "dynamic"}),
        tool_config_key=METADATA_KEY,
        control_flow_error_types=(Suspended,),
        nondeterminism_error_types=(DivergedError,),
    )
    """Tells Pydantic AI how to encode results, when to open toolsets, and which of hive's exceptions must pass."""

    def __init__(
        self,
        *,
        name: str | None = None,
        models: Mapping[str, Model] | None = None,
        stream: bool = True,
        model_steps: StepOptions | None = None,
        tool_steps: StepOptions | None = None,
        raises: Iterable[type[Exception]] = (),
        ask_approvals: bool = True,
        approvers: Iterable[str] = (),
        approval_timeout: Duration | None = None,
        deps_key: DepsKey | None = None,
    ) -> None:
        """``name``: the prefix of the steps' names; default: the agent's name. ``models``: other model objects that a
        run may select by name. ``stream``: whether text, tool calls and approvals go to the task's stream.

        ``model_steps`` and ``tool_steps``: retries and timeouts. A tool overrides them with ``metadata={"hive": ...}``.
        ``raises``: exception classes of tools and models that reach the workflow instead of ``StepFailed``.

        ``ask_approvals``: whether a tool call that needs approval waits for ``ctx.approval``, with ``approvers`` as its
        ``by`` and ``approval_timeout`` as its ``timeout``.

        ``deps_key``: returns the part of a run's ``deps`` that must be the same in every replay; default: all."""
        if approval_timeout is not None:
            milliseconds(approval_timeout, "approval_timeout")
        if deps_key is not None and not callable(deps_key):
            raise InvalidArgumentError(f"must be a function of the deps, got {deps_key!r:.200}", field="deps_key")
        super().__init__(name=name, models=models, event_stream_handler=emit_tokens if stream else None)
        self._hive_settings = Settings(
            checked_options(model_steps, "model_steps"),
            checked_options(tool_steps, "tool_steps"),
            _checked_classes(raises),
            stream,
            deps_key,
        )
        self._other_models = tuple((models or {}).values())
        self._asks_approvals = ask_approvals
        self._approvers = (approvers,) if isinstance(approvers, str) else tuple(approvers)
        self._approval_timeout = approval_timeout

    @property
    def in_durable_context(self) -> bool:
        """True in the code of a workflow or task, outside its steps. Only there do an agent's calls become steps."""
        return is_in_function_code()

    def get_durable_operation_backend(self) -> StepBackend:
        """The object through which Pydantic AI runs each model call and tool call as a ``ctx.step``."""
        return StepBackend(self.name, self.default_model_id, self._hive_settings)

    def get_default_run_id(self) -> str | None:
        """An id for the agent's next run that is the same in every replay; None where calls are not recorded."""
        return new_run_id(self.name) if self.in_durable_context else None

    def get_default_conversation_id(self, run_id: str) -> str | None:
        """An id derived from ``run_id``, so that a replay gets the same one; None where calls are not recorded."""
        return conversation_id_from_run_id(run_id) if self.in_durable_context else None

    async def get_run_start_time(self, run_id: str) -> datetime | None:  # noqa: ARG002
        """Pydantic AI asks only for a run with a timeout, whose timer would end a replay at another point."""
        if self.in_durable_context:
            raise UserError(
                "An agent run inside a hive workflow cannot have a `timeout`. Set `step_timeout` in `model_steps` and"
                " `tool_steps`, or `total_timeout` on the workflow."
            )
        return None

    def get_wrapper_toolset(self, toolset: AbstractToolset[Any]) -> AbstractToolset[Any] | None:
        """Makes tools run as steps. In a workflow, raises UserError for a direct subclass of ``AbstractToolset`` that
        the application defines, because its tools would run again in every replay."""
        if self.in_durable_context:
            toolset.apply(_check_toolset)
            toolset = toolset.visit_and_replace(closed_on_host)
        return super().get_wrapper_toolset(toolset)

    @property
    def has_wrap_run_event_stream(self) -> bool:
        """True makes the run stream its model calls."""
        return self._hive_settings.stream and self.in_durable_context and _node_may_stream.get()

    async def before_node_run(self, ctx: RunContext[Any], *, node: Any) -> Any:
        """A run can have another model and other capabilities than its agent."""
        if self.in_durable_context:
            _node_may_stream.set(may_stream(ctx, self._other_models))
        return await super().before_node_run(ctx, node=node)

    async def wrap_run_event_stream(
        self,
        ctx: RunContext[Any],  # noqa: ARG002
        *,
        stream: AsyncIterable[AgentStreamEvent],
    ) -> AsyncIterable[AgentStreamEvent]:
        """Passes the events on. The base class would spend a step on each, but tokens are emitted by the model's."""
        try:
            async for event in stream:
                yield event
        finally:
            if (close := getattr(stream, "aclose", None)) is not None:
                await close()

    async def wrap_run(self, ctx: RunContext[Any], *, handler: Any) -> AgentRunResult[Any]:
        """Ties the steps of one agent run to that run and its ``deps``, and keeps replayed calls out of traces."""
        if not self.in_durable_context:
            return await handler()
        # A replay scope exports no spans for recorded calls.
        with identified(ctx, self._hive_settings.deps_key), replay_scope():
            return await super().wrap_run(ctx, handler=handler)

    async def after_run(self, ctx: RunContext[Any], *, result: AgentRunResult[Any]) -> AgentRunResult[Any]:
        """Gives the run's messages the times of the recorded responses, so that every replay has the same history."""
        if self.in_durable_context:
            use_recorded_times(result.all_messages(), ctx.run_id)
        return result

    async def after_output_validate(
        self,
        ctx: RunContext[Any],
        *,
        output_context: OutputContext,  # noqa: ARG002
        output: Any,
    ) -> Any:
        """Records the scalar fields that a ``default_factory`` has filled, such as ids, so that replays keep them."""
        if self.in_durable_context and not ctx.partial_output:
            await keep_defaults(self.name, ctx, output)
        return output

    async def handle_deferred_tool_calls(
        self, ctx: RunContext[Any], *, requests: DeferredToolRequests
    ) -> DeferredToolResults | None:
        """Waits in ``ctx.approval`` for the tool calls that need approval. Returns None, which leaves them to the
        caller, with ``ask_approvals=False`` or if the agent's output type includes ``DeferredToolRequests``."""
        is_for_caller = self.agent is not None and _includes_deferred(self.agent.output_type)
        if not (requests.approvals and self._asks_approvals and self.in_durable_context) or is_for_caller:
            return None
        approvals = Approvals(self.name, self._approvers, self._approval_timeout, self._hive_settings.stream)
        return await approvals.ask(ctx, requests)

    async def durable_sleep(self, seconds: float) -> None:
        """Waits through ``ctx.sleep``, so the wait survives a crash and holds no slot."""
        await current_context().sleep(entry_name(f"{self.name}__sleep"), seconds)

    def external_event_waiter(self) -> SignalWaiter:
        """The object through which a run hands out a token, and waits for ``resolve_external_event`` without a
        worker."""
        return SignalWaiter(self.name, current_run())


def _checked_classes(raises: Any) -> tuple[type[Exception], ...]:
    classes = tuple(raises) if isinstance(raises, Iterable) else (raises,)
    if not all(isinstance(one, type) and issubclass(one, Exception) for one in classes):
        raise InvalidArgumentError(f"must be a list of exception classes, got {raises!r:.200}", field="raises")
    return classes


def _check_toolset(toolset: AbstractToolset[Any]) -> None:
    """Pydantic AI would call the tools of an application's own kind of toolset outside steps, in every replay."""
    known = (kind for kind in type(toolset).__mro__ if kind.__module__.startswith("pydantic_ai"))
    if next(known) is AbstractToolset:
        raise UserError(
            f"hive cannot run the tools of {type(toolset).__name__} as steps. Wrap the toolset, as in"
            " `DynamicToolset(lambda ctx: toolset, id='name')`."
        )


def _includes_deferred(output_type: Any) -> bool:
    members = output_type if isinstance(output_type, (list, tuple)) else get_args(output_type)
    return output_type is DeferredToolRequests or any(map(_includes_deferred, members))
