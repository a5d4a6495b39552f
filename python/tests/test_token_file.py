"""The token file, as editors and PowerShell save it."""

import pytest

from hive_orchestration import get_client


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_token_file_may_have_a_byte_order_mark(hive_server, tmp_path, monkeypatch, encoding):
    secret, path = hive_server.client.create_token("saved", "reader").secret, tmp_path / "token"
    path.write_bytes(f"{secret}\r\n\r\n".encode(encoding))
    monkeypatch.setenv("HIVE_CLIENT_TOKEN_FILE", str(path))
    assert get_client().settings.token == secret
