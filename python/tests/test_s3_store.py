"""The credentials, rights and retries of an S3 store, against mocks. scripts/dev/services/test-s3 uses a real one."""

import itertools
import os
import ssl
import subprocess
from contextlib import contextmanager

import pytest
from file_rig import Rig
from s3_mocks import Bucket, Mock, Proxy, TokenService, refusal
from waiting_for import eventually

from hive_orchestration.errors import UnavailableError
from hive_orchestration.testing import Server

KEYS_WARNING = "keeping the previous S3 keys"
START_WARNING = "cannot read the file store at the start"
ROLE = "arn:aws:iam::123456789012:role/hive"
TOKEN = "header.pay+load/with=odd&letters.signature"
DATA_LOSS = 20


@pytest.fixture(autouse=True)
def _no_aws_variables(monkeypatch):
    for name in [name for name in os.environ if name.startswith("AWS_")]:
        monkeypatch.delenv(name)


@pytest.fixture
def bucket():
    with Bucket() as mock:
        yield mock


@pytest.fixture
def bystander():
    """A server that no request may reach."""
    with Mock() as mock:
        yield mock
    assert mock.requests == []


@pytest.fixture
def with_keys_file(bucket, tmp_path):
    (tmp_path / "keys").write_text("first:secret\n")
    return {"HIVE_FILES_S3_ENDPOINT": bucket.url, "HIVE_FILES_S3_KEYS_FILE": str(tmp_path / "keys")}


@pytest.fixture
def service(bucket):
    with TokenService(bucket, TOKEN) as mock:
        yield mock


@pytest.fixture
def with_identity(bucket, service, tmp_path):
    (tmp_path / "token").write_text(f"{TOKEN}\n")
    return {
        "HIVE_FILES_S3_ENDPOINT": bucket.url,
        "HIVE_FILES_S3_STS_ENDPOINT": service.url,
        "HIVE_FILES_S3_ROLE_ARN": ROLE,
        "HIVE_FILES_S3_WEB_IDENTITY_TOKEN_FILE": str(tmp_path / "token"),
    }


@contextmanager
def node_with(environment, folder):
    with Server(environment={"HIVE_FILES_STORE": "s3://hive/files", **environment}) as node, Rig([node], folder) as rig:
        yield rig


def log_of(rig):
    return rig.nodes[0].log()


def start_warning(rig):
    return eventually(lambda: log_of(rig).partition(START_WARNING)[2].partition("\n")[0], "the node warns")


def round_trip(rig, text):
    assert rig.content(rig.put("file", text.encode())) == text


def failed_check(rig):
    ended = rig.try_ctl("file", "check")
    assert ended.returncode not in (0, DATA_LOSS), ended.stdout
    return ended.stderr


def test_new_keys_apply_without_a_restart_and_a_broken_file_leaves_the_old_ones(bucket, with_keys_file, tmp_path):
    with node_with(with_keys_file, tmp_path) as rig:
        round_trip(rig, "before")
        (tmp_path / "keys").write_text("second:other\r\nsession_token=to/ken+==\r\n")
        bucket.keys = {"second": ("other", "to/ken+==")}
        round_trip(rig, "after")
        (tmp_path / "keys").write_text("")
        texts = map(str, itertools.count())
        eventually(lambda: round_trip(rig, next(texts)) or KEYS_WARNING in log_of(rig), "the node reads the file")
        (tmp_path / "keys").unlink()
        round_trip(rig, "gone")
        assert log_of(rig).count(KEYS_WARNING) == 1
        assert "needs attention" not in log_of(rig)


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_keys_file_may_be_saved_by_a_windows_tool(bucket, with_keys_file, tmp_path, encoding):
    (tmp_path / "keys").write_text("second:other\r\n", encoding=encoding)
    bucket.keys = {"second": ("other", None)}
    with node_with(with_keys_file, tmp_path) as rig:
        round_trip(rig, "content")


def test_a_request_is_repeated_if_the_keys_change_while_it_is_under_way(bucket, with_keys_file, tmp_path):
    def rotate(*_):
        (tmp_path / "keys").write_text("second:other\n")
        bucket.keys = {"second": ("other", None)}

    with node_with(with_keys_file, tmp_path) as rig:
        rig.put("file", b"content")
        bucket.interfere = rotate
        assert "missing or damaged: 0" in rig.ctl("file", "check")


def test_an_endpoint_and_a_keys_file_ignore_all_variables(bucket, with_keys_file, bystander, tmp_path):
    (tmp_path / "keys").write_text("first:with:colons\nold:keys\n")
    bucket.keys = {"first": ("with:colons", None)}
    names = "ACCESS_KEY_ID SECRET_ACCESS_KEY SESSION_TOKEN REGION DEFAULT_REGION CA_BUNDLE ROLE_ARN PROFILE"
    variables = {f"AWS_{name}": "unrelated" for name in [*names.split(), "WEB_IDENTITY_TOKEN_FILE"]}
    urls = ["AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL_STS", "http_proxy", "all_proxy"]
    with node_with({**with_keys_file, **variables, **dict.fromkeys(urls, bystander.url)}, tmp_path) as rig:
        round_trip(rig, "content")
        assert START_WARNING not in log_of(rig)


@pytest.mark.parametrize("has_settings", [False, True])
def test_variables_fill_in_what_the_settings_leave_empty(bucket, bystander, tmp_path, has_settings):
    bucket.keys, bucket.region = {"key": ("secret", "token")}, "eu-west-1"
    environment = {
        "AWS_ACCESS_KEY_ID": "key",
        "AWS_SECRET_ACCESS_KEY": "secret\n",
        "AWS_SESSION_TOKEN": "token",
        "AWS_REGION": "other" if has_settings else "eu-west-1",
        "AWS_DEFAULT_REGION": "other",
        "AWS_ENDPOINT_URL_S3": bystander.url if has_settings else bucket.url,
        "AWS_ENDPOINT_URL": bystander.url,
        "AWS_WEB_IDENTITY_TOKEN_FILE": __file__,
    }
    if has_settings:
        environment.update(HIVE_FILES_S3_ENDPOINT=bucket.url, HIVE_FILES_S3_REGION="eu-west-1")
    with node_with(environment, tmp_path) as rig:
        round_trip(rig, "content")


@pytest.mark.parametrize(
    ("environment", "message"),
    [
        ({}, "files.s3_keys_file must be set for an s3:// store, or else AWS_ACCESS_KEY_ID"),
        ({"AWS_IGNORE_CONFIGURED_ENDPOINT_URLS": "true"}, "files.s3_endpoint must be set"),
        ({"AWS_ENDPOINT_URL_S3": "127.0.0.1:1"}, "AWS_ENDPOINT_URL_S3 must begin with http"),
        ({"AWS_ACCESS_KEY_ID": "key"}, "AWS_SECRET_ACCESS_KEY must be set"),
        ({"AWS_ACCESS_KEY_ID": "a", "AWS_SECRET_ACCESS_KEY": "b", "AWS_SESSION_TOKEN": "c\nd"}, "AWS_SESSION_TOKEN"),
        ({"AWS_WEB_IDENTITY_TOKEN_FILE": "token", "AWS_ROLE_ARN": ROLE}, "files.s3_sts_endpoint must be set"),
        ({"HIVE_FILES_S3_ROLE_ARN": ROLE}, "files.s3_web_identity_token_file or AWS_WEB_IDENTITY_TOKEN_FILE"),
        ({"HIVE_FILES_S3_KEYS_FILE": os.devnull}, f"{os.devnull} must begin with the line ACCESS_KEY:SECRET_KEY"),
        ({"HIVE_FILES_S3_KEYS_FILE": "keys", "HIVE_FILES_S3_ROLE_ARN": ROLE}, "cannot be combined"),
    ],
)
def test_incomplete_settings_are_refused_and_no_metadata_service_is_asked(bystander, environment, message):
    urls = ["AWS_ENDPOINT_URL_S3", "AWS_EC2_METADATA_SERVICE_ENDPOINT", "AWS_CONTAINER_CREDENTIALS_FULL_URI"]
    node = Server(environment={"HIVE_FILES_STORE": "s3://hive", **dict.fromkeys(urls, bystander.url), **environment})
    with pytest.raises(UnavailableError, match=message):
        node.start()
    node.close()


def test_web_identity_settings_win_over_variables(service, with_identity, bystander, tmp_path):
    names = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_ROLE_ARN", "AWS_WEB_IDENTITY_TOKEN_FILE"]
    variables = {**dict.fromkeys(names, "unrelated"), "AWS_ENDPOINT_URL_STS": bystander.url}
    with node_with({**with_identity, **variables}, tmp_path) as rig:
        round_trip(rig, "content")
    action = {"Action": "AssumeRoleWithWebIdentity", "Version": "2011-06-15"}
    assert service.forms == [{**action, "RoleArn": ROLE, "RoleSessionName": "hive", "WebIdentityToken": TOKEN}]


def test_keys_that_the_server_refuses_are_renewed_once_with_the_current_token(bucket, service, with_identity, tmp_path):
    with node_with(with_identity, tmp_path) as rig:
        rig.put("file", b"content")
        service.token = "newer"
        (tmp_path / "token").write_text("newer")
        bucket.expired.add("temporary1")
        assert "missing or damaged: 0" in rig.ctl("file", "check")
        bucket.rights.clear()
        for _ in range(3):
            assert "s3:GetObject" in failed_check(rig)
        assert [form["WebIdentityToken"] for form in service.forms] == [TOKEN, "newer"]


def test_keys_are_renewed_before_the_server_refuses_them(service, with_identity, tmp_path):
    service.lifetime_seconds = 3
    with node_with(with_identity, tmp_path) as rig:
        eventually(lambda: service.issued, "the node has keys")
        service.lifetime_seconds = 3600
        rig.put("file", b"content")
        eventually(lambda: rig.try_ctl("file", "check").returncode == 0 and service.issued > 1, "the node renews them")


def test_keys_stay_in_use_if_their_renewal_fails(bucket, service, with_identity, tmp_path):
    with node_with(with_identity, tmp_path) as rig:
        rig.put("file", b"content")
        service.other_answer = refusal(400, "IDPCommunicationError")
        bucket.rights.remove("GetObject")
        failed_check(rig)
        assert "cannot renew the S3 keys: the token service" in log_of(rig)
        bucket.rights.add("GetObject")
        round_trip(rig, "later")


@pytest.mark.parametrize(
    ("answer", "message"),
    [
        (refusal(400, "InvalidIdentityToken", "Wrong\naudience"), "400 InvalidIdentityToken: Wrong audience"),
        (refusal(400, "ValidationError", f"{TOKEN} is wrong"), "400 ValidationError"),
        ((200, b"<html>Welcome</html>"), "answered without valid keys; check files.s3_sts_endpoint"),
    ],
)
def test_a_failed_exchange_is_logged_without_the_token(service, with_identity, tmp_path, answer, message):
    service.other_answer = answer
    with node_with(with_identity, tmp_path) as rig:
        assert start_warning(rig).endswith(message)


def test_a_node_starts_before_its_token_exists(with_identity, tmp_path):
    (tmp_path / "token").unlink()
    with node_with(with_identity, tmp_path) as rig:
        assert "token is unreadable" in start_warning(rig)
        (tmp_path / "token").write_text(TOKEN)
        round_trip(rig, "content")


def test_web_identity_by_variables_over_tls_through_a_proxy(bystander, tmp_path):
    command = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key.pem -out ca.pem"
    command += " -subj /CN=test -addext subjectAltName=IP:127.0.0.1"
    subprocess.run(command.split(), cwd=tmp_path, capture_output=True, check=True)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(tmp_path / "ca.pem", tmp_path / "key.pem")
    (tmp_path / "token").write_text(TOKEN)
    with Bucket(tls) as bucket, TokenService(bucket, TOKEN, tls) as service, Proxy() as proxy:
        environment = {
            "AWS_ENDPOINT_URL": bucket.url,
            "AWS_ENDPOINT_URL_STS": service.url,
            "AWS_CA_BUNDLE": str(tmp_path / "ca.pem"),
            "AWS_WEB_IDENTITY_TOKEN_FILE": str(tmp_path / "token"),
            "AWS_ROLE_ARN": ROLE,
            "AWS_ROLE_SESSION_NAME": "node-1",
            "HIVE_FILES_S3_PROXY": proxy.url,
            "https_proxy": bystander.url,
            "no_proxy": "*",
        }
        with node_with(environment, tmp_path) as rig:
            round_trip(rig, "content")
    assert set(proxy.requests) == {("CONNECT", f"127.0.0.1:{server.port}") for server in (bucket, service)}
    assert [(form["RoleArn"], form["RoleSessionName"]) for form in service.forms] == [(ROLE, "node-1")]


@pytest.mark.parametrize(
    ("keys", "settings", "message"),
    [
        ("unknown:secret", {}, "403 InvalidAccessKeyId; check the keys from"),
        ("first:mistyped", {}, "403 SignatureDoesNotMatch; check the keys from"),
        ("first:secret\nsession_token=mistyped", {}, "400 InvalidToken; check the keys from"),
        ("first:secret", {"HIVE_FILES_S3_REGION": "mars"}, "files.s3_region, which is mars"),
        ("first:secret", {"HIVE_FILES_STORE": "s3://other"}, "404 NoSuchBucket"),
    ],
)
@pytest.mark.sampled
def test_a_node_logs_at_the_start_why_the_server_refuses_it(with_keys_file, tmp_path, keys, settings, message):
    (tmp_path / "keys").write_text(keys)
    with node_with({**with_keys_file, **settings}, tmp_path) as rig:
        assert message in start_warning(rig)
        assert "mistyped" not in log_of(rig)
        assert rig.totals().get("pieces", 0) == 0


def test_the_missing_right_to_list_is_named_and_an_adopted_store_works_without_it(bucket, with_keys_file, tmp_path):
    bucket.rights.remove("ListBucket")
    with node_with(with_keys_file, tmp_path) as rig:
        assert "s3:ListBucket" in start_warning(rig)
        assert bucket.objects == {}  # another cluster's mark may be behind the 403
        rig.ctl("file", "adopt")
        round_trip(rig, "content")
        bucket.objects.pop(*bucket.pieces())
        assert "s3:ListBucket" in failed_check(rig)
        round_trip(rig, "content")


@pytest.mark.parametrize("code", ["AccessDenied", "InvalidAccessKeyId"])
@pytest.mark.long
def test_a_403_never_marks_a_piece_as_lost(bucket, with_keys_file, tmp_path, code):
    with node_with(with_keys_file, tmp_path) as rig:
        tree = rig.put("file", b"content")
        bucket.interfere = lambda _, path: None if path.endswith("hive-mark") else refusal(403, code)
        assert code in failed_check(rig)
        assert "could not be counted" in rig.try_ctl("file", "adopt").stderr
        assert rig.totals().get("pieces_damaged", 0) == 0
        assert "is lost" not in log_of(rig)
        bucket.interfere = lambda *_: None
        assert rig.content(tree) == "content"
        bucket.objects.pop(*bucket.pieces())
        assert rig.try_ctl("file", "check").returncode == DATA_LOSS
        assert rig.totals()["pieces_damaged"] == 1


def test_a_check_outlasts_passing_errors_and_reports_lasting_ones(bucket, with_keys_file, tmp_path):
    with node_with(with_keys_file, tmp_path) as rig:
        rig.put("file", b"content")
        errors = [refusal(503, "SlowDown"), refusal(500, "InternalError"), refusal(429, "TooManyRequests")]
        bucket.interfere = lambda _, path: errors.pop() if errors and path in bucket.pieces() else None
        assert rig.ctl("file", "check") == "pieces checked: 1; files missing or damaged: 0\n"
        assert errors == []
        bucket.interfere = lambda *_: refusal(503, "SlowDown")
        assert "503 SlowDown" in failed_check(rig)
        assert rig.totals().get("pieces_damaged", 0) == 0
