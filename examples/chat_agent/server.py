"""The chat's web server. It keeps no state, so you can restart it at any time, or run several."""

import argparse
import asyncio
import json
from pathlib import Path
from typing import Any

from aiohttp import web
from aiohttp.typedefs import Handler
from hive_orchestration import DeadlineExceededError, HiveError, KeyedHandle, PublishedState, get_client

PAGE = Path(__file__).parent / "page"
CONVERSATION = "/conversations/{id:[a-z0-9-]{1,64}}"
TEXT_LENGTH_MAX = 4000
KEEP_ALIVE_SECONDS = 15
ENDED = ("completed", "failed", "canceled")

routes = web.RouteTableDef()


def conversation_of(request: web.Request) -> KeyedHandle:
    # A real application checks here that the conversation belongs to the user.
    return get_client().keyed(f"chat:{request.match_info['id']}", "support.chat", {"state": {"turns": []}})


async def field_of(request: web.Request, name: str, kind: type) -> Any:
    """A field of the JSON body. Other sites cannot send that content type without this server's consent."""
    try:
        body = await request.json() if request.content_type == "application/json" else None
    except ValueError:
        body = None
    if not isinstance(body, dict) or not isinstance(body.get(name), kind):
        raise web.HTTPBadRequest(text=f"The body must be a JSON object whose {name} is a {kind.__name__}.")
    return body[name]


@routes.get("/")
async def page(_: web.Request) -> web.FileResponse:
    return web.FileResponse(PAGE / "index.html", headers={"Content-Security-Policy": "default-src 'self'"})


@routes.post(f"{CONVERSATION}/messages")
async def send(request: web.Request) -> web.Response:
    """The first message starts the conversation. A repeat with the same key adds nothing."""
    text, key = await field_of(request, "text", str), await field_of(request, "key", str)
    if not 0 < len(text.strip()) <= TEXT_LENGTH_MAX:
        raise web.HTTPBadRequest(text=f"The text must have 1 to {TEXT_LENGTH_MAX} characters.")
    await conversation_of(request).signal("say", text, idempotency_key=key)
    return web.Response(status=202)


@routes.post(f"{CONVERSATION}/approvals")
async def approve(request: web.Request) -> web.Response:
    name, is_approved = await field_of(request, "name", str), await field_of(request, "is_approved", bool)
    state = await conversation_of(request).published_state()
    if not name or not state.task_id:
        raise web.HTTPNotFound(text="There is no such approval.")
    await get_client().approve_task(state.task_id, name, reject=not is_approved)
    return web.Response(status=204)


@routes.get(f"{CONVERSATION}/events")
async def events(request: web.Request) -> web.StreamResponse:
    """Sends the history, and then the stream of the answer in progress. Starts over whenever the history changes."""
    conversation = conversation_of(request)
    response = web.StreamResponse(headers={"Content-Type": "text/event-stream", "Cache-Control": "no-store"})
    await response.prepare(request)
    try:
        while True:
            state = await conversation.published_state()
            turns = state.values.get("state", {}).get("turns", [])
            shown = [{"question": turn["question"], "answer": turn["answer"]} for turn in turns]
            ending = state.state if state.state in ENDED else None
            question = None if ending else state.values.get("question")
            await write(response, "history", {"turns": shown, "question": question, "ending": ending})
            async with asyncio.TaskGroup() as group:
                tasks = [group.create_task(wait_for_change(conversation, state, response))]
                if not ending:
                    tasks.append(group.create_task(relay_stream(conversation, state, response)))
                await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
                for task in tasks:
                    task.cancel()
    except* HiveError, ConnectionError:
        pass  # the browser has left, or it reconnects and gets the history again
    return response


async def relay_stream(conversation: KeyedHandle, state: PublishedState, response: web.StreamResponse) -> None:
    """Returns when the conversation's task ends."""
    async for item in conversation.stream(state.stream_after):
        if item.kind == "value" and item.value["type"] == "approval" and not await is_open(conversation, item.value):
            continue  # the stream keeps an approval after its answer
        await write(response, item.kind, {"try_id": item.try_id, "value": item.value})


async def is_open(conversation: KeyedHandle, approval: dict[str, str]) -> bool:
    journal = await get_client().get_journal((await conversation.published_state()).task_id)
    return any(entry["name"].partition("#")[0] == approval["name"] and not entry["outcome"] for entry in journal)


async def wait_for_change(conversation: KeyedHandle, state: PublishedState, response: web.StreamResponse) -> None:
    """Returns when a published value changes, or an ended task has been retried."""
    while state.state not in ENDED or (await conversation.published_state()).state in ENDED:
        try:
            await conversation.published_state(after=state.revision, timeout=KEEP_ALIVE_SECONDS)
        except DeadlineExceededError:
            await response.write(b": still here\n\n")  # also notices a browser that has left
        else:
            return


async def write(response: web.StreamResponse, event: str, data: object) -> None:
    await response.write(f"event: {event}\ndata: {json.dumps(data)}\n\n".encode())


@web.middleware
async def explain_errors(request: web.Request, handler: Handler) -> web.StreamResponse:
    try:
        return await handler(request)
    except HiveError as failure:
        return web.Response(status=503 if isinstance(failure, ConnectionError) else 409, text=failure.message)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--port", type=int, default=8000)
    app = web.Application(middlewares=[explain_errors])
    app.add_routes([*routes, web.static("/page", PAGE)])
    web.run_app(app, host="127.0.0.1", port=parser.parse_args().port, shutdown_timeout=1)
