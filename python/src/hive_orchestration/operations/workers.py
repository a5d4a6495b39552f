"""The platform's worker functions. The caller's id is the worker's name in hive."""

import contextlib
from collections.abc import Mapping, Sequence
from typing import Any

from ..errors import FailedPreconditionError, InvalidArgumentError, NotFoundError, PermissionDeniedError
from ..messages.answers import WorkerInfo
from ..messages.exchange import get
from ..messages.statuses import word_of
from .lookup import blocking
lazy from ..client.api import ApiClient

__all__ = ["get_active_workers", "get_worker", "register_worker", "unregister_worker", "update_worker_heartbeat"]

# The key in a worker's metadata for what hive does not keep: the status word, the time of the first registration, and
# the order of the capabilities.
_OWN_KEY = "_platform"


def register_worker(
    worker_id: str,
    role: str,
    capabilities: Sequence[str] | None = None,
    metadata: Mapping[str, Any] | None = None,
    *,
    client: ApiClient | None = None,
) -> bool:
    """Registers a worker as active, or replaces the one with this id. Returns True."""
    own = {"capabilities": capabilities or []}
    blocking(client).register_worker(str(worker_id), role, capabilities, metadata={**(metadata or {}), _OWN_KEY: own})
    return True


def update_worker_heartbeat(worker_id: str, status: str | None = None, *, client: ApiClient | None = None) -> bool:
    """Records a heartbeat and any status word. A worker that was lost is registered again. False if there is none."""
    client = blocking(client)
    worker = _find(client, worker_id)
    if worker is None:
        return False
    own = {"status": "active", "registered_at": worker.registered_at, **worker.metadata.get(_OWN_KEY, {})}
    word = word_of(status or own["status"])
    if worker.task_types:  # It executes tasks in a session of its own, which a registration would end.
        return worker.status != "lost"
    if word == own["status"] and worker.status != "lost":
        with contextlib.suppress(NotFoundError, FailedPreconditionError):  # it was lost just now
            client.update_worker_heartbeat(worker.id)
            return True
    metadata = {**worker.metadata, _OWN_KEY: {**own, "status": word}}
    client.register_worker(
        worker.name, worker.role, worker.capabilities, labels=worker.labels, slots=worker.slots, metadata=metadata
    )
    return True


def get_active_workers(role: str | None = None, *, client: ApiClient | None = None) -> list[dict[str, Any]]:
    """The workers whose status is ``active``, the most recent heartbeat first."""
    workers = [_as_dict(worker) for worker in blocking(client).get_active_workers(role)]
    active = [worker for worker in workers if worker["status"] == "active"]
    return sorted(active, key=lambda worker: str(worker["last_heartbeat"]), reverse=True)


def get_worker(worker_id: str, *, client: ApiClient | None = None) -> dict[str, Any] | None:
    """The worker as a dict, or None. A worker whose heartbeats have stopped is ``offline``."""
    worker = _find(blocking(client), worker_id)
    return None if worker is None else _as_dict(worker)


def unregister_worker(worker_id: str, *, client: ApiClient | None = None) -> bool:
    """Removes a worker. False if there is none."""
    client = blocking(client)
    worker = _find(client, worker_id)
    if worker is None:
        return False
    if worker.status == "lost":  # Only a live worker can leave.
        client.register_worker(worker.name)
    client.unregister_worker(worker.id)
    return True


def _find(client: ApiClient, name: object) -> WorkerInfo | None:
    if name in (None, ""):
        return None
    try:
        workers = client.ask(get("/workers", {"name": str(name)}), lambda answer: list(answer["workers"]))
    except InvalidArgumentError as failure:
        if failure.field != "name":
            raise
        return None
    except PermissionDeniedError:  # a worker's token cannot list workers, but it can read its own
        try:
            worker = client.get_worker(str(name))
        except NotFoundError:
            return None
        return None if worker.status == "gone" else worker
    return next((worker for worker in map(WorkerInfo.of, workers) if worker.status != "gone"), None)


def _as_dict(worker: WorkerInfo) -> dict[str, Any]:
    metadata = dict(worker.metadata)
    own = metadata.pop(_OWN_KEY, {})
    return {
        "id": worker.name,
        "role": worker.role,
        "status": {"lost": "offline", "draining": "draining"}.get(worker.status) or own.get("status", "active"),
        "last_heartbeat": worker.last_heartbeat_at or worker.registered_at,
        "capabilities": own.get("capabilities", worker.capabilities),
        "current_task_id": None,
        "metadata": metadata,
        "registered_at": own.get("registered_at", worker.registered_at),
    }
