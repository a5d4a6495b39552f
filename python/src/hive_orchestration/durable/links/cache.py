"""Keeps the closed entries of suspended functions, so that their next assignments can leave them out."""

import marshal
import threading
from collections import OrderedDict
from collections.abc import Callable, Iterable, Mapping
from typing import Any, NamedTuple

_PART_BYTES = 48  # what Python adds to each part
_JOURNAL_BYTES = 400


class Closed(NamedTuple):
    """All closed entries up to ``number``. Each part is a marshaled list, which a function cannot change."""

    generation: int
    attempt: int
    number: int
    parts: tuple[bytes, ...]
    size: int


class JournalCache:
    """A worker's cache of journals. When full, it drops those that were suspended longest ago. It is thread-safe."""

    def __init__(self, bytes_max: int, evicted: Callable[[str], None] = lambda _: None) -> None:
        """``evicted`` gets the task of each journal that has to make room. It must not call the cache."""
        self._evicted = evicted
        self.bytes_max = bytes_max
        self._lock = threading.Lock()
        self._journals: OrderedDict[str, Closed] = OrderedDict()
        self._bytes = 0

    def put(self, task_id: str, closed: Closed) -> None:
        """Replaces what the cache has of this task."""
        with self._lock:
            self._remove(task_id)
            self._journals[task_id] = closed
            self._bytes += closed.size
            while self._bytes > self.bytes_max:
                oldest = next(iter(self._journals))
                self._remove(oldest)
                self._evicted(oldest)

    def take(self, task_id: str) -> Closed | None:
        """Removes a task's entries, and returns them."""
        with self._lock:
            return self._remove(task_id)

    def _remove(self, task_id: str) -> Closed | None:
        if (closed := self._journals.pop(task_id, None)) is not None:
            self._bytes -= closed.size
        return closed


class Collector:
    """Copies the closed entries that reach one attempt, before its function sees them. Any thread may call it."""

    def __init__(self, cache: JournalCache, assignment: Mapping[str, Any]) -> None:
        page = assignment.get("journal", {})
        self._cache = cache
        self._task_id: str = assignment["task_id"]
        self._generation, self._attempt = page.get("generation", 0), assignment["attempt"]
        self._lock = threading.Lock()
        self._parts: list[bytes] = []
        self._later: dict[int, bytes] = {}
        self._number, self._size = 0, _JOURNAL_BYTES
        wanted = self._generation, self._attempt - 1, page.get("cached_number", 0)
        cached = cache.take(self._task_id)
        self.is_hit = cached is not None and cached[:3] == wanted
        """Whether the cache had exactly the entries that the assignment leaves out."""
        if cached is not None and self.is_hit:
            self._parts, self._number, self._size = list(cached.parts), cached.number, cached.size

    def completed(self, page: Mapping[str, Any]) -> Mapping[str, Any]:
        """Collects the entries of the attempt's ``page``, and returns it with the cached ones before them. All later
        pages must already be merged into it."""
        entries = page.get("entries", [])
        with self._lock:
            cached = [entry for part in self._parts for entry in marshal.loads(part)]
        self.add_first(entries)
        return {**page, "entries": cached + entries} if cached else page

    def add_first(self, entries: Iterable[Mapping[str, Any]]) -> None:
        """Takes the entries that the attempt begins with."""
        with self._lock:
            if closed := [entry for entry in entries if entry.get("number", 0) > self._number]:
                self._number = max(entry["number"] for entry in closed)
                self._parts.append(self._part_of(closed))

    @property
    def size(self) -> int:
        """The bytes that the cache counts for this journal."""
        return self._size

    @property
    def fits(self) -> bool:
        """Whether the cache is large enough for this journal."""
        return self._size <= self._cache.bytes_max

    def add(self, entries: Iterable[Mapping[str, Any]]) -> None:
        """Takes entries that arrive later, in any order."""
        with self._lock:
            for entry in entries:
                if (number := entry.get("number", 0)) > self._number and number not in self._later:
                    self._later[number] = self._part_of([entry])

    def keep(self) -> int:
        """Puts the entries into the cache. Returns the number up to which they are complete; 0 if none are kept."""
        with self._lock:
            parts, number = list(self._parts), self._number
            while number + 1 in self._later:
                number += 1
                parts.append(self._later[number])
            size = self._size
        if not number or size > self._cache.bytes_max:
            return 0
        self._cache.put(self._task_id, Closed(self._generation, self._attempt, number, tuple(parts), size))
        return number

    def _part_of(self, entries: list[Mapping[str, Any]]) -> bytes:
        """Marshals the entries, and counts their size. The result is empty once the journal is too large to be kept."""
        if not self.fits:
            return b""
        part = marshal.dumps(entries)  # type: ignore[arg-type]
        self._size += _PART_BYTES + len(part)
        return part
