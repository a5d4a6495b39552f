"""Uses the file operations between old and new programs, natively and through each node's HTTP API."""

import http.client
import json
import os
import pathlib
import tempfile
from typing import Any

from .cluster import NODES, PATIENCE_S, CheckError, Cluster, report

CONTENT_BYTES = 5 << 20  # two pieces


def request(cluster: Cluster, node: int, method: str, path: str, body: bytes | None = None) -> bytes:
    connection = http.client.HTTPConnection(cluster.http_addresses[node], timeout=PATIENCE_S)
    try:
        connection.request(method, f"/api/v1{path}", body, {"Content-Type": "application/json"})
        response = connection.getresponse()
        data = response.read()
    finally:
        connection.close()
    if response.status not in (http.HTTPStatus.OK, http.HTTPStatus.CREATED):
        raise CheckError(f"{method} {path} at node {node}: status {response.status}: {data!r}")
    return data


def check_native(cluster: Cluster, client: pathlib.Path, content: bytes) -> str:
    """Returns the hash of the uploaded file."""
    with tempfile.TemporaryDirectory(dir=cluster.folder) as folder:
        original, copy = pathlib.Path(folder, "original"), pathlib.Path(folder, "copy")
        original.write_bytes(content)
        tree = str(cluster.ask("file", "put", str(original), client=client)["$file"])
        cluster.ask("file", "get", tree, str(copy), client=client)
        if copy.read_bytes() != content:
            raise CheckError(f"{client}/hivectl has downloaded other bytes than it uploaded")
    for command in ("file check", "file adopt", "cache list", "cache drop --step none"):
        cluster.ask(*command.split(), client=client)
    return tree


def check_http(cluster: Cluster, node: int, tree: str, content: bytes) -> None:
    """A node that does not lead forwards these requests to the leader, as a native client."""
    listing: Any = json.loads(request(cluster, node, "GET", f"/files/{tree}"))
    hashes = listing["entries"][0]["pieces"]
    if b"".join(request(cluster, node, "GET", f"/files/{tree}/pieces/{one}") for one in hashes) != content:
        raise CheckError(f"node {node} returns other bytes for {tree} than were uploaded")
    request(cluster, node, "POST", "/cache/drop", b'{"step_name": "none"}')
    if missing := json.loads(request(cluster, node, "POST", "/file_store/check", b"{}")).get("missing"):
        raise CheckError(f"node {node} reports missing files: {missing}")


def check_file_operations(cluster: Cluster, situation: str) -> None:
    for client in (cluster.old, cluster.new):
        content = os.urandom(CONTENT_BYTES)
        tree = check_native(cluster, client, content)
        for node in NODES:
            check_http(cluster, node, tree, content)
    report(f"{situation}: old and new clients and members use the file operations")
