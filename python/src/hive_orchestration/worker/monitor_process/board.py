"""The layout of the board, the file that a worker shares with its monitor."""

import mmap
import os
import struct
from collections.abc import Iterator
lazy import tempfile
lazy from typing import Any  # importing typing would cost a megabyte

PULSE = struct.Struct("dd")
"""At the board's start: the time of the last pulse, and the silence that counts as blocked, or 0 for none."""
SIGNALS = struct.Struct("dd")
"""Behind the pulse: when the supervisor has had its first and its second signal to end, or 0."""
CLAIMED, CLAIMED_AT = struct.Struct("d"), PULSE.size + SIGNALS.size
"""When the monitor has last claimed tasks. The worker starts none that it has asked for before then."""
SETTINGS_AT, RECORDS_AT = CLAIMED_AT + CLAIMED.size, 4 * 1024 * 1024
TEXT_BYTES = 990
RECORD = struct.Struct(f"QQddxx{TEXT_BYTES}s")
"""A handler: its thread's native id (0 once it has ended) and Python id, its run timeout, when its step is hung, and
lines with the names of its run, function, task type and step."""
HELD = 2**64 - 1
"""In place of both ids, for an attempt that the worker holds. The text is its name as JSON, then a small result."""
BEGUN_AT, RECALLED_AT, TEXT_AT = range(32, 35)
"""Places in such a record. To start the attempt, the worker sets the first byte and then reads the second. To return
it, the monitor sets the second, pauses, and then reads the first. So at most one of them succeeds."""
_GAP_MAX = 64  # places are taken in order, but a thread can lose the interpreter lock before it writes its record
_RECORDS_MAX = 16_384
BOARD_BYTES = RECORDS_AT + _RECORDS_MAX * RECORD.size
"""faulthandler appends the worker's stacks to the file."""


def new_board() -> int:
    """The descriptor of an empty board."""
    if hasattr(os, "memfd_create"):
        file = os.memfd_create("hive-monitor")
    else:
        with tempfile.TemporaryFile() as unnamed:
            file = os.dup(unnamed.fileno())
    os.ftruncate(file, BOARD_BYTES)
    return file


def records_of(board: mmap.mmap) -> Iterator[tuple[int, tuple[Any, ...]]]:
    """The place and the fields of each :data:`RECORD` that is in use."""
    unused = 0
    for offset in range(RECORDS_AT, BOARD_BYTES, RECORD.size):
        record = RECORD.unpack_from(board, offset)
        unused = 0 if record[1] else unused + 1
        if unused > _GAP_MAX:
            return
        if record[0]:
            yield offset, record
