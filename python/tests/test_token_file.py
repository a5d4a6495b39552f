"""The token file: as editors and PowerShell save it, and while its token is replaced."""

import asyncio
from contextlib import closing

import pytest

from hive_orchestration import Client, File, PermissionDeniedError, UnavailableError, get_client
from hive_orchestration.messages.exchange import get


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_token_file_may_have_a_byte_order_mark(hive_server, tmp_path, monkeypatch, encoding):
    secret, path = hive_server.client.create_token("saved", "reader").secret, tmp_path / "token"
    path.write_bytes(f"{secret}\r\n\r\n".encode(encoding))
    monkeypatch.setenv("HIVE_CLIENT_TOKEN_FILE", str(path))
    assert get_client().settings.token == secret


def test_a_transfer_waits_for_the_token_that_replaces_a_revoked_one(hive_server, tmp_path, monkeypatch):
    path, source = tmp_path / "token", tmp_path / "source"
    path.write_text(hive_server.client.create_token("leaked", "submitter").secret)
    source.write_text("content")
    monkeypatch.setenv("HIVE_CLIENT_TOKEN_FILE", str(path))
    with closing(Client(timeout=1)) as client:
        client.create_task("idle")
        hive_server.client.revoke_token("leaked")
        with pytest.raises(PermissionDeniedError):
            client.create_task("idle")
        with pytest.raises(PermissionDeniedError):
            client.pause_queue("files")
        with pytest.raises(UnavailableError, match="renew the file"):
            File(source, client=client).reference()

        async def read_inputs():
            await client.here().connections.send(get("/tasks/1/inputs"))

        with pytest.raises(UnavailableError, match="renew the file"):
            asyncio.run(read_inputs())
