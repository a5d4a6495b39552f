"""Validates a pydantic 2 model from the JSON that the model itself writes.

pydantic does not always read what it wrote. It writes a field under its serialization alias but reads the validation
alias, and it prefers the first member of a union whose defaults cover the gaps. For such a model, this module builds a
second validator from a copy of the model's core schema. That validator runs the same checks and accepts the same input,
and it also reads the written names.
"""

import functools
import json
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

lazy import pydantic
lazy from pydantic_core import SchemaError, SchemaValidator

Schema = dict[str, Any]
Path = list[str | int]

_TAG = "\0"  # starts the tags that this module adds to the location of an error
_FIELD_LISTS = ("model-fields", "dataclass-args", "typed-dict")
_WRAPPERS = ("definitions", "default", "function-before", "function-after", "function-wrap")
_CHILDREN = (
    *("schema", "definitions", "choices", "steps", "fields", "arguments_schema", "extras_schema"),
    *("items_schema", "keys_schema", "values_schema", "lax_schema", "strict_schema", "json_schema", "python_schema"),
)


def read_model(model: Any, plain: Any) -> Any:
    """An instance of ``model``. Raises pydantic's ValidationError."""
    validator = _validator_of(model, model.__pydantic_validator__)
    try:
        text = json.dumps(plain)  # A strict model accepts a datetime as a string only from JSON text.
    except TypeError:  # It has datetimes with named zones, which pydantic cannot read from text.
        return (validator or model.__pydantic_validator__).validate_python(plain, strict=False)
    if validator is None:
        return model.model_validate_json(text)
    try:
        return validator.validate_json(text)
    except ValueError:
        with suppress(ValueError):  # A default is written even if it is invalid, as in `count: int = Field(None)`.
            value = model.model_validate_json(text)
            if json.loads(json.dumps(write_model(value))) == json.loads(text):
                return value
        raise


def write_model(value: Any) -> Any:
    """The JSON form of a model's instance."""
    return value.model_dump(mode="json", by_alias=True, round_trip=True)


def keyword_of(kind: Any, name: str) -> str:
    """The constructor's keyword for a field of a dataclass. In a pydantic dataclass it may be an alias."""
    info = getattr(kind, "__pydantic_fields__", {}).get(name)
    if info is None or getattr(kind, "__pydantic_config__", {}).get("validate_by_alias") is False:
        return name
    aliases = getattr(info.validation_alias, "choices", [info.validation_alias])
    return next((alias for alias in aliases if isinstance(alias, str)), name)


def path_of(location: tuple[str | int, ...]) -> str:
    """The location of a validation error, as in ``.items[0].price``."""
    parts = (part for part in location if not str(part).startswith(_TAG))
    return "".join(f"[{part}]" if isinstance(part, int) else f".{part}" for part in parts)


@functools.lru_cache(maxsize=1024)
def _validator_of(model: Any, _own_validator: object) -> Any:
    """None if the model's own validator will do. That one is part of the key, because ``model_rebuild`` replaces it."""
    if model.model_validate_json.__code__ is not pydantic.BaseModel.model_validate_json.__code__:
        return None  # the model has its own way to read JSON
    if not model.__pydantic_complete__:
        model.model_rebuild(raise_errors=False)
    if not model.__pydantic_complete__:
        return None
    original = model.__pydantic_core_schema__
    rewriter = _Rewriter(original)
    schema = rewriter.rewrite_root()
    try:
        return SchemaValidator(schema, rewriter.resolve(original).get("config")) if rewriter.has_changes else None
    except SchemaError:  # The first releases of pydantic 2 lack some features. Submit reports the fields that change.
        return None


class _Rewriter:
    """Copies one core schema, with the written names as further aliases."""

    def __init__(self, root: Schema) -> None:
        self._root = root
        self._definitions = {one["ref"]: one for one in root.get("definitions", ())}
        self._members: list[Schema] = []
        self.has_changes = False

    def rewrite_root(self) -> Schema:
        root = self._rewrite(self._root, {})
        if root["type"] != "definitions":
            root = {"type": "definitions", "schema": root, "definitions": []}
        return {**root, "definitions": [*root["definitions"], *self._members]}

    def resolve(self, schema: Schema) -> Schema:
        """The schema behind references and validator functions."""
        while True:
            if schema["type"] in _WRAPPERS:
                schema = schema["schema"]
            elif schema["type"] == "definition-ref" and schema["schema_ref"] in self._definitions:
                schema = self._definitions[schema["schema_ref"]]
            else:
                return schema

    def _rewrite(self, schema: Any, config: Mapping[str, Any]) -> Any:
        if isinstance(schema, (list, tuple)):
            return type(schema)(self._rewrite(one, config) for one in schema)
        if not isinstance(schema, dict):
            return schema
        if not isinstance(schema.get("type"), str):  # fields by name, or choices by tag
            return {key: self._rewrite(one, config) for key, one in schema.items()}
        config = schema.get("config", config)
        copy = {key: self._rewrite(one, config) if key in _CHILDREN else one for key, one in schema.items()}
        if "config" in schema and config.get("validate_by_alias") is False:
            copy["config"] = {**config, "validate_by_alias": True}
        if schema["type"] in _FIELD_LISTS:
            self._add_aliases(_fields_in(copy), config)
        elif schema["type"] in ("model", "dataclass"):
            copy["cls"] = _stand_in(schema["cls"], self._read_names(schema) if schema.get("custom_init") else {})
        elif schema["type"] == "tagged-union":
            self._add_discriminators(schema, copy)
        elif schema["type"] == "union" and schema.get("mode", "smart") == "smart":
            return self._choosing_by_keys(schema, copy)
        return copy

    def _add_aliases(self, fields: Mapping[str, Schema], config: Mapping[str, Any]) -> None:
        written = _written_names(fields)
        for name, field in fields.items():
            paths = _read_paths(name, field, config)
            if name in written:
                own: Path = [written[name]]
                self.has_changes |= own not in paths
                paths += [] if own in paths else [own]
                # A name that another field is written under comes last.
                ordered = sorted(paths, key=lambda path: path != own and path[0] in written.values())
                self.has_changes |= ordered != paths
                paths = ordered
            field["validation_alias"] = paths if len(paths) > 1 else paths[0]

    def _read_names(self, model: Schema) -> dict[str, str]:
        """The keyword that the model's ``__init__`` needs for each written name that it would ignore."""
        fields, names = self._fields_of(model), {}
        for name, written in _written_names(fields).items():
            paths = _read_paths(name, fields[name], model.get("config", {}))
            if [written] not in paths and (keys := [path[0] for path in paths if len(path) == 1]):
                names[written] = str(keys[0])
        return names

    def _add_discriminators(self, union: Schema, copy: Schema) -> None:
        if callable(union["discriminator"]):
            return
        paths = _as_paths(union["discriminator"])
        for choice in union["choices"].values():
            fields = self._fields_of(choice) if isinstance(choice, dict) else {}
            paths += [[key] for name, key in _written_names(fields).items() if [name] in paths and [key] not in paths]
        copy["discriminator"] = paths

    def _choosing_by_keys(self, union: Schema, copy: Schema) -> Schema:
        """A union that first tries the classes which write exactly the keys of the input."""
        members = [self.resolve(one[0] if isinstance(one, tuple) else one) for one in union["choices"]]
        places: dict[frozenset[str], list[int]] = {}
        for place, member in enumerate(members):
            if member["type"] in ("model", "dataclass") and not member.get("root_model"):
                places.setdefault(frozenset(_written_names(self._fields_of(member)).values()), []).append(place)
        if len(places) < 2 or any(member["type"] in ("any", "dict", "typed-dict") for member in members):
            return copy
        self.has_changes = True
        outer = {"ref": copy.pop("ref")} if "ref" in copy else {}
        shared = [self._share(one) for one in copy["choices"]]
        choices: dict[str, Schema] = {_TAG: {**copy, "choices": shared}}
        tags = {}
        for keys, first in places.items():
            tags[keys] = f"{_TAG}{first[0]}"
            order = [*first, *(place for place in range(len(shared)) if place not in first)]
            mode = "left_to_right" if len(first) == 1 else "smart"
            choices[tags[keys]] = {**copy, "choices": [shared[place] for place in order], "mode": mode}

        def tag_of(plain: Any) -> str:
            return tags.get(frozenset(plain), _TAG) if isinstance(plain, dict) else _TAG

        return {"type": "tagged-union", "choices": choices, "discriminator": tag_of, **outer}

    def _share(self, choice: Any) -> Any:
        """A reference to a union's member, so that its validator is built only once."""
        if isinstance(choice, tuple):
            return self._share(choice[0]), choice[1]
        if choice["type"] == "definition-ref":
            return choice
        self._members.append({**choice, "ref": f"hive:{len(self._members)}"})
        return {"type": "definition-ref", "schema_ref": self._members[-1]["ref"]}

    def _fields_of(self, schema: Schema) -> dict[str, Schema]:
        schema = self.resolve(schema)
        if schema["type"] in ("model", "dataclass"):
            schema = self.resolve(schema["schema"])
        return _fields_in(schema) if schema["type"] in _FIELD_LISTS else {}


def _fields_in(schema: Schema) -> dict[str, Schema]:
    fields = schema["fields"]
    return fields if isinstance(fields, dict) else {field["name"]: field for field in fields}


def _written_names(fields: Mapping[str, Schema]) -> dict[str, str]:
    return {
        name: field.get("serialization_alias") or name
        for name, field in fields.items()
        if not field.get("serialization_exclude") and not field.get("init_only")
    }


def _read_paths(name: str, field: Schema, config: Mapping[str, Any]) -> list[Path]:
    """Where the model's own validator looks for a field."""
    if not field.get("validation_alias") or config.get("validate_by_alias") is False:
        return [[name]]
    paths = _as_paths(field["validation_alias"])
    is_read_by_name = config.get("validate_by_name") or config.get("populate_by_name")
    return [*paths, [name]] if is_read_by_name and [name] not in paths else paths


def _as_paths(alias: Any) -> list[Path]:
    """An alias is a key, a path, or a list of paths."""
    if isinstance(alias, str):
        return [[alias]]
    return list(alias) if isinstance(alias[0], list) else [alias]


class _StandIn(type):
    """Takes the place of a model or a dataclass in a schema, and creates instances of the real class.

    Given the real class, pydantic 2.11 and later would ignore the schema and reuse the class's own validator.
    """

    model: Any
    read_names: Mapping[str, str]

    def __instancecheck__(cls, instance: object) -> bool:
        return isinstance(instance, cls.model)

    def __call__(cls, /, **data: Any) -> Any:
        """pydantic calls the class only if it has an ``__init__`` of its own, which uses the class's own validator."""
        names = {written: read for written, read in cls.read_names.items() if read not in data}
        return cls.model(**{names.get(key, key): value for key, value in data.items()})


def _stand_in(model: Any, read_names: Mapping[str, str]) -> _StandIn:
    members = {"model": model, "read_names": read_names, "__new__": lambda _: model.__new__(model)}
    return _StandIn(model.__name__, (), members)
