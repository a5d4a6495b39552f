"""A connection to a node that can lose answers."""

import contextlib
import socket
import threading
from types import TracebackType
from typing import Callable, List, Optional, Type


class LossyProxy:
    """Passes everything on between clients and the node at ``url``, but answers that are to be lost."""

    def __init__(self, url: str) -> None:
        self._node = ("127.0.0.1", int(url.rpartition(":")[2]))
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.url = f"http://127.0.0.1:{self._listener.getsockname()[1]}"
        self._to_lose = threading.Semaphore(0)
        self.lost = 0
        self.on_answer: Callable[[bytes], None] = lambda _: None
        """Gets each piece of an answer before it is passed on, and may block."""
        self.heard = b""
        """All that clients have sent."""
        self._clients: List[socket.socket] = []
        threading.Thread(target=self._accept, daemon=True).start()

    def lose_answers(self, count: int) -> None:
        """Of the next so many requests: the node does them, and the connection ends instead of an answer."""
        for _ in range(count):
            self._to_lose.release()

    def cut(self) -> None:
        """Ends all connections that there are."""
        while self._clients:
            with contextlib.suppress(OSError):
                self._clients.pop().shutdown(socket.SHUT_RDWR)

    def __enter__(self) -> "LossyProxy":
        return self

    def __exit__(
        self, kind: Optional[Type[BaseException]], failure: Optional[BaseException], where: Optional[TracebackType]
    ) -> None:
        self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()

    def _accept(self) -> None:
        while True:
            try:
                client, _ = self._listener.accept()
            except OSError:
                return
            self._clients.append(client)
            try:
                node = socket.create_connection(self._node)
            except OSError:
                client.close()  # the node has ended
                continue
            threading.Thread(target=self._pass, args=(client, node, False), daemon=True).start()
            threading.Thread(target=self._pass, args=(node, client, True), daemon=True).start()

    def _pass(self, source: socket.socket, target: socket.socket, are_answers: bool) -> None:
        try:
            while data := source.recv(65536):
                if are_answers and self._to_lose.acquire(blocking=False):
                    self.lost += 1
                    break
                if are_answers:
                    self.on_answer(data)
                else:
                    self.heard += data
                target.sendall(data)
        except OSError:
            pass
        finally:
            for end in (source, target):
                with contextlib.suppress(OSError):
                    end.shutdown(socket.SHUT_RDWR)
                if end is source:
                    end.close()
