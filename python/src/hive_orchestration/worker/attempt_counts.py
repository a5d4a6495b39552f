"""How many attempts a task has left, by the node's count and by its function's declaration."""

from typing import Any

from ..context import Context
from ..messages.entries import DEFAULT_ATTEMPTS, has_history
lazy from ..authoring.tasks import TaskFunction
lazy from ..durable.api.context_calls import ContextCalls


class CountingContext(Context):
    """The part of a run that knows whether another attempt can follow."""

    __slots__ = ("function",)
    function: TaskFunction[Any, Any, Any]
    _durable: ContextCalls | None

    def _max_attempts(self) -> int:
        return int(self._assignment["spec"].get("retry", {}).get("max_attempts") or DEFAULT_ATTEMPTS)

    def _attempts_left_by_node(self) -> int:
        """How many more attempts may fail, as the node last said. 0 without a node."""
        told = self._durable.replayer.attempts_left if self._durable is not None else 0
        return int(told or self._assignment.get("attempts_left", 0))

    def _attempts_left(self) -> int:
        """How many more attempts may fail, including this one."""
        return max(self._attempts_left_of_spec() - self._attempts_over_ceiling(), 1)

    def _attempts_over_ceiling(self) -> int:
        """How many more attempts the task has than an app's function declares."""
        most = self._max_attempts()
        return max(most - self.function._declared.retry.get("max_attempts", most), 0)

    def _forbids_retry(self) -> bool:
        """Whether a failure is final, although the node would retry it."""
        if self._durable is not None and self._durable.undos.has_begun:
            return True
        node_goes_on = self._durable is None and self._attempts_left_by_node() > 1  # as for a persistent child
        declared = self.function._declared.retry.get("max_attempts")
        if node_goes_on and declared and self._assignment.get("failures", 0) + 1 >= declared:
            return True
        return self._attempts_over_ceiling() > 0 and self._attempts_left() == 1

    def _attempts_left_of_spec(self) -> int:
        """The node's number, or else an estimate."""
        most = self._max_attempts()
        if self._durable is not None:
            with self._durable.replayer as machine:
                if machine.will_reset_failures:
                    return most
        if told := self._attempts_left_by_node():
            return told
        # A durable function's attempt number also counts its suspensions.
        is_durable = self._durable is not None or has_history(self._assignment)
        return most if is_durable else most - (self.attempt - 1) % most  # a manual retry starts anew
