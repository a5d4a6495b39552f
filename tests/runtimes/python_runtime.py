"""Puts every Worker of a process under the runtime that TESTED_RUNTIME names, and has each prove it when it starts.

This is a pytest plugin. As a program, it is the Python conformance driver.
"""

import asyncio
import functools
import os
import platform
import runpy
import warnings
from pathlib import Path
from typing import Any

from hive_orchestration import Worker

RUNTIME = os.environ["TESTED_RUNTIME"]
PROOFS = Path(os.environ["TESTED_RUNTIME_PROOFS"])

if RUNTIME == "uvloop":
    import uvloop
elif RUNTIME == "sentry":
    import sentry_sdk
    from sentry_sdk.integrations.asyncio import enable_asyncio_integration


async def observed_runtime() -> str:
    """The name and version of what the calling task runs under."""
    if RUNTIME == "uvloop" and isinstance(asyncio.get_running_loop(), uvloop.Loop):
        return f"uvloop-{uvloop.__version__}"
    if RUNTIME == "sentry" and await _sentry_scope() is not await asyncio.create_task(_sentry_scope()):
        return f"sentry-{sentry_sdk.VERSION}"  # only its task factory gives each task a scope of its own
    return f"python-{platform.python_version()}"


async def _sentry_scope() -> object:
    return sentry_sdk.get_isolation_scope()


async def _on_start() -> None:
    """Runs on the worker's event loop, and in process mode on that of each child."""
    if RUNTIME == "sentry":
        enable_asyncio_integration()
    _record(await observed_runtime())


def _record(runtime: str) -> None:
    with PROOFS.open("a") as proofs:
        proofs.write(f"{runtime}\n")


def install() -> None:
    if RUNTIME == "uvloop":
        with warnings.catch_warnings(action="ignore", category=DeprecationWarning):  # pytest would make it an error
            asyncio.set_event_loop_policy(uvloop.EventLoopPolicy())
    elif RUNTIME == "sentry":
        sentry_sdk.init(dsn="", spotlight=False, auto_enabling_integrations=False)  # it sends nothing
    create = Worker.__init__

    @functools.wraps(create)
    def create_with_hook(worker: Worker, *args: Any, **kwargs: Any) -> None:
        kwargs["start_method"] = "fork"  # a spawned child would not inherit the runtime
        create(worker, *args, **kwargs)
        worker.on_start(_on_start)

    Worker.__init__ = create_with_hook


def pytest_configure() -> None:
    install()


if __name__ == "__main__":
    install()
    runpy.run_path(str(Path(__file__).parents[1] / "conformance/drivers/python_driver.py"), run_name="__main__")
