"""Queries from each kind of thread on which a worker runs code."""

import asyncio

from asgiref.sync import sync_to_async
from django.db import connection, transaction

from hive_orchestration import task, workflow
from hive_orchestration.client.submit_timeout import or_default


def fetch(sql):
    with connection.cursor() as cursor:
        cursor.execute(sql)
        return cursor.fetchone()[0]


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
