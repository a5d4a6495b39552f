"""Resources: what tasks ask for, what workers offer, and the share that an attempt gets."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from ..errors import InvalidArgumentError


@dataclass(frozen=True)
class Share:
    """The part of one pool that an attempt may use."""

    amount: float
    """Memory counts bytes."""
    items: tuple[str, ...] = ()
    """Of an indexed pool, such as core numbers or GPU ids. If the amount has a fraction, the last one is shared."""


def shares_of(assignment: Mapping[str, Any]) -> dict[str, Share]:
    """The shares in an assignment, by the name of their pool."""
    return {
        share["name"]: Share(_number(share["amount"]), tuple(share.get("items", ())))
        for share in assignment.get("grant", {}).get("shares", ())
    }


def names_gpus(spec: Mapping[str, Any]) -> bool:
    """Whether a TaskSpec or one of its variants asks for a number of GPUs, which may be 0."""
    return any("gpus" in one.get("resources", ()) for one in (spec, *spec.get("resource_variants", ())))


def request_fields(resources: Mapping[str, Any]) -> dict[str, Any]:
    """The fields of a TaskSpec for amounts by name, with alternatives under ``variants``."""
    common = {name: amount for name, amount in _mapping(resources).items() if name != "variants"}
    fields: dict[str, Any] = {"resources": amount_texts(common)}
    if "variants" in resources:
        if not isinstance(resources["variants"], (list, tuple)):
            raise InvalidArgumentError("must be a list of dicts", field="resources.variants")
        fields["resource_variants"] = [{"resources": amount_texts(one)} for one in resources["variants"]]
    return fields


def amount_texts(amounts: Mapping[str, Any]) -> dict[str, str]:
    """Amounts and lists of items as the API takes them. The node checks the texts."""
    return {name: _text(value, f"resources.{name}") for name, value in _mapping(amounts).items()}


def _mapping(given: Any) -> Mapping[str, Any]:
    if not isinstance(given, Mapping):
        raise InvalidArgumentError(f"must be a dict such as {{'cpus': 2}}, got {given!r}", field="resources")
    return given


def _text(value: Any, field: str) -> str:
    if isinstance(value, (list, tuple, range)):
        return f"[{','.join(map(str, value))}]"
    if isinstance(value, bool) or not isinstance(value, (int, float, str)):
        raise InvalidArgumentError(f"must be a number or a text such as '4GiB', got {value!r}", field=field)
    if not isinstance(value, float):
        return str(value)
    if value and not round(value, 4):
        raise InvalidArgumentError(f"must be at least 0.0001, got {value!r}", field=field)
    return f"{value:.4f}".rstrip("0").rstrip(".")


def _number(text: str) -> float:
    return float(text) if "." in text else int(text)
