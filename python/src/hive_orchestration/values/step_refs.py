"""Placeholders for values that a step gets only when it runs, and their form in a payload.

A marker is an object with one of these keys, and optionally a ``path`` of indices and keys into the value:

- ``{"hive_result_of": "fetch"}``: the result of the step ``fetch``.
- ``{"hive_values_of": "render"}``: the results of the items of the array ``render``, as a list.
- ``{"hive_item": true}``: the current item of an array.
"""

import base64
import json
import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NoReturn, get_args, get_origin

from ..errors import InvalidArgumentError

RESULT_OF = "hive_result_of"
VALUES_OF = "hive_values_of"
ITEM = "hive_item"

_KINDS = (RESULT_OF, VALUES_OF, ITEM)
_PROCESS_RESULT = "application/vnd.hive.process-result+json"
_OMITTED_RESULT = "application/vnd.hive.omitted+json"
_BEYOND_EXPRESSIONS = re.compile(r"[\[{]|-?\d+\Z")
"""Outputs that can be JSON although an item's ``json`` is null, for integers beyond 64 bits or deep nesting."""

Key = int | str


def _no_result_yet(step: Any) -> str:
    return (
        f"the step {step.name!r} has no result until the plan runs: pass it, or a part such as step[0], to another"
        " call; for its name, write step.name"
    )


def _refuse(step: Any, *_arguments: Any, **_options: Any) -> NoReturn:
    raise TypeError(_no_result_yet(step))


class StepRef(str):
    """A step of a plan: for ``needs``, or as an argument in place of its result. ``step[0]`` is a part of the result.

    It equals its name. Formatting it, iterating and other text operations raise TypeError.
    """

    __slots__ = ()

    @property
    def name(self) -> str:
        """The step's name in its plan."""
        return str.__str__(self)

    def __getitem__(self, key: Key) -> StepResult:  # type: ignore[override]
        return StepResult(self, ())[key]

    def __bool__(self) -> bool:
        return True


class ArrayRef(StepRef):
    """A step with items. Its result is the list of their results."""

    __slots__ = ()


class StepResult:
    """A part of a step's result, such as ``step["files"][0]``."""

    __slots__ = ("path", "step")

    def __init__(self, step: StepRef, path: tuple[Key, ...]) -> None:
        self.step = step
        """The step that produces the result. A call that takes this part waits for that step."""
        self.path = path
        """The keys and indexes that lead into the result, such as ``("files", 0)``."""

    @property
    def name(self) -> str:
        """The name of the step."""
        return self.step.name

    def __getitem__(self, key: Key) -> StepResult:
        if type(key) not in (int, str):
            raise TypeError(f"the result of the step {self.name!r} takes an integer or a string as index, not {key!r}")
        return StepResult(self.step, (*self.path, key))

    def __repr__(self) -> str:
        return self.name + _path_text(self.path)

    __bool__ = __iter__ = __format__ = __str__ = _refuse


_TEXT_OPERATORS = ("format", "len", "contains", "add", "radd", "mod", "rmod", "mul", "rmul")
for _name in (*_TEXT_OPERATORS, "iter", "reversed", "int", "float"):
    setattr(StepRef, f"__{_name}__", _refuse)
for _name in vars(str):
    if not (_name.startswith("_") or _name == "encode"):  # URLs and JSON need `encode` where a step is used as a name
        setattr(StepRef, _name, _refuse)


def marker_of(reference: StepRef | StepResult) -> dict[str, Any]:
    """The form of a reference in a payload."""
    step, path = _split(reference)
    marker: dict[str, Any] = {VALUES_OF if isinstance(step, ArrayRef) else RESULT_OF: step.name}
    return {**marker, "path": list(path)} if path else marker


def source_names(items_of: Any) -> list[str]:
    """The names in the option ``items_of``. Raises InvalidArgumentError."""
    steps = () if items_of is None else items_of if isinstance(items_of, (list, tuple)) else [items_of]
    if not all(isinstance(step, str) for step in steps):
        raise InvalidArgumentError(f"must be a whole array step, or a list of them, got {items_of!r}", field="items_of")
    return [str.__str__(step) for step in steps]


def select_earlier_items(payload: Any, items_of: Sequence[str]) -> None:
    """Changes the markers of these arrays in place. An item gets its earlier item's result, like that of a step."""
    for kind, marker in _markers(payload):
        if kind == VALUES_OF and marker[kind] in items_of:
            marker[RESULT_OF] = marker.pop(kind)


def expression_of(reference: StepRef | StepResult, items_of: Sequence[str] = ()) -> str:
    """A reference as a template, which the node evaluates. An array in ``items_of`` stands for the earlier item."""
    step, path = _split(reference)
    value = f"steps[{json.dumps(step.name, ensure_ascii=False)}]"
    if step.name in items_of:
        value += ".item.json"
    else:
        value += ".results.map(r, r == null ? null : r.json)" if isinstance(step, ArrayRef) else ".json"
    for key in path:
        value += f"[size({value}) - {-key}]" if isinstance(key, int) and key < 0 else _path_text([key])
    return f"${{{{ {value} }}}}"


def without_templates(value: Any) -> Any:
    """A JSON value with ``${{`` escaped, so that the node leaves its strings as they are."""
    if isinstance(value, (StepRef, StepResult)):
        return value
    if isinstance(value, str):
        return value.replace("${{", "$${{")
    if isinstance(value, Mapping):
        return {name: without_templates(one) for name, one in value.items()}
    if isinstance(value, (list, tuple)):
        return [without_templates(one) for one in value]
    return value


def with_markers(value: Any) -> Any:
    """A payload with markers in place of the steps in it."""
    if isinstance(value, (StepRef, StepResult)):
        return marker_of(value)
    if isinstance(value, dict):
        return {name: with_markers(one) for name, one in value.items()}
    if isinstance(value, (list, tuple)):
        return [with_markers(one) for one in value]
    return value


def check_plain_payload(payload: Any) -> None:
    """For a payload that is sent as it is. Raises InvalidArgumentError for a step in it, or a part of a result."""
    pending, seen = [payload], set()
    while pending:
        value = pending.pop()
        if isinstance(value, (StepRef, StepResult)):
            raise InvalidArgumentError(
                f"plan.step cannot pass {value!r}",
                field="payload",
                next_step="to pass the result, add the step with plan.call; for the name, write step.name",
            )
        if isinstance(value, (dict, list, tuple)) and id(value) not in seen:
            seen.add(id(value))
            if not isinstance(value, dict):
                pending += value
            elif not _kind_of(value):  # A marker that was written by hand needs the name.
                pending += value.values()


def steps_in(payload: Any) -> Iterator[str]:
    """The names of the steps whose results a payload uses."""
    return (marker[kind] for kind, marker in _markers(payload) if kind != ITEM)


def arrays_in(payload: Any) -> Iterator[str]:
    """The names of the arrays whose values a payload uses."""
    return (marker[kind] for kind, marker in _markers(payload) if kind == VALUES_OF)


def steps_for_bytes(payload: Any, hint: Any) -> Iterator[str]:
    """The names of the steps whose whole results stand where the annotation asks for bytes."""
    if isinstance(payload, dict) and _kind_of(payload):
        if hint in (bytes, bytearray) and payload.keys() == {RESULT_OF}:
            yield payload[RESULT_OF]
    elif isinstance(payload, (dict, list)) and (members := [one for one in get_args(hint) if one is not ...]):
        is_dict = isinstance(payload, dict)
        if get_origin(hint) in ((dict, Mapping) if is_dict else (list, tuple, Sequence)):
            for place, part in enumerate(payload.values() if isinstance(payload, dict) else payload):
                yield from steps_for_bytes(part, members[-1 if is_dict else min(place, len(members) - 1)])


def has_markers(payload: Any) -> bool:
    """Whether a payload has values that are known only later: markers, or templates."""
    return any(_markers(payload)) or "${{" in repr(payload)


def with_values(payload: Any, inputs: Mapping[str, Any], item: tuple[Any, ...] = ()) -> Any:
    """A payload with values in place of its markers. ``item`` holds the current item, if the task is one."""
    if isinstance(payload, list):
        return [with_values(one, inputs, item) for one in payload]
    if not isinstance(payload, dict):
        return payload
    kind = _kind_of(payload)
    if kind == ITEM:
        return item[0] if item else payload
    if not kind:
        return {name: with_values(one, inputs, item) for name, one in payload.items()}
    value = inputs.get(payload[kind])
    path = payload.get("path", ())
    if kind == VALUES_OF and value is not None:
        _check_outputs(payload[kind], value, path)
        value = [_value_of_item(record) for record in value]
    if path and path[0] in ("stdout", "stderr") and isinstance(value, dict):
        value = _with_decoded_output(payload[kind], value, path[0])
    try:
        for key in path:
            # JSON has turned the integer keys of a dictionary into text.
            value = value[str(key) if isinstance(value, dict) and key not in value else key]  # type: ignore[index]
    except LookupError, TypeError:
        message = f"the result of the step {payload[kind]!r} has no {_path_text(path)}"
        raise InvalidArgumentError(message, field="payload") from None
    return value


def incomplete_values(payload: Any, inputs: Sequence[Mapping[str, Any]], results: Mapping[str, Any]) -> Iterator[str]:
    """A message for each truncated stdout that a payload takes without a value that says so, and for each omitted
    result of a sub-plan. ``inputs`` are those of the assignment, and ``results`` their values by name."""
    for one in inputs:
        content_type = one.get("result", {}).get("content_type")
        if content_type == _OMITTED_RESULT and one["step_name"] in steps_in(payload):
            yield (
                f"the result of the step {one['step_name']!r} is missing: the sub-plan's outputs are too large or not"
                " text; give the sub-plan a `result`"
            )
        if content_type != _PROCESS_RESULT:
            continue
        step = one["step_name"]
        if not isinstance(result := results.get(step), dict) or result.get("stdout_truncated") is not True:
            continue
        taken = [marker.get("path", [])[:1] for kind, marker in _markers(payload) if marker[kind] == step]
        is_told = any(part in taken for part in ([], ["stdout_truncated"], ["truncated"]))
        if not is_told and (["stdout"] in taken or ["stdout_base64"] in taken):
            yield (
                f"the output of the step {step!r} was truncated because it is longer than output_bytes_max; raise that"
                " limit, or pass the data as a file"
            )


def _with_decoded_output(step: str, result: dict[str, Any], name: str) -> dict[str, Any]:
    """A worker stores a process's output as base64 if it is not UTF-8, but also if JSON's escapes would inflate it."""
    encoded = result.get(f"{name}_base64")
    if name in result or not isinstance(encoded, str):
        return result
    try:
        return {name: base64.urlsafe_b64decode(encoded + "==").decode()}  # Reads both alphabets; padding is optional.
    except ValueError:
        message = f'the {name} of the step {step!r} is not UTF-8; pass the data as a file, or select ["{name}_base64"]'
        raise InvalidArgumentError(message, field="payload") from None


def _check_outputs(step: str, records: Any, path: Any) -> None:
    """Raises InvalidArgumentError if ``path`` selects an item that has completed, but whose output cannot be read."""
    for index, record in enumerate(records):
        if record is None or record.get("state") != "completed" or record.get("output") is not None:
            continue
        why = record.get("output_error")
        if not why and record.get("exit_code") is not None:  # Below rules level 21, the record gives no reason.
            why = f"the output of item {index} was truncated or stored as base64; pass the data as a file"
        if why and (not path or path[0] in (index, index - len(records))):
            raise InvalidArgumentError(f"the step {step!r} cannot pass its results: {why}", field="payload")


def _value_of_item(record: Any) -> Any:
    if record is None or record.get("state") != "completed":
        return None
    output, value = record.get("output"), record.get("json")
    if value is None and not (record.get("exit_code") is None and _BEYOND_EXPRESSIONS.match(output or "")):
        return None if output in (None, "", "null") else output
    try:
        return json.loads(output)  # Unlike `json`, the text keeps the order of keys.
    except TypeError, ValueError:
        return output if value is None else value


def _kind_of(value: dict[Any, Any]) -> str:
    """The key that makes an object a marker; empty for users' own objects."""
    if len(value) != 1 + isinstance(value.get("path"), list):
        return ""
    return next((kind for kind in _KINDS if kind in value), "")


def _markers(value: Any) -> Iterator[tuple[str, dict[str, Any]]]:
    if isinstance(value, dict) and _kind_of(value):
        yield _kind_of(value), value
    elif isinstance(value, (dict, list, tuple)):
        for one in value.values() if isinstance(value, dict) else value:
            yield from _markers(one)


def _split(reference: StepRef | StepResult) -> tuple[StepRef, tuple[Key, ...]]:
    return (reference, ()) if isinstance(reference, StepRef) else (reference.step, reference.path)


def _path_text(path: Any) -> str:
    return "".join(f"[{json.dumps(key, ensure_ascii=False)}]" for key in path)
