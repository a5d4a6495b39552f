"""The work that an entity's handlers have left running, which a restart or a return would cancel."""

from typing import Any

from ...base.interpreter import unhandled_error_of
from ...base.running_loop import running_loop
from ...messages.entries import CALL, FAILED, STEP
from ...values.value_types import is_refused_assignment
from ..extension import Call, Runtime, Scope, Script, described, in_scope, is_bug, text_of


class HandlerWork:
    """Tracks the calls and branches that handlers have left running. It goes by the results that the function has
    received, and not by the journal, so a replay finds the same."""

    def __init__(self, runtime: Runtime) -> None:
        self.awaited: list[Call] = []
        """The calls that branches are waiting for."""
        self.unawaited: list[Call] = []
        """The steps and children that nobody is waiting for. They may have ended."""
        self.has_branches = False
        self._runtime = runtime
        self._scopes: list[Scope] = []  # of the handlers that may have work left
        self._forgotten: dict[Call, None] = {}  # steps; the entity's own wait would make them look awaited

    def new_scope(self, *, must_keep: bool) -> Scope:
        """The scope for one call of a handler. ``must_keep``: an invalid state is a bug, and so undoes nothing."""
        expects = (lambda _: False) if must_keep else is_refused_assignment
        self._scopes.append(scope := Scope(self._runtime.context, is_message=True, expects=expects))
        return scope

    def review(self) -> None:
        """Updates ``awaited``, ``unawaited`` and ``has_branches``, and logs the failures that would otherwise fail the
        run at its end. The branches must be at rest."""
        is_async = running_loop() is not None
        self.awaited, self.unawaited, self.has_branches = [], [], False
        scopes, self._scopes = self._scopes, []
        for scope in scopes:
            for task in scope.tasks:
                self._excuse(task)
            scope.forget_ended()
            awaited = dict.fromkeys(filter(self._runtime.machine.is_watched, scope.calls if is_async else ()))
            unawaited = [call for call in scope.calls if call not in awaited and self._runs_on(call)]
            self.awaited += awaited
            self.unawaited += unawaited
            self.has_branches |= bool(awaited or scope.tasks)
            if awaited or unawaited or scope.tasks:
                self._scopes.append(scope)
        for call in [call for call in self._forgotten if call.number]:
            del self._forgotten[call]
            if (entry := call.entry) is not None and entry.outcome == FAILED:
                self._log(f"{described(entry.key)} has failed after its handler: {entry.fields.get('message', '')}")

    def next_result(self, others: list[Any]) -> Script:
        """Races some of the work against ``others``. Gives the winner among those, or else None.

        It watches all that the branches await. A wait that has lost their race would otherwise still take a signal."""
        winner = yield self._runtime.first(others, self.awaited or self.unawaited[:1])
        return next((other for other in others if other is winner), None)

    def finish(self, pause: str) -> Script:
        """Waits for all work that ends by itself. A sleep named ``pause`` lets the branches make their next calls."""
        self.review()
        if running := [call for call in self.awaited + self.unawaited if self._is_running(call)]:
            self._log(f"the entity must restart, so new messages wait for {described(running[0].key)}")
        while self.unawaited or not all(call.is_endless for call in self.awaited):
            if not all(call.is_endless for call in self.awaited):
                yield from self.next_result([])
            else:
                yield self._runtime.all(self.unawaited)
            if self.has_branches:
                yield self._runtime.context.sleep(pause, 0)
            self.review()
        self.warn_of_branches()

    def warn_of_branches(self) -> None:
        """Logs that branches are given up, if any are left. Call before the entity restarts or returns."""
        if self.has_branches:
            self._log("ctx.serve ends, and gives up on a handler's branch that waits without a timeout")

    def _runs_on(self, call: Call) -> bool:
        """Whether a call that no branch awaits is work to wait for: a child, or a step that was never awaited. A step
        that has lost a race does not count, because the handler has had no more use for it."""
        if call.is_withdrawn or call.is_detached or call.is_marker:
            return False
        if call.key.kind == STEP and not self._runtime.machine.was_watched(call):
            self._forgotten[call] = None
        return call.key.kind == CALL or call in self._forgotten

    def _is_running(self, call: Call) -> bool:
        return self._runtime.machine.closed.get(call.key) is None and not call.is_endless

    def _excuse(self, task: Any) -> None:
        """Logs and retrieves a branch's expected failure. A bug stays unhandled, and so parks the run."""
        error = unhandled_error_of(task)
        if isinstance(error, Exception) and not is_bug(error, self._runtime.foreseen):
            self._log(f"a handler's branch has failed: {text_of(task.exception())}")

    def _log(self, message: str) -> None:
        self._runtime.context.log(f"hive: {message}", "stderr")


class MessageShield:
    """Lets an entity finish its message before it meets a cancel. A handler might otherwise clean up, after which
    the node refuses to continue the run. All messages share one shield, so that a handler can cancel another's work."""

    def __init__(self, runtime: Runtime) -> None:
        self._runtime = runtime
        self._shield = runtime.context.shield()
        self._scope = Scope(runtime.context)

    def around(self, script: Script) -> Script:
        """Runs the script that handles one message, inside the shield."""
        with self._shield:
            in_scope.set(self._scope)
            try:
                return (yield from script)
            finally:
                in_scope.set(self._scope.outer)

    def stop_work(self) -> Script:
        """Cancels what the handlers have left running. It has inherited the shield, and would hold up the run's end."""
        if not self._runtime.machine.will_be_repeated:
            self._scope.forget_ended()
            with self._shield:
                yield from self._runtime.stop(self._scope)

    def abandon_work(self) -> None:
        """Leaves the handlers' branches for an operator's retry, which the node would refuse after their cleanup."""
        if not self._runtime.machine.will_be_repeated:
            self._runtime.abandon(self._scope)
