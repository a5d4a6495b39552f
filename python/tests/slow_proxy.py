"""A slow link between clients and a node."""

import contextlib
import socket
import threading
import time

CHUNK_BYTES = 32 << 10


class SlowProxy:
    """Passes bytes to and from ``port``, at no more than ``bytes_per_second`` for each connection and direction."""

    def __init__(self, port: int, bytes_per_second: float, connections_max: int = 100) -> None:
        self._places = threading.Semaphore(connections_max)
        self._node = ("127.0.0.1", port)
        self._bytes_per_second = bytes_per_second
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.endpoint = f"127.0.0.1:{self._listener.getsockname()[1]}"
        self.connections: list[tuple[bytearray, bytearray]] = []
        """For each connection, what the client has sent and what it has received."""
        threading.Thread(target=self._accept, daemon=True).start()

    def close(self) -> None:
        self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()

    def _accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                client, _ = self._listener.accept()
                threading.Thread(target=self._serve, args=(client,), daemon=True).start()

    def _serve(self, client: socket.socket) -> None:
        if not self._places.acquire(blocking=False):
            client.close()
            return
        sent, received = bytearray(), bytearray()
        self.connections.append((sent, received))
        with contextlib.suppress(OSError), client, socket.create_connection(self._node) as node:
            answers = threading.Thread(target=self._pass, args=(node, client, received), daemon=True)
            answers.start()
            self._pass(client, node, sent)
            answers.join()
        self._places.release()

    def _pass(self, source: socket.socket, target: socket.socket, record: bytearray) -> None:
        with contextlib.suppress(OSError):
            while data := source.recv(CHUNK_BYTES):
                record.extend(data)
                target.sendall(data)
                time.sleep(len(data) / self._bytes_per_second)  # the link's speed; nothing is being waited for
        for end in (source, target):
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)
