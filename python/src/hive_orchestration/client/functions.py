"""The platform's functions: the methods of the default client (:func:`get_client`), without the client."""

from __future__ import annotations

import functools
import inspect
from typing import TYPE_CHECKING, Callable, TypeVar

from ..messages.platform_fields import with_title_first
from . import Client, get_client

if TYPE_CHECKING:
    from typing import Concatenate, ParamSpec

    P = ParamSpec("P")
T = TypeVar("T")


def _of_default_client(method: Callable[Concatenate[Client, P], T]) -> Callable[P, T]:
    @functools.wraps(method)
    def call(*args: P.args, **kwargs: P.kwargs) -> T:
        return method(get_client(), *args, **kwargs)

    signature = inspect.signature(method)
    call.__signature__ = signature.replace(parameters=list(signature.parameters.values())[1:])  # type: ignore[attr-defined]
    return call


create_task = with_title_first(("description", "workflow", "payload", "priority", "tags"))(
    _of_default_client(Client.create_task)
)
create_tasks = _of_default_client(Client.create_tasks)
get_task = _of_default_client(Client.get_task)
get_tasks_by_status = _of_default_client(Client.get_tasks_by_status)
get_queued_tasks = _of_default_client(Client.get_queued_tasks)
get_pending_tasks = _of_default_client(Client.get_pending_tasks)
update_task_status = _of_default_client(Client.update_task_status)
cancel_task = _of_default_client(Client.cancel_task)
delete_task = _of_default_client(Client.delete_task)

register_worker = _of_default_client(Client.register_worker)
update_worker_heartbeat = _of_default_client(Client.update_worker_heartbeat)
get_active_workers = _of_default_client(Client.get_active_workers)
get_worker = _of_default_client(Client.get_worker)
unregister_worker = _of_default_client(Client.unregister_worker)

create_planned_subtasks_from_plan = _of_default_client(Client.create_planned_subtasks_from_plan)
submit_plan = _of_default_client(Client.submit_plan)
get_execution_plan_status = _of_default_client(Client.get_execution_plan_status)
get_next_planned_subtask = _of_default_client(Client.get_next_planned_subtask)
check_subtask_dependencies = _of_default_client(Client.check_subtask_dependencies)
check_subtask_dependencies_batch = _of_default_client(Client.check_subtask_dependencies_batch)
