"""Checks that the protobuf schema has every field and enum value of fields.txt, with the same number and type.

Data folders, logs and backups store these numbers. With --record, a schema that passes replaces the list.
"""

import re
import sys
from collections.abc import Iterator
from pathlib import Path

LIST = Path(__file__).with_name("fields.txt")
SCHEMA = Path(__file__).parents[3] / "proto/hive/v1"
TOKEN = re.compile(r"(message|enum|oneof|extend)\s+([\w.]+)\s*\{|\}|([^;{}]*?\w+)\s*=\s*(\d+)\s*(?:\[[^\]]*\])?;")


def read_fields(text: str) -> Iterator[str]:
    """A line for each field and enum value. It omits `optional`, which does not change how a value is read."""
    scopes: list[str] = []
    for kind, scope, field, number in TOKEN.findall(re.sub(r'"[^"\n]*"|//.*', "", text)):
        if kind:
            scopes.append("" if kind == "oneof" else scope)
        elif field:
            yield f"{'.'.join(filter(None, scopes))} {number} {' '.join(field.split()).removeprefix('optional ')}"
        else:
            scopes.pop()


def main() -> int:
    lines = (line for path in sorted(SCHEMA.glob("*.proto")) for line in read_fields(path.read_text()))
    current = [line for line in lines if not line.startswith("google.")]  # the schema's options are not stored
    changed = sorted(set(LIST.read_text().splitlines()) - set(current))
    if changed:
        print("These stored fields were removed or changed; see tests/releases/README.md:", *changed, sep="\n  ")
        return 1
    if sys.argv[1:] == ["--record"]:
        LIST.write_text("".join(f"{line}\n" for line in current))
    return 0


if __name__ == "__main__":
    sys.exit(main())
