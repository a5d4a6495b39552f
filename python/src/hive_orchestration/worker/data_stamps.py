"""Notices external paths that have changed since a plan took their fingerprints."""

import hashlib
import os
import re
import stat

# A path and its data stamp. A node that sends one also knows the report's ``changed_input``.
_STAMPED_PATH = re.compile(r"^(/[^\t\n]*)\t.*\n= ([0-9a-f]{8})\b( guarded)?", re.MULTILINE)


def read_change_marks(checked_inputs: str) -> dict[str, int]:
    """For each guarded path, a number that also moves with a write that keeps a file's size and time."""
    return {path: _read_stamps(path.encode())[1] for path, _, guard in _STAMPED_PATH.findall(checked_inputs) if guard}


def check_inputs(checked_inputs: str, marks: dict[str, int]) -> dict[str, str]:
    """The fields of a completed report that name a path in a spec's ``checked_inputs`` which has changed. A
    worker need not see an unguarded path, so finding no file there only causes a warning. ``marks`` are from
    before the run."""
    fields = {}
    for path, expected, is_guarded in _STAMPED_PATH.findall(checked_inputs):
        stamp, mark = _read_stamps(path.encode())
        if stamp == int(expected, 16) and mark == marks.get(path, mark):
            continue
        if stamp or is_guarded:
            return {"changed_input": path}
        fields["cache_warning"] = f"its worker finds no file at {path}, so it misses a change while the plan runs"
    return fields


def _read_stamps(root: bytes) -> tuple[int, int]:
    """The data stamp and the change mark. The stamp must match hive-worker's ``path_state.cpp``, also in its order,
    which names a folder that several links reach."""
    stamp, mark, pending, folders = 0, 0, [b""], set()
    while pending:
        name = pending.pop()
        try:
            facts = os.stat(root + name)
            if stat.S_ISREG(facts.st_mode):
                digest = hashlib.sha256(b"%s\0%d %d" % (name, facts.st_size, facts.st_mtime_ns)).digest()
                stamp ^= int.from_bytes(digest[:4], "big")
                mark = hash((mark, facts.st_ino, facts.st_ctime_ns))
            elif stat.S_ISDIR(facts.st_mode) and (facts.st_dev, facts.st_ino) not in folders:
                folders.add((facts.st_dev, facts.st_ino))
                pending += sorted(name + b"/" + entry for entry in os.listdir(root + name))
        except OSError:
            continue  # broken links and closed folders have no part in a stamp; any other missing part makes it differ
    return stamp, mark
