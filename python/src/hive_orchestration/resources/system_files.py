"""Reads /proc and /sys, where anything may be missing."""

import re
from pathlib import Path, PurePosixPath


def read_system_file(path: Path) -> str:
    """The text of a small system file; empty if it cannot be read."""
    try:
        return path.read_text(errors="replace")
    except OSError:
        return ""


def find_system_value(text: str, name: str) -> str:
    """The word that follows ``name`` at the start of a line; empty if there is no such line."""
    found = re.search(rf"^{name}[ \t]*(\S+)", text, re.MULTILINE)
    return found[1] if found else ""


def own_cgroups(root: Path, controller: str) -> list[Path]:
    """This process's cgroups, from its own up to the root. Version 1 is used if it has the controller."""
    mount, own = root / "sys/fs/cgroup", PurePosixPath()
    lines = read_system_file(root / "proc/self/cgroup")
    for controllers, path in re.findall(r"^\d+:([^:]*):/(.*)$", lines, re.MULTILINE):
        if controller in controllers.split(","):
            mount, own = mount / controller, PurePosixPath(path)
            break
        if not controllers:
            own = PurePosixPath(path)
    return [mount / group for group in (own, *own.parents)]


def count_of(text: str) -> int:
    """0 for "max", "-1" and all else that is no number."""
    return int(text) if text.strip().isdecimal() else 0
