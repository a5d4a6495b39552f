"""How the parameters of a function and the payload of its tasks correspond.

The payload is an object with one field a parameter, so that programs in other languages, and people who look at the
task, can read and write it: ``def resize(path: str, width: int = 800)`` has payloads like ``{"path": "a.png"}``.
There are two special names: ``ctx``, as first parameter, is the task's :class:`Context` and no part of the payload; a
lone ``payload`` is the whole of it, whatever it is.
"""

from __future__ import annotations

import inspect
from typing import Any, Callable, Dict, FrozenSet, Mapping, Tuple

from .errors import InvalidArgumentError

RESULT_OF = "hive_result_of"
"""In the payload of a step, ``{"hive_result_of": "fetch"}`` stands for the result of the step ``fetch``, which it
needs."""

_CONTEXT = "ctx"
_WHOLE = "payload"
_BY_NAME = (inspect.Parameter.POSITIONAL_OR_KEYWORD, inspect.Parameter.KEYWORD_ONLY)


class Signature:
    """That of one task function. Raises InvalidArgumentError for a function that cannot be called by names."""

    def __init__(self, function: Callable[..., Any]) -> None:
        signature = inspect.signature(function)
        names = list(signature.parameters)
        self.has_context = names[:1] == [_CONTEXT]
        if self.has_context:
            names = names[1:]
            signature = signature.replace(parameters=[signature.parameters[name] for name in names])
        self._signature = signature
        self._is_whole = names == [_WHOLE]
        kinds = {name: signature.parameters[name].kind for name in names}
        self._takes_any = inspect.Parameter.VAR_KEYWORD in kinds.values()
        self._names: FrozenSet[str] = frozenset(name for name in names if kinds[name] in _BY_NAME)
        self._required: FrozenSet[str] = frozenset(
            name for name in self._names if signature.parameters[name].default is inspect.Parameter.empty
        )
        for name, kind in kinds.items():
            if kind not in (*_BY_NAME, inspect.Parameter.VAR_KEYWORD):
                raise InvalidArgumentError(
                    "cannot be passed as a keyword argument",
                    field=name,
                    next_step="a task function cannot have positional-only parameters or *args",
                )

    def payload_of(self, args: Tuple[Any, ...], kwargs: Mapping[str, Any]) -> Any:
        """The payload of a call. Raises TypeError as the call itself would."""
        arguments = self._signature.bind(*args, **kwargs).arguments
        if self._is_whole:
            return arguments.get(_WHOLE)
        fields: Dict[str, Any] = {}
        for name, value in arguments.items():
            if name in self._names:
                fields[name] = value
            else:
                fields.update(value)
        return fields

    def arguments_of(self, payload: Any, inputs: Mapping[str, Any]) -> Dict[str, Any]:
        """The arguments that ``payload`` means; ``inputs`` are the results of earlier steps, by their names.

        Raises InvalidArgumentError with the field that is wrong.
        """
        if inputs:
            payload = _with_results(payload, inputs)
        if self._is_whole:
            return {_WHOLE: payload}
        fields = {} if payload is None else payload
        if not isinstance(fields, dict):
            raise InvalidArgumentError(
                f"must be an object with the fields {', '.join(sorted(self._names)) or '(none)'}", field="payload"
            )
        if not self._required <= fields.keys():
            raise InvalidArgumentError("is missing", field=f"payload.{min(self._required - fields.keys())}")
        if not self._takes_any and not fields.keys() <= self._names:
            raise InvalidArgumentError(
                "is not a parameter of the task function", field=f"payload.{min(fields.keys() - self._names)}"
            )
        return fields


def _with_results(value: Any, inputs: Mapping[str, Any]) -> Any:
    if isinstance(value, dict):
        if value.keys() == {RESULT_OF}:
            return inputs.get(value[RESULT_OF])
        return {name: _with_results(one, inputs) for name, one in value.items()}
    if isinstance(value, list):
        return [_with_results(one, inputs) for one in value]
    return value
