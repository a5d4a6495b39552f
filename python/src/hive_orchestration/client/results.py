"""Turns an ended task into its result or its exception, for handles and submitted plans."""

from typing import Any

from ..errors import TaskCanceledError, TaskFailedError
from ..messages.answers import Task
from ..messages.exchange import Steps
from ..values.codec import Codec
from .waiting import first_failed_item, item_results


def result_of(task: Task, codec: Codec | None) -> Any:
    """The task's result, rebuilt by ``codec``. Raises TaskFailedError or TaskCanceledError if it has none."""
    if task.state != "completed":
        raise _failure_of(task)
    if codec is None:
        return task.result
    if task.item_counts:
        return [None if one is None else codec.decode_result(one) for one in task.result]
    return codec.decode_result(task.result)


def _failure_of(task: Task) -> TaskFailedError:
    told = f"{task.title or task.task_type} ({task.id}): {task.message or task.reason}"
    if item := task.get("failed_item"):
        is_quoted = item.message and task.message.endswith(item.message)  # the node names a failed sub-plan's cause
        told += f" ({item.id})" if is_quoted else f"; {item.id}: {item.message}"
    return (TaskFailedError if task.state == "failed" else TaskCanceledError)(told, task)


def lacks_items(task: Task) -> bool:
    """Whether an ended task is an array that still needs :func:`add_items`."""
    if not task.item_counts:
        return False
    return task.result is None if task.state == "completed" else task.state == "failed" and "failed_item" not in task


def add_items(array: Task, codec: Codec | None) -> Steps[None]:
    """The node gives an array no result and no error: both come from its items."""
    if array.state == "completed":
        array["result"] = yield from item_results(array, None if codec is None else codec.empty_result)
        return
    item = yield from first_failed_item(array)
    if item is not None:
        array["error"] = item.error
    array["failed_item"] = item  # last, because it tells other threads that the array is complete
