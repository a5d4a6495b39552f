"""An S3 store on MinIO, with a mock OIDC provider. scripts/dev/services/test-s3 runs these tests."""

import base64
import hashlib
import json
import os
import re
import subprocess
import time
from urllib.parse import urlencode

import pytest
from cluster import free_ports
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import padding, rsa
from file_rig import MIB
from s3_mocks import Mock
from test_s3_store import DATA_LOSS, failed_check, log_of, node_with, round_trip, start_warning
from waiting_for import eventually

ROOT_KEYS = "admin:admin-secret"
REGION = "eu-west-1"


def encode(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


# MinIO derives a role's name from the client id.
ROLE = f"arn:minio:iam:{REGION}::role/{encode(hashlib.sha1(b'hive').digest())}"


class Provider(Mock):
    def __init__(self):
        super().__init__()
        self._key = rsa.generate_private_key(65537, 2048)

    def answer(self, _request, _body):
        modulus = encode(self._key.public_key().public_numbers().n.to_bytes(256, "big"))
        keys = [{"kty": "RSA", "alg": "RS256", "kid": "1", "n": modulus, "e": "AQAB"}]
        return 200, json.dumps({"issuer": self.url, "jwks_uri": f"{self.url}/keys", "keys": keys}).encode()

    def token(self, audience="hive"):
        claims = {"iss": self.url, "sub": "node", "aud": audience, "exp": int(time.time()) + 3600}
        text = ".".join(encode(json.dumps(part).encode()) for part in ({"alg": "RS256", "kid": "1"}, claims))
        return f"{text}.{encode(self._key.sign(text.encode(), padding.PKCS1v15(), hashes.SHA256()))}"


class Minio:
    def __init__(self, provider):
        self.provider = provider
        self.address = f"127.0.0.1:{free_ports(1)[0]}"
        self.url = f"http://{self.address}"

    def request(self, path, *options):
        command = ["curl", "--silent", "--fail", "--noproxy", "*", "--max-time", "10", *options, self.url + path]
        return subprocess.run(command, capture_output=True, text=True, check=False)

    def as_admin(self, method, path):
        signing = ["--aws-sigv4", f"aws:amz:{REGION}:s3", "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD"]
        return self.request(path, "-X", method, "--user", ROOT_KEYS, *signing)

    def succeeds(self, method, path):
        return self.as_admin(method, path).returncode == 0

    def temporary_keys(self, *rights):
        """The access key, secret key and session token of a session with these rights; empty if MinIO refuses."""
        statement = {"Effect": "Allow", "Action": [f"s3:{right}" for right in rights], "Resource": ["arn:aws:s3:::*"]}
        form = {
            "Action": "AssumeRoleWithWebIdentity",
            "Version": "2011-06-15",
            "RoleArn": ROLE,
            "WebIdentityToken": self.provider.token(),
            "Policy": json.dumps({"Version": "2012-10-17", "Statement": [statement]}),
        }
        document = self.request("/", "--data", urlencode(form)).stdout
        names = ("AccessKeyId", "SecretAccessKey", "SessionToken")
        return [value for name in names for value in re.findall(f"<{name}>([^<]+)", document)]


@pytest.fixture(scope="module")
def minio(tmp_path_factory):
    folder = tmp_path_factory.mktemp("minio")
    with Provider() as provider, (folder / "log").open("w") as log:
        server = Minio(provider)
        environment = {
            "HOME": str(folder),
            "MINIO_UPDATE": "off",
            "MINIO_CALLHOME_ENABLE": "off",
            "MINIO_BROWSER": "off",
            "MINIO_SITE_REGION": REGION,
            **dict(zip(("MINIO_ROOT_USER", "MINIO_ROOT_PASSWORD"), ROOT_KEYS.split(":"), strict=False)),
            "MINIO_IDENTITY_OPENID_CONFIG_URL": f"{provider.url}/.well-known/openid-configuration",
            "MINIO_IDENTITY_OPENID_CLIENT_ID": "hive",
            "MINIO_IDENTITY_OPENID_ROLE_POLICY": "readwrite",
        }
        command = [os.environ["HIVE_TEST_MINIO"], "server", "--quiet", "--address", server.address, folder / "data"]
        with subprocess.Popen(command, env=environment, stdout=log, stderr=log) as process:
            try:
                eventually(lambda: server.succeeds("PUT", "/hive"), "MinIO has the bucket", 60)
                eventually(lambda: server.temporary_keys("GetObject"), "MinIO issues keys", 60)
                yield server
            finally:
                process.kill()


@pytest.fixture
def settings(minio, tmp_path):
    store = f"s3://hive/{tmp_path.name}"
    return {"HIVE_FILES_STORE": store, "HIVE_FILES_S3_ENDPOINT": minio.url, "HIVE_FILES_S3_REGION": REGION}


def write_keys(path, keys):
    path.write_text("{}:{}\nsession_token={}\n".format(*keys))


def test_wrong_keys_are_logged_and_replaced_without_a_restart(minio, settings, tmp_path):
    keys = tmp_path / "keys"
    keys.write_text("admin:mistyped")
    with node_with({**settings, "HIVE_FILES_S3_KEYS_FILE": str(keys)}, tmp_path) as rig:
        assert "SignatureDoesNotMatch; check the keys from" in start_warning(rig)
        keys.write_text(ROOT_KEYS)
        round_trip(rig, "x" * 5 * MIB)
        write_keys(keys, minio.temporary_keys("PutObject"))
        assert "need s3:GetObject" in failed_check(rig)
        assert rig.totals().get("pieces_damaged", 0) == 0
        write_keys(keys, minio.temporary_keys("GetObject", "PutObject", "DeleteObject", "ListBucket"))
        assert "pieces checked: 2; files missing or damaged: 0" in rig.ctl("file", "check")


def test_the_standard_variables_with_a_session_token(minio, settings, tmp_path):
    names = ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN")
    variables = {
        **dict(zip(names, minio.temporary_keys("*"), strict=False)),
        "AWS_REGION": REGION,
        "AWS_ENDPOINT_URL": minio.url,
    }
    with node_with({"HIVE_FILES_STORE": settings["HIVE_FILES_STORE"], **variables}, tmp_path) as rig:
        round_trip(rig, "content")


def test_web_identity_serves_every_kind_of_request(minio, settings, tmp_path):
    token = tmp_path / "token"
    token.write_text(minio.provider.token(audience="another"))
    identity = {
        "HIVE_FILES_S3_STS_ENDPOINT": minio.url,
        "AWS_ROLE_ARN": ROLE,
        "AWS_WEB_IDENTITY_TOKEN_FILE": str(token),
    }
    with node_with({**settings, **identity, "HIVE_FILES_HOLD_MS": "5000"}, tmp_path) as rig:
        assert "cannot get S3 keys" in start_warning(rig)
        token.write_text(minio.provider.token())
        for _ in range(2):
            round_trip(rig, "content")
        (piece,) = re.findall(f"<Key>({tmp_path.name}/../[^<]+)", minio.as_admin("GET", "/hive").stdout)
        assert minio.succeeds("DELETE", f"/hive/{piece}")
        assert rig.try_ctl("file", "check").returncode == DATA_LOSS
        assert "it is gone\n" in log_of(rig)  # a failed listing would be named here
        round_trip(rig, "content")
        for total in ("pieces", "pieces_to_remove"):
            rig.wait_for_total(total, 0)
        assert not minio.succeeds("GET", f"/hive/{piece}")


def test_keys_without_the_right_to_list(minio, settings, tmp_path):
    write_keys(tmp_path / "keys", minio.temporary_keys("GetObject", "PutObject", "DeleteObject"))
    with node_with({**settings, "HIVE_FILES_S3_KEYS_FILE": str(tmp_path / "keys")}, tmp_path) as rig:
        round_trip(rig, "content")  # unlike Amazon S3, MinIO answers 404 for the absent mark


def test_a_worker_takes_fingerprints_of_objects_and_of_a_folder_with_two_pages(minio, tmp_path):
    def put(path: str, content: str) -> None:
        signing = ["--aws-sigv4", f"aws:amz:{REGION}:s3", "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD"]
        assert minio.request(path, "-X", "PUT", "--data", content, "--user", ROOT_KEYS, *signing).returncode == 0

    plan = """
        params: {a: {type: external, default: "s3://hive/data/z a+b=ü"}, b: {type: external, default: s3://hive/data/}}
        steps:
          - {name: object, run: 'echo "${{ params.a }}" >> $RUNS', cache: true}
          - {name: folder, run: 'echo "${{ params.b }}" >> $RUNS', cache: true}
    """
    both = ["s3://hive/data/", "s3://hive/data/z a+b=ü"]
    put("/hive/data/[0-1000]", "1")
    with node_with({"HIVE_FILES_STORE": str(tmp_path / "store")}, tmp_path) as rig:
        names = ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN")
        keys = minio.temporary_keys("GetObject", "ListBucket")
        rig.environment.update(zip(names, keys, strict=False), AWS_REGION=REGION, AWS_ENDPOINT_URL=minio.url)
        rig.start_worker()
        for content, expected in [("1", both), ("1", []), ("2", both)]:
            put("/hive/data/z%20a%2Bb%3D%C3%BC", content)
            rig.ctl("plan", "submit", "--wait", rig.write_plan(plan))
            assert rig.runs() == expected
