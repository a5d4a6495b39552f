"""Reserves loopback ports for servers that start later, or start again.

Scripts import this file without the package, so it uses only the standard library.
"""

import atexit
import random
import socket
from contextlib import ExitStack, suppress
from pathlib import Path

_FIRST_PRIVATE_PORT = 49152  # no service is registered from here on
_TRIES = 100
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


def reserve_unbound_port(owner: ExitStack) -> int:
    """Like :func:`reserve_port`, but a server needs no SO_REUSEADDR. Returns 0 if the machine has no such port.

    The port lies above the range from which Linux chooses. An abstract Unix socket with its number keeps other callers
    of this function away from it."""
    try:
        last_chosen = int(Path("/proc/sys/net/ipv4/ip_local_port_range").read_text().split()[1])
    except OSError:
        return 0
    ports = range(max(last_chosen + 1, _FIRST_PRIVATE_PORT), 1 << 16)
    for port in random.SystemRandom().sample(ports, min(len(ports), _TRIES)):
        with suppress(OSError), ExitStack() as attempt, socket.socket() as probe:
            attempt.enter_context(socket.socket(socket.AF_UNIX)).bind(f"\0hive-port-{port}")
            probe.bind(("127.0.0.1", port))
            owner.push(attempt.pop_all())
            return port
    return 0
