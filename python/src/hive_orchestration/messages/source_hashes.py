"""Special values of ``cache.source_hash``."""

import mmap
from collections.abc import Mapping
from typing import Any

UNREAD_INPUTS = "unread:"
"""The prefix of a step's hash if its items' keys rely on the function not reading ``inputs``."""
READ_INPUTS = "inputs"
"""What a worker reports instead of the hash if it does, so that the result is not stored."""


def read_mark_for(assignment: Mapping[str, Any]) -> mmap.mmap | None:
    """A byte in which to note a read of ``inputs``, if that matters. Forked children share it."""
    cache = assignment.get("spec", {}).get("cache")
    return mmap.mmap(-1, 1) if cache and cache.get("source_hash", "").startswith(UNREAD_INPUTS) else None
