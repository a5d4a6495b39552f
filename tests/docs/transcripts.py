"""Splits `console` blocks into commands and compares the output that a page shows with the real one."""

import re
import shlex
from dataclasses import dataclass

ID = r"(?:task|plan|worker|session)-[0-9a-z]{13,24}"
TIME = r"\d{4}-\d\d-\d\d[T ]\d\d:\d\d(?::\d\d(?:\.\d+)?)?(?:Z|[+-]\d\d:\d\d)?|\d\d:\d\d:\d\d(?:\.\d+)?"
UNIT = r"\d+(?:\.\d+)? ?(?:us|ms|s|min|m|h|d)"
DURATION = rf"\b{UNIT}(?: ?{UNIT})*\b"
VARYING = re.compile(rf"(?P<id>{ID})|(?P<time>{TIME})|(?P<duration>{DURATION})|(?P<any>\.\.\.)")


@dataclass
class Command:
    text: str
    shown: str = ""


def is_unfinished(command: str) -> bool:
    if command.rstrip().endswith(("\\", "|", "&&")):
        return True
    try:
        shlex.split(command, comments=True)
    except ValueError:  # a quotation is still open
        return True
    return False


def split_transcript(text: str) -> list[Command]:
    commands: list[Command] = []
    for line in text.splitlines(keepends=True):
        if commands and is_unfinished(commands[-1].text):
            commands[-1].text += line
        elif line.startswith("$ "):
            commands.append(Command(line[2:]))
        elif commands:
            commands[-1].shown += line
        else:
            raise ValueError("a console block must begin with '$ '")
    return commands


def split_last_command(script: str) -> list[Command]:
    """A script as two commands: all but its last one, and the last one."""
    head, last = "", ""
    for line in script.splitlines(keepends=True):
        if not is_unfinished(last):
            head, last = head + last, ""
        last += line
    return [Command(head), Command(last)]


def tidy(text: str) -> list[str]:
    return [" ".join(line.split()) for line in text.splitlines() if line.strip()]


def match(shown: str, actual: str) -> dict[str, str] | None:
    """The real id for each id that is shown, or None if the outputs differ."""
    pattern, ids = "", []
    for line in tidy(shown):
        if line == "...":
            pattern += r"(?:.*\n)*?"
            continue
        end = 0
        for found in VARYING.finditer(line):
            pattern += re.escape(line[end : found.start()])
            pattern += {"id": f"({ID})", "time": f"(?:{TIME})", "duration": DURATION}.get(str(found.lastgroup), ".*")
            if found.lastgroup == "id":
                ids.append(found[0])
            end = found.end()
        pattern += re.escape(line[end:]) + r"\n"
    matched = re.fullmatch(pattern, "".join(line + "\n" for line in tidy(actual)))
    return dict(zip(ids, matched.groups(), strict=True)) if matched else None


def with_real_ids(command: str, real_ids: dict[str, str]) -> str:
    return re.sub(ID, lambda found: real_ids.get(found[0], found[0]), command)
