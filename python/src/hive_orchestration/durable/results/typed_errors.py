"""``raises=``: records a step's exception, and rebuilds it for the function without imports or constructors."""

import io
import json
import sys
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from copy import deepcopy
from enum import Enum
from typing import Any, NoReturn

from ...base.interpreter import is_built_in
from ...context import TaskError
from ...errors import InvalidArgumentError
from ...messages.entries import Entry
from ...reports.failures import printable, sendable, text_of, type_name
from ..outcomes import StepFailed
from .values import MARKS, Outcome, slots_of, standing_for

Classes = tuple[type[Exception], ...]

_BYTES_MAX = 16 * 1024

_encode = json.JSONEncoder(separators=(",", ":"), ensure_ascii=False, allow_nan=False).encode


class _Omitted:
    """Replaces a field that was not recorded, and hides its default. Any use but ``repr`` raises AttributeError."""

    def __init__(self, name: str, why: str = "it is not JSON") -> None:
        self._name = name
        self._why = why

    def __repr__(self) -> str:
        return "<not recorded>"

    def _refuse(self, *_: object) -> NoReturn:
        name, why = vars(self).get("_name"), vars(self).get("_why")  # a copy has none at first
        raise AttributeError(f"the exception's field {name} was not recorded, because {why}")

    __getattr__ = __bool__ = __eq__ = __hash__ = __str__ = _refuse


def classes_of(raises: Any) -> Classes:
    """The classes of the option ``raises``, which is one class or several. Raises InvalidArgumentError."""
    classes = tuple(raises) if isinstance(raises, (list, tuple, set, frozenset)) else (raises,)
    if not all(isinstance(kind, type) and issubclass(kind, Exception) for kind in classes):
        raise InvalidArgumentError(f"must be a list of subclasses of Exception, got {raises!r:.200}", field="raises")
    return classes


def error_fields(failure: BaseException, classes: Classes, more: Mapping[str, Any]) -> tuple[dict[str, Any], str]:
    """The fields to add to the record of a failed try, and a remark for the log if something is left out.

    A plain TaskError only says how to retry. If its cause is listed, the function gets that cause."""
    cause = failure.__cause__ if type(failure) is TaskError and TaskError not in classes else None
    if cause is not None and isinstance(cause, classes):
        failure = cause
    if not isinstance(failure, classes):
        return {}, ""
    with suppress(Exception):  # an exception class can override anything
        fields, remark = _recorded(failure, more)
        copy = _rebuilt(fields["error_fields"], classes) if fields else None
        if not fields or (copy is not None and (text_of(copy) or not text_of(failure))):
            return fields, remark
    return {}, f"{type_name(type(failure))} cannot be rebuilt from JSON, so the function would get StepFailed instead"


def _recorded(failure: BaseException, more: Mapping[str, Any]) -> tuple[dict[str, Any], str]:
    name, *bases = _lineage(type(failure))
    fields = dict(_fields_of(failure))
    if isinstance(failure, UnicodeDecodeError):  # its text needs these bytes
        fields["object"] = failure.object.decode("latin-1")
    kept = {key: value for key, value in fields.items() if _is_json([key, value])}
    args = [value if _is_json(value) else sendable(text_of(value)) for value in failure.args]
    recorded = {"class": name, "bases": bases, "args": args, "fields": kept, **more}
    if names := [key for key in fields if key not in kept and _is_json(key)]:
        recorded["omitted"] = names
    if enums := list(_enums_in({"args": args, "fields": kept}, [])):
        recorded["enums"] = enums
    text = _encode(recorded)
    if len(text.encode()) > _BYTES_MAX:
        return {}, f"the arguments and fields of {name} exceed 16 KiB, so the function would get StepFailed instead"
    omitted = ", ".join(key for key in fields if key not in kept)
    remark = f"these fields of {name} are not JSON, so the function would not get them: {omitted:.500}"
    return {"error_fields": json.loads(text)}, remark if omitted else ""


def _enums_in(value: Any, path: list[Any]) -> Iterator[dict[str, Any]]:
    """The place and class of each member of an enum, which JSON holds as a plain string or number."""
    if isinstance(value, Enum):
        yield {"path": path, "class": type_name(type(value))}
    elif isinstance(value, dict):
        for key, part in value.items():
            (written,) = json.loads(_encode({key: None}))
            yield from _enums_in(part, [*path, written])
    elif isinstance(value, (list, tuple)):
        for index, part in enumerate(value):
            yield from _enums_in(part, [*path, index])


def _with_enums(recorded: Mapping[str, Any]) -> Mapping[str, Any]:
    """A copy of a recorded exception with its enum members restored. One that is not loaded counts as not recorded."""
    copy = deepcopy(recorded)
    for member in recorded.get("enums", ()):
        *parents, last = member["path"]
        holder: Any = copy
        for key in parents:
            holder = holder[key]
        try:
            holder[last] = next(kind for kind in _subclasses(Enum) if type_name(kind) == member["class"])(holder[last])
        except StopIteration, ValueError:
            holder[last] = _Omitted(str(member["path"][1]), "its enum is not imported, or lacks that value")
    return copy


def typed_outcome(classes: Classes, outcome: Outcome, entry: Entry) -> Any:
    """A step's value. Raises the recorded exception if its class is listed, and otherwise StepFailed."""
    try:
        return outcome(entry)
    except StepFailed as untyped:
        failure: Exception = untyped
    with suppress(Exception):  # some classes cannot exist without their constructor
        if (recorded := entry.fields.get("error_fields")) and (typed := _rebuilt(recorded, classes)) is not None:
            BaseException.__dict__["__cause__"].__set__(typed, failure.__cause__)  # also if the class is frozen
            failure = standing_for(entry, typed)
    raise failure


def _rebuilt(recorded: Mapping[str, Any], classes: Classes) -> Exception | None:
    """Rebuilds a recorded exception without its constructor. Returns None or raises if that gives no sound object."""
    kind = _class_of([recorded["class"], *recorded.get("bases", ())], classes)
    if kind is None or issubclass(kind, StopIteration):  # a future cannot carry that
        return None
    recorded = _with_enums(recorded)
    built_in: Any = next(filter(is_built_in, _layouts(kind)))
    failure: Exception = built_in.__new__(kind)
    BaseException.__dict__["args"].__set__(failure, tuple(recorded.get("args", ())))
    slots = slots_of(kind)
    hidden = {name: _Omitted(name) for name in recorded.get("omitted", ()) if _has_default(kind, name)}
    for name, value in {**hidden, **recorded.get("fields", {})}.items():
        if name in slots:
            slots[name].__set__(failure, value)
        else:
            vars(failure)[name] = value
    _complete(failure)
    return failure if _is_sound(failure) else None


def _has_default(kind: type, name: str) -> bool:
    """Whether the field has a value even if it is not set. That of a built-in class reads as None."""
    if (slot := slots_of(kind).get(name)) is not None:
        return is_built_in(slot.__objclass__)
    return hasattr(kind, name) and not hasattr(getattr(kind, name), "__get__")


def _complete(failure: Any) -> None:
    """Adds what two common classes of the standard library need beyond JSON."""
    if isinstance(failure, UnicodeDecodeError):
        data = vars(UnicodeDecodeError)["object"].__get__(failure).encode("latin-1")
        UnicodeDecodeError.__init__(failure, failure.encoding, data, failure.start, failure.end, failure.reason)
    elif (response := sys.modules.get("urllib.response")) and isinstance(failure, response.addbase):
        # An HTTPError passes unknown attributes on to its body. A closed one cannot be mistaken for an empty one.
        response.addbase.__init__(failure, io.BytesIO())
        failure.close()


def _is_sound(failure: Exception) -> bool:
    """Whether the exception survives what handlers, loggers and tracebacks do with it."""
    try:
        str(failure), repr(failure), getattr(failure, "_no_such_attribute", None)
    except Exception:
        return False
    return printable(failure) is failure


def _class_of(lineage: Sequence[str], classes: Classes) -> type[Exception] | None:
    """The recorded class, or its nearest base: a module that only the step imports is not loaded on replay. Classes
    that share a name are told apart by their bases."""
    loaded = [*classes, *(kind for listed in classes for kind in _subclasses(listed))]
    for place, name in enumerate(lineage):
        if named := [kind for kind in loaded if type_name(kind) == name]:
            wanted = list(lineage[place:])
            return next((kind for kind in named if _lineage(kind) == wanted), None) or min(named, key=_depth)
    return None


def _subclasses[Class: type](kind: Class) -> Iterator[Class]:
    """All subclasses, the newest first, because a reloaded module leaves its old classes behind."""
    subclasses: list[Any] = type.__subclasses__(kind)
    for subclass in reversed(subclasses):
        yield subclass
        yield from _subclasses(subclass)


def _layouts(kind: Any) -> Iterator[type]:
    while kind is not None:
        yield kind
        kind = kind.__base__


def _lineage(kind: type) -> list[str]:
    return [type_name(base) for base in kind.__mro__ if issubclass(base, Exception)]


def _depth(kind: type) -> int:
    return len(kind.__mro__)


def _fields_of(failure: BaseException) -> Iterator[tuple[str, Any]]:
    for name, slot in slots_of(type(failure)).items():
        with suppress(AttributeError):
            value = slot.__get__(failure)
            # A built-in field that is not set, such as an OSError's filename, reads as None.
            if not name.startswith("__") and (value is not None or not is_built_in(slot.__objclass__)):
                yield name, value
    yield from ((name, value) for name, value in vars(failure).items() if name not in MARKS)


def _is_json(value: Any) -> bool:
    try:
        _encode(value).encode()
    except TypeError, ValueError, RecursionError:
        return False
    return True
