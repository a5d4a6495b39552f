"""Runs a workflow that is called directly, without a node. Its options apply, and its end handles unfinished work."""

import uuid
from collections.abc import Callable
from typing import Any

from ...authoring.signatures import Signature
from ..checks.creates import FunctionCode
from ..machine.protocol import Fate
from ..rules import Rules
from .caller import Caller


class DirectCalls:
    """The workflows that are called in one context. Nested and concurrent ones share its journal, so the options of
    the first apply, and the last one to end closes it."""

    def __init__(self, caller: Caller) -> None:
        self.count = 0
        self.signature: Signature | None = None
        """The signature of the outermost workflow."""
        self._caller = caller

    def call(self, workflow: Any, function: Callable[[], Any]) -> Any:
        """Runs a plain workflow through ``function``, and then deals with its unfinished work."""
        self._enter(workflow)
        result = failure = None
        try:
            with FunctionCode(self._caller.replayer.context, workflow.durable):
                result = function()
        except BaseException as raised:
            failure = raised
        try:
            if self.count > 1 or isinstance(failure, KeyboardInterrupt):
                return _give(result, failure)
            return self._outcome(result, self._caller.finish(failure, _final))
        finally:
            self._leave()

    async def call_async(self, workflow: Any, function: Callable[[], Any]) -> Any:
        """Like :meth:`call`, for an async workflow."""
        self._enter(workflow)
        result = failure = None
        try:
            with FunctionCode(self._caller.replayer.context, workflow.durable):
                result = await self._caller.run(function)
        except BaseException as raised:
            failure = raised
        try:
            if isinstance(failure, (GeneratorExit, KeyboardInterrupt)):
                raise failure
            if self.count > 1:
                self._caller.go_on()
                return _give(result, failure)
            return self._outcome(result, await self._caller.finish_async(failure, _final))
        finally:
            self._leave()

    def _enter(self, workflow: Any) -> None:
        if not self.count:
            rules = Rules.local(workflow, f"local-{uuid.uuid4().hex}/0")
            self._caller.replayer.reopen(rules)
            self.signature = workflow.signature
        self.count += 1

    def _outcome(self, result: Any, failure: BaseException | None) -> Any:
        self._caller.replayer.raise_if_over()
        return _give(result, failure)

    def _leave(self) -> None:
        self.count -= 1
        if not self.count:
            self._caller.close_drivers()
            self._caller.replayer.reopen(Rules())


def _final(_: BaseException) -> Fate:
    return Fate.FINAL


def _give(result: Any, failure: BaseException | None) -> Any:
    if failure is not None:
        raise failure
    return result
