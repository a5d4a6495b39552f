"""The state of an entity, which must be the same before and after a restart has sent it through JSON."""

import dataclasses
import functools
import inspect
import json
from collections import deque
from collections.abc import Container, Iterator, Mapping
from contextlib import suppress
from copy import deepcopy
from datetime import date, time, timedelta
from enum import Enum
from numbers import Number
from types import FunctionType, MethodType
from typing import Any
from uuid import UUID

from ...base.interpreter import held_by
from ...errors import InvalidArgumentError
from ...reports.encoding import to_json
from ...values.class_fields import declaration_of, fields_of
from ...values.defaults import completed
from ...values.references import Referable
from ...values.time_zones import check_zones
from ..extension import json_of, slots_of
lazy from ...authoring.signatures import Signature

PARAMETER = "state"

_Path = tuple[Any, ...]

_DATA = (Number, str, bytes, list, tuple, set, frozenset, dict, deque, date, time, timedelta, Enum, UUID)
_ADVICE = "use only JSON types with strings as keys, or annotate the function's parameter state with the exact type"
_MIGRATION = "keep the field as an optional one, move its value and set it to None; remove it after all runs restart"


class EntityState:
    """Holds an entity's state. After each message, it replaces the content by what a restart would give it. So anything
    that JSON cannot carry, such as one list in two places, shows at once, and not only after the first restart.

    Without a ``signature`` there are no restarts, and copies take the place of JSON. ``declared`` has the
    parameter's default, also in a direct call."""

    def __init__(self, value: Any, signature: Signature | None, *, declared: Signature | None) -> None:
        if not isinstance(value, (dict, list)) and fields_of(type(value)) is None:
            raise InvalidArgumentError(
                f"must be a dict, a list, a dataclass or a model, got {type(value).__name__}",
                field=PARAMETER,
                next_step="handlers change it in place, so put a single value into a dict",
            )
        self._signature = signature
        self._codec = None if signature is None else signature._codec_of(PARAMETER)
        self._copy: Any = None
        self.value = deepcopy(value) if declared is not None and _is_shared(value, declared) else value
        self._defaults = _default_keys(declared) if isinstance(value, dict) else {}
        self._add_defaults(self.value)
        self._checked: tuple[bytes, Any] | None = None  # a text, and the state that it has given
        self._added: dict[str, Any] = {}  # the fields that a dict has gained since its initial state was recorded
        self.text = b""
        """The JSON of the state that was last kept."""
        self.check_zones()
        passed = {} if signature is None else _parts_of(value)
        self.keep(self.encode())
        # The program may still refer to the parts that this has replaced, so they are compared with copies.
        copies = _parts_of(self._decode(self.text)) if passed else {}
        self._replaced = {key: part for key, part in passed.items() if _is_same(part, copies.get(key))}
        self._copies = {key: copies[key] for key in self._replaced}

    def take_lost_change(self) -> str:
        """Describes a lost change: one through a reference from before ``serve``, to a part of which the state now has
        a copy. It does so only once, and is empty if there is none."""
        if self._replaced == self._copies:
            return ""
        for key, part in self._replaced.items():
            if not _is_same(part, self._copies[key]):
                self._replaced = self._copies = {}
                place = _step_to(key, self.value)
                return f"a reference to {PARAMETER}{place} from before ctx.serve was changed, but the state has a copy"
        return ""

    def stale_place(self, handler: object) -> str:
        """Names a part of the state that has changed, although the handler has a reference to it from before ``serve``.
        Empty if there is none."""
        held = _held_by(handler) if self._replaced else {}
        kinds: dict[int, Any] = {key: type(one) for key, one in held.items() if one is not self.value}
        ids = {key for key, kind in kinds.items() if _has_parts(kind)}
        return _stale_place(self._replaced, self.value, ids, PARAMETER) if ids else ""

    def encode(self) -> bytes:
        """The JSON of the state as it is now. Raises InvalidArgumentError."""
        if self._codec is None:
            return json_of(self.value, PARAMETER)
        try:
            return to_json(self._codec._to_plain(self.value))
        except InvalidArgumentError:
            raise
        except (TypeError, ValueError, RecursionError) as failure:
            raise InvalidArgumentError(f"cannot be serialized as JSON: {failure}", field=PARAMETER) from None

    def violation(self, text: bytes) -> str:
        """Why the state's type refuses a result of :meth:`encode`; empty if it does not."""
        if self._codec is None:
            return ""
        try:
            self._checked = text, self._decode(text)
        except InvalidArgumentError as failure:
            return f"the state would be invalid: {failure.field.removeprefix('payload.')}: {failure.message}"
        return ""

    def check_zones(self) -> None:
        """Raises InvalidArgumentError if a datetime would lose its named zone."""
        if self._codec is not None:
            check_zones(self.value, PARAMETER, self._codec.received)

    def missing_keys(self) -> list[Any]:
        """The keys of the parameter's default that a handler has deleted."""
        return [key for key in self._defaults if key not in self.value]

    def _add_defaults(self, state: Any) -> None:
        for key, part in self._defaults.items():
            if key not in state:
                state[key] = deepcopy(part)

    def keep(self, text: bytes) -> None:
        """Accepts the current state, whose :meth:`encode` gave ``text``, and rebuilds its content from that. Raises
        InvalidArgumentError if a restart would change the state."""
        if missing := self.missing_keys():
            problem = f"lacks the key {missing[0]!r:.40} of the parameter's default, so a restart would fill it in"
            raise InvalidArgumentError(problem, field=PARAMETER, next_step="set it to None instead of deleting it")
        if self._signature is None:
            self.text, self._copy = text, deepcopy(self.value)
            return
        checked, self._checked = self._checked, None
        rebuilt = checked[1] if checked is not None and checked[0] == text else self._decode(text)
        is_same = type(rebuilt) is type(self.value) and rebuilt == self.value
        if not is_same and (difference := _difference(self.value, rebuilt, PARAMETER)):
            raise InvalidArgumentError(f"would not survive a restart: {difference}", field=PARAMETER, next_step=_ADVICE)
        if self._codec is not None:
            self._check_attributes(rebuilt)
            _check_bounds(self.value, rebuilt, PARAMETER)
        self.text = text
        _refill(self.value, rebuilt)

    def _check_attributes(self, rebuilt: Any) -> None:
        """Raises InvalidArgumentError if a restart would lose a dataclass's attribute that is not a field, which
        equality ignores. One that nobody has changed may be derived from the fields, and so may get a new value."""
        lost = dict(_attributes(self.value, ()))
        if lost:
            lost = _without(lost, rebuilt)
        if lost and self.text:
            lost = _without(lost, self._decode(self.text))
        if lost:
            path = ".".join(f"{part!s:.40}" for part in (PARAMETER, *next(iter(lost))))
            problem = f"would not survive a restart: {path} is not a field, so its value would be lost"
            raise InvalidArgumentError(problem, field=PARAMETER, next_step="declare it as a field of the dataclass")

    def check_is_empty(self) -> None:
        """Raises InvalidArgumentError if the function has replaced the empty state of a restart."""
        if isinstance(self.value, (dict, list)) and len(self.value) > len(self._defaults):
            raise InvalidArgumentError(
                "was empty at the restart, but the function has filled it again",
                field=PARAMETER,
                next_step="make or load a state only if it is None; `state or ...` also replaces an empty one",
            )

    def check_has(self, saved: Any) -> None:
        """Raises InvalidArgumentError unless the state has all of ``saved``. It may add defaults."""
        given = json.loads(self.text)
        if _contains(given, saved, saved):
            return
        if not _contains(given, self._rebuild(json_of(saved))[1], saved):
            raise InvalidArgumentError(
                "is not the function's argument state, so that one would be lost",
                field=PARAMETER,
                next_step="pass all of that argument to ctx.serve, and make or load a state only if it is None",
            )

    def adopt_initial(self, text: bytes) -> None:
        """Replaces the state by the initial one that an earlier attempt has recorded. A dict keeps its newer keys."""
        if text == self.text:
            return
        given, saved = json.loads(self.text), json.loads(text)
        if isinstance(self.value, dict) and isinstance(saved, dict):
            self._added.update((key, part) for key, part in given.items() if key not in saved)
        self.adopt(text)

    def adopt(self, text: bytes) -> None:
        """Replaces the state by a recorded one, with the defaults of newer fields. Raises InvalidArgumentError if that
        does not fit."""
        if self._added:
            saved = json.loads(text)
            text = json_of({**saved, **{key: part for key, part in self._added.items() if key not in saved}})
        rebuilt, _ = self._rebuild(text)
        if type(rebuilt) is not type(self.value):
            problem = f"was recorded as a {type(rebuilt).__name__}, and is now a {type(self.value).__name__}"
            raise InvalidArgumentError(problem, field=PARAMETER, next_step="keep the type of a running entity's state")
        self._add_defaults(rebuilt)
        _refill(self.value, rebuilt)
        self.text = self.encode()

    def _rebuild(self, text: bytes) -> tuple[Any, Any]:
        """A stored state in today's type, and its JSON form. Raises InvalidArgumentError if that drops a field."""
        rebuilt = self._decode(text)
        if self._codec is None:
            return rebuilt, rebuilt
        data = json.loads(to_json(self._codec._to_plain(rebuilt)))
        names = dict.fromkeys(fields_of(type(rebuilt)) or ())  # a caller may use these instead of aliases
        _check_fields({**names, **data} if isinstance(data, dict) else data, json.loads(text))
        return rebuilt, data

    def restore(self) -> None:
        """Undoes all changes since :meth:`keep`."""
        _refill(self.value, deepcopy(self._copy) if self._signature is None else self._decode(self.text))

    def _decode(self, text: bytes) -> Any:
        data = json.loads(text)
        if self._codec is None:
            return data
        return completed(self._codec.decode(data))


def _parts_of(state: Any) -> dict[Any, Any]:
    """The collections and objects at the top level of a state, by key, index or field."""
    parts: Any
    if isinstance(state, (dict, list)):
        parts = state.items() if isinstance(state, dict) else enumerate(state)
    else:
        parts = ((name, getattr(state, name, None)) for name in fields_of(type(state)) or ())
    return {key: part for key, part in parts if _has_parts(part.__class__)}


def _step_to(key: Any, owner: Any) -> str:
    return f"[{key!r:.40}]" if isinstance(owner, (dict, list)) else f".{key}"


def _stale_place(old_parts: Mapping[Any, Any], owner: Any, ids: Container[int], path: str) -> str:
    """The path of the first old part, at any depth, that has one of these ids and differs from the owner's part."""
    parts = _parts_of(owner)
    for key, old in old_parts.items():
        if not (_is_same(old, part := parts.get(key)) and _is_same(part, old)):
            place = path + _step_to(key, owner)
            if found := place if id(old) in ids else _stale_place(_parts_of(old), part, ids, place):
                return found
    return ""


def _held_by(function: object) -> dict[int, Any]:
    """The objects that a function has captured or bound, also through other functions, by their ids."""
    held: dict[int, Any] = {}
    waiting: list[Any] = [function]
    while waiting:
        one = waiting.pop()
        if id(one) in held:
            continue
        held[id(one)] = one
        if type(one) is FunctionType:
            waiting += [*(one.__defaults__ or ()), *(one.__kwdefaults__ or {}).values(), *held_by(one)]
        elif type(one) is MethodType:
            waiting += [one.__func__, one.__self__, *getattr(one.__self__, "__dict__", {}).values()]
        elif type(one) is functools.partial:
            waiting += [one.func, *one.args, *one.keywords.values()]
    return held


@functools.lru_cache(maxsize=128)
def _has_parts(kind: Any) -> bool:
    return issubclass(kind, (dict, list, tuple, set, deque)) or fields_of(kind) is not None


def _is_same(given: Any, rebuilt: Any) -> bool:
    return given == rebuilt or not _difference(given, rebuilt, "")


def _contains(given: Any, wanted: Any, saved: Any) -> bool:
    """Whether ``given`` has all of ``wanted``, except for fields that ``saved`` lacks."""
    if isinstance(wanted, dict) and isinstance(given, dict):
        old = saved if isinstance(saved, dict) else wanted
        return all(key in given and _contains(given[key], wanted[key], old[key]) for key in wanted if key in old)
    if isinstance(wanted, list) and isinstance(given, list):
        olds = saved if isinstance(saved, list) and len(saved) == len(wanted) else wanted
        return len(given) >= len(wanted) and all(map(_contains, given, wanted, olds, strict=False))
    return bool(given == wanted)


def _check_fields(kept: Any, saved: Any, path: str = PARAMETER) -> None:
    """Raises InvalidArgumentError if ``kept`` lacks a field of ``saved`` that is not null."""
    if isinstance(kept, dict) and isinstance(saved, dict):
        for key, part in saved.items():
            if key in kept:
                _check_fields(kept[key], part, f"{path}.{key:.40}")
            elif part is not None:
                problem = f"{path}.{key:.40} is stored, but the state no longer has that field, so it would be lost"
                raise InvalidArgumentError(problem, field=PARAMETER, next_step=_MIGRATION)
    elif isinstance(kept, list) and isinstance(saved, list) and len(kept) == len(saved):
        for index, (one, other) in enumerate(zip(kept, saved, strict=False)):
            _check_fields(one, other, f"{path}[{index}]")


def _attributes(value: Any, path: _Path) -> Iterator[tuple[_Path, Any]]:
    """The attributes of dataclasses that are not fields. It skips caches, and objects such as locks or clients."""
    parts: Any = ()
    if isinstance(value, (dict, list, tuple)):
        parts = value.items() if isinstance(value, dict) else enumerate(value)
    elif dataclasses.is_dataclass(kind := type(value)):
        fields = {field.name: getattr(value, field.name, None) for field in dataclasses.fields(kind)}
        parts = fields.items()
        for name, part in getattr(value, "__dict__", {}).items():
            if name in fields or name.startswith("__"):
                continue
            is_cache = isinstance(getattr(kind, name, None), functools.cached_property)
            if not is_cache and (part is None or isinstance(part, _DATA) or dataclasses.is_dataclass(part)):
                yield (*path, name), part
    for key, part in parts:
        if not isinstance(part, (str, int, float)):
            yield from _attributes(part, (*path, key))


def _without(attributes: dict[_Path, Any], state: Any) -> dict[_Path, Any]:
    """The attributes that ``state`` does not have with the same value."""
    known = dict(_attributes(state, ()))
    return {path: part for path, part in attributes.items() if path not in known or known[path] != part}


def _check_bounds(given: Any, rebuilt: Any, path: str) -> None:
    """Raises InvalidArgumentError if a deque has lost its ``maxlen``, which equality ignores."""
    parts: Any = ()
    if isinstance(given, deque) and given.maxlen is not None and getattr(rebuilt, "maxlen", None) is None:
        problem = f"would not survive a restart: {path} would lose its maxlen"
        raise InvalidArgumentError(problem, field=PARAMETER, next_step="use a list, and trim it in the handlers")
    if isinstance(given, dict) and isinstance(rebuilt, dict):
        parts = ((key, part, rebuilt.get(key)) for key, part in given.items())
    elif isinstance(given, (list, tuple, deque)) and isinstance(rebuilt, (list, tuple, deque)):
        parts = ((index, *pair) for index, pair in enumerate(zip(given, rebuilt, strict=False)))
    elif not isinstance(given, _DATA):
        names = fields_of(type(given)) or ()
        parts = ((name, _bounded_field(given, name), getattr(rebuilt, name, None)) for name in names)
    for key, part, other in parts:
        if part is not None and not isinstance(part, (str, int, float)):
            _check_bounds(part, other, f"{path}.{key!s:.40}")


def _bounded_field(owner: Any, name: str) -> Any:
    """A field's value, or the bounded deque that is its default: a caller's state has lost that bound on its way."""
    value, kind = getattr(owner, name, None), type(owner)
    if not isinstance(value, deque) or value.maxlen is not None:
        return value
    field = declaration_of(kind, name)
    default = getattr(field, "default", None)
    with suppress(TypeError):  # it has no factory, or one that needs the other fields
        default = getattr(field, "default_factory", None)()  # type: ignore[misc]
    return default if isinstance(default, deque) and default.maxlen is not None else value


def _default_keys(signature: Signature | None) -> dict[Any, Any]:
    """The parameter's default, if that is a dict. Its keys are filled in like the fields of a dataclass."""
    parameter = None if signature is None else signature._signature.parameters.get(PARAMETER)
    return parameter.default if parameter is not None and isinstance(parameter.default, dict) else {}


def _is_shared(value: Any, signature: Signature) -> bool:
    """Whether the value is the parameter's default or a global, which all entities of this process would share."""
    parameter = signature._signature.parameters.get(PARAMETER)
    module = getattr(inspect.unwrap(signature._function), "__globals__", {})
    return (parameter is not None and parameter.default is value) or id(value) in map(id, list(module.values()))


def _refill(target: Any, source: Any) -> None:
    """Gives ``target`` the content of ``source``, which has the same class."""
    if isinstance(target, dict):
        target.clear()
        for key, part in source.items():  # a Counter's update would add
            target[key] = part
    elif isinstance(target, list):
        target[:] = source
    if hasattr(target, "__dict__"):
        vars(target).clear()
        vars(target).update(vars(source))
    for slot in slots_of(type(target)).values():
        with suppress(AttributeError):  # it is not set, or read-only
            slot.__set__(target, slot.__get__(source))


def _difference(given: Any, rebuilt: Any, path: str) -> str:
    """Describes the first part that differs. Names types and no values, because those may be secret."""
    kind = type(given)
    if kind is not type(rebuilt):
        is_equal = path != PARAMETER and given == rebuilt
        return "" if is_equal else f"{path} has the type {kind.__name__}, and would become {type(rebuilt).__name__}"
    if isinstance(given, Referable):  # a file, which is stored now
        return ""
    if (fields := fields_of(kind)) is not None:
        parts = [(getattr(given, name, None), getattr(rebuilt, name, None), f"{path}.{name}") for name in fields]
    elif isinstance(given, Mapping):
        if changed := [key for key in given if key not in rebuilt]:
            return f"{path} has a key of the type {type(changed[0]).__name__}, which would become another key"
        parts = [(part, rebuilt[key], f"{path}[{key!r:.40}]") for key, part in given.items()]
    elif isinstance(given, (list, tuple)) and len(given) == len(rebuilt):
        parts = [(*pair, f"{path}[{index}]") for index, pair in enumerate(zip(given, rebuilt, strict=False))]
    else:
        return "" if given == rebuilt else f"{path} would get another value"
    return next(filter(None, (_difference(*part) for part in parts)), "")
