"""Django tasks."""

import asyncio
import os
import time

import django
from billing.tasks.queries import async_query, fetch
from django.utils import timezone, translation

from hive_orchestration import current_context

if django.VERSION >= (6,):
    from django.tasks import task
else:
    from django_tasks import task


@task
def echo(*args, **kwargs):
    return [args, kwargs]


@task(priority=7, queue_name="mail")
async def double(number):
    current_context().progress(0.5, "half")
    return 2 * number


@task(takes_context=True)
def fail_until(context, attempt):
    if context.attempt < attempt:
        raise ValueError(f"attempt {context.attempt}")
    return context.task_result.id


@task
async def fail_async():
    raise KeyError("gone")


@task
def return_object():
    return object()


@task
async def hang():
    await asyncio.Event().wait()


@task
def crash():
    os._exit(3)


@task
def query(sql):
    return fetch(sql)


@task
async def query_async(sql):
    return await async_query(sql)


@task
def return_late():
    context = current_context()
    context.canceled.wait()
    time.sleep(context.seconds_left)
    return "late"


@task
def switch_locale():
    before = [translation.get_language(), timezone.get_current_timezone_name()]
    translation.activate("de")
    timezone.activate("Asia/Tokyo")
    return before


class Order:
    class MissingError(Exception):
        """Nested like a model's DoesNotExist."""


@task
def miss_order():
    raise Order.MissingError
