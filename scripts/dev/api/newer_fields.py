"""Derives from the schema's options the fields that older nodes omit."""

import sys

from api_tools import ROOT

sys.path.append(str(ROOT / "proto/generator"))
from schema import Field, Schema

SCHEMA = Schema()
# Programs for release 1.2.0 have typed fixtures without the fields from this level on, and older nodes omit them.
FIRST_OPTIONAL_LEVEL = 22


def json_name(field: Field) -> str:
    return field.name.replace("_unix_ms", "_at")


def optional_fields() -> set[tuple[str, str]]:
    """The fields that the package's types must not require, each with the name of its type in the API."""
    newer = (field for field in SCHEMA.fields() if field.since >= FIRST_OPTIONAL_LEVEL)
    return {(field.message.rpartition(".")[2], json_name(field)) for field in newer}
