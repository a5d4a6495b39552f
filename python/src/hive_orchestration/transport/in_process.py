"""Lets eager mode answer the requests about its tasks, which no node knows."""

from collections.abc import Callable

from ..messages.exchange import Reply, Request

answer: Callable[[Request], Reply | None] | None = None
"""Sees each request of a client, and returns None for those that go to a node. It blocks only to run the
receiver of a message. Raises HiveError."""


def answer_with(function: Callable[[Request], Reply | None]) -> None:
    """Shows ``function`` the requests of all clients from now on."""
    global answer
    answer = function
