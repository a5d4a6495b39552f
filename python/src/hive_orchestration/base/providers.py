"""The things that lower layers need from higher ones. The package's ``__init__`` supplies them."""

from collections.abc import Callable, Sequence
from typing import Any

find_client: Callable[[Sequence[str]], Any]
"""Returns a Client for the nodes at these URLs, or the default client if there are none."""

new_local_calls: Callable[..., Any]
"""Takes a Context that has no worker, with its signals and approvals, and returns ContextCalls with a local journal."""

is_eager: Callable[[], bool]
"""Whether an ``eager()`` block is open."""


def supply(
    *, clients: Callable[[Sequence[str]], Any], local_calls: Callable[..., Any], eager_test: Callable[[], bool]
) -> None:
    """Sets the three functions above."""
    global find_client, new_local_calls, is_eager
    find_client, new_local_calls, is_eager = clients, local_calls, eager_test
