"""A node that accepts JWTs."""

from pathlib import Path

from api_document import Answer
from raw_http import RawConnection, ask, port_of

from hive_orchestration.testing import Server


def node_with(issuers: str, folder: Path, *settings: str) -> Server:
    """Not yet started. It trusts no local user, and reads keys again without much delay."""
    path = folder / "issuers.toml"
    path.write_text(issuers)
    usual = (f"oidc.issuers_file={path}", "oidc.keys_retry_ms=20", "http.trust_local_users=false")
    return Server([word for setting in (*usual, *settings) for word in ("--set", setting)])


def call(node: Server, token: str, method: str = "GET", path: str = "/whoami", body: object = None) -> Answer:
    answer: Answer = ask(node, method, path, body, {"Authorization": f"Bearer {token}"})
    return answer


def refusal(node: Server, token: str, status: int = 401) -> str:
    """The reason, which must not repeat any part of the token."""
    answer = call(node, token)
    assert answer.status == status, answer.content
    detail: str = answer.json()["detail"]
    assert not any(part in detail + node.log() for part in token.split(".") if len(part) > 8)
    return detail


def open_stream(node: Server, token: str) -> RawConnection:
    head = f"GET /api/v1/events HTTP/1.0\r\nAccept: text/event-stream\r\nAuthorization: Bearer {token}\r\n\r\n"
    stream = RawConnection(port_of(node.url), head)
    assert " 200 " in stream.read_through("\r\n\r\n")
    return stream


def await_end(stream: RawConnection) -> None:
    """Fails after about 30 s if the stream goes on."""
    for _ in range(10):
        if not stream.socket.recv(1 << 16):
            return
    raise AssertionError("the stream goes on")
