"""A webhook receiver on loopback, for tests in which a real node posts events."""

import contextlib
import queue
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


class _Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        with contextlib.suppress(ConnectionError):  # The test may kill the node in the middle of a post.
            self.server.bodies.put(self.rfile.read(int(self.headers.get("Content-Length", "0"))))
            self.send_response_only(204)
            self.end_headers()


class Receiver:
    """Accepts every post on a free port until it is closed."""

    def __init__(self):
        self._server = ThreadingHTTPServer(("127.0.0.1", 0), _Handler, bind_and_activate=False)
        self.bodies = self._server.bodies = queue.Queue()
        # HTTPServer.server_bind() would look up the name of the address, which can send a DNS query.
        self._server.socket.bind(("127.0.0.1", 0))
        self._server.server_activate()
        self.address = f"127.0.0.1:{self._server.socket.getsockname()[1]}"
        self.url = f"http://{self.address}/"
        self._thread = threading.Thread(target=self._server.serve_forever, args=(0.05,))
        self._thread.start()

    def close(self):
        self._server.shutdown()
        self._thread.join()
        self._server.server_close()
