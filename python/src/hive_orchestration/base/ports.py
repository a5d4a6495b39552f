"""Reserves loopback ports for servers that start later, or start again.

Scripts import this file without the package, so it uses only the standard library.
"""

import atexit
import socket
from contextlib import ExitStack

_PROCESS = ExitStack()
atexit.register(_PROCESS.close)


def reserve_port(owner: ExitStack = _PROCESS) -> int:
    """A free port, which stays reserved until ``owner`` is closed, by default until this process ends.

    A socket that does not listen stays bound to the port, so Linux chooses it for nobody else and refuses connections
    to it. A server that names the port and sets SO_REUSEADDR can listen on it."""
    holder = owner.enter_context(socket.socket())
    holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    holder.bind(("127.0.0.1", 0))
    return int(holder.getsockname()[1])
