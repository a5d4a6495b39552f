"""``ctx.serve``: handles one message at a time, and records the state after each."""

import asyncio
import functools
import inspect
import json
from collections import Counter
from collections.abc import Callable, Mapping
from typing import Any, Optional

from ...authoring.signatures import KEPT_DEFAULTS, Signature
from ...base.running_loop import running_loop
from ...errors import HiveError, InvalidArgumentError
from ...messages.durations import Duration
from ...messages.entries import check_name
from ...messages.exchange import milliseconds
from ...reports.encoding import to_json
from ...reports.failures import sendable
from ...values.codec import Codec
from ...values.hints import Hints, signature_of
from ...values.losses import with_named_zones
from ...values.time_zones import check_zones, with_datetimes
from ..extension import (
    REPLY_BYTES_MAX,
    UNCHECKED,
    Encoded,
    Request,
    Runtime,
    Scope,
    Script,
    Suspended,
    entry_of,
    flaw_of,
    in_scope,
    is_bug,
    json_of,
    run_script,
    text_of,
)
from .entity_failures import can_be_retried, drop_name, half_done, is_deliberate, is_foreseen, kept_signal
from .entity_records import EntityRecords
from .entity_restarts import IDLE, EntityRestarts
from .entity_state import PARAMETER, EntityState
from .handler_variables import call_isolated
from .handler_work import HandlerWork, MessageShield

Handler = Callable[..., Any]

_PAYLOAD_BYTES_MAX = 1024 * 1024  # the node's default
_NAMES_LOGGED_MAX = 20
_REJECTION_MAX = 1000


def serve(
    runtime: Runtime,
    state: Any,
    handlers: Mapping[str, Handler],
    *,
    signature: Signature | None,
    declared: Signature | None,
    idle: Duration | None,
    restart_every: int | None,
    is_first: bool,
) -> Any:
    """``ctx.serve``: checks all arguments, and then handles messages. A direct call has no ``signature``, and never
    restarts. It may still have a ``declared`` one, for the state's default."""
    if signature is not None and not signature.accepts(PARAMETER):
        raise InvalidArgumentError(
            "ctx.serve restarts the function with its state, so the function needs a parameter named state",
            field=PARAMETER,
            next_step="add that parameter, and pass its value to ctx.serve",
        )
    if not isinstance(handlers, Mapping) or not handlers:
        raise InvalidArgumentError("must be a dict of at least one name and its function", field="handlers")
    if idle is not None and milliseconds(idle, "idle") <= 0:
        raise InvalidArgumentError(f"must be more than 0 seconds, got {idle!r}", field="idle")
    if restart_every is not None and (type(restart_every) is not int or restart_every < 1):
        raise InvalidArgumentError(f"must be a whole number from 1, got {restart_every!r:.200}", field="restart_every")
    entity = _Entity(runtime, state, dict(handlers), restart_every, signature=signature, declared=declared)
    if is_first and signature is not None:
        entity.check_hand_over()
    return run_script(entity.serve(idle))


def _next_payload(payload: Any, defaults: Mapping[str, Any]) -> dict[str, Any]:
    """A restart's payload, still without the state. The recorded ``defaults`` do not become arguments, because later
    code could then not remove their parameters."""
    fields: dict[str, Any] = {**(payload if isinstance(payload, dict) else {}), PARAMETER: None}
    of_state = f"/{PARAMETER}/", f"type:{PARAMETER}/"
    if kept := {path: value for path, value in defaults.items() if not f"{path}/".startswith(of_state)}:
        fields[KEPT_DEFAULTS] = kept
    return fields


class _Entity:
    def __init__(
        self,
        runtime: Runtime,
        state: Any,
        handlers: dict[str, Handler],
        restart_every: int | None,
        *,
        signature: Signature | None,
        declared: Signature | None,
    ) -> None:
        self._runtime = runtime
        self._ctx = runtime.context
        self._handlers = handlers
        self._is_async = running_loop() is not None
        self._codecs = {name: self._codec_of(name, handler) for name, handler in handlers.items()}
        payload = None if signature is None else self._ctx.payload
        self._payload = to_json(_next_payload(payload, runtime.remember("input", {})))
        self._state = EntityState(state, signature, declared=declared)
        self._records = None if signature is None else EntityRecords(runtime, self._state)
        self._has_timer = False
        self._work = HandlerWork(runtime)
        self._shield = MessageShield(runtime)
        self._restarts = (
            None if signature is None else EntityRestarts(runtime, self._work, list(handlers), restart_every)
        )

    def check_hand_over(self) -> None:
        """Raises InvalidArgumentError if the function has not passed on the state in its payload."""
        ctx = self._ctx
        has_placeholders = not self._runtime.machine.generation and self._runtime.has_inputs
        saved = payload.get(PARAMETER) if isinstance(payload := ctx.payload, dict) else None
        try:
            if saved and not has_placeholders:
                self._state.check_has(saved)
            elif saved in ({}, []) and self._runtime.machine.generation:
                self._state.check_is_empty()
        except InvalidArgumentError:
            self._runtime.expect_requests()
            raise

    def serve(self, idle: Duration | None) -> Script:
        self._has_timer = idle is not None
        try:
            state = yield from self._serve(idle)
        except Suspended:  # also a restart
            self._warn_of_unhandled()
            raise
        except (Exception, asyncio.CancelledError) as failure:
            if not is_bug(failure, self._runtime.foreseen):
                self._shield.abandon_work()
            raise
        yield from self._shield.stop_work()
        return state

    def _warn_of_unhandled(self) -> None:
        """Warns of messages that have no handler. Call as the attempt ends, when other branches have taken theirs."""
        if not self._runtime.machine.has_seen_all or not (untaken := self._runtime.untaken_signals()):
            return
        names = (entry.key.name for entry in untaken)
        counts = Counter(name for name in names if name not in self._handlers)
        for name, count in counts.most_common(_NAMES_LOGGED_MAX):
            self._runtime.warn(
                f"ctx.serve has no handler for {name!r}, so its messages pile up: {count:,}; add a handler,"
                " because the entity refuses all messages once 10,000 or 32 MiB are waiting"
            )

    def _serve(self, idle: Duration | None) -> Script:
        ctx, records, restarts = self._ctx, self._records, self._restarts
        ctx.publish(PARAMETER, Encoded(self._state.text))
        # A wait that loses takes nothing and has no entry, so it is used again.
        waits = {name: self._start_wait(name) for name in self._handlers}
        while True:
            names = waits if records is None else records.next_names(waits)
            if (winner := (yield from self._next_or_restart([waits[name] for name in names], idle))) is None:
                self._work.warn_of_branches()
                return self._state.value
            request = winner.result()
            was_replayed = self._runtime.machine.is_replaying
            if records is None or restarts is None:
                yield from self._handle(request)
            else:
                yield from self._shield.around(self._handle_and_record(request, records))
                self._work.review()
                if (yield from restarts.is_due(request, was_replayed=was_replayed, is_new=records.is_new)):
                    yield from self._restart()
                self._runtime.offer_slot()
            waits[request.name] = self._start_wait(request.name)

    def _handle_and_record(self, request: Request, records: EntityRecords) -> Script:
        records.begin(request)
        yield from self._handle(request)
        if self._drop_memo(request):
            yield self._ctx.signal(drop_name(self._runtime, request), result_type=UNCHECKED)
        yield from records.wait()

    def _drop_memo(self, request: Request, **fields: Any) -> Mapping[str, Any]:
        """Adds ``fields`` to the message's drop memo, and returns it. It is empty unless an operator allows a drop."""
        return self._runtime.remember(f"drop:{entry_of(request).number}", fields)

    def _restart(self) -> Script:
        yield from self._shield.stop_work()
        state = json.loads(self._state.encode())  # a branch may have changed it since the message
        self._runtime.restart_entity({**json.loads(self._payload), PARAMETER: state})

    def _start_wait(self, name: str) -> Any:
        return self._ctx.start(self._ctx.request, name, result_type=UNCHECKED)

    def _next_or_restart(self, waits: list[Any], idle: Duration | None) -> Script:
        """Like :meth:`_next`, but an idle entity restarts if its version is draining, and so leaves that version."""
        if self._restarts is None or not (name := self._restarts.pause_for_drain()):
            return (yield from self._next(waits, idle))
        pause = self._ctx.start(self._ctx.sleep, name, 0)
        if (winner := (yield from self._next([*waits, pause], idle))) is not pause:
            self._runtime.withdraw(pause)
        elif (winner := (yield from self._during_work(waits))) is None:
            yield from self._restart()
        return winner

    def _next(self, waits: list[Any], idle: Duration | None) -> Script:
        """The wait that has the next message. None once ``idle`` has passed, and the handlers' work has ended."""
        if idle is None:
            return (yield self._first(waits))
        winner = yield from self._within(waits, idle)
        return (yield from self._during_work(waits)) if winner is None else winner

    def _during_work(self, waits: list[Any]) -> Script:
        """The wait that gets a message before the handlers' work has ended, or else None."""
        work, winner = self._work, None
        while winner is None:
            work.review()
            if not (work.awaited or work.unawaited):
                break
            winner = yield from work.next_result(waits)
            if winner is None and work.has_branches:  # they must first make their next calls
                winner = yield from self._within(waits, 0)
        return winner

    def _within(self, waits: list[Any], duration: Duration) -> Script:
        timer = self._ctx.start(self._ctx.sleep, IDLE, duration)
        winner = yield self._first([*waits, timer])
        if winner is timer:
            return None
        self._runtime.withdraw(timer)
        return winner

    def _first(self, waits: list[Any]) -> Any:
        race = self._runtime.first(waits, ())
        if self._runtime.take_recorded(race):
            return race
        return self._runtime.between_messages(race, self._warn_of_unhandled)

    def _handle(self, request: Request) -> Script:
        if flaw := flaw_of(entry_of(request)):  # no code could handle it
            return (yield self._reject(request, f"the value {flaw}"))
        # The sender of a request learns of its failure, but that of a signal relies on the entity.
        must_keep = not request.expects_reply and not (self._records is not None and self._records.has_ended(request))
        if must_keep and self._runtime.machine.next_signal(drop_name(self._runtime, request)):
            self._drop_memo(request, is_allowed=True)
            must_keep = False
        if why := self._drop_memo(request).get("misfit"):  # a newer annotation may accept the dropped value
            return (yield self._reject(request, why))
        try:
            codec = self._codecs[request.name]
            value = request.value if codec is None else self._runtime.as_first_seen(entry_of(request), codec.decode)
        except Exception as failure:  # a validator can raise anything
            why = f"{failure.field}: {failure.message}" if isinstance(failure, HiveError) else text_of(failure)
            why = f"the value does not fit the handler's annotation: {why}"
            if must_keep:  # the sender may have older or newer code
                raise kept_signal(self._runtime, request, why, "deploy an annotation that accepts it") from failure
            if self._drop_memo(request):
                self._drop_memo(request, misfit=sendable(why[:_REJECTION_MAX]))
            return (yield self._reject(request, why))
        return (yield from self._run_handler(request, value, must_keep=must_keep))

    def _run_handler(self, request: Request, value: Any, *, must_keep: bool) -> Script:
        self._check_references(request)
        outer, scope = in_scope.get(), self._work.new_scope(must_keep=must_keep)
        in_scope.set(scope)
        try:
            reply = yield self._call(request.name, value)
        except Exception as failure:
            in_scope.set(outer)
            if not is_foreseen(failure, self._runtime.foreseen):
                raise
            if must_keep and not is_deliberate(failure, self._runtime):
                if not can_be_retried(failure, self._runtime):
                    raise kept_signal(self._runtime, request, text_of(failure)) from failure
                self._ctx.log(f"hive: the signal {entry_of(request).key} is kept for a retry of the task", "stderr")
                raise
            return (yield from self._undo(request, scope, text_of(failure), half_done(failure, scope, self._runtime)))
        except asyncio.CancelledError as cancel:
            in_scope.set(outer)
            if not self._runtime.owns_cancel(scope):
                raise
            why = str(cancel) or "the handler has awaited canceled work"
            if must_keep:
                raise kept_signal(self._runtime, request, why) from None
            return (yield from self._undo(request, scope, why))
        in_scope.set(outer)
        return (yield from self._finish(request, scope, reply, must_keep=must_keep))

    def _check_references(self, request: Request) -> None:
        """Reports a handler that would read an outdated part of the state, and unwinds it if that is a bug."""
        if self._records is None or self._records.has_ended(request):
            return
        if place := self._state.stale_place(self._handlers[request.name]):
            self._runtime.note_misreading(
                f"the handler of {request.name!r} refers to {place} from before ctx.serve, which is stale; read the"
                " handler's parameter state instead, or pass ctx.serve a copy of a constant that handlers read"
            )
            self._runtime.raise_if_over()

    def _finish(self, request: Request, scope: Scope, reply: Any, *, must_keep: bool) -> Script:
        state = self._state
        if lost := state.take_lost_change():
            advice = "make the change through the handler's parameter state"
            raise InvalidArgumentError(lost, field=PARAMETER, next_step=advice)
        text = state.encode()
        reply = reply if request.expects_reply else None
        sent = with_named_zones(reply, "reply")
        if self._records is None or not self._records.has_ended(request):
            state.check_zones()
            check_zones(reply, "reply", None if sent is reply else lambda _: with_datetimes(sent, "reply"))
        answer = json_of(sent, "reply")
        if problem := self._excess(text, answer) or state.violation(text):
            if must_keep:
                raise kept_signal(self._runtime, request, problem)
            return (yield from self._undo(request, scope, problem))
        self._settle(request, text)
        return (yield self._reply(request, answer))

    def _reply(self, request: Request, answer: bytes) -> Any:
        """Sends the reply, and returns what to wait for. An entity that has nothing to record before its next message
        can be suspended along with the reply."""
        recorded = request.reply(Encoded(answer))
        if (
            self._runtime.take_recorded(recorded)
            or self._has_timer
            or self._restarts is None
            or self._restarts.may_be_due()
        ):
            return recorded
        names = list(self._handlers)
        return self._runtime.between_messages(recorded, self._warn_of_unhandled, entry_of(request).key, names)

    def _undo(self, request: Request, scope: Scope, message: str, remark: str = "") -> Script:
        """Stops the handler's work, and then rejects the message. Its branches must not change the restored state."""
        yield from self._runtime.stop(scope)
        return (yield self._reject(request, message, remark))

    def _settle(self, request: Request, text: bytes | None, rejection: str = "", remark: str = "") -> None:
        """Keeps and publishes the state after a message. ``text`` is None after a ``rejection``."""
        if self._records is not None:
            self._records.end(request, text, rejection, remark)
        elif text is None:
            self._state.restore()
        else:
            self._state.keep(text)
        self._ctx.publish(PARAMETER, Encoded(self._state.text))

    def _call(self, name: str, value: Any) -> Any:
        handler, args = self._handlers[name], (self._ctx, self._state.value, value)
        reply = call_isolated(handler, *args)
        if not self._is_async and inspect.isawaitable(reply):
            getattr(reply, "close", bool)()
            raise _needs_async(name)
        return reply

    def _excess(self, state: bytes, reply: bytes) -> str:
        """Says how the state or the reply exceeds its size limit; empty if both fit. Senders can make them grow, so an
        excess rejects the message, unless that would lose a signal."""
        room = self._runtime.room_to_publish(PARAMETER)
        room = min(room, max(_PAYLOAD_BYTES_MAX - len(self._payload), len(self._state.text)))
        if len(state) > room:
            return f"the state would have {len(state):,} bytes as JSON, and at most {room:,} fit the limit of 1 MiB"
        if len(reply) > REPLY_BYTES_MAX:
            return f"the reply would have {len(reply):,} bytes as JSON, and the limit is 1 MiB"
        return ""

    def _reject(self, request: Request, message: str, remark: str = "") -> Any:
        self._settle(request, None, message, remark)
        if not request.expects_reply:
            self._ctx.log(
                f"hive: the signal {entry_of(request).key} is rejected, and changes no state: {message}", "stderr"
            )
        return request.reject(f"{message} ({remark})" if remark else message)

    def _codec_of(self, name: str, handler: Handler) -> Codec | None:
        """Checks a handler, and returns the codec for the annotation of its value."""
        check_name(name)
        if not self._is_async and inspect.iscoroutinefunction(handler):
            raise _needs_async(name)
        try:
            return _cached_value_codec(handler) if inspect.isfunction(handler) else _value_codec(handler)
        except (TypeError, ValueError) as failure:
            raise InvalidArgumentError(
                f"the handler of {name!r} must be callable as handler(ctx, state, value): {failure}", field="handlers"
            ) from None


def _value_codec(handler: Handler) -> Codec | None:
    signature = signature_of(handler)
    bound = signature.bind(None, None, handler).arguments
    parameter = next((signature.parameters[key] for key, value in bound.items() if value is handler), None)
    if parameter is None:  # it takes *args
        return None
    hint = Hints(handler).resolve(parameter.annotation)
    if parameter.default is None and hint is not Any:
        hint = Optional[hint]  # noqa: UP045 - not every hint supports |
    codec = Codec.of(hint, "value", is_strict=True)
    return None if codec is None or codec._unsupported else codec


_cached_value_codec = functools.lru_cache(maxsize=128)(_value_codec)  # every waking checks all handlers


def _needs_async(name: str) -> InvalidArgumentError:
    return InvalidArgumentError(
        f"the handler of {name!r} is async, but the function is not", field="handlers", next_step="make both async"
    )
