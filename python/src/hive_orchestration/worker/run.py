"""One attempt of a task at a worker: the context of its function, and the reports that tell the node of it."""

from __future__ import annotations

import asyncio
import base64
import contextvars
import functools
import logging
import os
import threading
import time
from collections.abc import Coroutine
from contextlib import AbstractContextManager, AsyncExitStack, ExitStack, nullcontext, suppress
from typing import TYPE_CHECKING, Any, Callable, Dict, List, Mapping, NoReturn, Optional, Tuple

from ..client.nested_waits import Waits
from ..context import TaskError, current
from ..context.held_end import confirm_held_end, confirm_held_end_async
from ..durable.checks.bugs import CALL_IN_TASK, RUN_ON_TASK, STOPS, is_bug, parking_line
from ..durable.checks.creates import FunctionCode
from ..durable.checks.stalls import stalls
from ..durable.drivers.function_end import fate_after, final_ending, with_last_note
from ..durable.drivers.replayer import Replayer
from ..durable.links.link import Link, NodeLink
from ..durable.machine.policy import Mode, Policy
from ..durable.machine.protocol import OWN_END
from ..durable.outcomes import Approval, Suspended
from ..durable.results.values import failed_number
from ..durable.rules import Rules
from ..errors import InvalidArgumentError
from ..files.attempt import AttemptFiles
from ..messages.entries import has_history
from ..reports.encoding import Report, log_pieces, name_of, to_json
from ..reports.failures import as_message, failure_report, printable, sendable, traceback_of
from ..values.references import naming_files
from . import sentry
from .attempt_counts import CountingContext
from .data_stamps import check_inputs, read_change_marks
from .empty_results import missing_bytes, with_empty_bytes
from .entity import KeptEntity
from .handlers import Handler
from .hooks import enter_hooks, enter_hooks_async
from .host import Host, Tell
from .modules import misfit_error
from .path_arguments import check_paths
from .remote_failures import pack_failure
from .task_values import TaskValues

if TYPE_CHECKING:
    from ..authoring.tasks import TaskFunction
    from ..durable.api.context_calls import ContextCalls

_log = logging.getLogger("hive_orchestration.worker")

LEASE_POLL_SECONDS = 0.02
_SWALLOWED: Any = object()
_NO_RESULT = Report("completed", {})
_UNCHANGED = nullcontext()
_DOWNLOAD_FIELDS = frozenset({"inputs", "inputs_omitted", "journal"})

# Why a task is asked to stop.
CANCELED = "canceled"  # by the node, for any reason
TIMED_OUT = "timed out"  # by the worker's own clock
SHUT_DOWN = "shut down"  # the worker stops


class Run(CountingContext):
    """An assignment and what becomes of it."""

    __slots__ = (
        "__weakref__",
        "_cache_warning",
        "_change_marks",
        "_files",
        "_has_misfit",
        "_host",
        "_link",
        "_log_bytes",
        "_log_lock",
        "_needs_workflow",
        "_published",
        "_tell",
        "_waits",
        "arrived_at",
        "began_at",
        "entity",
        "failure",
        "failure_message",
        "has_ended",
        "has_grant",
        "is_failure_final",
        "is_lost",
        "is_overdue",
        "name",
        "needs_sentry_event",
        "note_cancel",
        "remote_failure",
        "settings",
        "stop_asked_at",
        "stop_reason",
        "task",
        "thread_id",
        "waits",
    )

    def __init__(
        self, assignment: Mapping[str, Any], function: TaskFunction[Any, Any, Any], host: Host, arrived_at: float = 0.0
    ) -> None:
        self._assign(assignment)
        self.function = function
        self.arrived_at = arrived_at
        self.began_at = self.stop_asked_at = 0.0
        self.name = name_of(assignment)
        self.has_ended = False
        self.has_grant = "grant" in assignment
        self.stop_reason = ""
        """Why the task was asked to stop; empty if it was not. Unlike is_canceled, reading it has no effect."""
        self.is_lost = False
        """Whether a new session of the worker has not kept it."""
        self.is_overdue = False
        """Whether the worker has dealt with its failure to stop."""
        self.task: Optional[asyncio.Task[Any]] = None
        """Of an async function, while it runs."""
        self.entity: Optional[KeptEntity] = None
        """Set if the function can outlast this attempt, or comes from an earlier one."""
        self.thread_id = 0
        self.waits: List[tuple[str, ...]] = []
        """An item for each of its waits for other tasks."""
        self._waits: Optional[Waits] = None
        self._cache_warning = ""
        self._change_marks: dict[str, int] = {}
        self._has_misfit = False  # the payload does not fit the function
        self._needs_workflow = ""  # why the function, which is a task, would have to be a workflow
        self._published: Optional[TaskValues] = None
        self._tell: Optional[Tell] = host.tell
        self._host = host
        self.failure: Optional[BaseException] = None
        """The exception with which the attempt has failed, if it was raised in this process."""
        self.failure_message = ""
        self.is_failure_final = False
        """Whether the worker knew that the failure would not be retried, and has logged it as an error."""
        self.needs_sentry_event = host.uses_sentry
        """False if the worker's events are turned off, or if the program has reported this attempt's failure."""
        self.remote_failure: Optional[Tuple[bytes, str]] = None
        """For the failure hooks: the pickled exception of a child process, and its traceback."""
        self._files: Optional[AttemptFiles] = None
        self.settings = host.settings
        self._link: Optional[NodeLink] = None
        self.note_cancel: Optional[Callable[[int], None]] = None
        """Tells the function's journal that a cancel is pending; None while it uses none."""
        self._log_bytes = 0
        self._log_lock = threading.Lock()

    def isolate(self, execute: Callable[[Run], Report], *, inherits: bool = False) -> Report:
        """Calls ``execute`` with its own context variables, which are unset unless it ``inherits`` the caller's. A
        forked child or a thread can have those of a request that started the worker."""
        own = contextvars.copy_context() if inherits else contextvars.Context()
        own.run(current.set, self)
        return own.run(execute, self)

    @sentry.in_own_scope
    def execute(self) -> Report:
        """Runs a plain function and returns the report of its end. Does not raise."""
        self.thread_id = threading.get_ident()
        checked = self._checked_inputs()
        try:
            if self._needs_downloads():
                self._download()
            if checked:
                self._change_marks = read_change_marks(checked)
            if self._host.around:
                value = _SWALLOWED  # a hook may swallow the exception
                with ExitStack() as hooks:
                    enter_hooks(hooks, self._host.around, self, self._raise_swallowed)
                    hooks.enter_context(self._function_code())
                    if self._host.has_program_hooks:  # they may act on the outcome
                        hooks.callback(confirm_held_end)
                    value = self._begin()
            else:
                with self._function_code():
                    value = self._begin()
            report = self._finish(value, None)
        except BaseException as failure:  # also SystemExit: it is the task's end, not the worker's
            report = self._finish(None, misfit_error(self, failure) if self._has_misfit else failure)
        if self._has_files(report):
            report = self._with_files(report)
        if checked and report.kind == "completed":
            report = self._with_input_check(report)
        report = self._with_cache_notes(report)
        if self._tell is None:  # the function forked, and this is its child, which must not run other tasks
            os._exit(0 if report.kind == "completed" else 1)
        return report

    @sentry.in_own_scope
    async def execute_async(self) -> Report:
        """The same for an async function."""
        self.task = asyncio.current_task()
        checked = self._checked_inputs()
        try:
            if self._needs_downloads():
                await asyncio.to_thread(self._download)
            if checked:
                self._change_marks = await asyncio.to_thread(read_change_marks, checked)
            if self._host.around:
                value = _SWALLOWED
                async with AsyncExitStack() as hooks:
                    await enter_hooks_async(hooks, self._host.around, self, self._raise_swallowed)
                    hooks.enter_context(self._function_code())
                    if self._host.has_program_hooks:
                        hooks.push_async_callback(confirm_held_end_async)
                    value = await self._begin()
            else:
                with self._function_code():
                    value = await self._begin()
            report = await self._finish_async(value, None)
        except BaseException as failure:
            if self._has_misfit:  # another variable would outlast this block, and form a cycle with the traceback
                failure = await asyncio.to_thread(misfit_error, self, failure)
            report = await self._finish_async(None, failure)
        finally:
            self.task = None
        if self._has_files(report):
            report = await asyncio.to_thread(self._with_files, report)
        if checked and report.kind == "completed":
            report = await asyncio.to_thread(self._with_input_check, report)
        return self._with_cache_notes(report)

    def _function_code(self) -> FunctionCode:
        return FunctionCode(self, self.function.durable)

    def _checked_inputs(self) -> str:
        spec = self._assignment["spec"]
        return str(spec.get("checked_inputs", "")) if "cache" in spec else ""

    def _with_input_check(self, report: Report) -> Report:
        return report.replace(body={**report.body, **check_inputs(self._checked_inputs(), self._change_marks)})

    def _with_cache_notes(self, report: Report) -> Report:
        if "cache" not in self._assignment["spec"]:
            return report
        if self._cache_warning and report.kind == "completed":
            report = report.replace(body={**report.body, "cache_warning": self._cache_warning})
        source_hash = self._source_hash()
        return report.replace(source_hash=source_hash) if source_hash else report

    def _source_hash(self) -> str:
        cache = self._assignment["spec"].get("cache")
        return self.function._source.reported_hash(cache, self._read_mark) if cache else ""

    def _raise_swallowed(self, failure: BaseException) -> None:
        """Raises an exception again that a hook has swallowed. Those that stop or suspend a function do not count: its
        report does not depend on them."""
        replayer = None if self._durable is None else self._durable.replayer
        is_suspended = replayer is not None and bool(replayer.machine.ending or replayer.restart)
        if is_suspended or (self._is_canceled and isinstance(failure, STOPS)):
            return
        raise failure

    def attempt_files(self) -> Optional[AttemptFiles]:
        if (latest := self._latest()) is not self:
            return latest.attempt_files()
        with self._log_lock:
            if self._files is None and self.settings is not None:
                self._files = AttemptFiles(self, self._assignment["spec"], self.settings)
            return self._files

    def _naming_files(self) -> AbstractContextManager[None]:
        return naming_files() if self._assignment.get("step_name") else _UNCHANGED

    def _declares_files(self) -> bool:
        spec = self._assignment["spec"]
        return bool(spec.get("input_files") or spec.get("outputs"))

    def _needs_downloads(self) -> bool:
        assignment = self._assignment
        if _DOWNLOAD_FIELDS.isdisjoint(assignment):
            return self._declares_files()
        if assignment.get("inputs") and missing_bytes(assignment, self.function.signature):
            return True
        return self._declares_files() or self._lacks_inputs() or self._lacks_entries()

    def _download(self) -> None:
        self.complete_assignment()
        if self.settings is not None:
            self._assignment = with_empty_bytes(self._assignment, self._host.functions, self.settings)
        if self._declares_files() and (files := self.attempt_files()):
            files.stage_inputs()
        self.await_leases()

    def await_leases(self) -> None:
        """Call after slow preparations. Waits while the node may have taken the task back, unless it is to stop."""
        while self._host.services is not None and not self.stop_reason and not self._host.services.holds_leases():
            time.sleep(LEASE_POLL_SECONDS)

    def _has_files(self, report: Report) -> bool:
        return (self._files is not None or b'"$file"' in report.result) and self._tell is not None

    def _with_files(self, report: Report) -> Report:
        """Adds the attempt's files to its last report, and removes its folder. Does not raise."""
        try:
            return files.added_to(report) if (files := self.attempt_files()) else report
        except BaseException as failure:
            failed = self.failed(failure).replace(journal=report.journal)
            with suppress(Exception):
                if self._files is not None:
                    return self._files.added_to(failed)
            return failed
        finally:
            if self._files is not None:
                self._files.close()

    def node_link(self) -> NodeLink:
        """The way from this attempt to its journal."""
        assert self._host.services is not None
        if self._link is None:
            with self._log_lock:
                self._link = self._link or NodeLink(self._host.services, self)
        return self._link

    def _new_link(self) -> Link:
        return self.node_link()

    def policy(self) -> Policy:
        """What the options of a workflow and its run mean."""
        return self._rules().policy

    def _rules(self) -> Rules:
        replays_always = self._host.options is not None and self._host.options.replay_always
        return Rules.of(self._assignment, self.function, Mode.REPLAY_ALWAYS if replays_always else Mode.WORKER)

    def _hive_new_calls(self, *_: Any) -> ContextCalls:
        if not self.function.durable.is_workflow:
            self._stop_task(CALL_IN_TASK)
        from ..durable.api.context_calls import ContextCalls  # only workflows need it

        page = self._assignment.get("journal", {})
        link, rules = self._new_link(), self._rules()
        replayer = Replayer(self, link, page, rules, lambda: self.entity is not None and self.entity.can_pause())
        calls = self._durable = ContextCalls(replayer, self.function.signature, self.thread_id)
        self._watch_for_stalls()
        self.note_cancel = replayer.note_cancel
        if self.stop_reason:
            replayer.stop()
        return calls

    def _stop_task(self, reason: str) -> NoReturn:
        """Unwinds a task that has met a journal. Its attempt reports a bug, even if its code catches this. The node
        then parks it if a workflow has begun it, and otherwise fails it."""
        self._needs_workflow = reason
        raise Suspended

    def publish(self, name: str, value: Any) -> None:
        if self.function.durable.is_workflow:
            return super().publish(name, value)
        with self._log_lock:
            self._published = self._published or TaskValues()
        return self._published.set(name, value)

    def _hive_step_key(self) -> str:
        if self.function.durable.is_workflow:
            return super()._hive_step_key()
        return str(self._assignment.get("step_key_prefix") or f"{self.task_id}/0")

    def _hive_handler(self, step: Any, *, is_async: bool) -> AbstractContextManager[None]:
        if self._host.handlers is None:
            return _UNCHANGED
        return Handler(self._host.handlers, self._latest(), step, is_async=is_async)

    def _hive_waits(self) -> Optional[Waits]:
        run, options, settings = self._latest(), self._host.options, self._host.settings
        if run.has_ended or options is None or settings is None:
            return None
        if run._waits is None:
            urls, could_run = frozenset(settings.urls), functools.partial(options.could_run, self._host.functions)
            run._waits = Waits(urls, could_run, run.note_wait, set())
        return run._waits

    def note_wait(self, task_ids: tuple[str, ...], is_waiting: bool) -> None:
        """A wait for these tasks begins or ends."""
        self.waits.append(task_ids) if is_waiting else self.waits.remove(task_ids)

    def check_cancel(self, stop: Callable[[], None]) -> bool:
        """Takes the node's notice of a cancel, if the task has a journal. Calls ``stop`` if the attempt is over."""
        if self.note_cancel is None and not has_history(self._assignment):
            return False
        if not self.has_ended:
            self.node_link().check_cancel(lambda number: self.note_cancel and self.note_cancel(number), stop)
        return True

    def _is_retryable(self, failure: BaseException) -> Optional[bool]:
        if self._durable is not None and failed_number(failure):
            return False  # a replay would meet the same entry
        return self.function.is_retryable(failure)

    def stop(self, reason: str) -> None:
        """Ask the function to stop: by its context, and by CancelledError if it is async. The first reason counts."""
        if self.stop_reason:
            return
        self.stop_asked_at = time.monotonic()
        self.stop_reason = reason
        if self.entity is not None and self.has_ended:  # the journal may belong to the next attempt
            return
        if self._durable is not None:
            self._durable.replayer.stop()
            if self.entity is not None:
                self.entity.first.cancel()
        self.cancel()
        task = self.task  # a function that has not begun checks for itself
        if task is not None:
            with suppress(RuntimeError):  # the loop is closed
                task.get_loop().call_soon_threadsafe(self._cancel_task)

    def _cancel_task(self) -> None:
        if self.task is not None:
            self._was_stop_seen = True
            self.task.cancel()

    def _begin(self) -> Any:
        if self._is_canceled:
            self.raise_if_canceled()
        function, spec, is_workflow = self.function, self._assignment["spec"], self.function.durable.is_workflow
        if self.entity is not None:
            return self._resume(self.entity)
        if function._declared.needs_node and not has_history(self._assignment):
            for warning in function._declared.warnings_for(spec):
                self.log(f"hive: {warning}", "stderr")
        if "journal" in self._assignment:
            self._complete_journal()
            if not is_workflow and has_history(self._assignment):  # its code could repeat effects, or end the run
                self._stop_task(RUN_ON_TASK)
        if "step_name" in self._assignment or self._assignment.get("inputs"):
            inputs = self._results_of_needs()
            with self._naming_files():
                arguments = function.signature.call_arguments(self, self.payload, inputs, is_workflow=is_workflow)
        else:
            try:
                arguments = function.signature.call_arguments(self, self.payload, {}, is_workflow=is_workflow)
            except InvalidArgumentError:
                self._has_misfit = True
                raise
        if "cache" in spec:
            self._cache_warning = check_paths({"ctx.item": self.item, **arguments}, spec)
        if not (is_workflow and function.is_async):
            return function.function(**arguments)
        if function.signature.accepts("state") and self.can_keep_function():  # it may serve messages
            self.entity = KeptEntity(self)
        calls: Any = self._hive_calls()
        return calls.caller.run(functools.partial(function.function, **arguments))

    def continue_entity(self, entity: KeptEntity) -> None:
        """This attempt is to continue a kept function, instead of calling it anew."""
        self.entity = entity

    def forget_entity(self) -> None:
        """The kept function has ended."""
        self.entity = None

    def _resume(self, entity: KeptEntity) -> Any:
        """The function keeps the context of its first attempt, which stands for this one from now on."""
        entity.first._assignment, entity.first._ends_at = self._assignment, self._ends_at
        calls = self._durable = entity.resume(self)
        self.note_cancel = calls.replayer.note_cancel
        self._watch_for_stalls()
        if self.stop_reason:
            calls.replayer.stop()
        return calls.caller.resume()

    def _latest(self) -> Run:
        latest: Run = self.entity.latest if self.entity is not None and self.entity.first is self else self
        return latest

    def can_keep_function(self) -> bool:
        """Whether a worker's cache can take the journal, and the function has got nothing that ends with the attempt."""
        if self._host.services is None or self._host.has_program_hooks or self.has_grant or self._files is not None:
            return False
        return not self._assignment.get("is_version_draining") and self.node_link().can_cache()

    def _lacks_inputs(self) -> bool:
        """Whether the results of earlier steps were too large to come with the assignment."""
        assignment = self._assignment
        inputs = assignment.get("inputs")
        return bool(assignment.get("inputs_omitted") or (inputs and any(one.get("is_truncated") for one in inputs)))

    def _lacks_entries(self) -> bool:
        page = self._assignment.get("journal")
        return page is not None and self._host.services is not None and self.node_link().must_fetch(page)

    def _complete_journal(self) -> None:
        if "journal" in self._assignment and self._host.services is not None:
            self._assignment = {**self._assignment, "journal": self.node_link().whole(self._assignment["journal"])}

    def complete_assignment(self) -> Mapping[str, Any]:
        """The assignment, with the inputs that did not come with it, and with the run time that is left now."""
        if self._lacks_inputs():
            self._assignment = {**self._assignment, "inputs": self._host.read_inputs(self), "inputs_omitted": 0}
        self._complete_journal()
        if self._ends_at is None:
            return self._assignment
        return {**self._assignment, "run_limit_ms": max((self._ends_at - time.monotonic()) * 1000, 1)}

    def _watch_for_stalls(self) -> None:
        """Does nothing in eager mode."""
        if self.settings is not None:
            stalls.watch(self)

    def _finish(self, value: object, failure: Optional[BaseException]) -> Report:
        """The report of a plain function that has returned ``value`` or raised ``failure``, once its work has ended."""
        if (calls := self._durable) is None:
            return self._report_without_journal(value, failure)
        stalls.forget(self)
        if self._tell is not None:  # a forked process has none of the threads
            failure = calls.caller.finish(failure, functools.partial(fate_after, calls.replayer, self._is_retried))
        return self._last_report(calls, value, failure)

    async def _finish_async(self, value: object, failure: Optional[BaseException]) -> Report:
        """The same for an async function."""
        if (calls := self._durable) is None:
            return self._report_without_journal(value, failure)
        stalls.forget(self)
        if self.entity is not None and self.entity.has_paused(self):
            return self.entity.suspension()
        fate_of = functools.partial(fate_after, calls.replayer, self._is_retried)
        try:
            failure = await calls.caller.finish_async(failure, fate_of)
        except asyncio.CancelledError:
            if failure is None:
                raise
        return self._last_report(calls, value, failure)

    def _report_without_journal(self, value: object, failure: Optional[BaseException]) -> Report:
        if self._needs_workflow:
            return self._failed({"message": self._needs_workflow, "is_retryable": False}, parks=self.policy().has_node)
        report = self._completed(value) if failure is None else self.failed(failure)
        values = self._published if self._tell is not None else None  # a forked process reports nothing
        return report if values is None else values.added_to(report, self.name, self._new_link)

    def _parks_at_bugs(self) -> bool:
        return self.function.durable.is_workflow and self.policy().has_node

    def _failure_body(self, failure: BaseException, traceback_text: str) -> Dict[str, Any]:
        """The body of the report of a function that has raised ``failure``."""
        if not isinstance(failure, TaskError):
            return failure_report(failure, traceback_text, self._is_retryable(failure))
        body = failure_report(failure, traceback_text, None)
        if self._durable is not None and failed_number(failure):  # a step's, kept by raises=
            body["is_retryable"] = False
        return body

    def _is_retried(self, failure: BaseException) -> bool:
        """Whether the task's retry policy gives it another attempt after this exception."""
        is_retryable = self._failure_body(failure, "")["is_retryable"]
        return bool(is_retryable) and self._attempts_left() > 1 and not self._forbids_retry()

    def _last_report(self, calls: ContextCalls, value: object, failure: Optional[BaseException]) -> Report:
        replayer, skipped = calls.replayer, calls.caller.skipped_cleanup
        kind, body, failure = final_ending(replayer, failure, skipped, must_stop=bool(self.stop_reason))
        if kind == OWN_END.kind:
            report = self._completed(value) if failure is None else self.failed(failure)
        elif kind == "stopped":
            report = self.failed(failure) if isinstance(failure, KeyboardInterrupt) else self.stopped()
        elif kind in ("failed", "parked"):
            report = self._failed(body, parks=kind == "parked")
        else:
            report = Report(kind, body)
        report = with_last_note(replayer, report, failure if kind == OWN_END.kind else None)
        replayer.detach()
        if isinstance(failure, Suspended) and kind != OWN_END.kind:
            failure.__traceback__ = None  # nobody reads it, and its frames refer back to the exception
        return report

    def _completed(self, value: Any) -> Report:
        if (value is None or value is _SWALLOWED) and self._is_canceled and self._has_seen_stop():
            return self.stopped()
        if value is not None and isinstance(value, Coroutine):
            value.close()
            return self._bad_result(
                "the function returned a coroutine: declare it as async def, or await what it calls"
            )
        if type(value) is Approval and self.function.signature.result_codec is None:
            return self._bad_result("an Approval would arrive as a dict, which is always true: return its .approved")
        try:
            if value is None:
                self.function.signature.check_no_result()
            if value is None or value is _SWALLOWED:
                return _NO_RESULT
            with self._naming_files():
                value = self.function.signature.encode_result(value)
        except InvalidArgumentError as failure:  # whatever retry_on says
            return self._bad_result(f"the result does not fit its annotation: {failure}")
        if isinstance(value, (bytes, bytearray)):
            encoded = to_json({"base64": base64.b64encode(value).decode()})
            return Report("completed", {"content_type": "application/octet-stream"}, encoded)
        try:
            with self._naming_files():
                return Report("completed", {}, to_json(value))
        except (TypeError, ValueError, RecursionError) as failure:
            return self._bad_result(f"the result cannot be serialized as JSON: {failure}")

    def _bad_result(self, message: str) -> Report:
        return self._failed({"message": sendable(message), "is_retryable": False}, parks=self._parks_at_bugs())

    def refused(self, message: str) -> Report:
        """The report of a failure that another attempt would repeat."""
        return self._failed({"message": sendable(message), "is_retryable": False})

    def misplaced(self, message: str) -> Report:
        """The report of a task that was meant for another function. With an error, it is no crash, and so uses up none
        of a persistent child's attempts."""
        return self._failed({"message": message, "is_retryable": True, "error": {"type": "ModuleConflict"}})

    def failed(self, failure: BaseException) -> Report:
        """The report of an end by ``failure``; its traceback goes into the task's log. Does not raise."""
        try:
            return self._report_of(failure)
        except BaseException:  # an exception class can override anything
            self.failure, self.is_failure_final = None, False  # the node's answer decides
            self.failure_message = sendable(type(failure).__name__)
            return Report("failed", {"message": self.failure_message, "is_retryable": True})

    def _report_of(self, failure: BaseException) -> Report:
        if sentry.has_reported(failure):
            self.needs_sentry_event = False
        if self._is_canceled and isinstance(failure, STOPS):
            return self.stopped()
        text = traceback_of(failure)
        is_expected = isinstance(failure, TaskError) and failure.__cause__ is None
        if not is_expected:
            self.log(text, "stderr")
        if self.stop_reason == TIMED_OUT or self._has_seen_stop():
            return self.stopped()
        body = self._failure_body(failure, text)
        parks = self._parks_at_bugs() and is_bug(failure, self.function.no_retry_on)
        return self._failed(body, failure, is_expected=is_expected, parks=parks)

    def _failed(
        self,
        body: Mapping[str, Any],
        failure: Optional[BaseException] = None,
        *,
        is_expected: bool = False,
        parks: bool = False,
    ) -> Report:
        message = body["message"]
        self.failure, self.remote_failure, self.failure_message = failure, None, message
        if parks:  # the node fails a task instead that has never used its journal
            self.is_failure_final = False
            self._log_error(*parking_line(message, failure))
            return Report("parked", body)
        # After a timeout or a crash, the node must keep a workflow for its cleanup.
        if (failure is not None or not self.function.durable.is_workflow) and self._forbids_retry():
            body = {**body, "is_retryable": False}
        # Only the node knows what follows a request to stop, or the death of a process that may have used its journal.
        is_last = failure is not None and 1 in (self._attempts_left_by_node(), self._max_attempts())
        self.is_failure_final = not self.stop_reason and (is_last or not body.get("is_retryable"))
        if self.is_failure_final:
            self._log_error("a task failed %s: %s", message, TaskError(message) if failure is None else failure)
        else:
            shown = None if is_expected or failure is None else printable(failure)
            _log.warning("a task failed %s: %s", self.describe(), message, exc_info=shown)
            if failure is not None and sentry.has_reported(failure):  # the program may turn warnings into events
                self.needs_sentry_event = False
        return Report("failed", body)

    def _log_error(self, template: str, message: str, failure: Optional[BaseException]) -> None:
        if self.needs_sentry_event:
            sentry.capture(self, TaskError(message) if failure is None else failure)
        with sentry.without_events():
            _log.error(template, self.describe(), message, exc_info=None if failure is None else printable(failure))
        if self._host.services is None:  # in a child process, which its next task may get killed
            sentry.flush(self.seconds_left)

    def stopped(self) -> Report:
        """The report of a function that ended because it was asked to."""
        if self.stop_reason == TIMED_OUT:
            message = "the task exceeded its run timeout"
            return self._noted(self._failed({"message": message, "is_retryable": True, "is_time_over": True}))
        if self.stop_reason == SHUT_DOWN:
            return self._noted(Report("returned", {"why": "the worker stopped", "is_workers_cause": True}))
        return Report("canceled", {})

    def was_stopped(self, report: Report) -> bool:
        """Whether a cancel, a timeout or a shutdown cut the function short. ``report`` is its last one."""
        if self.stop_reason:
            return report.kind != "completed"
        return report.kind == "canceled"  # a durable function learns of a cancel from its journal

    def crashed(self, message: str) -> Report:
        """The report of a function whose process died."""
        return self._noted(self._failed({"message": message, "is_retryable": True}))

    def _noted(self, report: Report) -> Report:
        """A process that was killed sends no note, but the node must know that its steps may have used their keys."""
        if self.note_cancel is not None and "step_key_prefix" in self._assignment:
            return report.replace(journal={"taken_signals": []})
        return report

    def note_confirmed(self) -> None:
        """The node has confirmed the start, so the wait for a slot begins only now."""
        self.arrived_at = time.monotonic()

    def note_begun(self) -> None:
        """A slot has taken the attempt."""
        self.began_at = time.monotonic()

    def needs_start_report(self) -> bool:
        """Whether no other report has told the node that the attempt has begun."""
        return not (self.has_ended or (self._link is not None and self._link.has_reported))

    def ran_ms(self) -> int:
        """The run time for the last report, rounded up. 0 if the attempt has not begun."""
        if not self.began_at:
            return 0
        return int((time.monotonic() - self.began_at) * 1000) + 1

    def note_lost(self) -> None:
        """A new session of the worker has not kept the attempt."""
        self.is_lost = True

    def note_overdue(self) -> None:
        """The function has not stopped within the kill grace."""
        self.is_overdue = True

    def log_late_warnings(self) -> None:
        """Logs the warnings from the answer to a held end, which can come after the function's end."""
        if self._durable is not None:
            self._durable.replayer.log_warnings()

    def note_ended(self) -> None:
        """The last report is on its way."""
        self.has_ended = True

    def relay_cancels(self, note_cancel: Callable[[int], None]) -> None:
        """The function uses its journal in a child process, which ``note_cancel`` tells of a pending cancel."""
        self.note_cancel = note_cancel

    def pack_end(self, report: Report, *, with_failure: bool) -> Tuple[Any, ...]:
        """In a child process: the last report and what is known of the failure, for :meth:`unpack_end`."""
        failure = pack_failure(self.failure) if with_failure and self.failure is not None else None
        return report.pack(), self.is_failure_final, self.needs_sentry_event, failure

    def unpack_end(self, end: Tuple[Any, ...]) -> Report:
        """In the worker's process: takes over how the attempt has ended in a child, and returns its last report."""
        packed, is_failure_final, needs_sentry_event, failure = end
        report = Report.unpack(packed)
        self.needs_sentry_event = needs_sentry_event  # the node can also fail a task that was stopped
        if report.kind in ("failed", "parked"):
            self.failure_message = report.body["message"]
            self.is_failure_final = is_failure_final
            if failure is not None:
                self.remote_failure = (failure, report.body.get("error", {}).get("traceback", ""))
        return report

    def forget_failure(self) -> None:
        """Frees the function's variables, which the exception's traceback holds."""
        self.failure = None

    def describe(self) -> str:
        """The task, for the worker's log."""
        return f"task={self.task_id} type={self.task_type} attempt={self.attempt}"

    def leave_worker(self) -> None:
        """In a forked process nobody tells the node anything: logs go to stderr."""
        self._tell = None

    def tell(self, kind: str, report: bytes) -> None:
        """Send a report on its way."""
        if self._tell is not None:
            self._tell(self, kind, report)

    def progress(self, fraction: float, message: str = "") -> None:
        latest = self._latest()
        latest.tell("progress", latest.progress_report(fraction, message))

    def progress_report(self, fraction: float, message: str) -> bytes:
        """The report of :meth:`progress`."""
        ppm = round(min(max(fraction, 0.0), 1.0) * 1_000_000)
        return Report("progress", {"ppm": ppm, "message": as_message(message)}).encode(self.name)

    def log(self, text: str, stream: str = "stdout") -> None:
        if (latest := self._latest()) is not self:
            latest.log(text, stream)
            return
        if self._tell is None:
            super().log(text, stream)
            return
        if self._durable is not None and self._durable.replayer.is_replaying:
            return
        for piece in log_pieces(sendable(text if text.endswith("\n") else text + "\n")):
            with self._log_lock:  # pieces leave in the order of their offsets, whichever threads log them
                body: Dict[str, Any] = {"stream": stream, "data": piece, "offset": self._log_bytes, "has_offset": True}
                self._log_bytes += len(piece.encode())
                self._tell(self, "log", Report("log", body).encode(self.name))
