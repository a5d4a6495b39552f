"""Reads which pages of a release's guides need a change, and judges a page by that."""

import re
from pathlib import Path

# A table row with a page's path from the repository's root, and a step.
ROW = re.compile(r"^\| `([\w./-]+\.md)` \| (\S.*) \|$", re.MULTILINE)


def read_steps(folder: Path, release: str) -> dict[str, str]:
    """The step for each page that the upgrade pages of later releases list."""

    def number(version: str) -> list[int]:
        return [int(part) for part in version.split(".")[:2]]

    later = [page for page in folder.glob("[0-9]*.md") if number(page.stem) > number(release)]
    return dict(row for page in later for row in ROW.findall(page.read_text()))


def judge(page: str, problem: str, steps: dict[str, str]) -> str:
    """Why the check fails for a page; empty if it does not. `problem` is empty if the page's examples have passed."""
    if problem and page not in steps:
        return f"{problem}\nRestore the behavior, or list `{page}` with its step on the upgrade page."
    if page in steps and not problem:
        return f"The examples of {page} pass. Remove it from the upgrade page."
    return ""
