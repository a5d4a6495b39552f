"""Runs a Restate node and the service of restate_counter.py, for entities.py."""

from __future__ import annotations

import asyncio
import os
import sys
import tempfile
import time
from collections.abc import AsyncIterator, Awaitable, Sequence
from contextlib import ExitStack, asynccontextmanager
from pathlib import Path
from subprocess import Popen
from typing import Any, Callable, NoReturn

import aiohttp
from rounds import FOLDER, PATIENCE_SECONDS, SOURCE, child

sys.path.insert(0, SOURCE)

from hive_orchestration.base.ports import reserve_port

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


def rerun_without_network(arguments: Sequence[str]) -> NoReturn:
    """Replaces this process by Python with ``arguments``, in a network namespace that has only loopback.

    Restate looks for a newer release at every start, also with telemetry off."""
    prepare = ["sh", "-c", 'ip link set lo up && exec "$@"', "sh"]
    os.execvp("unshare", ["unshare", "--user", "--map-root-user", "--net", *prepare, sys.executable, *arguments])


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
async def restate_counters(program: str) -> AsyncIterator[Callable[[str], Awaitable[int]]]:
    """Yields a function that adds 1 to the counter of a key, and returns its total."""
    node, admin, ingress, service = (reserve_port() for _ in range(4))
    with tempfile.TemporaryDirectory(prefix="restate-") as folder, ExitStack() as stack:
        config = Path(folder, "restate.toml")
        config.write_text(CONFIG.format(folder=folder, node=node, admin=admin, ingress=ingress))
        serve = [sys.executable, str(FOLDER / "restate_counter.py"), f"127.0.0.1:{service}"]
        processes = [
            stack.enter_context(child([program, "--no-logo", "-c", str(config)], {"HOME": folder, "TMPDIR": folder})),
            stack.enter_context(child(serve, dict(os.environ))),
        ]
        timeout = aiohttp.ClientTimeout(total=PATIENCE_SECONDS)
        async with aiohttp.ClientSession(connector=aiohttp.TCPConnector(limit=0), timeout=timeout) as http:

            async def post(port: int, path: str, body: object) -> Any:
                async with http.post(f"http://127.0.0.1:{port}{path}", json=body, raise_for_status=True) as response:
                    return await response.json()

            def add(key: str) -> Awaitable[int]:
                return post(ingress, f"/counter/{key}/add", 1)

            await until_served(lambda: post(admin, "/deployments", {"uri": f"http://127.0.0.1:{service}"}), processes)
            await until_served(lambda: add("ready"), processes)
            yield add
