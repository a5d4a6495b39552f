"""Generates classes with aliases, unions, converters and private fields, and values of them.

The generator states the JSON of each value, and the fields that cannot survive it, without using the package.
"""

import dataclasses
import itertools
import random
from datetime import date
from decimal import Decimal
from typing import Any, Callable, NamedTuple, Optional, Union

import msgspec
import pydantic
from pydantic import AliasChoices, AliasPath, Field

SECRET = "s3cret"

MODEL, PYDANTIC_DATACLASS, DATACLASS, STRUCT = "model", "pydantic dataclass", "dataclass", "struct"


class Sample(NamedTuple):
    value: Any
    json: Any
    converted: frozenset = frozenset()
    """The fields, as ``Class.field``, that a validator or ``__post_init__`` changes again."""
    private: frozenset = frozenset()
    """The fields that are not sent."""


class Type(NamedTuple):
    hint: Any
    sample: Callable[[], Sample]


class Scope(NamedTuple):
    depth: int = 0
    is_in_model: bool = False
    """pydantic writes everything inside a model, and msgspec everything else."""
    is_in_pydantic: bool = False
    """pydantic cannot validate a struct."""
    is_in_struct: bool = False
    """A struct cannot hold a union of classes."""


class Member(NamedTuple):
    name: str
    type: Type
    default: Any
    key: str
    """Its name in the JSON; empty if it is not sent."""
    is_converted: bool = False


def joined(value, json, parts):
    converted = frozenset().union(*(part.converted for part in parts))
    return Sample(value, json, converted, frozenset().union(*(part.private for part in parts)))


class Generator:
    def __init__(self, seed):
        self.random = random.Random(seed)
        self._numbers = itertools.count()

    def root(self):
        family = self.random.choice([MODEL, PYDANTIC_DATACLASS, DATACLASS])
        return self.random.choice([self._class, self._class, self._union])(Scope(), family)

    def _number(self):
        def sample():
            number = self.random.randint(1, 99)
            return Sample(number, number)

        return Type(int, sample)

    def _leaf(self):
        samples = [
            (bool, Sample(True, True)),
            (float, Sample(1.5, 1.5)),
            (str, Sample("é" + SECRET, "é" + SECRET)),
            (date, Sample(date(2030, 1, 2), "2030-01-02")),
            (Decimal, Sample(Decimal("1.50"), "1.50")),
            (tuple[int, str], Sample((1, "a"), [1, "a"])),
            (frozenset[int], Sample(frozenset([4]), [4])),
        ]
        hint, sample = self.random.choice(samples)
        return Type(hint, lambda: sample)

    def _type(self, scope):
        if scope.depth > 2 or self.random.random() < 0.55:
            return self._leaf()
        families = [MODEL, PYDANTIC_DATACLASS, DATACLASS, *([] if scope.is_in_pydantic else [STRUCT])]
        is_union = not scope.is_in_struct and self.random.random() < 0.4
        inner = (self._union if is_union else self._class)(scope, self.random.choice(families))
        return self.random.choice([lambda: inner, lambda: self._list(inner), lambda: self._dict(inner)])()

    def _list(self, inner):
        def sample():
            parts = [inner.sample() for _ in range(self.random.randint(0, 2))]
            return joined([part.value for part in parts], [part.json for part in parts], parts)

        return Type(list[inner.hint], sample)

    def _dict(self, inner):
        def sample():
            part = inner.sample()
            return joined({SECRET: part.value}, {SECRET: part.json}, [part])

        return Type(dict[str, inner.hint], sample)

    def _union(self, scope, family):
        """All fields have defaults, so each member accepts the JSON of the others."""
        members = [self._class(scope, family) for _ in range(self.random.randint(2, 3))]
        return Type(Union[tuple(one.hint for one in members)], lambda: self.random.choice(members).sample())

    def _member(self, scope, family):
        name, roll = f"field_{next(self._numbers)}", self.random.random()
        if roll < 0.1:
            return Member(name, self._number(), 0, name, is_converted=True)
        if roll < 0.2 and family in (MODEL, PYDANTIC_DATACLASS) and scope.is_in_model:
            secret = Type(str, lambda: Sample(SECRET, None))
            if family == MODEL and roll < 0.15:
                return Member(f"_{name}", secret, pydantic.PrivateAttr(""), "")
            return Member(name, secret, Field("", exclude=True), "")
        inner = self._type(scope)
        kind, alias = Type(Optional[inner.hint], inner.sample), name.replace("_", "").upper()
        if family == STRUCT:
            return Member(name, kind, msgspec.field(default=None, name=alias), alias)
        if family == DATACLASS:
            return Member(name, kind, None, name)
        options = self.random.choice(
            [
                {},
                {"alias": alias},
                {"serialization_alias": alias},
                {"validation_alias": alias},
                {"serialization_alias": alias, "validation_alias": alias + "in"},
                {"validation_alias": AliasChoices(AliasPath("deep", 0), alias)},
            ]
        )
        key = options.get("alias") or options.get("serialization_alias") or name
        return Member(name, kind, Field(None, **options), key if scope.is_in_model else name)

    def _class(self, scope, family):
        is_in_model = scope.is_in_model or family == MODEL
        is_in_pydantic = scope.is_in_pydantic or family in (MODEL, PYDANTIC_DATACLASS)
        is_in_struct = not is_in_model and (scope.is_in_struct or family == STRUCT)
        scope = Scope(scope.depth + 1, is_in_model, is_in_pydantic, is_in_struct)
        name = f"Class{next(self._numbers)}"
        members = [Member(name.lower(), self._number(), 0, name.lower())]
        members += [self._member(scope, family) for _ in range(self.random.randint(0, 3))]
        kind = self._define(name, family, members)

        def sample():
            parts = {member.name: member.type.sample() for member in members}
            value = kind()
            for field, part in parts.items():
                setattr(value, field, part.value)
            own = Sample(
                None,
                None,
                frozenset(f"{name}.{member.name}" for member in members if member.is_converted),
                frozenset(f"{name}.{member.name}" for member in members if not member.key),
            )
            json = {member.key: parts[member.name].json for member in members if member.key}
            return joined(value, json, [own, *parts.values()])

        return Type(kind, sample)

    def _define(self, name, family, members):
        converted = [member.name for member in members if member.is_converted]
        body = {member.name: member.default for member in members}
        body.update(__annotations__={member.name: member.type.hint for member in members}, __module__=__name__)
        if family == MODEL:
            if converted:
                body["convert"] = pydantic.field_validator(*converted)(lambda value: value * 100)
            body["model_config"] = {
                "populate_by_name": self.random.random() < 0.3,
                "strict": self.random.random() < 0.3,
            }
            return type(pydantic.BaseModel)(name, (pydantic.BaseModel,), body)

        def convert(self):
            for field in converted:
                setattr(self, field, getattr(self, field) * 100)

        body["__post_init__"] = convert
        if family == STRUCT:
            return type(msgspec.Struct)(name, (msgspec.Struct,), body)
        return (dataclasses.dataclass if family == DATACLASS else pydantic.dataclasses.dataclass)(type(name, (), body))
