"""Workers that are registered by hand. To execute tasks, see :class:`hive_orchestration.Worker`."""

from __future__ import annotations

import functools
import os
import secrets
import socket
from typing import Any, Dict, Mapping, Optional, Sequence

from ..errors import InvalidArgumentError
from ..messages.answers import WorkerChange, WorkerInfo, WorkerVersion
from ..messages.exchange import Steps, change, get, in_path, once, texts_of
from ..messages.records import Id, Items, Record
from ..transport.calls import Calls

_PAGE = 1000
_FIRST_PID_NAMESPACE = 0xEFFFFFFC  # the inode that Linux gives it
_STATUSES = ("", "active", "idle", "busy", "draining")


class WorkerCalls(Calls):
    """The part of :class:`Client` that deals with workers."""

    def register_worker(
        self,
        name: str = "",
        role: Optional[str] = None,
        capabilities: Optional[Sequence[str]] = None,
        metadata: Optional[Mapping[str, Any]] = None,
        *,
        worker_id: str = "",
        worker_type: str = "",
        labels: Optional[Mapping[str, str]] = None,
        slots: int = 0,
    ) -> Id:
        """Registers a worker that picks its tasks by hand, and returns its id. Nothing is pushed to it, and it counts
        as active as long as its heartbeats come.

        The same ``name`` is the same worker; default: this machine and process. ``worker_id`` is another word for
        ``name``, and ``worker_type`` for ``role``. ``slots`` and ``metadata``, any JSON object, are for people to see.
        """
        if isinstance(capabilities, str) or not isinstance(role or "", str):
            raise InvalidArgumentError("must be a list of strings", field="capabilities", next_step='write ["python"]')
        name = name or worker_id or own_name() + _namespace_suffix(os.getpid())
        spec: Dict[str, Any] = {"name": name, "role": role or worker_type, "slots": slots}
        spec["capabilities"] = list(capabilities or ())
        spec["labels"] = dict(labels or {})
        if metadata:
            spec["metadata"] = dict(metadata)
        return self.ask(
            change("POST", "/workers", spec, is_repeatable=True), lambda answer: WorkerInfo.of(answer["worker"]).id
        )

    def update_worker_heartbeat(self, worker_id: str, status: Optional[str] = None) -> WorkerChange:
        """Says that a worker, by id or name, is alive.

        ``status``: draining also says that it takes nothing new, and active that it does again. Without one, or with
        idle or busy, that stays as it is.
        """
        status = status or ""
        if status not in _STATUSES:
            raise InvalidArgumentError(
                f"invalid heartbeat status {status!r}",
                field="status",
                next_step="use active, idle, busy or draining; to remove the worker, call unregister_worker",
            )
        return self.run(_beat(f"/workers/{in_path(worker_id, 'worker_id')}", status))

    def heartbeat(self, worker_id: str, status: Optional[str] = None) -> WorkerChange:
        """The same as :meth:`update_worker_heartbeat`."""
        return self.update_worker_heartbeat(worker_id, status)

    def get_active_workers(self, role: Optional[str] = None) -> Items[WorkerInfo]:
        """All workers that are alive, or those of one role."""
        return self.run(_list_workers(role or ""))

    def get_worker(self, worker_id: str) -> WorkerInfo:
        """One worker, by id or name. Raises NotFoundError."""
        return self.ask(
            get(f"/workers/{in_path(worker_id, 'worker_id')}"), lambda answer: WorkerInfo.of(answer["worker"])
        )

    def unregister_worker(self, worker_id: str, *, expected_revision: str = "") -> Record:
        """Ends a worker, by id or name; what it holds is queued again. With ``expected_revision`` only if the worker
        has not changed since it had that ``revision``."""
        body = texts_of(expected_revision=expected_revision)
        return self.ask(change("DELETE", f"/workers/{in_path(worker_id, 'worker_id')}", body), Record)

    def list_worker_versions(self) -> Items[WorkerVersion]:
        """The versions of the workers' code that have workers or unfinished runs, sorted by name."""
        return self.ask(get("/worker-versions"), lambda answer: Items(map(WorkerVersion.of, answer["versions"])))

    def drain_worker_version(self, version: str, *, undrain: bool = False) -> WorkerVersion:
        """Gives the workers of a version only the runs that are pinned to it, or with ``undrain`` new tasks again."""
        path = f"/worker-versions/{in_path(version, 'version')}/drain"
        request = change("POST", path, {"undrain": undrain}, is_repeatable=True)
        return self.ask(request, lambda answer: WorkerVersion.of(answer["version"]))


def own_name() -> str:
    """The host and the process. Two containers on the host's network can have the same."""
    return f"{socket.gethostname()}-{os.getpid()}"


@functools.cache
def _namespace_suffix(_process: int) -> str:
    """Tells this process from those with the same id in other PID namespaces; empty in the host's own."""
    try:
        is_own = os.stat("/proc/self/ns/pid").st_ino != _FIRST_PID_NAMESPACE
    except OSError:
        return ""
    return f"-{secrets.token_hex(3)}" if is_own else ""


def _beat(path: str, status: str) -> Steps[WorkerChange]:
    answer = yield from once(change("POST", path + "/heartbeat", {}, is_repeatable=True))
    if status in ("active", "draining") and answer.get("state") != status:
        wanted = {"undrain": status == "active"}
        answer = yield from once(change("POST", path + "/drain", wanted, is_repeatable=True))
    return WorkerChange(status=answer.get("state", ""))


def _list_workers(role: str) -> Steps[Items[WorkerInfo]]:
    found: Items[WorkerInfo] = Items()
    after = ""
    while True:
        answer = yield from once(get("/workers", {"active_only": True, "limit": _PAGE, "after_id": after}))
        workers = [WorkerInfo.of(worker) for worker in answer["workers"]]
        found.extend(worker for worker in workers if role in ("", worker.role))
        after = answer.get("next_after_id", "")
        if not after:
            return found
