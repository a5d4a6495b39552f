"""Derives from the schema's options what the SDKs must know about nodes of older releases."""

import json
import sys
from collections import defaultdict
from typing import Any

from api_tools import ROOT

sys.path.append(str(ROOT / "proto/generator"))
from schema import Field, Schema

SCHEMA = Schema()
# The SDKs take an unknown field of a lower level for a mistake, as their first releases did.
FIRST_EXPLAINED_LEVEL = 21
# Programs for release 1.2.0 have typed fixtures without the fields from this level on, and older nodes omit them.
FIRST_OPTIONAL_LEVEL = 22


def json_name(field: Field) -> str:
    return field.name.replace("_unix_ms", "_at")


def optional_fields() -> set[tuple[str, str]]:
    """The fields that the package's types must not require, each with the name of its type in the API."""
    newer = (field for field in SCHEMA.fields() if field.since >= FIRST_OPTIONAL_LEVEL)
    return {(field.message.rpartition(".")[2], json_name(field)) for field in newer}


def levels_by_holder() -> dict[str, dict[str, int]]:
    """The levels of the requests' fields, by the part of a refusal's path that precedes their names."""
    fields = SCHEMA.fields(SCHEMA.requests)
    # An older node lacks the route of a request whose fields are all new, and so never names one of those.
    known = {field.message for field in fields if not field.since}.intersection(SCHEMA.requests)
    holders: defaultdict[str, set[str]] = defaultdict(set, {request: {""} for request in known})
    for field in fields:
        holders[field.type].add(field.name + "[]" * field.is_repeated)
        # The body may be this field alone, or one item of it, unless the field came later than its operation.
        if field.message in SCHEMA.requests and not field.since:
            holders[field.type] |= {"", "[]" * field.is_repeated}
    levels: defaultdict[str, dict[str, int]] = defaultdict(dict)
    for field in fields:
        for holder in holders[field.message] if field.since >= FIRST_EXPLAINED_LEVEL else ():
            levels[holder][json_name(field)] = field.since
            if field.is_repeated and field.message == "ListTasksRequest":  # its query names a list in the singular
                levels[holder][field.name.removesuffix("s")] = field.since
    return dict(sorted(levels.items()))


def tables() -> list[tuple[str, str, str, Any]]:
    """Each table's name, its types in Python and TypeScript, and its content."""
    dropped = [one for one in SCHEMA.fields(["TaskSpec"]) if one.on_older == "DROP" or one.if_dropped]
    above = SCHEMA.holders(lambda field: field in dropped)
    return [
        ("FIELD_LEVELS", "dict[str, dict[str, int]]", "Record<string, Record<string, number>>", levels_by_holder()),
        (
            "DROPPED_FIELDS",
            "dict[str, dict[str, Any]]",
            "Record<string, { since: number; if_dropped: string }>",
            {json_name(field): {"since": field.since, "if_dropped": field.if_dropped} for field in dropped},
        ),
        (
            "HOLDERS",
            "list[str]",
            "string[]",
            sorted({field.name for field in SCHEMA.fields(SCHEMA.requests) if field.type in above}),
        ),
    ]


def literal(table: Any) -> str:
    """Valid Python and TypeScript, with a line for each key."""
    if isinstance(table, list):
        return json.dumps(table)
    return "\n".join(["{", *(f"    {json.dumps(key)}: {json.dumps(value)}," for key, value in table.items()), "}"])


def python_tables() -> str:
    return "".join(f"{name}: {kind} = {literal(table)}\n" for name, kind, _, table in tables())


def typescript_tables() -> str:
    return "".join(f"export const {name}: {kind} = {literal(table)};\n" for name, _, kind, table in tables())
