"""The HTTP port without trust in local users, and without TLS."""

import json
import subprocess
from pathlib import Path

import pytest
from outgoing_peers import program
from raw_http import ask, hivectl, port_of, request

from hive_orchestration.testing import Server


def bearer(token: str) -> dict[str, str]:
    return {"Authorization": f"Bearer {token.strip()}"}


def node_token(node: Server) -> dict[str, str]:
    return bearer((node.folder / "data/token").read_text())


@pytest.mark.parametrize("setting", ["http.trust_local_users=false", "http.without_tls=true"])
def test_every_request_to_the_api_needs_a_token(setting: str) -> None:
    with Server(["--set", setting, "--trust-loopback"]) as node:
        token = bearer(hivectl(node, "token", "create", "ci", "--role", "submitter"))
        for path in ("/api/v1/whoami", "/api/v1/openapi.json", "/api/v1/events", "/metrics"):
            assert request(port_of(node.url), "GET", path).status == 401
        for payload in ("small", "x" * 200_000):
            body = {"type": "t", "payload": payload}
            statuses = [ask(node, "POST", "/tasks", body, headers).status for headers in ({}, bearer("wrong"), token)]
            assert statuses == [401, 401, 201]
        assert ask(node, "GET", "/tokens", headers=node_token(node)).status == 200
        assert request(port_of(node.url), "GET", "/").status == 200
        for header in ({"Host": "stranger.example"}, {"Origin": "http://stranger.example"}):
            assert ask(node, "GET", "/whoami", headers={**token, **header}).status == 403


@pytest.mark.parametrize("is_plain", [True, False])
def test_plain_http_accepts_addresses_and_listed_names(is_plain: bool) -> None:
    settings = {"HIVE_HTTP_WITHOUT_TLS": json.dumps(is_plain), "HIVE_HTTP_ALLOWED_HOSTS": "Hive,hive.shop.svc"}
    with Server(environment=settings) as node:

        def status(host: str, origin: str = "") -> int:
            headers = {**node_token(node), "Host": host, "Origin": origin or f"http://{host}"}
            return int(ask(node, "GET", "/whoami", headers=headers).status)

        assert [status("hive:7119"), status("HIVE.shop.svc"), status("hive.example")] == [200, 200, 403]
        assert {status("192.0.2.1:7119"), status("[2001:db8::1]:7119")} == {200 if is_plain else 403}
        assert status("192.0.2.1:7119", "http://192.0.2.2:7119") == 403


def test_http_can_be_plain_while_the_native_port_uses_tls(tmp_path: Path) -> None:
    for words in (["init", "demo"], ["issue", "node", "n1", "--host", "127.0.0.1"]):
        subprocess.run([program("hivectl"), "tls", *words, "--dir", tmp_path], check=True, capture_output=True)
    files = {"HIVE_TLS_CERTIFICATE": "n1.crt", "HIVE_TLS_KEY": "n1.key", "HIVE_TLS_AUTHORITY": "authority.crt"}
    settings = {name: str(tmp_path / file) for name, file in files.items()}
    with Server(["--set", "http.without_tls=true"], settings) as node:
        assert node.url.startswith("http://")
        assert "tls=on" in node.log()
        assert ask(node, "POST", "/tasks", {"type": "t"}).status == 401
        assert ask(node, "POST", "/tasks", {"type": "t"}, node_token(node)).status == 201
