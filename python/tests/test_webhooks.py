"""What a node posts to webhooks, and what it tells operators about them."""

import json
import re
import ssl
import subprocess
import threading
from pathlib import Path

import pytest
from outgoing_peers import Peer, api, eventually, hivectl, metrics, program, reply

from hive_orchestration import UnavailableError
from hive_orchestration.testing import Server

PRIVATE = ["--set", "webhooks.allow_private_addresses=true"]


@pytest.fixture
def node():
    with Server(PRIVATE) as server:
        yield server


@pytest.fixture
def peer():
    with Peer() as made:
        yield made


def create(node, url, **more):
    return api(node, "POST", "/webhooks", {"name": "chat", "url": url, "filter": {"names": ["my.*"]}, **more})[
        "webhook"
    ]


def shown(node, **options):
    return api(node, "GET", "/webhooks", **options)["webhooks"][0]


def publish(node, *messages):
    api(node, "POST", "/events", [{"task": {"name": "my.event", "message": message}} for message in messages])


def try_post(node):
    return api(node, "POST", "/webhooks/chat/test", {})["post"]


@pytest.mark.parametrize(
    ("given", "key"),
    [
        (None, None),
        ("whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSwAQ==", None),
        ("00ff" * 8, None),
        ("00ff" * 8, b"00ff" * 8),
        ("a phrase!", b"a phrase!"),
    ],
)
@pytest.mark.sampled
def test_the_standard_webhooks_library_verifies_a_post(node, peer, given, key):
    from standardwebhooks import Webhook, WebhookVerificationError  # scripts/dev/suites/test-python installs it

    secret = create(node, peer.url, **({"secret": given} if given else {}))["secret"]
    publish(node, "grüß")
    post = eventually(lambda: peer.posts)[0]
    assert Webhook(key or secret).verify(post.body, post.headers)["events"][0]["task"]["message"] == "grüß"
    with pytest.raises(WebhookVerificationError):
        Webhook(key or secret).verify(post.body + b" ", post.headers)


def test_a_retry_waits_for_retry_after_and_keeps_its_message_id(node, peer):
    peer.answer = lambda handler, _: reply(handler, 429 if len(peer.posts) == 1 else 200, {"Retry-After": "900"})
    create(node, peer.url)
    publish(node, "one")
    failed = eventually(lambda: shown(node).get("recent"))[0]
    assert failed["retry_after_ms"] == 900_000
    assert re.search(r"^webhooks +1 failing \(chat\)$", hivectl(node, "status").stdout, re.MULTILINE)
    assert 'hive_webhook_state{state="failing",webhook="chat"} 1\n' in metrics(node)
    api(node, "POST", "/webhooks/chat/resume", {})
    eventually(lambda: len(peer.posts) == 2)
    publish(node, "two")
    eventually(lambda: len(peer.posts) == 3)
    first, retry, other = (post.headers["webhook-id"] for post in peer.posts)
    assert first == retry != other


def test_a_batch_that_is_too_large_is_split_and_nothing_is_given_up(node, peer):
    taken = []

    def answer(handler, post):
        is_small = len(post.events) <= 30
        taken.extend(event["task"]["message"] for event in post.events if is_small)
        reply(handler, 200 if is_small else 413)

    peer.answer = answer
    create(node, peer.url)
    messages = [str(i) for i in range(150)]
    publish(node, *messages)
    eventually(lambda: shown(node).get("events_delivered") == 150)
    assert taken == messages
    assert [len(post.events) for post in peer.posts[:3]] == [100, 50, 25]
    assert 'hive_webhook_events_given_up_total{webhook="chat"} 0\n' in metrics(node)


def test_a_200_counts_before_its_body_has_arrived(node, peer):
    may_finish = threading.Event()

    def answer(handler, _):
        handler.send_response_only(200)
        handler.send_header("Content-Length", "1")
        handler.end_headers()
        may_finish.wait(60)
        handler.wfile.write(b".")

    peer.answer = answer
    create(node, peer.url)
    publish(node, "one")
    try:
        assert eventually(lambda: shown(node).get("recent"))[0]["status"] == 200
    finally:
        may_finish.set()


def test_a_webhook_can_ask_for_one_subject(node, peer):
    hivectl(node, "webhook", "create", "chat", peer.url, "--subject", "order-2").check_returncode()
    api(node, "POST", "/events", [{"task": {"name": "my.event", "subject": f"order-{i}"}} for i in (1, 2)])
    assert [event["task"]["subject"] for event in eventually(lambda: peer.posts)[0].events] == ["order-2"]


def test_a_test_event_reports_the_receivers_status_and_changes_nothing(node, peer):
    create(node, peer.url)
    eventually(lambda: shown(node)["cursor"] == 1)  # the sender's first look stores the cursor, even during a pause
    api(node, "POST", "/webhooks/chat/pause", {})
    before = shown(node)
    passed = hivectl(node, "webhook", "test", "chat")
    assert (passed.returncode, "status 200" in passed.stdout) == (0, True)
    assert peer.posts[0].events[0]["webhook"] == {"name": "webhook.test", "webhook_name": "chat"}
    peer.answer = lambda handler, _: reply(handler, 404)
    failed = hivectl(node, "webhook", "test", "chat")
    assert (failed.returncode, "status 404" in failed.stderr) == (14, True)
    assert shown(node) == before
    assert hivectl(node, "webhook", "test", "other").returncode == 12


@pytest.mark.parametrize(
    ("name", "meant"), [("task.faild", "task.failed"), ("task.cancelled", "task.canceled"), ("plans.*", "plan.*")]
)
@pytest.mark.sampled
def test_a_misspelled_event_is_pointed_out(node, peer, name, meant):
    assert f"did you mean '{meant}'" in hivectl(node, "webhook", "create", "chat", peer.url, "--event", name).stderr
    assert "check --event" in hivectl(node, "webhook", "list").stdout


def test_built_in_and_custom_events_are_not_taken_for_misspelled(node, peer):
    schema = (Path(__file__).parents[2] / "proto/hive/v1/event.proto").read_text()
    names = [*re.findall(r"^// - ([a-z]+\.[a-z_]+):", schema, re.MULTILINE), "task.*", "report.mailed", "order.*"]
    assert len(names) > 50
    for first in range(0, len(names), 30):
        assert not create(node, peer.url, filter={"names": names[first : first + 30]}).get("warnings")


def test_only_those_who_can_change_a_webhook_see_its_whole_url(node, peer):
    create(node, f"{peer.url}/T01/secret?key=1")
    for role, path in {"reader": "/***", "submitter": "/***", "operator": "/T01/secret?key=1"}.items():
        token = json.loads(hivectl(node, "-o", "json", "token", "create", role, "--role", role).stdout)["secret"]
        assert shown(node, headers={"Authorization": f"Bearer {token}"})["url"] == peer.url + path


def test_setting_a_webhook_again_keeps_its_secret_without_revealing_it(node, peer):
    from standardwebhooks import Webhook

    secret = create(node, peer.url)["secret"]
    assert not create(node, peer.url).get("secret")
    assert "its secret is unchanged" in hivectl(node, "webhook", "create", "chat", peer.url, "--event", "my.*").stdout
    try_post(node)
    assert Webhook(secret).verify(peer.posts[0].body, peer.posts[0].headers)["webhook"] == "chat"


@pytest.mark.long
def test_the_101st_webhook_and_the_1001st_token_are_refused_at_once(node, peer):
    for i in range(100):
        create(node, peer.url, name=str(i))
    for i in range(1000):
        api(node, "POST", "/tokens", {"name": str(i), "role": "reader"})
    for words in (["webhook", "create", "more", peer.url], ["token", "create", "more", "--role", "reader"]):
        refused = hivectl(node, "--timeout", "5s", *words)
        assert refused.returncode == 15
        assert "already" in refused.stderr
        assert "gave up" not in refused.stderr


@pytest.fixture(scope="module")
def certificates(tmp_path_factory):
    folder = tmp_path_factory.mktemp("tls")
    for words in (
        ["init", "demo"],
        ["issue", "node", "n1", "--host", "127.0.0.1"],
        ["issue", "reader", "guest"],
        ["issue", "operator", "boss"],
    ):
        subprocess.run([program("hivectl"), "tls", *words, "--dir", str(folder)], check=True, stdout=subprocess.DEVNULL)
    return folder


@pytest.mark.parametrize("variable", ["HIVE_WEBHOOKS_CA_FILE", "SSL_CERT_FILE", "UNRELATED"])
@pytest.mark.sampled
def test_an_https_receiver_with_a_private_ca_needs_that_ca(certificates, variable):
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(certificates / "n1.crt", certificates / "n1.key")
    with Peer(tls) as peer, Server(PRIVATE, {variable: str(certificates / "authority.crt")}) as node:
        create(node, peer.url)
        post = try_post(node)
        assert "certificate" in post["error"] if variable == "UNRELATED" else post["status"] == 200


def test_a_readers_certificate_sees_masked_urls_over_the_native_protocol(certificates, peer):
    def files(prefix, name):
        names = {"CERTIFICATE": f"{name}.crt", "KEY": f"{name}.key", "AUTHORITY": "authority.crt"}
        return {prefix + key: str(certificates / file) for key, file in names.items()}

    boss, guest = files("HIVE_CLIENT_TLS_", "boss"), files("HIVE_CLIENT_TLS_", "guest")
    with Server(PRIVATE, files("HIVE_TLS_", "n1")) as node:
        hivectl(node, "webhook", "create", "chat", f"{peer.url}/secret", environment=boss).check_returncode()
        assert f"{peer.url}/secret\n" in hivectl(node, "webhook", "list", environment=boss).stdout
        assert f"{peer.url}/***\n" in hivectl(node, "webhook", "list", environment=guest).stdout


def test_an_unusable_ca_file_stops_the_start(tmp_path):
    server = Server(["--set", f"webhooks.ca_file={tmp_path / 'missing.pem'}"])
    with pytest.raises(UnavailableError, match=r"webhooks\.ca_file"):
        server.start()
    server.close()


def test_webhooks_go_through_the_proxy(peer):
    with Peer() as target, Server([*PRIVATE, "--set", f"webhooks.proxy={peer.url}"], {"no_proxy": "*"}) as node:
        create(node, f"{target.url}/hook")
        assert try_post(node)["status"] == 200
        assert ([post.target for post in peer.posts], target.posts) == ([f"{target.url}/hook"], [])


@pytest.mark.parametrize("host", ["127.0.0.1", "localhost"])
def test_a_local_address_is_refused_when_the_webhook_is_created(peer, host):
    with Server() as node:
        refused = hivectl(node, "webhook", "create", "chat", peer.url.replace("127.0.0.1", host))
        assert (refused.returncode, "webhooks.allow_private_addresses" in refused.stderr) == (11, True)
        assert not api(node, "GET", "/webhooks").get("webhooks")
