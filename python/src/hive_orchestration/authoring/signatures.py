"""How the parameters of a function and the payload of its tasks correspond.

The payload is an object with one field a parameter, so that programs in other languages, and people who look at the
task, can read and write it: ``def resize(path: str, width: int = 800)`` has payloads like ``{"path": "a.png"}``.
Two parameters are special. One that is annotated as :class:`Context`, or a first one named ``ctx``, is no part of the
payload. A lone ``payload`` is the whole of it, whatever it is.
"""

from __future__ import annotations

import inspect
import logging
import re
from functools import cached_property
from types import CodeType
from typing import Any, Callable, Dict, FrozenSet, Iterable, Mapping, Optional, Set, Tuple, get_args

from ..context import Context
from ..errors import InvalidArgumentError
from ..messages.entries import has_history
from ..values.codec import Codec, codec_of_class
from ..values.defaults import REPLAY_ADVICE, completed, survives_json, with_first_defaults
from ..values.dict_keys import check_keys
from ..values.hints import Hints, signature_of, text_of_annotation
from ..values.set_order import with_sorted_sets
from ..values.step_refs import ITEM, incomplete_values, with_values
from ..values.step_refs import RESULT_OF as RESULT_OF  # noqa: PLC0414
from ..values.time_zones import check_zones
from ..values.value_types import is_union
from .call_errors import keyword_hint, name_and_place

_log = logging.getLogger("hive_orchestration")

KEPT_DEFAULTS = "hive.defaults"
"""The payload field in which an entity's restart hands on the defaults that its run has recorded."""

_CONTEXT = "ctx"
_CONTEXT_TEXT = re.compile(r"(Optional\[)?(hive\w*\.)?Context(\]| \| None)?")
_ITEM_TEMPLATE = re.compile(r"\$\{\{[^}]*\bitem(_index)?\b")
_WHOLE = "payload"
_BY_NAME = (inspect.Parameter.POSITIONAL_OR_KEYWORD, inspect.Parameter.KEYWORD_ONLY)
_EMPTY = inspect.Parameter.empty


class Signature:
    """That of one task function. Raises InvalidArgumentError for a function that cannot be called by names."""

    def __init__(self, function: Callable[..., Any]) -> None:
        signature = signature_of(function)
        self._function = function
        self._hints = Hints(function)
        self._warned: Set[FrozenSet[str]] = set()
        self._name: str = getattr(function, "__name__", "")
        parameters = list(signature.parameters.values())
        self._context = next((one for place, one in enumerate(parameters) if self._is_context(place, one)), None)
        self.has_context = self._context is not None
        self._is_context_first = (
            self.has_context and parameters[0] is self._context and parameters[0].kind <= _BY_NAME[0]
        )
        signature = signature.replace(parameters=[one for one in parameters if one is not self._context])
        names = list(signature.parameters)
        self._signature = signature
        self.is_whole = names == [_WHOLE]
        kinds = {name: signature.parameters[name].kind for name in names}
        self._rest = next((name for name in names if kinds[name] == inspect.Parameter.VAR_KEYWORD), "")
        self._names: FrozenSet[str] = frozenset(name for name in names if kinds[name] in _BY_NAME)
        self._required = frozenset(name for name in self._names if signature.parameters[name].default is _EMPTY)
        self._positional = [name for name in names if kinds[name] == inspect.Parameter.POSITIONAL_OR_KEYWORD]
        for name, kind in kinds.items():
            if kind not in (*_BY_NAME, inspect.Parameter.VAR_KEYWORD):
                raise InvalidArgumentError(
                    f"cannot be passed as a keyword argument to {name_and_place(function)}",
                    field=name,
                    next_step="a task function cannot have positional-only parameters or *args",
                )

    def accepts(self, name: str) -> bool:
        """Whether a call can have this keyword argument."""
        return name in self._names or bool(self._rest)

    def payload_of(self, args: Tuple[Any, ...], kwargs: Mapping[str, Any], *, is_step: bool = False) -> Any:
        """The payload of a call. Raises TypeError as the call itself would, and InvalidArgumentError for an argument
        that does not fit its annotation."""
        fields = self._fields_of(self._bind(args, kwargs))
        for name, value in fields.items():
            fields[name] = self.encode(name, value, is_step=is_step)
        return fields.get(_WHOLE) if self.is_whole else fields

    def sorted_payload(self, payload: Any, args: Tuple[Any, ...], kwargs: Mapping[str, Any]) -> Any:
        """The payload of this call with its sets sorted."""
        if not self._codecs:
            return payload
        fields = self._fields_of(self._bind(args, kwargs, is_partial=True))
        if self.is_whole:
            return with_sorted_sets(payload, fields.get(_WHOLE))
        return {name: with_sorted_sets(plain, fields.get(name)) for name, plain in payload.items()}

    def item_parameter(self, args: Tuple[Any, ...], kwargs: Mapping[str, Any], options: Mapping[str, Any]) -> str:
        """The parameter that gets the item of an array with these ``options``; empty if none does.

        It is the only required one that the call leaves out. A default is never replaced, because the item may be meant
        for something else. Logs a warning if nothing seems to use the item.
        """
        left_out = self._names.difference(self._bind(args, kwargs, is_partial=True))
        if missing := left_out & self._required:
            return min(missing) if len(missing) == 1 else ""
        if not left_out or self._reads_item or options.get("items_of") or _has_item_template(args, kwargs, options):
            return ""
        if left_out not in self._warned:
            self._warned.add(left_out)
            _log.warning(
                "no parameter of %s gets the array's item, and these keep their defaults: %s; to pass the item, remove"
                " the default of its parameter; otherwise pass these arguments explicitly",
                self._name,
                ", ".join(sorted(left_out)),
            )
        return ""

    def encode(self, name: str, value: Any, *, is_step: bool = False) -> Any:
        """The JSON form of one argument."""
        codec = self._codec_of(name)
        if codec is not None and type(value) in codec.unchanged_types:
            return value
        self._check_losses(value, _WHOLE if self.is_whole else f"payload.{name}", codec)
        if codec is None or value is ITEM_MARKER or (self.is_whole and isinstance(value, (bytes, bytearray))):
            return value
        return codec.encode(value, may_have_steps=is_step)

    def arguments_of(self, payload: Any, inputs: Mapping[str, Any]) -> Dict[str, Any]:
        """The arguments that ``payload`` means; ``inputs`` are the results of earlier steps, by their names.

        Raises InvalidArgumentError with the field that is wrong.
        """
        return self._decoded(self._checked(with_values(payload, inputs) if inputs else payload))

    def call(self, function: Callable[..., Any], context: Context, args: Tuple[Any, ...], kwargs: Any) -> Any:
        """Calls ``function`` with the arguments of a user's call and, if it takes one, the context."""
        if self._context is None:
            return function(*args, **kwargs)
        if self._is_context_first:
            return function(context, *args, **kwargs)
        fields = self._fields_of(self._bind(args, kwargs))
        return function(**fields, **{self._context.name: context})

    def call_arguments(
        self, context: Context, payload: Any, inputs: Mapping[str, Any], *, is_workflow: bool = False
    ) -> Dict[str, Any]:
        """The keyword arguments that run a task: those of :meth:`arguments_of`, the item and the context. A workflow
        gets the same defaults in every replay."""
        item = (context.item,) if context._assignment.get("item_count") else ()
        if (inputs or item) and not context._assignment.get("is_payload_resolved"):
            for warning in incomplete_values(payload, context._assignment.get("inputs", ()), inputs):
                raise InvalidArgumentError(warning, field="payload")
            payload = self._with_values(payload, inputs, item, context)
        if is_workflow and not self.is_whole and isinstance(payload, dict) and KEPT_DEFAULTS in payload:
            payload = self._take_kept_defaults(payload, context)
        fields = self._checked(payload)
        arguments = self._as_first_seen(fields, context) if is_workflow else self._decoded(fields)
        return arguments if self._context is None else {**arguments, self._context.name: context}

    def first_defaults(self, context: Context, args: Tuple[Any, ...], kwargs: Mapping[str, Any]) -> Dict[str, Any]:
        """The defaults that a run has seen for the parameters that this call leaves out."""
        return self._as_first_seen({}, context, self._bind(args, kwargs))

    def steps_for_bytes(self, payload: Any) -> Set[str]:
        """The steps whose results a payload passes to parameters that must be bytes."""
        if self.is_whole:  # A missing payload already counts as empty bytes.
            whole = self._codecs.get(_WHOLE)
            return set() if whole is None or whole.is_binary else whole.steps_for_bytes(payload)
        fields = payload if isinstance(payload, dict) else {}
        codecs = ((self._codec_of(name), value) for name, value in fields.items())
        return {step for codec, value in codecs if codec for step in codec.steps_for_bytes(value)}

    def encode_result(self, value: Any) -> Any:
        """The JSON form of what the function returned; bytes stay bytes. Raises InvalidArgumentError."""
        codec = self.result_codec
        if codec is not None and type(value) in codec.unchanged_types:
            return value
        self._check_losses(value, "result", codec)
        if codec is None or (isinstance(value, (bytes, bytearray)) and codec.is_binary):
            return value
        return codec.encode_result(value)

    def check_no_result(self) -> None:
        """Raises InvalidArgumentError if the function must not return None."""
        if self.result_codec is not None:
            self.result_codec.check(None)

    def decode_result(self, plain: Any) -> Any:
        """The value that the function returned."""
        return plain if self.result_codec is None else self.result_codec.decode_result(plain)

    # Annotations are evaluated at the first call, because they may name classes that are defined below the function.
    @cached_property
    def result_codec(self) -> Optional[Codec]:
        """None if results travel as they are."""
        return self._codec_for(self._hints.resolve(self._signature.return_annotation), "result")

    @cached_property
    def _codecs(self) -> Dict[str, Codec]:
        codecs = {}
        for name, parameter in self._signature.parameters.items():
            hint = self._hints.resolve(parameter.annotation)
            if parameter.default is None and hint is not Any:
                hint = Optional[hint]
            codec = self._codec_for(hint, _WHOLE if self.is_whole else f"payload.{name}")
            if codec is not None:
                codecs[name] = codec
        return codecs

    @cached_property
    def _reads_item(self) -> bool:
        """Whether the function's own code names the context's item."""
        code = getattr(inspect.unwrap(self._function), "__code__", None)
        return code is not None and _names_item(code)

    def _check_losses(self, value: Any, field: str, codec: Optional[Codec]) -> None:
        if codec is not None:
            check_zones(value, field, codec.received)
        if isinstance(value, (dict, list, tuple)):
            check_keys(value, field, rebuild=codec.received if codec else None)

    def _codec_for(self, hint: Any, field: str) -> Optional[Codec]:
        codec = Codec.of(hint, field, is_strict=True, function=self._name)
        return None if codec is None else codec.keeping_zones

    def _codec_of(self, name: str) -> Optional[Codec]:
        return self._codecs.get(name if name in self._names else self._rest)

    def _is_context(self, place: int, parameter: inspect.Parameter) -> bool:
        if place == 0 and parameter.name == _CONTEXT:
            return True
        hint = self._hints.resolve(parameter.annotation)
        if hint is Any:  # it may be imported under TYPE_CHECKING
            return bool(_CONTEXT_TEXT.fullmatch(text_of_annotation(parameter.annotation)))
        return Context in (get_args(hint) if is_union(hint) else (hint,))

    def _bind(self, args: Tuple[Any, ...], kwargs: Mapping[str, Any], *, is_partial: bool = False) -> Dict[str, Any]:
        if not kwargs and len(args) == len(self._positional) == len(self._names):  # inspect is slow
            return dict(zip(self._positional, args))
        bind = self._signature.bind_partial if is_partial else self._signature.bind
        try:
            return bind(*args, **kwargs).arguments
        except TypeError as failure:
            message = f"{failure}, in a call of {name_and_place(self._function)}"
            hint = keyword_hint(name for name in kwargs if not self.accepts(name))
            raise TypeError(f"{message}; {hint}" if hint else message) from None

    def _mismatch(self, message: str, field: str) -> InvalidArgumentError:
        return InvalidArgumentError(f"{message}, in a call of {name_and_place(self._function)}", field=field)

    def _fields_of(self, arguments: Dict[str, Any]) -> Dict[str, Any]:
        if self._rest:
            arguments.update(arguments.pop(self._rest, ()))
        return arguments

    def _with_values(self, payload: Any, inputs: Mapping[str, Any], item: Tuple[Any, ...], context: Context) -> Any:
        if not self._codecs or not inputs:
            return with_values(payload, inputs, item)
        exact = {**inputs, **_binary_inputs(context, inputs)}
        if self.is_whole or not isinstance(payload, dict):
            return with_values(payload, exact, item)
        return {
            name: with_values(one, exact if self._codec_of(name) else inputs, item) for name, one in payload.items()
        }

    def _checked(self, payload: Any) -> Dict[str, Any]:
        if self.is_whole:
            return {_WHOLE: self._codecs[_WHOLE].from_content(payload) if self._codecs else payload}
        fields = {} if payload is None else payload
        if not isinstance(fields, dict):
            raise self._mismatch(
                f"must be an object with the fields {', '.join(sorted(self._names)) or '(none)'}", field="payload"
            )
        if fields.keys() == self._names:
            return fields
        if not self._required <= fields.keys():
            raise self._mismatch("is missing", field=f"payload.{min(self._required - fields.keys())}")
        if not self._rest and not fields.keys() <= self._names:
            raise self._mismatch(
                "is not a parameter of the task function", field=f"payload.{min(fields.keys() - self._names)}"
            )
        return fields

    def _take_kept_defaults(self, payload: Dict[str, Any], context: Any) -> Dict[str, Any]:
        """Records them as this generation's own, and returns the rest of the payload."""
        rest = dict(payload)
        if not isinstance(kept := rest.pop(KEPT_DEFAULTS), dict):
            raise self._mismatch("must be an object", field=f"payload.{KEPT_DEFAULTS}")
        context._hive_calls().replayer.remember("input", kept)
        return rest

    def _as_first_seen(self, fields: Dict[str, Any], context: Any, others: Iterable[str] = ()) -> Dict[str, Any]:
        """A default that no payload could carry, such as a client, counts as code. So does every default of a
        parameter, unless an old run has recorded it. ``others`` need no default."""
        replayer = context._hive_calls().replayer
        left_out = self._names.difference(fields, others, self._required)
        defaults = {name: self._signature.parameters[name].default for name in left_out}
        codecs = {name: self._codec_of(name) or _default_codec(name, one, context) for name, one in defaults.items()}
        defaults = {name: value for name, value in defaults.items() if survives_json(value, codecs[name])}

        def rebuild(data: Dict[str, Any]) -> Dict[str, Any]:
            arguments = {**defaults, **self._decoded(data)}
            for name in defaults.keys() - self._codecs.keys():
                if data.get(name) is not None and (codec := codecs[name]):
                    arguments[name] = codec.decode(data[name])
            return arguments

        def remember(filled: Mapping[str, Any]) -> Any:
            constants = {f"/{name}" for name in left_out}
            return replayer.remember("input", {path: one for path, one in filled.items() if path not in constants})

        try:
            if not replayer.policy.has_digests:
                return dict(completed(rebuild(fields)))
            return dict(with_first_defaults(fields, rebuild, remember))
        except InvalidArgumentError as failure:
            if has_history(context._assignment):
                failure._reword(next_step=failure.next_step or REPLAY_ADVICE)
            raise

    def _decoded(self, fields: Dict[str, Any]) -> Dict[str, Any]:
        if not self._codecs:
            return fields
        return {name: codec.decode(one) if (codec := self._codec_of(name)) else one for name, one in fields.items()}


ITEM_MARKER = {ITEM: True}
"""An argument that stands for the current item of an array."""


def _default_codec(name: str, default: Any, context: Any) -> Optional[Codec]:
    """The codec for a parameter without an annotation. If an old run has recorded its default, the type of that
    default must stay the same."""
    kind, field = default.__class__, f"payload.{name}"
    codec = codec_of_class(kind, field)
    first = context._hive_calls().replayer.remember("input", {}).get(f"type:{name}", kind.__name__)
    if first != kind.__name__:
        problem = f"got a default of the type {first} earlier in this run, and now has no such type"
        raise InvalidArgumentError(problem, field=field, next_step=f"give it an annotation that accepts a {first}")
    return codec


def _names_item(code: CodeType) -> bool:
    inner = (one for one in code.co_consts if isinstance(one, CodeType))
    return "item" in code.co_names or "item_index" in code.co_names or any(map(_names_item, inner))


def _has_item_template(args: Tuple[Any, ...], kwargs: Mapping[str, Any], options: Mapping[str, Any]) -> bool:
    """Whether the node puts the item into an option or an argument."""
    texts = [value for name, value in options.items() if name != "items"]
    return bool(_ITEM_TEMPLATE.search(repr([texts, args, kwargs] if options.get("has_templates") else texts)))


def _binary_inputs(context: Context, inputs: Mapping[str, Any]) -> Dict[str, bytes]:
    """The results that were bytes, but arrived as text because they are valid UTF-8."""
    return {
        one["step_name"]: inputs[one["step_name"]].encode()
        for one in context._assignment.get("inputs", ())
        if one.get("result", {}).get("content_type") == "application/octet-stream"
        and isinstance(inputs.get(one["step_name"]), str)
    }
