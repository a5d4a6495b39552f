"""The manual's setup with the real oauth2-proxy and a mock provider.

scripts/dev/services/test-oauth2-proxy runs this file.
"""

import contextlib
import json
import os
import secrets
import subprocess
import time
import urllib.error
import urllib.request
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest
from cluster import free_ports
from oidc_node import node_with
from oidc_provider import Key, Provider, manual_example
from raw_http import request
from waiting_for import eventually

ALICE = "oidc company:00u1ab (alice@example.org)"


def new_browser() -> urllib.request.OpenerDirector:
    """Keeps cookies, and follows redirects."""
    return urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor())


@dataclass
class Site:
    url: str
    provider: Provider
    browser: urllib.request.OpenerDirector = field(default_factory=new_browser)

    def log_in(self) -> None:
        with self.browser.open(self.url + "/tasks", timeout=30) as page:
            assert page.url == self.url + "/tasks"
            assert b"<base href" in page.read()

    def api(self, path: str, body: object = None, **headers: str) -> tuple[int, Any]:
        data = None if body is None else json.dumps(body).encode()
        asked = urllib.request.Request(f"{self.url}/api/v1{path}", data, {"Origin": self.url, **headers})
        try:
            with self.browser.open(asked, timeout=60) as answer:
                return answer.status, json.load(answer)
        except urllib.error.HTTPError as refusal:
            with refusal:
                return refusal.code, json.load(refusal)


def is_listening(port: int) -> bool:
    with contextlib.suppress(ConnectionError):
        return bool(request(port, "GET", "/ping").status == 200)
    return False


@contextlib.contextmanager
def running_site(folder: Path, *options: str) -> Iterator[Site]:
    (port,) = free_ports(1)
    url = f"http://127.0.0.1:{port}"
    with Provider(Key("first")) as provider, node_with(provider.issuers(), folder, f"http.public_url={url}") as node:
        settings = manual_example("oidc_issuer_url").replace("https://login.example.org", provider.url)
        settings = settings.replace("https://hive.example.org", url).replace("http://127.0.0.1:7119", node.url)
        assert "example.org" not in settings
        assert f'upstreams = ["{node.url}"]' in settings
        (folder / "proxy.cfg").write_text(settings)
        command = [os.environ["OAUTH2_PROXY"], f"--config={folder / 'proxy.cfg'}", f"--http-address=127.0.0.1:{port}"]
        environment = {"OAUTH2_PROXY_CLIENT_SECRET": "secret", "OAUTH2_PROXY_COOKIE_SECRET": secrets.token_hex(16)}
        with subprocess.Popen([*command, "--cookie-secure=false", *options], env=environment) as proxy:
            try:
                eventually(lambda: is_listening(port), "the proxy listens")
                yield Site(url, provider)
            finally:
                proxy.kill()


@pytest.fixture
def site(tmp_path: Path) -> Iterator[Site]:
    with running_site(tmp_path) as made:
        yield made


def test_the_api_needs_a_login_and_the_audit_trail_names_the_person(site: Site) -> None:
    assert site.api("/whoami")[0] == 401
    site.log_in()
    status, made = site.api("/tasks", {"type": "t"})
    assert status == 201
    assert site.api(f"/tasks/{made['task_id']}")[1]["status"]["created_by"] == ALICE
    assert [event["by"] for event in site.api("/events?name=task.created")[1]["events"]] == [ALICE]
    assert site.api("/tasks", {"type": "t"}, Origin="https://stranger.example")[0] == 403


@pytest.mark.parametrize("option", ["--skip-auth-route=^/api/", "--pass-authorization-header=false"])
def test_the_node_refuses_what_the_proxy_passes_on_without_a_token(tmp_path: Path, option: str) -> None:
    with running_site(tmp_path, option) as site:
        if "skip" not in option:
            site.log_in()
        status, problem = site.api("/whoami")
        assert (status, problem["code"]) == (401, "permission_denied")


def test_a_person_whom_no_rule_names_is_refused(site: Site) -> None:
    site.provider.person["groups"] = ["sales"]
    site.log_in()
    status, problem = site.api("/whoami")
    assert status == 401
    assert problem["detail"].endswith(f"gives a role to {ALICE}")


def test_a_large_token_passes_with_its_cookies(site: Site) -> None:
    site.provider.person["groups"] += [secrets.token_hex(18) for _ in range(200)]
    site.log_in()
    assert site.api("/whoami")[0] == 200


def test_a_session_outlasts_its_first_token_and_a_rotation_of_keys(tmp_path: Path) -> None:
    with running_site(tmp_path, "--cookie-refresh=1s") as site:
        site.provider.lifetime_s = 4
        site.log_in()
        site.provider.keys = [Key("second")]
        ends_at = time.monotonic() + 6
        while time.monotonic() < ends_at:
            assert site.api("/whoami")[0] == 200
            time.sleep(0.2)


def test_a_session_works_until_its_token_expires_while_the_provider_is_down(tmp_path: Path) -> None:
    with running_site(tmp_path, "--cookie-refresh=1s") as site:
        site.provider.lifetime_s = 6
        site.log_in()
        site.provider.stop()
        ends_at = time.monotonic() + 3
        while time.monotonic() < ends_at:
            assert site.api("/whoami")[0] == 200
            time.sleep(0.2)
        eventually(lambda: site.api("/whoami")[0] == 401, "the session ends")


def test_a_long_poll_outlasts_the_proxys_default_timeout(site: Site) -> None:
    site.log_in()
    task_id = site.api("/tasks", {"type": "t"})[1]["task_id"]
    began = time.monotonic()
    assert site.api(f"/tasks/{task_id}?wait=32s")[0] == 200
    assert time.monotonic() - began > 31


def test_the_dashboard_works_in_a_browser(site: Site) -> None:
    dashboard = Path(__file__).resolve().parents[2] / "dashboard"
    command = ["node_modules/.bin/tsx", "tests/behind_proxy.ts", site.url, ALICE]
    subprocess.run(command, cwd=dashboard, check=True, timeout=180)
