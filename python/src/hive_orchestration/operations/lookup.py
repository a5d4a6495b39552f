"""Blocking reads that the platform's functions share."""

from collections.abc import Iterator
from typing import Any

from ..base import providers
from ..messages.answers import Task
from ..messages.records import EAGER_PREFIX, is_task_id
from ..transport import in_process
lazy from ..client.api import ApiClient


def blocking(client: ApiClient | None) -> ApiClient:
    """A view of the client, or of the default one, that blocks even while an event loop runs."""
    chosen: ApiClient = client or providers.find_client(())
    return chosen._blocking_view()


def find_task(client: ApiClient, task_id: object) -> Task | None:
    """The task, or None for an unknown id of any form."""
    is_eager = in_process.answer is not None and str(task_id).startswith(EAGER_PREFIX)
    return client.get_task(str(task_id)) if is_eager or is_task_id(task_id) else None


def each_task(client: ApiClient, **filters: Any) -> Iterator[Task]:
    """All tasks that match, with payloads, a page at a time."""
    token = ""
    while True:
        page = client.list_tasks(with_payload=True, page_token=token, **filters)
        yield from page
        token = page.next_page_token
        if not token:
            return
