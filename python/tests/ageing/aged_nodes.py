"""Requests to a single node or a cluster, which are repeated while the answer is "not now"."""

import http.client
import json
import re
import subprocess
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any

from api_document import Answer
from programs import environment, program
from raw_http import ask, request

from hive_orchestration.testing import Server

PATIENCE_SECONDS = 180.0
"""An operation that does not succeed within this time counts as impossible."""


class NotNowError(Exception):
    """A failure that may pass, as during an election or while a copy holds up new work."""


def patiently[Value](attempt: Callable[[], Value]) -> Value:
    deadline = time.monotonic() + PATIENCE_SECONDS
    told_at = time.monotonic()
    while True:
        try:
            return attempt()
        except NotNowError as failure:
            if time.monotonic() > deadline:
                raise AssertionError(f"stays impossible: {failure}") from None
            if time.monotonic() > told_at + 10:
                told_at = time.monotonic()
                print(f"still trying: {failure}")
        time.sleep(0.2)


def ask_once(node: Server, method: str, path: str, body: object = None) -> Answer:
    """A success or a 404."""
    try:
        answer = ask(node, method, path, body)
    except (OSError, http.client.HTTPException) as failure:
        raise NotNowError(f"{method} {path}: {failure!r}") from failure
    if answer.status < 300 or answer.status == 404:
        return answer
    may_pass = answer.json()["code"] in ("unavailable", "not_leader", "resource_exhausted", "deadline_exceeded")
    raise (NotNowError if may_pass else AssertionError)(f"{method} {path}: {answer.json()}")


def cluster_status(node: Server) -> dict[str, Any]:
    return patiently(lambda: ask_once(node, "GET", "/cluster")).json()


def data_dir(node: Server) -> Path:
    return node.folder / "data"


def metrics(node: Server) -> dict[str, float]:
    port = json.loads((data_dir(node) / "ports.json").read_text())["metrics"]
    page = request(port, "GET", "/metrics").content.decode()
    return {name: float(value) for name, value in re.findall(r"^hive_(\w+) (\S+)$", page, re.MULTILINE)}


def hivectl(node: Server | None, *words: object, timeout: str = "60s") -> str:
    """The output of a command. Commands that work on files need no node."""
    command = [program("hivectl"), "--timeout", timeout, *map(str, words)]
    variables = environment(node) if node else None
    ended = subprocess.run(
        command, env=variables, capture_output=True, text=True, timeout=3 * PATIENCE_SECONDS, check=False
    )
    if ended.returncode != 0:
        raise NotNowError(f"hivectl {' '.join(command[3:])}: {ended.stdout}{ended.stderr}")
    return ended.stdout


class Nodes:
    """A single node or the members of a cluster."""

    def __init__(self, members: list[Server]) -> None:
        self.members = members
        self.is_cluster = len(members) > 1
        self._leader: Server | None = None

    def id_of(self, node: Server) -> int:
        return self.members.index(node) + 1

    def leader(self) -> Server:
        return patiently(self._find_leader)

    def ask_once(self, method: str, path: str, body: object = None) -> Answer:
        try:
            return ask_once(self._leader or self._find_leader(), method, path, body)
        except NotNowError:
            self._leader = None
            raise

    def ask(self, method: str, path: str, body: object = None) -> Answer:
        return patiently(lambda: self.ask_once(method, path, body))

    def make_leader(self, node: Server) -> None:
        if self.is_cluster:
            patiently(lambda: hivectl(self.leader(), "cluster", "transfer", self.id_of(node)))
            self._leader = node

    def _find_leader(self) -> Server:
        for node in self.members:
            with suppress(NotNowError):
                if ask_once(node, "GET", "/cluster").json().get("role") in ("leader", "standalone"):
                    self._leader = node
                    return node
        raise NotNowError("no node leads")
