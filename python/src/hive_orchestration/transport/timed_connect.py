"""Connects within a strict time.

A socket's timeout does not cover the DNS lookup, and starts again for each address of the host and for the TLS
handshake. So another thread connects, and the caller stops waiting for it.
"""

import ssl
import threading
from concurrent.futures import Future

from .http_connection import HttpConnection


def connect_within(url: str, tls: ssl.SSLContext | None, timeout: float) -> HttpConnection:
    """A new connection. Raises OSError, after ``timeout`` seconds at the latest."""
    outcome: Future[HttpConnection] = Future()

    def connect() -> None:
        try:
            outcome.set_result(HttpConnection(url, tls, timeout))
        except Exception as failure:
            outcome.set_exception(failure)

    thread = threading.Thread(target=connect, name="hive-connect", daemon=True)
    try:
        thread.start()
    except RuntimeError:  # Python may start no thread in an exit handler.
        return HttpConnection(url, tls, timeout)
    thread.join(timeout)
    if not outcome.done():
        outcome.add_done_callback(_close)
        raise TimeoutError("timed out")
    return outcome.result()


def _close(outcome: Future[HttpConnection]) -> None:
    if outcome.exception() is None:
        outcome.result().close()
