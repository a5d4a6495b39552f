"""Queries from each kind of thread on which a worker runs code."""

import asyncio
from contextlib import suppress

from asgiref.sync import sync_to_async
from django.db import connection, transaction

from hive_orchestration import Hive, StepFailed
from hive_orchestration.client.submit_timeout import or_default

DISCONNECT = "SELECT pg_terminate_backend(pg_backend_pid())"

app = Hive("billing")
task, workflow = app.task(prefix=False), app.workflow(prefix=False)


def fetch(sql):
    with connection.cursor() as cursor:
        cursor.execute(sql)
        return cursor.fetchone()[0] if cursor.description else None


@task
def plain_query(sql):
    return fetch(sql)


@task
async def async_query(sql):
    return await sync_to_async(fetch)(sql)


@task
async def thread_query(sql):
    return await asyncio.to_thread(fetch, sql)


@workflow
async def step_query(ctx, sql):
    return await ctx.step("fetch", fetch, sql)


@workflow
def async_step_query(ctx, sql):
    return ctx.step("fetch", async_query.function, sql)


@workflow
def inline_step_query(ctx, sql):
    return ctx.step("fetch", fetch, sql)


@workflow
def thread_step_query(ctx, sql):
    return ctx.step("fetch", fetch, sql, step_timeout=600)


@workflow
async def loop_step_query(ctx, sql):
    return await ctx.step("fetch", async_query.function, sql)


@workflow
def reconnect(ctx):
    with suppress(StepFailed):
        ctx.step("disconnect", fetch, DISCONNECT)
    return ctx.step("fetch", fetch, "SELECT 1")


@workflow
async def reconnect_async(ctx):
    with suppress(StepFailed):
        await ctx.step("disconnect", async_query.function, DISCONNECT)
    return await ctx.step("fetch", async_query.function, "SELECT 1")


@task
def submit_timeout():
    return or_default(None)


@task
def own_loop_query(sql):
    return asyncio.run(async_query(sql))


@task
def abandon_transaction(is_raw):
    if is_raw:
        connection.cursor().execute("BEGIN")
    else:
        transaction.atomic().__enter__()
    connection.cursor().execute("CREATE TABLE abandoned (id integer)")
