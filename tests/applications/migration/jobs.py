"""The work that both systems run, and its record in the folder `notes`."""

import builtins
import os
import signal
from pathlib import Path

from waiting_for import eventually

NOTES = Path("notes")


def note(topic: str, value: object = "") -> None:
    with (NOTES / topic).open("a") as file:
        file.write(f"{value}\n")


def notes(topic: str) -> list[str]:
    path = NOTES / topic
    return path.read_text().splitlines() if path.exists() else []


def await_notes(topic: str, count: int = 1) -> list[str]:
    eventually(lambda: len(notes(topic)) >= count, f"{topic} has {count} notes", 120)
    return notes(topic)


def work(system: str, action: str) -> str:
    """Notes the run. Then it waits for the note `release`, crashes, or raises the error that `action` names."""
    note(f"{system}.pid", os.getpid())
    note(system, action)
    if action == "hold":
        await_notes("release")
    if action == "crash":
        os.kill(os.getpid(), signal.SIGKILL)
    if action.endswith("Error"):
        raise getattr(builtins, action)("planned")
    return f"{action}!"
