"""SIGTERM ends a node with status 0, whatever its clients have asked for. See also scripts/dev/stress/test-stopping."""

import fcntl
import hashlib
import signal
from concurrent.futures import ThreadPoolExecutor

from raw_http import ask
from waiting_for import eventually

from hive_orchestration.testing import Server


def test_a_node_stops_cleanly_while_a_read_of_its_file_store_hangs():
    piece = hashlib.sha256(b"content").hexdigest()
    with Server() as node, ThreadPoolExecutor() as threads:
        ask(node, "POST", "/pieces", {"pieces": [{"hash": piece, "bytes": 7}]})
        ask(node, "PUT", f"/pieces/{piece}", "content")
        tree = ask(node, "POST", "/files", {"entries": [{"bytes": 7, "pieces": [piece]}]}).json()["file"]["tree"]
        task = node.client.create_task("kept")
        process = node._process
        with next(node.folder.rglob(piece + "*")).open("r+b") as stored:
            # A lease blocks whoever opens the file, as a network file system does whose server has gone.
            fcntl.fcntl(stored, fcntl.F_SETSIG, signal.SIGURG)  # unlike the default, it does not end this process
            fcntl.fcntl(stored, fcntl.F_SETLEASE, fcntl.F_WRLCK)
            threads.submit(ask, node, "GET", f"/files/{tree}/content")
            eventually(lambda: fcntl.fcntl(stored, fcntl.F_GETLEASE) != fcntl.F_WRLCK, "the node opens the piece")
            node.stop()
        assert process.returncode == 0, node.log()
        assert "exiting without waiting for abandoned requests" in node.log()
        assert node.start().client.get_task(task).state == "queued"
