"""A cluster on loopback whose members reach each other through relays, which can isolate one of them."""

import os
import socket
import threading
from contextlib import suppress
from pathlib import Path

from cluster import Cluster


def _sockets_at(port):
    """The TCP sockets with this local port, as the links in /proc/PID/fd name them."""
    rows = map(str.split, Path("/proc/net/tcp").read_text().splitlines())
    return {f"socket:[{row[9]}]" for row in rows if row[1].endswith(f":{port:04X}")}


def _has_socket(pid, wanted):
    for descriptor in Path(f"/proc/{pid}/fd").iterdir():
        with suppress(FileNotFoundError):
            if os.readlink(descriptor) in wanted:
                return True
    return False


class PartitionedCluster(Cluster):
    """While ``isolated`` is a node, all data between it and the other members is lost. Clients still reach it."""

    def __init__(self):
        listeners = [socket.create_server(("127.0.0.1", 0)) for _ in range(3)]
        super().__init__(advertised=[f"127.0.0.1:{one.getsockname()[1]}" for one in listeners])
        self.isolated = None
        for listener, node, endpoint in zip(listeners, self.nodes, self.endpoints, strict=False):
            self._reserved.enter_context(listener)
            self._reserved.callback(listener.shutdown, socket.SHUT_RDWR)
            threading.Thread(target=self._accept, args=(listener, node, endpoint), daemon=True).start()

    def _accept(self, listener, target, endpoint):
        with suppress(OSError):
            while True:
                threading.Thread(target=self._relay, args=(*listener.accept(), target, endpoint), daemon=True).start()

    def _relay(self, near, address, target, endpoint):
        with suppress(OSError), near, socket.create_connection(tuple(endpoint.split(":"))) as far:
            running = [(node, process) for node in self.nodes if (process := node._process)]
            sockets = _sockets_at(address[1])
            members = {target, *(node for node, process in running if _has_socket(process.pid, sockets))}
            back = threading.Thread(target=self._copy, args=(far, near, members), daemon=True)
            back.start()
            self._copy(near, far, members)
            back.join()

    def _copy(self, source, target, members):
        has_lost_data = False
        with suppress(OSError):
            target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(65536):
                if len(members) == 2 and self.isolated in members:
                    has_lost_data = True
                elif has_lost_data:
                    break
                else:
                    target.sendall(data)
        with suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)
