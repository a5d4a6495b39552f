"""Django tasks."""

import asyncio
import os

import django
from billing.tasks.queries import fetch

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
