"""Which JWTs the HTTP API accepts, and what it lets their holders do."""

import hmac
import json
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from oidc_node import await_end, call, node_with, open_stream, refusal
from oidc_provider import Key, Provider, encode
from raw_http import ask, hivectl
from unprefixed import task
from waiting_for import eventually

from hive_orchestration import Worker, set_client
from hive_orchestration.testing import Server

ALGORITHMS = [family + bits for family in ("RS", "PS", "ES") for bits in ("256", "384", "512")]
PARTNER = "https://partner.example"
MACHINES = "https://machines.example"
PARTNER_ISSUER = """
[[issuers]]
name = "partner"
issuer = "https://partner.example"
audiences = ["other", "hive"]
algorithms = {algorithms}
keys_file = "{keys}"
rules = [
  {{ claims = {{ sub = "repo:shop/*", verified = true, level = 2 }}, role = "operator" }},
  {{ claims = {{ realm_access.roles = "work" }}, role = "worker" }},
  {{ claims = {{ sub = "*" }}, role = "reader" }},
]

[[issuers]]
name = "machines"
issuer = "https://machines.example"
audiences = ["hive"]
audience_claim = "client_id"
keys_file = "{keys}"
rules = [
  {{ oauth_scope = "hive.submit", role = "submitter" }},
  {{ oauth_scope = "hive.work", claims = {{ sub = "builder" }}, role = "worker" }},
  {{ claims = {{ scope = "whole" }}, role = "reader" }},
]
"""


@pytest.fixture(scope="module")
def provider() -> Iterator[Provider]:
    with Provider(Key("one")) as made:
        yield made


@pytest.fixture(scope="module")
def partner() -> dict[str, Key]:
    """The keys of a second issuer."""
    keys = {name: Key(name, name) for name in ("RS256", "ES256", "ES384", "ES512")}
    keys.update(short=Key("short", rsa_bits=1024), encrypts=Key("encrypts", "ES256"), pinned=Key("pinned"))
    keys["encrypts"].jwk["use"] = "enc"
    keys["pinned"].jwk["alg"] = "RS256"
    return keys


@pytest.fixture(scope="module")
def node(provider: Provider, partner: dict[str, Key], tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    folder = tmp_path_factory.mktemp("oidc")
    others = [{"kty": "oct", "kid": "shared", "k": encode(b"secret")}, {"kty": "OKP"}, {"kty": "RSA", "n": 1}, 7]
    (folder / "keys").write_text(json.dumps({"keys": [*others, *(key.jwk for key in partner.values())]}))
    issuers = provider.issuers() + PARTNER_ISSUER.format(algorithms=json.dumps(ALGORITHMS), keys=folder / "keys")
    with node_with(issuers, folder, "log.level=trace") as made:
        yield made


def operations(node: Server, token: str) -> list[str]:
    allowed: list[str] = call(node, token).json()["operations"]
    return allowed


def test_the_first_matching_rule_gives_the_rights_of_an_api_token(
    node: Server, provider: Provider, partner: dict[str, Key]
) -> None:
    def of_partner(**claims: Any) -> str:
        return partner["RS256"].sign(provider.claims(iss=PARTNER, **claims))

    expected = {
        "admin": [provider.token(groups=["support", "platform"]), provider.token(groups="platform")],
        "submitter": [provider.token(groups=["support"], aud=["elsewhere", "hive"])],
        "operator": [of_partner(sub="repo:shop/web", verified=True, level=2)],
        "worker": [of_partner(realm_access={"roles": ["play", "work"]})],
        "reader": [
            of_partner(sub="repo:shopping", verified=True, level=2),
            of_partner(sub="repo:shop/web", verified="true", level=2),
            of_partner(sub="repo:shop/web", verified=True),
            of_partner(realm_access="work", **{"realm_access.roles": "work"}),
        ],
    }
    for role, tokens in expected.items():
        wanted = operations(node, hivectl(node, "token", "create", role, "--role", role).strip())
        assert [operations(node, token) for token in tokens] == [wanted] * len(tokens), role
    assert call(node, expected["reader"][0], "POST", "/tasks", {"type": "t"}).status == 403


@pytest.mark.parametrize(
    ("changes", "reason"),
    [
        ({"iss": None}, "no issuer"),
        ({"iss": "https://stranger.example"}, "no issuer"),
        ({"iss": PARTNER}, "no known key"),
        ({"aud": None}, "no audience"),
        ({"aud": ["other", "hive2"]}, "no audience"),
        ({"aud": {"hive": "hive"}}, "no audience"),
        ({"exp": None}, "no expiry"),
        ({"exp": "99999999999"}, "no expiry"),
        ({"exp": -1e300}, "has expired"),
        ({"nbf": 1e300}, "not valid yet"),
        ({"nbf": "soon"}, "must be a number"),
        ({"sub": None}, "no subject"),
        ({"sub": 7}, "no subject"),
        ({"groups": None}, "no rule"),
        ({"groups": ["Platform", "platform2", ["platform"]]}, "gives a role to oidc company:00u1ab"),
    ],
)
def test_wrong_claims_are_refused(node: Server, provider: Provider, changes: dict[str, Any], reason: str) -> None:
    assert reason in refusal(node, provider.token(**changes))


@pytest.mark.parametrize(
    ("claims", "status"),
    [
        ({"scope": "openid hive.submit email"}, 200),
        ({"scp": "openid hive.submit"}, 200),
        ({"scp": [7, "hive.submit"]}, 200),
        ({"scp": ["openid hive.submit"]}, 401),
        ({"scope": "hive.submitter not.hive.submit"}, 401),
        ({"scope": {"hive.submit": "hive.submit"}}, 401),
        ({}, 401),
        ({"scope": "openid hive.work", "sub": "builder"}, 200),
        ({"scope": "openid hive.work"}, 401),
        ({"scope": "whole"}, 200),
        ({"scope": "openid whole"}, 401),
    ],
)
def test_only_oauth_scope_matches_one_of_several_scopes(
    node: Server, provider: Provider, partner: dict[str, Key], claims: dict[str, Any], status: int
) -> None:
    token = partner["RS256"].sign(provider.claims(iss=MACHINES, aud=None, client_id="hive", **claims))
    assert call(node, token).status == status


def test_only_the_issuers_audience_claim_counts(node: Server, provider: Provider, partner: dict[str, Key]) -> None:
    token = partner["RS256"].sign(provider.claims(iss=MACHINES, aud="hive", client_id="other", scope="hive.submit"))
    assert "no audience (client_id)" in refusal(node, token)
    assert "no audience (aud)" in refusal(node, provider.token(aud=None, client_id="hive"))


def test_an_issuers_clock_may_be_ahead_but_no_token_outlasts_its_expiry(node: Server, provider: Provider) -> None:
    now = time.time()
    assert call(node, provider.token(nbf=now + 50, iat=now + 50)).status == 200
    assert "oidc.clock_skew_ms" in refusal(node, provider.token(nbf=now + 120))
    assert "oidc.clock_skew_ms" in refusal(node, provider.token(iat=now + 120))
    assert "has expired" in refusal(node, provider.token(exp=now - 1))


@pytest.mark.parametrize("algorithm", ALGORITHMS)
def test_each_algorithm_is_verified(node: Server, provider: Provider, partner: dict[str, Key], algorithm: str) -> None:
    key = partner.get(algorithm, partner["RS256"])
    token = key.sign(provider.claims(iss=PARTNER), alg=algorithm)
    assert call(node, token).status == 200
    assert call(node, key.sign(provider.claims(iss=PARTNER), alg=algorithm, kid=None)).status == 200
    header, _, signature = token.split(".")
    changed = encode(provider.claims(iss=PARTNER, sub="somebody else"))
    assert "invalid signature" in refusal(node, f"{header}.{changed}.{signature}")


def test_only_configured_algorithms_and_suitable_keys_count(
    node: Server, provider: Provider, partner: dict[str, Key]
) -> None:
    assert "must be signed with RS256" in refusal(node, provider.keys[0].sign(provider.claims(), alg="PS256"))
    claims = provider.claims(iss=PARTNER)
    unsigned = f"{encode({'alg': 'none'})}.{encode(claims)}."
    assert "must be signed" in refusal(node, unsigned)
    assert "must be signed with" in refusal(node, unsigned + "AAAA")
    text = f"{encode({'alg': 'HS256', 'kid': 'shared'})}.{encode(claims)}"
    assert "must be signed with" in refusal(node, f"{text}.{encode(hmac.digest(b'secret', text.encode(), 'sha256'))}")
    for token in (
        partner["short"].sign(claims),
        partner["encrypts"].sign(claims),
        partner["pinned"].sign(claims, alg="RS512"),
        partner["ES256"].sign(claims, alg="ES384"),
    ):
        assert "no known key" in refusal(node, token)
    assert "(crit)" in refusal(node, partner["RS256"].sign(claims, crit=["b64"]))


def test_keys_in_a_token_are_ignored(node: Server, provider: Provider, partner: dict[str, Key]) -> None:
    with Provider(partner["RS256"]) as other:
        key, url = other.keys[0], other.url + "/keys"
        assert "invalid signature" in refusal(
            node, key.sign(provider.claims(), kid="one", jku=url, x5u=url, jwk=key.jwk)
        )
        assert "no known key" in refusal(node, key.sign(provider.claims(), jku=url, kid=url))
        assert other.key_reads == []


def test_malformed_tokens_are_refused(node: Server, provider: Provider) -> None:
    header, claims, signature = provider.token().split(".")
    tokens = [".", "..", "a.b.c", f"{header}.{claims}", f"{header}.{claims}.{signature}.", f"{header}.{claims}.%%"]
    for part in ([], None, b"{", b'{"a":"\xff"}', b"[" * 10_000):
        tokens += [f"{encode(part)}.{claims}.{signature}", f"{header}.{encode(part)}.{signature}"]
    for token in tokens:
        assert "malformed" in refusal(node, token)
    assert "invalid signature" in refusal(node, f"{header}.{claims}.AAAA")


def test_a_token_with_many_groups_fits(node: Server, provider: Provider) -> None:
    token = provider.token(groups=[*(f"group-{number:030}" for number in range(1000)), "platform"])
    assert len(token) > 50_000
    assert call(node, token).status == 200
    assert call(node, token + "x" * 50_000).status == 431


def test_deeply_nested_claims_do_no_harm(node: Server, provider: Provider) -> None:
    claims = json.dumps(provider.claims(groups="DEEP")).replace('"DEEP"', "[" * 20_000 + "]" * 20_000)
    assert "no rule" in refusal(node, provider.keys[0].sign(claims.encode()))


def test_different_subjects_get_different_names_in_the_audit_trail(
    node: Server, provider: Provider, partner: dict[str, Key]
) -> None:
    def recorded(token: str) -> str:
        made = call(node, token, "POST", "/tasks", {"type": "audited"}).json()
        name: str = call(node, token, "GET", f"/tasks/{made['task_id']}").json()["status"]["created_by"]
        assert name == call(node, token).json()["name"]
        return name

    assert recorded(provider.token()) == "oidc company:00u1ab (alice@example.org)"
    assert recorded(provider.token(sub="a b\n\0é", email=None)) == "oidc company:a%20b%0A%00%C3%A9"
    subjects = ["00u1ab (alice@example.org)", "a b", "a%20b", *("x" * size for size in (114, 115, 116, 117, 999))]
    subjects += ["x" * 200 + "1", "x" * 200 + "2", "é" * 99, "é" * 100]
    names = [recorded(provider.token(sub=subject, email=None)) for subject in subjects]
    shortened = names[-3].removeprefix("oidc company:")
    names += [recorded(provider.token(sub=subject, email=None)) for subject in (shortened, "repo:shop/a")]
    names += [recorded(provider.token()), recorded(provider.token(sub="another"))]
    names.append(
        recorded(partner["RS256"].sign(provider.claims(iss=PARTNER, sub="repo:shop/a", verified=True, level=2)))
    )
    assert len(set(names)) == len(names)


def test_an_outside_identity_matches_only_an_approver_that_names_it(node: Server, provider: Provider) -> None:
    def answer(approvers: list[str], token: str) -> int:
        step = {"name": "ok", "wait": {"approval": {"prompt": "Ship?", "by": approvers, "early": True}}}
        plan = json.dumps({"name": "gate", "steps": [step]})
        made = call(node, token, "POST", "/plan_files", {"file": {"name": "gate.json", "text": plan}})
        assert made.status < 300, made.content
        return call(node, token, "POST", f"/plans/{made.json()['plan_id']}/steps/ok/answer", {}).status

    others = ["ci", "token ci", "certificate ci", "user ci", "company", "partner:ci"]
    for subject in ("ci", "token ci", " ci"):
        assert answer(others, provider.token(sub=subject, email=None)) == 403
        assert answer(others, provider.token(sub=subject, email=subject)) == 403
    whole = "oidc company:00u1ab (alice@example.org)"
    for approver in (whole, whole.removeprefix("oidc "), "oidc company:00u1ab", "company:00u1ab"):
        assert answer([approver], provider.token()) == 200
        assert answer([approver], provider.token(sub="another")) == 403


def test_streams_waits_and_claims_end_when_the_token_expires(node: Server, provider: Provider) -> None:
    lasting = provider.token()
    task_id = call(node, lasting, "POST", "/tasks", {"type": "never"}).json()["task_id"]
    session = call(node, lasting, "POST", "/sessions", {"name": "idle", "task_types": ["none"]}).json()["session_id"]
    expires = time.time() + 2
    token = provider.token(exp=expires)
    with open_stream(node, token) as stream, open_stream(node, lasting) as other, ThreadPoolExecutor() as pool:
        paths = [("GET", f"/tasks/{task_id}?wait=20s"), ("POST", f"/sessions/{session}/claim?wait=20s")]
        answers = [pool.submit(call, node, token, *path) for path in paths]
        await_end(stream)
        assert time.time() >= expires - 0.001
        assert [(one.result().status, one.result().json()["detail"]) for one in answers] == [
            (401, "the JWT has expired")
        ] * 2
        call(node, lasting, "POST", "/tasks", {"type": "afterwards"})
        other.read_through("afterwards")
    assert "has expired" in refusal(node, token)


def test_a_worker_goes_on_with_the_renewed_token_of_its_file(
    node: Server, provider: Provider, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    @task
    def double(number: int) -> int:
        return 2 * number

    first, path = provider.token(exp=time.time() + 3), tmp_path / "token"
    path.write_text(first)
    monkeypatch.setenv("HIVE_URL", node.url)
    monkeypatch.setenv("HIVE_CLIENT_TOKEN_FILE", str(path))
    set_client(None)
    try:
        with Worker(tasks=[double]):
            path.write_text(provider.token())
            assert double.submit(1).result(timeout=30) == 2
            eventually(lambda: call(node, first).status == 401, "the first token expires")
            assert double.submit(2).result(timeout=30) == 4
    finally:
        set_client(None)


def test_a_worker_waits_for_the_renewal_of_a_token_that_has_expired(
    node: Server, provider: Provider, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    @task
    def triple(number: int) -> int:
        return 3 * number

    path = tmp_path / "token"
    path.write_text(provider.token())
    monkeypatch.setenv("HIVE_URL", node.url)
    monkeypatch.setenv("HIVE_CLIENT_TOKEN_FILE", str(path))
    set_client(None)
    try:
        with Worker(tasks=[triple], grace=2):
            path.write_text(provider.token(exp=1))
            eventually(lambda: "cannot register" in caplog.text, "the worker has lost its session")
            assert f"the JWT has expired: {path}" in caplog.text
            path.write_text(provider.token())
            assert triple.submit(1).result(timeout=30) == 3
    finally:
        set_client(None)


def test_each_subject_has_its_own_rate_limit(provider: Provider, tmp_path: Path) -> None:
    with node_with(provider.issuers(), tmp_path, "http.requests_per_second_max=1") as limited:
        eventually(lambda: call(limited, provider.token(jti=time.time())).status == 429, "the limit is reached")
        assert call(limited, provider.token(sub="another")).status == 200


def test_a_wrong_jwt_is_refused_even_from_a_trusted_user(provider: Provider, tmp_path: Path) -> None:
    settings = ("http.trust_local_users=true", "http.public_url=https://hive.example")
    with node_with(provider.issuers(), tmp_path, *settings) as trusting:
        assert ask(trusting, "GET", "/whoami").json()["name"].startswith("user ")
        assert "has expired" in refusal(trusting, provider.token(exp=1))
        assert "CreateToken" not in operations(trusting, provider.token(groups="support"))
        assert "set http.trust_local_users = false" in trusting.log()


@pytest.mark.parametrize("subject", ["00u1ab", "x" * 100, "x" * 200])
def test_the_shown_name_is_no_part_of_who_a_caller_is(provider: Provider, tmp_path: Path, subject: str) -> None:
    rules = '[[issuers.rules]]\nclaims = { groups = "%s" }\nrole = "%s"\ntask_types = ["shop.*"]\n'
    head = provider.issuers().partition("[[issuers.rules]]")[0]
    with node_with(head + rules % ("work", "worker") + rules % ("submit", "submitter"), tmp_path) as node:
        old, new = (provider.token(sub=subject, groups=["work"], email=f"{one}@example.org") for one in ("a", "b" * 50))
        opened = call(node, old, "POST", "/sessions", {"name": "w"}).json()
        assert call(node, new, "POST", f"/sessions/{opened['session_id']}/heartbeat", {}).status == 200
        assert call(node, new, "GET", f"/workers/{opened['worker']['id']}").status == 200
        stranger = provider.token(sub=subject + "2", groups=["work"], email="a@example.org")
        assert call(node, stranger, "GET", f"/workers/{opened['worker']['id']}").status == 403
