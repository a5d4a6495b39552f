"""The file of issuers, and how a node gets their keys."""

import json
import ssl
import subprocess
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from oidc_node import await_end, call, node_with, open_stream, refusal
from oidc_provider import Key, Provider, manual_example
from outgoing_peers import program
from raw_http import hivectl
from waiting_for import eventually

from hive_orchestration import UnavailableError

OLD, NEW = Key("old"), Key("new")
ISSUER = """[[issuers]]
name = "a"
issuer = "https://a.example"
audiences = ["hive"]
keys_file = "missing.json"
[[issuers.rules]]
claims = { groups = "g" }
role = "reader"
"""
KEYS_FILE = 'keys_file = "missing.json"'
SCOPED_RULE = """role = "submitter"
[[issuers.rules]]
claims = { groups = ["g1", "g2*"], verified = true }
queues = ["q"]"""


@pytest.fixture
def provider() -> Iterator[Provider]:
    assert NEW.jwk != OLD.jwk  # generates both before a provider's thread uses them
    with Provider(OLD) as made:
        yield made


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ('"reader"', '"node"', ":8: role must be reader, submitter, worker, operator or admin"),
        ('"reader"', '"reader"\nqueue = ["q"]', ":9: unknown key queue in a rule; did you mean 'queues'?"),
        ('"reader"', '"reader"\nqueues = []', ":9: queues must be a list of one or more strings"),
        ('"reader"', '"reader"\ntask_types = ["*a"]', ":9: task_types: '*a' may have a * only at its end"),
        ('"reader"', '"operator"\nqueues = ["q"]', ":8: task_types and queues need the role reader, submitter or"),
        ('"g" }', f'"g*" }}\n{SCOPED_RULE}', ":9: this rule's scope would never apply, because the rule in line 6"),
        ('groups = "g" }', f'sub = "*" }}\n{SCOPED_RULE}', ":9: this rule's scope would never apply"),
        ('["hive"]', '["hive"]\napprover_claims = "groups"', ":5: approver_claims must be a list of at most 16"),
        ('["hive"]', '["hive"]\napprover_claims = ["a=b"]', ":5: each name in approver_claims must have at most"),
        ('["hive"]', '["hive"]\napprover_claims = ["a.b", ["a", "b"]]', ":5: approver_claims lists a.b twice"),
        ('name = "a"', 'name\u00a0= "a"', "line 2 has a no-break space"),
        ('claims = { groups = "g" }', "", ":6: claims is missing"),
        ('claims = { groups = "g" }', 'oauth_scope = ["a"]', ":7: oauth_scope must be one scope"),
        ('claims = { groups = "g" }', 'oauth_scope = "a b"', ":7: oauth_scope must be one scope"),
        ('["hive"]', '["hive"]\naudience_claim = ""', ":5: audience_claim must be a string that is not empty"),
        ('role = "reader"', "", ":6: role is missing"),
        ('{ groups = "g" }', "{}", ":7: claims must not be empty"),
        ('"g"', "[]", ":7: claims.groups must not be an empty list"),
        ('"g"', '"*@example.org"', ":7: claims.groups may have a * only at its end"),
        ("audiences", "audience", ":4: unknown key audience in an issuer; did you mean 'audiences'?"),
        ('["hive"]', "[]", ":4: audiences must be a list of one or more strings"),
        ('["hive"]', '["hive"]\nalgorithms = ["HS256"]', ":5: algorithms may list RS256"),
        ('"a"', '"a:b"', ":2: name must have at most 32 letters"),
        ('"a"', "a", ":2: not valid TOML"),
        ("[[issuers.rules]]", "[[rules]]", ":6: unknown key rules in the file"),
        ('"reader"', f'"reader"\n{ISSUER}', ":9: two issuers have the name a"),
        ('"reader"', '"reader"\n' + ISSUER.replace('"a"', '"b"'), ":9: the issuer https://a.example is listed twice"),
        (KEYS_FILE, "", ":1: set either keys_url or keys_file"),
        (KEYS_FILE, KEYS_FILE, "keys_file of the issuer a: missing.json cannot be read"),
    ],
)
@pytest.mark.sampled
def test_a_mistake_in_the_file_stops_the_start(tmp_path: Path, old: str, new: str, message: str) -> None:
    assert message in start_failure(ISSUER.replace(old, new), tmp_path)


@pytest.mark.parametrize(
    "url",
    ["http://keys.invalid/", "http://127.0.0.1@keys.invalid/", "http://127.0.0.1.invalid/", "file:///keys", "keys"],
)
def test_keys_come_over_plain_http_only_from_loopback(tmp_path: Path, url: str) -> None:
    # Without a rule the node cannot start, so it would not use the URL even if this check were broken.
    issuers = ISSUER.replace(KEYS_FILE, f'keys_url = "{url}"').partition("[[issuers.rules]]")[0]
    assert ":5: keys_url must be an https:// URL" in start_failure(issuers, tmp_path)


@pytest.mark.long
def test_a_file_without_a_usable_key_stops_the_start(tmp_path: Path) -> None:
    keys = tmp_path / "keys.json"
    keys.write_text(json.dumps({"keys": [{**OLD.jwk, "use": "sign"}]}))
    assert "has no usable key" in start_failure(ISSUER.replace("missing.json", str(keys)), tmp_path)


def start_failure(issuers: str, folder: Path) -> str:
    node = node_with(issuers, folder)
    try:
        with pytest.raises(UnavailableError) as failure:
            node.start()
    finally:
        node.close()
    assert "field: oidc.issuers_file" in str(failure.value)
    return str(failure.value)


@pytest.mark.long
def test_a_new_key_works_at_once_and_a_withdrawn_one_ends_its_streams(provider: Provider, tmp_path: Path) -> None:
    with node_with(provider.issuers(), tmp_path) as node:
        old = provider.token()
        with open_stream(node, old) as stream:
            provider.keys = [NEW, OLD]
            assert call(node, provider.token(), "POST", "/tasks", {"type": "t"}).status == 201
            assert call(node, old).status == 200
            provider.keys = [NEW]
            assert "no known key" in refusal(node, NEW.sign(provider.claims(), kid="unheard of"))
            await_end(stream)
        assert "no known key" in refusal(node, old)


def test_routine_reads_notice_a_changed_file_and_leave_streams_alone(provider: Provider, tmp_path: Path) -> None:
    keys = tmp_path / "keys.json"
    keys.write_text(json.dumps(provider.key_set()), encoding="utf-16")  # as PowerShell saves it
    issuers = provider.issuers().replace(f'keys_url = "{provider.url}/keys"', f'keys_file = "{keys}"')
    with node_with(issuers, tmp_path, "oidc.keys_refresh_ms=100") as node:
        token = provider.token()
        with open_stream(node, token) as stream:
            keys.write_text(json.dumps({"keys": [NEW.jwk, OLD.jwk]}))
            eventually(lambda: "keys=2" in node.log(), "the file is read again")
            # The node checks all tokens in one go, so the first one has been checked when this stream ends.
            with open_stream(node, provider.token(exp=time.time() + 1.5)) as brief:
                await_end(brief)
            call(node, token, "POST", "/tasks", {"type": "afterwards"})
            stream.read_through("afterwards")
            keys.write_text('{"keys": []}')
            await_end(stream)
        assert "an issuer has no usable key name=company" in node.log()
        assert provider.key_reads == []


def test_unknown_keys_share_rate_limited_reads(provider: Provider, tmp_path: Path) -> None:
    tokens = [NEW.sign(provider.claims(), kid=str(number)) for number in range(40)]
    began = time.monotonic()
    with node_with(provider.issuers(), tmp_path, "oidc.keys_retry_ms=300") as node, ThreadPoolExecutor(20) as pool:
        assert {answer.status for answer in pool.map(lambda token: call(node, token), tokens)} == {401}
        reads = len(provider.key_reads)
        assert 2 <= reads <= 1 + (time.monotonic() - began) / 0.3
        assert {call(node, provider.token(jti=number)).status for number in range(20)} == {200}
        assert len(provider.key_reads) == reads


def test_a_large_body_is_not_read_until_its_key_is_known(provider: Provider, tmp_path: Path) -> None:
    with node_with(provider.issuers(), tmp_path) as node:
        eventually(lambda: "read new keys" in node.log(), "the first read ends")
        provider.keys = [NEW]
        create = (node, provider.token(), "POST", "/tasks", {"type": "t", "payload": "x" * 200_000})
        first = call(*create)
        assert (first.status, first.headers["retry-after"]) == (503, "1")
        eventually(lambda: call(*create).status == 201, "the key is known")


def test_known_keys_outlast_an_outage(provider: Provider, tmp_path: Path) -> None:
    with node_with(provider.issuers(), tmp_path) as node, Provider(NEW) as elsewhere:
        assert call(node, provider.token()).status == 200
        for number, fault in enumerate(
            [
                (500, {}, b'{"keys": []}'),
                (200, {}, b"<html>"),
                (200, {}, json.dumps({"keys": [NEW.jwk] * 101}).encode()),
                (200, {}, json.dumps({"keys": [NEW.jwk]}).encode() + b" " * 2**20),
                (302, {"Location": elsewhere.url + "/keys"}, b""),
            ]
        ):
            provider.fault = fault
            assert "cannot read the keys of the issuer company" in refusal(node, NEW.sign(provider.claims()), 503)
            assert call(node, provider.token(jti=number)).status == 200
        assert elsewhere.key_reads == []
        assert "cannot read the keys of an issuer name=company keys_in_use=1: " in node.log()
        provider.stop()
        refusal(node, NEW.sign(provider.claims()), 503)
        assert call(node, provider.token(jti="stopped")).status == 200


def test_a_node_starts_while_its_provider_is_down(provider: Provider, tmp_path: Path) -> None:
    provider.fault = (503, {}, b"")
    with node_with(provider.issuers(), tmp_path) as node:
        refusal(node, provider.token(), 503)
        assert call(node, hivectl(node, "token", "create", "ci", "--role", "reader").strip()).status == 200
        provider.fault = None
        eventually(lambda: call(node, provider.token()).status == 200, "the keys are read")


def test_a_silent_provider_delays_neither_other_requests_nor_a_stop(provider: Provider, tmp_path: Path) -> None:
    with node_with(provider.issuers(), tmp_path) as node, ThreadPoolExecutor() as pool:
        eventually(lambda: "read new keys" in node.log(), "the first read ends")
        provider.is_answering.clear()
        provider.key_reads.clear()
        waiting = pool.submit(call, node, NEW.sign(provider.claims()))
        eventually(lambda: provider.key_reads, "the node asks")
        assert call(node, provider.token(jti="meanwhile")).status == 200
        assert not waiting.done()
        node.stop()
        assert node.log().rstrip().endswith("stopped")
        assert "cannot read the keys" not in node.log()


@pytest.mark.long
def test_service_accounts_work_as_the_manual_says(tmp_path: Path) -> None:
    for words in (["init", "demo"], ["issue", "node", "api", "--host", "127.0.0.1"]):
        subprocess.run([program("hivectl"), "tls", *words, "--dir", tmp_path], check=True, capture_output=True)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(tmp_path / "api.crt", tmp_path / "api.key")
    (tmp_path / "authority.crt").rename(tmp_path / "ca.crt")
    (tmp_path / "token").write_text("first\n")

    def token(namespace: str, account: str, key: Key = OLD, audience: str = "hive") -> str:
        pod = {"namespace": namespace, "pod": {"name": "p"}, "serviceaccount": {"name": account}}
        claims = {"iss": "https://kubernetes.default.svc.cluster.local", "aud": [audience], "kubernetes.io": pod}
        return key.sign({**claims, "sub": f"system:serviceaccount:{namespace}:{account}", "exp": time.time() + 600})

    with Provider(OLD, tls=tls) as api_server:
        issuers = manual_example('name = "kubernetes"')
        issuers = issuers.replace("https://kubernetes.default.svc/openid/v1/jwks", api_server.url + "/keys")
        issuers = issuers.replace("/var/run/secrets/kubernetes.io/serviceaccount", str(tmp_path))
        assert f'keys_url = "{api_server.url}' in issuers
        assert f'keys_token_file = "{tmp_path}' in issuers
        with node_with(issuers, tmp_path) as node:
            eventually(lambda: "read new keys" in node.log(), "the first read ends")
            assert call(node, token("shop", "web")).json()["name"] == "oidc kubernetes:system:serviceaccount:shop:web"
            for account, statuses in (("web", [201, 403]), ("worker", [403, 201])):
                asked = [("/tasks", {"type": "shop.t"}), ("/sessions", {"name": "w", "task_types": ["shop.t"]})]
                assert [call(node, token("shop", account), "POST", *one).status for one in asked] == statuses
            assert "no rule" in refusal(node, token("other", "web"))
            assert "no audience" in refusal(node, token("shop", "web", audience="https://kubernetes.default.svc"))
            (tmp_path / "token").write_text("second")
            renewed = token("shop", "web", NEW)
            api_server.keys = [NEW]
            assert call(node, renewed).status == 200
            assert (api_server.key_reads[0], api_server.key_reads[-1]) == ("Bearer first", "Bearer second")
        with node_with(issuers.replace("ca_file", "# ca_file"), tmp_path) as node:
            refusal(node, token("shop", "web", NEW), 503)
            assert "certificate" in node.log().partition("cannot read the keys")[2]
