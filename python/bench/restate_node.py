"""Runs a Restate node and the services of restate_services.py."""

import asyncio
import os
import sys
import tempfile
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import ExitStack, asynccontextmanager
from pathlib import Path
from subprocess import Popen
from typing import Any

import aiohttp
from rounds import FOLDER, PATIENCE_SECONDS, child

sys.path.append(str(FOLDER.parent / "src/hive_orchestration/base"))  # an older checkout lacks this module

from ports import reserve_port  # type: ignore[import-not-found]

CONFIG = """\
base-dir = "{folder}/data"
node-name = "bench"
disable-telemetry = true
listen-mode = "tcp"
bind-ip = "127.0.0.1"
advertised-host = "127.0.0.1"
bind-port = {node}
log-filter = "error"
[admin]
bind-address = "127.0.0.1:{admin}"
[ingress]
bind-address = "127.0.0.1:{ingress}"
"""


async def until_served(call: Callable[[], Awaitable[Any]], processes: Sequence[Popen[bytes]]) -> None:
    """Repeats a call until it succeeds, because Restate opens its ports before it serves."""
    deadline = time.monotonic() + PATIENCE_SECONDS
    while True:
        try:
            await call()
        except aiohttp.ClientError as error:
            if time.monotonic() > deadline or any(process.poll() is not None for process in processes):
                raise RuntimeError("Restate or its service did not start") from error
            await asyncio.sleep(0.2)
        else:
            return


@asynccontextmanager
async def restate_ingress(
    program: str, services: Sequence[str] = (sys.executable, str(FOLDER / "restate_services.py"))
) -> AsyncIterator[tuple[str, Callable[[str, int], Awaitable[Any]]]]:
    """Yields the ingress's URL, and a function that calls the handler at a path. Leave the network first.

    ``services`` is the command that serves the handlers. It gets their address as its last argument.
    """
    node, admin, ingress, service = (reserve_port() for _ in range(4))
    with tempfile.TemporaryDirectory(prefix="restate-") as folder, ExitStack() as stack:
        config = Path(folder, "restate.toml")
        config.write_text(CONFIG.format(folder=folder, node=node, admin=admin, ingress=ingress))
        serve = [*services, f"127.0.0.1:{service}"]
        processes = [
            stack.enter_context(child([program, "--no-logo", "-c", str(config)], {"HOME": folder, "TMPDIR": folder})),
            stack.enter_context(child(serve, dict(os.environ))),
        ]
        timeout = aiohttp.ClientTimeout(total=PATIENCE_SECONDS)
        async with aiohttp.ClientSession(connector=aiohttp.TCPConnector(limit=0), timeout=timeout) as http:

            async def post(port: int, path: str, body: object) -> Any:
                async with http.post(f"http://127.0.0.1:{port}{path}", json=body, raise_for_status=True) as response:
                    return await response.json()

            def call(path: str, argument: int) -> Awaitable[Any]:
                return post(ingress, path, argument)

            await until_served(lambda: post(admin, "/deployments", {"uri": f"http://127.0.0.1:{service}"}), processes)
            await until_served(lambda: call("/sequence/run", 1), processes)
            yield f"http://127.0.0.1:{ingress}", call
