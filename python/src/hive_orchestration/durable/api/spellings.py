"""The ways to pass the same arguments to a function. A digest tells them apart, although they mean the same."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from inspect import Parameter
from typing import Any

from ...authoring.tasks import TaskFunction
from ...values.hints import signature_of
from ..drivers.replayer import Journal


def spellings_of(journal: Journal, function: Any, args: Sequence[Any], kwargs: Mapping[str, Any]) -> Iterator[bytes]:
    """The fingerprints of a call, for each number of arguments that it could pass by position."""
    try:
        is_task = isinstance(function, TaskFunction)
        signature = function.signature._signature if is_task else signature_of(function, follow_wrapped=False)
        bound = signature.bind_partial(*args, **kwargs)
    except (TypeError, ValueError):  # it has no signature, or the arguments do not fit
        return
    positional, keywords = list(bound.args), bound.kwargs
    yield journal.fingerprint(positional, keywords)
    for parameter in reversed(list(signature.parameters.values())[: len(positional)]):
        if parameter.kind is not Parameter.POSITIONAL_OR_KEYWORD:
            return
        keywords[parameter.name] = positional.pop()
        yield journal.fingerprint(positional, keywords)
