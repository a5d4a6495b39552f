"""The checked options of a worker."""

import math
import os
import re
import select
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from ..base import system
from ..client import Client, chosen_client
from ..client.submitter import submitter_client
from ..errors import InvalidArgumentError
from ..messages.exchange import milliseconds
from ..resources.detection import detect_resources
from ..resources.gpu_assignment import GpuAssignment
from ..resources.gpus import find_gpus
from ..transport.settings import Settings, read_settings, read_urls

JOURNAL_CACHE_BYTES = 64 * 1024 * 1024
FEATURES = ("folder_parts", "guarded_steps", "output_globs", "path_checks")

_SLOTS_MAX = 4096
_PROCESSES_MAX = 256
_PREFETCH_MAX = 1000
_VERSION_BYTES_MAX = 64
_APP_LENGTH_MAX = 64


@dataclass(frozen=True)
class WorkerOptions:
    """The arguments of :class:`Worker`, which describes them. Raises InvalidArgumentError for a wrong one."""

    capabilities: tuple[str, ...]
    slots: int
    role: str
    labels: dict[str, str]
    queues: tuple[str, ...]
    url: str | Sequence[str] | None
    token: str | None
    drain_timeout: float
    prefetch_max: int
    grace: float
    processes: int
    tasks_per_process_max: int
    process_memory_max: int
    kill_grace: float
    capture_output: bool
    resources: dict[str, str]
    idle_exit: float
    lifetime: float
    cgroup: str
    replay_always: bool = False
    start_method: str = "spawn"
    version: str = ""
    submitter_token: str | None = field(default=None, repr=False)
    schedules: bool = True
    sentry: bool = True
    journal_cache_bytes: int = JOURNAL_CACHE_BYTES
    cuda_indexes: bool = False
    combine_mig_slices: bool = False
    app: str = ""
    """Not an argument: the name of the worker's app, or of the one app that its functions belong to."""
    project: str = ""
    """Not an argument. A framework gives the same text to all workers that find their functions in the same way."""

    def __post_init__(self) -> None:
        _check_range("slots", self.slots, 1, _SLOTS_MAX)
        _check_range("prefetch_max", self.prefetch_max, 0, _PREFETCH_MAX)
        _check_range("processes", self.processes, 0, _PROCESSES_MAX)
        sizes = ("tasks_per_process_max", "process_memory_max", "journal_cache_bytes")
        for name in ("grace", "kill_grace", "idle_exit", "lifetime", *sizes):
            value = getattr(self, name)
            if not isinstance(value, (int, float)) or not 0 <= value < math.inf:
                raise InvalidArgumentError(f"must be a number from 0, got {value!r}", field=name)
        check_version(self.version)
        if not isinstance(self.schedules, bool):
            raise InvalidArgumentError(
                "must be True or False", field="schedules", next_step="declare schedules with @app.task(cron=...)"
            )
        if not isinstance(self.sentry, bool):
            raise InvalidArgumentError(
                "must be True or False", field="sentry", next_step="set up Sentry with sentry_sdk.init()"
            )
        if self.url:
            read_urls(self.url)
        if self.processes and self.slots not in (1, self.processes):
            raise InvalidArgumentError(
                "must equal processes, because a process runs one task at a time", field="slots", next_step="omit it"
            )
        if self.processes:
            _check_system_has_processes()
        for name in ("tasks_per_process_max", "process_memory_max", "cuda_indexes"):
            if getattr(self, name) and not self.processes:
                raise InvalidArgumentError("only applies to process mode", field=name, next_step="also set processes")
        if self.start_method not in ("fork", "spawn"):
            raise InvalidArgumentError(f'must be "fork" or "spawn", got {self.start_method!r}', field="start_method")
        if self.cgroup not in ("auto", "none") and not self.processes:
            raise InvalidArgumentError("only applies to process mode", field="cgroup", next_step="also set processes")

    @property
    def slot_count(self) -> int:
        """How many tasks run at a time."""
        return self.processes or self.slots

    @property
    def needs_monitor(self) -> bool:
        """In process mode, no task can hold the worker's interpreter lock."""
        return not self.processes

    def could_run(self, types: Collection[str], spec: Mapping[str, Any]) -> bool:
        """Whether a worker for these task types has the type, queue, capabilities, labels and pools of a task."""
        pools = [name for name, amount in spec.get("resources", {}).items() if amount != "0"]
        return (
            spec.get("type") in types
            and (not self.queues or (spec.get("queue") or "default") in self.queues)
            and set(spec.get("required_capabilities", ())) <= set(self.capabilities)
            and spec.get("worker_selector", {}).items() <= self.labels.items()
            and all(self.resources.get(name, "0") not in ("0", "[]") for name in pools)
        )

    def detect(self) -> tuple[dict[str, str], GpuAssignment]:
        """The pools to offer on this machine, and how tasks get its GPUs."""
        machine = find_gpus()
        pools = {**detect_resources(gpus=machine), **self.resources}
        return pools, GpuAssignment(
            machine, pools.get("gpus", ""), cuda_indexes=self.cuda_indexes, combine_mig_slices=self.combine_mig_slices
        )

    def spec(self) -> dict[str, Any]:
        """The part of the registration that these options decide, without the pools."""
        spec: dict[str, Any] = {
            "role": self.role,
            "capabilities": self.capabilities,
            "labels": self.labels,
            "slots": self.slot_count,
            "queues": self.queues,
            "supports_files": True,
            "features": list(FEATURES),
        }
        if self.version:
            spec["version"] = self.version
        if self.grace:
            spec["grace_ms"] = milliseconds(self.grace, "grace")
        if self.lifetime:
            spec["lifetime_ms"] = milliseconds(self.lifetime, "lifetime")
        return spec

    def settings(self) -> Settings:
        """Where to connect now: ``url``, else the client given to ``set_client``, else the environment."""
        client = None if self.url else chosen_client()
        if client is None:
            return read_settings(self.url, self.token)
        return client.settings if self.token is None else read_settings(client.settings.urls, self.token)

    def submitter(self) -> Client:
        """A new client for schedules and the outbox, with the submitter token or else the worker's credentials."""
        return submitter_client(self.settings(), self.submitter_token)


def _check_system_has_processes() -> None:
    advice = "use slots instead, or run the worker on Linux"
    if not hasattr(os, "fork"):
        raise InvalidArgumentError("needs an operating system that can fork", field="processes", next_step=advice)
    if system.IS_MACOS and not hasattr(select, "poll"):
        raise InvalidArgumentError("needs a build of Python that has select.poll", field="processes", next_step=advice)


def check_queues(queues: Collection[str]) -> None:
    """Raises InvalidArgumentError for a list or a pattern in place of a queue's name."""
    for name in queues:
        if "," in name or "*" in name:
            raise InvalidArgumentError(
                f"cannot be a list or a pattern, got {name!r}",
                field="queues",
                next_step="give each queue separately, as in --queue mail --queue default",
            )


def check_app(app: str, field: str) -> None:
    """Raises InvalidArgumentError unless ``app`` is empty, or can be the name of an application."""
    if not isinstance(app, str) or not re.fullmatch(r"[\w-]*", app, re.ASCII) or len(app) > _APP_LENGTH_MAX:
        raise InvalidArgumentError(
            f"must be at most {_APP_LENGTH_MAX} letters, digits, '-' and '_', got {app!r:.200}", field=field
        )


def check_version(version: str) -> None:
    """Raises InvalidArgumentError unless ``version`` is empty, or can be a worker's version."""
    if not isinstance(version, str) or not version.isprintable() or len(version.encode()) > _VERSION_BYTES_MAX:
        raise InvalidArgumentError(
            f"must be printable text of at most {_VERSION_BYTES_MAX} bytes, got {version!r:.200}", field="version"
        )


def _check_range(name: str, value: int, lowest: int, highest: int) -> None:
    if not isinstance(value, (int, float)) or not lowest <= value <= highest:
        raise InvalidArgumentError(f"must be {lowest} to {highest}", field=name)
