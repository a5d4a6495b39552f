"""The rules of a node that a field's type and size do not state. The outbox and eager mode check them without a node.

A condition applies to the values at its ``path``, where ``*`` stands for each entry of a list or map, and ``@key`` for
each key. A value counts only if it is set, unless the condition has a ``default``. With ``if``, that field
of the same message must be set too. A condition refuses a value with its ``problem`` if its test holds, or always if it
has none:

    pattern    the regular expression matches somewhere in the text, whose characters are its UTF-8 bytes
    below      the number is below this one, or below the field of this name
    repeats    two entries of the list are equal in these fields
    overlaps   this field of one entry is a path within that of another
    levels     the JSON value has more levels of lists and maps
    entries    the map has more entries
    bytes      the keys and values of the map have more bytes together
    amounts    a match of this ``pattern``, which is a number and one of the ``units``, is above ``max``

python/tests/test_outbox_rules.py compares the rules with a node.
"""

import json
from typing import Any

Condition = dict[str, Any]

END = r"(?![\s\S])"  # Python's $ also matches before a final line break
CONTROL = r"[\x00-\x1f\x7f]"
NAME = r"[^\x00-\x1f\x7f]{1,128}"

DAY = r"(?:0[1-9]|1[0-2])-(?:0[1-9]|1\d|2[0-8])|(?:0[13-9]|1[0-2])-(?:29|30)|(?:0[13578]|1[02])-31"
LEAP_YEAR = r"\d\d(?:0[48]|[2468][048]|[13579][26])|(?:[02468][048]|[13579][26])00"
HOUR = r"(?:[01]\d|2[0-3])"
CLOCK = rf"[Tt ]{HOUR}:[0-5]\d(?::(?:[0-5]\d|60)(?:\.\d+)?)?(?: ?(?:[Zz]|UTC|utc|[+-]{HOUR}(?::?[0-5]\d)?))?"
TIME = rf"(?=19[7-9]|[2-9]|1969-12-31.*-)(?:\d{{4}}-(?:{DAY})|(?:{LEAP_YEAR})-02-29)(?:{CLOCK})?"

TRACE_PARENT = r"00-(?!0{32})[0-9a-f]{32}-(?!0{16})[0-9a-f]{16}-[\s\S]{2}"
TRACE_ENTRY = r"(?! )[ -+\--<>-~]+=[ -+\--~]*[!-+\--~]"
TRACE_STATE = rf"(?!.{{513}}){TRACE_ENTRY}(?:,{TRACE_ENTRY}){{0,31}}"

FILE_NAME = rf"(?!\.\.?(?:/|{END}))[^/\x00]{{1,255}}"
PATH = rf"(?:\./)*(?![\s\S]{{1024,}}[^/]){FILE_NAME}(?:/{FILE_NAME})*/*"
GLOB = r"(?:[^\[]|\[(?:!(?!\[:)[^/]|(?!\[:)[^!^/])(?:(?!\[:)[^\]/])*\])*"

UNITS = {"": 1, "m": 1, "kB": 10**3, "MB": 10**6, "GB": 10**9, "TB": 10**12} | {
    letter + end: 1024**power for power, letter in enumerate("KMGT", 1) for end in ("", "i", "iB")
}
AMOUNT = r"(?:\d+(?:\.\d{0,4})?(?: *(?:[KMGT](?:iB?)?|[kMGT]B))?|\d+(?:\.(?:\d0{0,3})?)? *m)"
AMOUNT_LIMIT = {"pattern": r"(\d[\d.]*)(?![\d ]*\^) *(\w*)", "units": UNITS, "max": 10**14}
GROWTH = r"(?:0*[1-9]\d* *\^ *)?attempt"
PRODUCT = rf" *(?:{GROWTH} *\* *)*(?:{AMOUNT}(?: *\* *{GROWTH})*|{GROWTH}) *"
SUM = rf"{PRODUCT}(?:\+{PRODUCT})*"
REQUEST = rf"(?![\s\S]{{1025}})(?:all|{SUM}| *min\({SUM},{SUM}\) *)"


def refuse(path: str, problem: str, **test: Any) -> Condition:
    return {"path": path, "problem": problem, **{name.rstrip("_"): value for name, value in test.items()}}


def unless(pattern: str) -> str:
    """A pattern for the texts that do not match this one as a whole."""
    return f"^(?!(?:{pattern}){END})"


def resource_conditions(path: str) -> list[Condition]:
    """As in base/resources.cpp."""
    return [
        refuse(f"{path}.@key", "must have 1 to 64 letters, digits or _-./", pattern=unless(r"[A-Za-z0-9_./-]{1,64}")),
        refuse(
            f"{path}.*",
            'must be an amount such as 2, 0.5, 512MiB or "1GiB * attempt"',
            pattern=unless(REQUEST),
            default="",
        ),
        refuse(f"{path}.*", "must be at most 100TB", amounts=AMOUNT_LIMIT),
        refuse(
            f"{path}.memory", "has the unit m, which means thousandths; for megabytes, write Mi", pattern=r"m(?![ip])"
        ),
    ]


PATH_PROBLEM = "must be a path within the task's folder, of at most 1,024 bytes and 255 in each name"
ONLY_FOR_STEPS = "applies only to the steps of a plan"
CONDITIONS = [
    *(
        refuse(name, "must not contain control characters", pattern=CONTROL)
        for name in ("content_type", "idempotency_key")
    ),
    refuse("payload", "must be nested at most 200 levels deep", levels=200),
    refuse("not_before_at", "must be a time from 1970 on, such as 2030-01-31T09:00:00Z", pattern=unless(TIME)),
    refuse("trace_parent", "must be a W3C traceparent", pattern=unless(TRACE_PARENT)),
    refuse(
        "trace_state", "must be a W3C tracestate of at most 512 bytes", pattern=unless(TRACE_STATE), if_="trace_parent"
    ),
    refuse("annotations", "can have at most 65536 bytes in all keys and values", bytes=64 << 10),
    refuse("retry.backoff_multiplier_permille", "must be at least 1000", below=1000),
    refuse("retry.backoff_max_ms", "must not be below the first backoff", below="backoff_initial_ms"),
    refuse("retention.*", "must be at least 1 second", below=1000),
    refuse("limits", "names a limit twice, with the same key", repeats=["name", "key"]),
    *resource_conditions("resources"),
    *resource_conditions("resource_variants.*.resources"),
    refuse("resource_variants.*.resources", "must be at most 16 entries", entries=16),
    *(refuse(f"input_files.*.{name}", ONLY_FOR_STEPS) for name in ("source", "external")),
    refuse("outputs.*.path_template", ONLY_FOR_STEPS),
    *(refuse(f"{name}.*.path", PATH_PROBLEM, pattern=unless(PATH), default="") for name in ("input_files", "outputs")),
    *(
        refuse(f"{name}.*.path", "cannot contain an expression", pattern=r"\$\{\{")
        for name in ("input_files", "outputs")
    ),
    refuse("input_files", "has a path twice, or one within another", overlaps="path"),
    refuse("outputs.*.name", "must have 1 to 128 bytes, and no control characters", pattern=unless(NAME), default=""),
    refuse("outputs.*.path", "has a '[' without a ']', '[^' or a named class", pattern=unless(GLOB), if_="is_glob"),
]


def spec_conditions_text(indent: str) -> str:
    """The conditions as a list that is valid in Python and TypeScript."""
    return "\n".join(["[", *(f"{indent}{json.dumps(one)}," for one in CONDITIONS), "]"])
