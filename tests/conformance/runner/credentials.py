"""A CA for a node with TLS, and a worker's certificate or token that is renewed during a scenario."""

import datetime
import ssl
import subprocess
import threading
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from hive_orchestration.testing import find_program

from .api import Api
from .waiting import pause

_CERTIFICATE_LIFE = datetime.timedelta(seconds=8)
_SIGNING_INTERVAL_SECONDS = 2


class Credentials:
    """`kind` is "certificate" or "token"."""

    def __init__(self, kind: str, folder: Path) -> None:
        self._kind = kind
        self._folder = folder
        self._ends_at = datetime.datetime.now(datetime.UTC)
        self._is_closed = threading.Event()
        self._signer = threading.Thread(target=self._keep_signing, daemon=True)
        self._tls("init", "conformance")
        for role in ("node", "admin", "worker"):
            self._tls("issue", role, role)

    def node_settings(self) -> dict[str, str]:
        files = {"certificate": "node.crt", "key": "node.key", "authority": "authority.crt"}
        return {f"tls.{name}": str(self._folder / file) for name, file in files.items()}

    def admin_context(self) -> ssl.SSLContext:
        context = ssl.create_default_context(cafile=self._folder / "authority.crt")
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        context.load_cert_chain(self._folder / "admin.crt", self._folder / "admin.key")
        return context

    def worker_environment(self) -> dict[str, str]:
        files = dict.fromkeys(["HIVE_CLIENT_TLS_AUTHORITY", "NODE_EXTRA_CA_CERTS", "SSL_CERT_FILE"], "authority.crt")
        if self._kind == "token":
            files["HIVE_CLIENT_TOKEN_FILE"] = "token"
        else:
            files |= {"HIVE_CLIENT_TLS_CERTIFICATE": "worker.crt", "HIVE_CLIENT_TLS_KEY": "worker.key"}
        return {name: str(self._folder / file) for name, file in files.items()}

    def issue(self, api: Api) -> None:
        """Makes the first token, or gives the worker's certificate a short life."""
        if self._kind == "token":
            self._write_token(api, "old")
        else:
            self._sign()
            self._signer.start()

    def close(self) -> None:
        """Lets the current certificate expire."""
        self._is_closed.set()
        if self._signer.is_alive():
            self._signer.join()

    def _keep_signing(self) -> None:
        """Keeps the certificate valid until it is renewed, however long the workers take to start."""
        while not self._is_closed.wait(_SIGNING_INTERVAL_SECONDS):
            self._sign()

    def _sign(self) -> None:
        path = self._folder / "worker.crt"
        old = x509.load_pem_x509_certificate(path.read_bytes())
        key = serialization.load_pem_private_key((self._folder / "authority.key").read_bytes(), None)
        now = datetime.datetime.now(datetime.UTC)
        start, self._ends_at = now - datetime.timedelta(minutes=1), now + _CERTIFICATE_LIFE
        builder = x509.CertificateBuilder(
            old.issuer, old.subject, old.public_key(), old.serial_number, start, self._ends_at
        )
        for extension in old.extensions:
            builder = builder.add_extension(extension.value, extension.critical)
        self._replace(path.name, builder.sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM))

    def renew(self, api: Api) -> None:
        """Replaces the files, and returns once the old certificate has expired or the old token is revoked."""
        if self._kind == "token":
            self._write_token(api, "new")
            api.call("DELETE", "/tokens/old")
        else:
            self.close()
            self._tls("rotate", "worker")
            pause((self._ends_at - datetime.datetime.now(datetime.UTC)).total_seconds() + 1)

    def _write_token(self, api: Api, name: str) -> None:
        self._replace("token", api.call("POST", "/tokens", {"name": name, "role": "worker"})["secret"].encode())

    def _replace(self, name: str, content: bytes) -> None:
        draft = self._folder / f"{name}.new"
        draft.write_bytes(content)
        draft.replace(self._folder / name)

    def _tls(self, *words: str) -> None:
        hivectl = Path(find_program()).with_name("hivectl")
        subprocess.run([hivectl, "tls", *words, "--dir", self._folder], check=True, capture_output=True)
