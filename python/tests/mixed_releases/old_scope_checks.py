"""Release 1.1.0, whose node HIVE_RELEASE_HIVED names, never drops a scope. Run by scripts/dev/releases/test-upgrade."""

from __future__ import annotations

import os
import ssl
import subprocess
import urllib.error
import urllib.request
from collections.abc import Iterator
from pathlib import Path

import pytest
from certificate_rig import holding, make_authority, tls
from file_rig import Rig

from hive_orchestration.testing import Server

OLD_NODE = os.environ["HIVE_RELEASE_HIVED"]


@pytest.fixture
def admin(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Rig]:
    """Today's programs with the release's node."""
    settings = make_authority(tmp_path)
    tls(tmp_path, "issue", "client,worker", "scoped", "--type", "process")
    with monkeypatch.context() as patch:
        patch.setenv("HIVED", OLD_NODE)
        node = Server(environment=settings)
    with node, Rig([node], tmp_path) as rig:
        yield holding(rig, tmp_path, "admin")


def test_the_node_refuses_a_scoped_certificate_on_both_ports(admin: Rig, tmp_path: Path) -> None:
    def http_status(name: str) -> int:
        context = ssl.create_default_context(cafile=tmp_path / "authority.crt")
        context.load_cert_chain(tmp_path / f"{name}.crt", tmp_path / f"{name}.key")
        opener = urllib.request.build_opener(
            urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context)
        )
        try:
            with opener.open(f"{admin.nodes[0].url}/api/v1/tasks", timeout=30) as answer:
                return int(answer.status)
        except urllib.error.HTTPError as refusal:
            refusal.close()
            return refusal.code

    assert http_status("admin") == 200
    assert http_status("scoped") in (401, 403)
    admin.ctl("task", "list")
    ended = holding(admin, tmp_path, "scoped").try_ctl("--timeout", "2s", "task", "list")
    assert ended.returncode != 0
    assert "refuses a certificate with a scope" in ended.stderr
    assert "has an unknown role" in admin.nodes[0].log()


@pytest.mark.parametrize("option", ["--type", "--queue"])
def test_hivectl_does_not_ask_the_node_for_a_scoped_token(admin: Rig, option: str) -> None:
    ended = admin.try_ctl("token", "create", "ci", "--role", "submitter", option, "mail")
    assert (ended.returncode, ended.stdout) == (14, "")
    assert "upgrade all nodes first" in ended.stderr
    assert admin.json("token", "list") == []


def test_the_old_hivectl_does_not_renew_a_scoped_certificate(admin: Rig, tmp_path: Path) -> None:
    before = (tmp_path / "scoped.crt").read_text()
    command = [str(Path(OLD_NODE).with_name("hivectl")), "tls", "rotate", "--dir", str(tmp_path)]
    ended = subprocess.run(command, env=admin.environment, capture_output=True, text=True, check=False)
    assert ended.returncode != 0
    assert "has an unknown role" in ended.stderr
    assert (tmp_path / "scoped.crt").read_text() == before
