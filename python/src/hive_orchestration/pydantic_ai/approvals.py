"""Asks a person about the tool calls that need approval."""

import dataclasses
import json
from typing import Any

from pydantic_ai import DeferredToolRequests, DeferredToolResults, RunContext, ToolDenied
from pydantic_ai.messages import ModelResponse, ToolCallPart

from ..context import current_context
from ..durable.extension import Approval, current_runtime
from ..messages.durations import Duration
from ..messages.entries import APPROVAL
from .identity import approved_arguments, entry_name, position_of, short_hash
from .reruns import allow_unused_steps, is_approval_kept, is_step_kept

_PROMPT_BYTES_MAX = 4096
_CUT_NOTE = " [... the arguments are too long to show in full]"


@dataclasses.dataclass(frozen=True)
class Approvals:
    """The arguments of :class:`HiveDurability` that concern approvals."""

    agent: str
    by: tuple[str, ...]
    timeout: Duration | None
    is_emitting: bool

    async def ask(self, run: RunContext[Any], requests: DeferredToolRequests) -> DeferredToolResults:
        """Opens one approval for each call, and waits until all are answered.

        A rerun keeps steps but not approvals, so a step records each round of answers. A kept answer stands, unless it
        would let a tool run again. Such calls are asked about in a further round."""
        questions = {call.tool_call_id: _question(run, call) for call in requests.approvals}
        names = [question["name"] for question in questions.values()]
        answers: dict[str, Approval] = {}
        number = 1
        while is_step_kept(("answers", number, names)):
            if number > 1:
                allow_unused_steps()
            answers |= await self._round(number, names, {})
            number += 1
        unanswered = {}
        for call_id, question in questions.items():
            if call_id in answers and is_approval_kept(question["name"]):
                answers[call_id] = await self._open(question)
            elif call_id not in answers or (answers[call_id] and not is_step_kept(approved_arguments(run, call_id))):
                unanswered[call_id] = question
        if unanswered:
            answers |= await self._round(number, names, unanswered)
        return requests.build_results(
            approvals={call_id: _decision(answer) for call_id, answer in answers.items()},
            answered_by={call_id: answer.by for call_id, answer in answers.items() if answer.by},
        )

    async def _round(self, number: int, names: list[str], questions: dict[str, dict[str, str]]) -> dict[str, Approval]:
        """Returns the recorded answers by the ids of their calls."""
        context = current_context()
        waits = [self._open(question) for question in questions.values()]

        async def announce(_identity: object) -> None:
            for question in questions.values() if self.is_emitting else ():
                if not _is_answered(question["name"]):  # a reader may have answered an earlier try's announcement
                    current_context().emit({"type": "approval", **question})

        # After the approvals have opened, so that a reader can answer at once. The step is recorded even if it emits
        # nothing, so that a deployment can turn the stream on or off.
        await context.step(entry_name(f"{self.agent}__approvals"), announce, (number, names))
        answers = await context.all(waits) if waits else []

        async def record(_identity: object) -> Any:
            return {
                call_id: [one.approved, one.timed_out, one.message, one.by]
                for call_id, one in zip(questions, answers, strict=False)
            }

        recorded = await context.step(entry_name(f"{self.agent}__answers"), record, ("answers", number, names))
        return {
            call_id: Approval(approved, timed_out, message, by=by)
            for call_id, (approved, timed_out, message, by) in recorded.items()
        }

    def _open(self, question: dict[str, str]) -> Any:
        context, name, prompt = current_context(), question["name"], question["prompt"]
        return context.start(context.approval, name, prompt=prompt, by=self.by, timeout=self.timeout)


def _is_answered(name: str) -> bool:
    runtime, wanted = current_runtime(), (APPROVAL, name)
    is_open = any(key[:2] == wanted for key in runtime.open_keys())
    return not is_open and any(entry.key[:2] == wanted for entry in runtime.closed_entries())


def _question(run: RunContext[Any], call: ToolCallPart) -> dict[str, str]:
    """The name is unique to the call, so that a late or repeated answer cannot approve another one."""
    arguments = json.dumps(call.args_as_dict(), ensure_ascii=False, default=str)
    # Some models reuse their ids of calls, and positions repeat after a restart. The response's time is recorded.
    response = next(message for message in reversed(run.messages) if isinstance(message, ModelResponse))
    suffix = short_hash((position_of(run), response.timestamp.isoformat(), call.tool_call_id, arguments))
    prompt = f"{call.tool_name} {arguments}".encode(errors="backslashreplace")
    if len(prompt) > _PROMPT_BYTES_MAX:
        prompt = prompt[: _PROMPT_BYTES_MAX - len(_CUT_NOTE)] + _CUT_NOTE.encode()
    name = entry_name(f"{call.tool_name}-{suffix}")
    return {"name": name, "tool": call.tool_name, "prompt": prompt.decode(errors="ignore")}


def _decision(answer: Approval) -> bool | ToolDenied:
    if answer.timed_out:
        return ToolDenied("Nobody approved the tool call in time.")
    return answer.approved or (ToolDenied(answer.message) if answer.message else False)
