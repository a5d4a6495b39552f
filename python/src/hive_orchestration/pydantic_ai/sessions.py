"""Closes a toolset's connections on the event loop that has opened them.

The first step that needs an MCP server connects to it, on the worker's loop. The agent's run closes that session at its
end, which is workflow code, and so runs on the workflow's own loop.
"""

import asyncio
from typing import Any

from pydantic_ai.toolsets import AbstractToolset, DynamicToolset, WrapperToolset

from ..base.running_loop import on_host


class _ClosedOnHost(WrapperToolset[Any]):
    @property
    def id(self) -> str | None:
        """The tools keep the id of their toolset."""
        name: str | None = self.wrapped.id
        return name

    async def __aexit__(self, *args: Any) -> None:
        await asyncio.shield(on_host(self.wrapped.__aexit__(*args)))  # a cancel must not leave the session open


def closed_on_host(toolset: AbstractToolset[Any]) -> AbstractToolset[Any]:
    """Wraps a toolset that a step enters, and returns any other as it is."""
    is_mcp = any(kind.__module__ == "pydantic_ai.mcp" for kind in type(toolset).__mro__)  # that module needs an extra
    return _ClosedOnHost(toolset) if is_mcp or isinstance(toolset, DynamicToolset) else toolset
