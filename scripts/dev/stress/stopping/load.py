"""Clients of every kind, which keep one node busy until it has gone."""

import contextlib
import hashlib
import http.client
import http.server
import os
import subprocess
import threading
import time
from collections.abc import Callable, Iterator

from stopping.nodes import START_PATIENCE_S, Node, SetupError

PLAN_FILE = "steps:\n" + "".join(f"- {{name: s{number}}}\n" for number in range(500))
FILE_BYTES = 1 << 20


class WebhookReceiver(http.server.ThreadingHTTPServer):
    """Accepts posts on loopback. A post to /silent gets no response, so that one is always in flight."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), WebhookHandler)
        self.posted = threading.Event()
        threading.Thread(target=self.serve_forever, daemon=True).start()


class WebhookHandler(http.server.BaseHTTPRequestHandler):
    server: WebhookReceiver

    def do_POST(self) -> None:
        with contextlib.suppress(OSError):
            self.rfile.read(int(self.headers["Content-Length"]))
            if self.path == "/silent":
                self.rfile.read()
                return
            self.server.posted.set()
            self.send_response_only(http.HTTPStatus.NO_CONTENT)
            self.end_headers()


class Load:
    """Each client is a method that makes one round of requests. It is repeated on a thread of its own."""

    def __init__(self, node: Node, receiver: WebhookReceiver) -> None:
        self.node = node
        self.receiver = receiver
        self.is_over = threading.Event()
        self.lock = threading.Lock()
        self.processes: list[subprocess.Popen[bytes]] = []
        self.session = ""

    @contextlib.contextmanager
    def running(self, *, proves_all_clients: bool) -> Iterator[None]:
        """Enters once tasks are being run, or every busy client has succeeded. Stop the node before the exit."""
        self.prepare()
        busy = [self.create_tasks, self.work_over_http, self.transfer_file, self.check_plan, self.use_hivectl]
        waiting = [self.follow_events, self.wait_for_task]
        outcomes = {client.__name__: "no response" for client in busy}
        threads = [threading.Thread(target=self.repeat, args=(one, outcomes), daemon=True) for one in waiting + busy]
        try:
            self.spawn("hive-worker", "--name", "native", "--slots", "2")
            self.spawn("hivectl", "events", "tail")
            for thread in threads:
                thread.start()
            deadline = time.monotonic() + START_PATIENCE_S
            awaited = busy if proves_all_clients else [self.work_over_http]
            while any(outcomes[client.__name__] for client in awaited) or not self.receiver.posted.is_set():
                if time.monotonic() > deadline:
                    raise SetupError(f"the load did not start: {outcomes}, webhook: {self.receiver.posted.is_set()}")
                time.sleep(0.005)
            yield
        finally:
            with self.lock:
                self.is_over.set()
            for process in self.processes:
                process.kill()
                process.wait()
        for thread in threads:
            thread.join()

    def prepare(self) -> None:
        self.node.await_service()
        for name in ("prompt", "silent"):
            url = f"http://127.0.0.1:{self.receiver.server_port}/{name}"
            self.node.call("POST", "/webhooks", {"name": name, "url": url})
        self.receiver.posted.clear()

    def repeat(self, client: Callable[[], None], outcomes: dict[str, str]) -> None:
        """Notes the client's last error until it has succeeded once, and an empty text from then on."""
        while not self.is_over.is_set():
            try:
                client()
                outcomes[client.__name__] = ""
            except (OSError, http.client.HTTPException, ValueError) as failure:
                if outcomes.get(client.__name__):
                    outcomes[client.__name__] = repr(failure)
                self.is_over.wait(0.02)

    def spawn(self, program: str, *arguments: str) -> subprocess.Popen[bytes]:
        with self.lock:
            if self.is_over.is_set():
                raise ChildProcessError("the load has ended")
            process = subprocess.Popen(
                [self.node.programs / program, *arguments],
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
                env=self.node.environment,
                cwd=self.node.folder,
            )
            self.processes.append(process)
            return process

    def create_tasks(self) -> None:
        self.node.call("POST", "/tasks", [{"type": "over-http", "payload": number} for number in range(5)])
        self.node.call("GET", "/tasks?limit=100")

    def work_over_http(self) -> None:
        session, self.session = self.session, ""  # A failed round opens a new one.
        spec = {"name": "over-http", "slots": 16, "task_types": ["over-http"]}
        session = session or self.node.call("POST", "/sessions", spec)["session_id"]
        tasks = self.node.call("POST", f"/sessions/{session}/claim?wait=20s", {})["tasks"]
        reports = [{"task_id": task["task_id"], "attempt": task["attempt"], "completed": {}} for task in tasks]
        if reports:
            self.node.call("POST", f"/sessions/{session}/reports", {"reports": reports})
        self.session = session

    def transfer_file(self) -> None:
        data = os.urandom(FILE_BYTES)
        piece = hashlib.sha256(data).hexdigest()
        self.node.call("POST", "/pieces", {"pieces": [{"hash": piece, "bytes": len(data)}]})
        self.node.call("PUT", f"/pieces/{piece}", data)
        tree = self.node.call("POST", "/files", {"entries": [{"bytes": len(data), "pieces": [piece]}]})["file"]["tree"]
        self.node.call("GET", f"/files/{tree}/content")

    def check_plan(self) -> None:
        self.node.call("POST", "/plan_files", {"file": {"name": "plan.yaml", "text": PLAN_FILE}, "is_dry_run": True})

    def use_hivectl(self) -> None:
        if self.spawn("hivectl", "task", "create", "--", "echo", "hello").wait() != 0:
            raise ChildProcessError("hivectl task create failed")

    def follow_events(self) -> None:
        with self.node.request("GET", "/events", accept="text/event-stream") as stream:
            while stream.read1():
                pass

    def wait_for_task(self) -> None:
        task = self.node.call("POST", "/tasks", {"type": "never-taken"})["task_id"]
        self.node.call("GET", f"/tasks/{task}?wait=50s")
