"""Lists the project's source files by language, and tells new files from older ones.

Older files are those of release f3737cc. They are exempt from the linters that came later. older-files.txt lists them
at today's paths, so the answer depends neither on the Git history nor on how much a file has changed since.

Usage: project_files.py LANGUAGE prints all files of a language (cpp, css, python, shell or typescript), one per line.
"""

import os
import re
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
OLDER_FILES = Path("scripts/dev/checks/older-files.txt")

_LANGUAGE_OF_SUFFIX = {
    ".cpp": "cpp",
    ".hpp": "cpp",
    ".css": "css",
    ".py": "python",
    ".sh": "shell",
    ".js": "typescript",
    ".mjs": "typescript",
    ".ts": "typescript",
    ".tsx": "typescript",
}
_INTERPRETER = re.compile(rb"#!.*\b(?:(?P<python>python3?)|(?P<shell>(?:ba|da)?sh))\b")
# Folders that builds and tools create. Only a source archive needs this; in a clone, .gitignore decides.
_GENERATED_FOLDER = re.compile(r"build[^/]*|hive-data|(.*/)?(node_modules|dist|__pycache__|\.\w+_cache|\.venv)")


def all_files(root: Path) -> list[Path]:
    if (root / ".git").exists():
        command = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
        names = subprocess.run(command, cwd=root, check=True, stdout=subprocess.PIPE, text=True).stdout.split("\0")
        return [Path(name) for name in set(names) if (root / name).is_file()]
    found = []
    for folder, subfolders, names in os.walk(root):
        here = Path(folder).relative_to(root)
        subfolders[:] = [name for name in subfolders if not _GENERATED_FOLDER.fullmatch(str(here / name))]
        found += [here / name for name in names]
    return found


def _language_of(path: Path) -> str | None:
    if path.suffix in _LANGUAGE_OF_SUFFIX:
        return _LANGUAGE_OF_SUFFIX[path.suffix]
    with path.open("rb") as file:
        interpreter = _INTERPRETER.match(file.readline(200))
    return interpreter.lastgroup if interpreter else None


def _older_files(root: Path) -> set[Path]:
    lines = (root / OLDER_FILES).read_text().splitlines()
    return {Path(line) for line in lines if line and not line.startswith("#")}


def files(language: str, root: Path = ROOT) -> list[Path]:
    """All files of a language, relative to the root. Files that are not committed yet count too."""
    return sorted(path for path in all_files(root) if _language_of(root / path) == language)


def new_files(language: str, root: Path = ROOT) -> list[Path]:
    """The files of a language that the list of older files does not name."""
    older = _older_files(root)
    return [path for path in files(language, root) if path not in older]


def missing_older_files(root: Path = ROOT) -> list[Path]:
    """Entries of the list of older files whose file was moved or deleted."""
    return sorted(path for path in _older_files(root) if not (root / path).is_file())


if __name__ == "__main__":
    match sys.argv[1:]:
        case [language] if language in _LANGUAGE_OF_SUFFIX.values():
            print(*files(language), sep="\n")
        case _:
            sys.exit(__doc__)
