"""Calls of the HTTP API with an API token."""

import itertools
from typing import Any

from api_document import Answer
from raw_http import ask
from waiting_for import eventually

from hive_orchestration.testing import Server

_numbers = itertools.count()


class Caller:
    """Has a new token of this role and scope, which `node` knows already."""

    def __init__(self, node: Server, role: str, **more: Any) -> None:
        self.node = node
        self.name = f"{role}-{next(_numbers)}"
        created = ask(node, "POST", "/tokens", {"name": self.name, "role": role, **more})
        assert created.status == 201, created.content
        self.secret: str = created.json()["secret"]
        self.headers = {"Authorization": f"Bearer {self.secret}"}
        eventually(lambda: self("GET", "/whoami").status == 200, "the token has reached the node")

    def __call__(self, method: str, path: str, body: object = None, **headers: str) -> Answer:
        answer: Answer = ask(self.node, method, path, body, {**self.headers, **headers})
        return answer

    def json(self, method: str, path: str, body: object = None) -> Any:
        """The body of a request that must succeed."""
        answer = self(method, path, body)
        assert answer.status < 300, answer.content
        return answer.json()
