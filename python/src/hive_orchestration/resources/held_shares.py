"""Keeps two running attempts of one worker from using the same resources.

The node frees the shares of an attempt that it has given up, although the function may still run here.
client/session/worker_tasks.cpp and typescript/src/worker/held_shares.ts do the same.
"""

import re
import threading
from collections import Counter
from collections.abc import Mapping
from decimal import Decimal

from . import Share

PATIENCE_SECONDS = 5.0
"""How long a task waits for its shares before it goes back to the node."""

_WHOLE = 10_000
_UNITS: dict[str, int | Decimal] = {
    "m": Decimal("0.001"),
    **{name + end: 1024**power for power, name in enumerate("KMGT", 1) for end in ("", "i", "iB")},
    **{name: 1000**power for power, name in enumerate(("", "kB", "MB", "GB", "TB"))},
}


class HeldShares:
    """The shares of the attempts that are running. Thread-safe."""

    def __init__(self, pools: Mapping[str, str]) -> None:
        """``pools``: as the worker offers them."""
        amounts = {name: re.fullmatch(r" *(\d+(?:\.\d*)?) *(\w*) *", text) for name, text in pools.items()}
        self._sizes = {
            name: int(Decimal(amount[1]) * _UNITS.get(amount[2], 0) * _WHOLE)
            for name, amount in amounts.items()
            if amount
        }
        self._used: Counter[tuple[str, str]] = Counter()
        self._lock = threading.Lock()

    def take(self, shares: Mapping[str, Share]) -> bool:
        """False, and nothing is taken, if another attempt is in the way."""
        parts = _parts(shares)
        with self._lock:
            for (pool, item), amount in parts.items():
                used = self._used[pool, item]
                if used and used + amount > (_WHOLE if item else self._sizes.get(pool, used + amount)):
                    return False
            self._used.update(parts)
        return True

    def release(self, shares: Mapping[str, Share]) -> None:
        """Undoes :meth:`take`."""
        with self._lock:
            self._used.subtract(_parts(shares))


def _parts(shares: Mapping[str, Share]) -> dict[tuple[str, str], int]:
    """Ten-thousandths by pool and item. The item of a summed pool is empty."""
    parts = {}
    for pool, share in shares.items():
        left = round(share.amount * _WHOLE)
        for item in share.items[:-1]:
            parts[pool, item] = _WHOLE
            left -= _WHOLE
        parts[pool, share.items[-1] if share.items else ""] = left
    return parts
