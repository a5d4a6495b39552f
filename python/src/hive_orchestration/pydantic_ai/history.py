"""Gives the messages of a finished run the same timestamps in every replay."""

from dataclasses import replace
from datetime import datetime, timedelta

from pydantic_ai.messages import ModelMessage, ModelRequest, ModelResponse


def use_recorded_times(messages: list[ModelMessage], run_id: str | None) -> None:
    """Replaces the run's messages in the list with copies whose times come from the recorded responses.

    Pydantic AI stamps requests with the clock. A history with those times could not be an argument of a step.
    """
    own = [index for index, message in enumerate(messages) if message.run_id == run_id]
    responses = [messages[index] for index in own if isinstance(messages[index], ModelResponse)]
    if not responses:
        return
    time = responses[-1].timestamp  # for the results of tools that end the run
    for index in reversed(own):
        message = messages[index]
        if isinstance(message, ModelResponse):
            time = message.request_timestamp or message.timestamp
            messages[index] = _response_at(message, time)
        elif isinstance(message, ModelRequest):
            parts = [replace(part, timestamp=time) if hasattr(part, "timestamp") else part for part in message.parts]
            messages[index] = replace(message, parts=parts, timestamp=time)


def _response_at(response: ModelResponse, time: datetime) -> ModelResponse:
    """The attempts before a fallback are timed outside their steps, so a replay cannot know how long they took."""
    if not response.failed_attempts:
        return response
    attempts = [replace(attempt, timestamp=time, duration=timedelta()) for attempt in response.failed_attempts]
    return replace(response, failed_attempts=attempts)
