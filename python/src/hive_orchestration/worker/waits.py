"""One attempt's waits for other tasks; see :mod:`..client.nested_waits`."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Any

from .options import WorkerOptions


class Waits:
    """Enter it for each wait. Thread-safe."""

    def __init__(
        self, options: WorkerOptions, types: Collection[str], urls: Sequence[str], on_change: Callable[[bool], object]
    ) -> None:
        """Waits at the nodes of ``urls`` are checked. ``on_change`` is told whether a wait begins or ends."""
        self._options = options
        self._types = types
        self._urls = set(urls)
        self._on_change = on_change
        self.allowed: set[str] = set()

    def __enter__(self) -> None:
        self._on_change(True)

    def __exit__(self, *_: object) -> None:
        self._on_change(False)

    def checks(self, urls: Sequence[str]) -> bool:
        """Whether a wait at these nodes must be checked."""
        return not self._urls.isdisjoint(urls)

    def could_run(self, spec: Mapping[str, Any]) -> bool:
        """Whether the worker has the type, queue, capabilities, labels and pools that a task asks for."""
        options = self._options
        pools = [name for name, amount in spec.get("resources", {}).items() if amount != "0"]
        return (
            spec.get("type") in self._types
            and (not options.queues or (spec.get("queue") or "default") in options.queues)
            and set(spec.get("required_capabilities", ())) <= set(options.capabilities)
            and spec.get("worker_selector", {}).items() <= options.labels.items()
            and all(options.resources.get(name, "0") not in ("0", "[]") for name in pools)
        )
