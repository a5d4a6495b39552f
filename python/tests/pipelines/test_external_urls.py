"""External inputs at URLs, on servers that the tests run on loopback."""

import ssl
import subprocess
import threading
from http.server import BaseHTTPRequestHandler
from typing import Optional

import pytest
from cluster import Cluster
from file_rig import Rig
from s3_mocks import Bucket, Mock
from test_external_inputs import ran
from waiting_for import eventually

PLAN = """
edition: 2027
params: {url: {type: external}}
steps: [{name: read, run: 'echo read >> "$RUNS"; echo ${{ params.url }}', cache: true}]
"""
Answer = tuple[int, bytes, dict[str, str]]


class Site(Mock):
    """Serves ``pages``, and answers only while ``is_open`` is set."""

    def __init__(self, tls: Optional[ssl.SSLContext] = None) -> None:
        super().__init__(tls)
        self.pages: dict[str, Answer] = {"/a": (200, b"1", {"ETag": '"1"'})}
        self.refuses_head = False
        self.is_open = threading.Event()
        self.is_open.set()

    def answer(self, request: BaseHTTPRequestHandler, _body: bytes) -> Answer:
        self.is_open.wait(120)
        if self.refuses_head and request.command == "HEAD":
            return 405, b"", {}
        return self.pages.get(request.path, (404, b"", {}))


@pytest.fixture
def site():
    with Site() as made:
        yield made
        made.is_open.set()


def runs(rig: Rig, url: str, text: str = PLAN) -> bool:
    return ran(rig, text, "-p", f"url={url}") == ["read"]


def failure(rig: Rig, url: str, text: str = PLAN) -> str:
    """The first error of the step that takes fingerprints."""
    plan = rig.submit(text, "-p", f"url={url}")
    eventually(lambda: "cannot read" in rig.explain(plan, "hive.inputs"), "the check has failed")
    return rig.explain(plan, "hive.inputs")


@pytest.mark.long
def test_https_follows_redirects_but_not_to_http(bare_rig, site):
    rig = bare_rig
    command = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key.pem -out ca.pem"
    command += " -subj /CN=test -addext subjectAltName=IP:127.0.0.1"
    subprocess.run(command.split(), cwd=rig.folder, capture_output=True, check=True)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(rig.folder / "ca.pem", rig.folder / "key.pem")
    rig.environment["SSL_CERT_FILE"] = str(rig.folder / "ca.pem")
    rig.start_worker()
    with Site(tls) as secure:
        url = f"{secure.url}/latest"
        for target, is_new in [("/a?signature=1", True), ("/a?signature=2", False), ("/b", True)]:
            secure.pages.update({target: secure.pages["/a"], "/latest": (302, b"", {"Location": target})})
            assert runs(rig, url) == is_new
        assert {method for method, _ in secure.requests} == {"HEAD"}
        secure.pages["/latest"] = (302, b"", {"Location": f"{site.url}/a"})
        assert "Protocol" in failure(rig, url)
    assert site.requests == []


@pytest.mark.long
def test_a_server_that_refuses_head(rig, site):
    site.refuses_head = True
    for headers in ({"ETag": '"1"'}, {"ETag": '"2"'}, {"Last-Modified": "Fri, 01 Jan 2027 00:00:00 GMT"}):
        site.pages["/a"] = (200, b"1", headers)
        assert [runs(rig, f"{site.url}/a") for _ in range(2)] == [True, False]
    assert "status 404" in failure(rig, f"{site.url}/b")


def test_files_declares_a_url_that_the_command_names(rig, site):
    url = f"{site.url}/a"
    rig.write("shared/a", "")
    text = f"""
        edition: 2027
        steps:
          - {{name: own, cache: true, files: [{{external: "{url}"}}], run: "echo own $(ls) >> $RUNS; echo {url}"}}
          - name: shared
            cache: true
            cwd: {rig.folder}/shared
            files: {{a: {{external: "{url}"}}}}
            env: {{URL: "{url}"}}
            run: echo shared $(ls) >> $RUNS
    """
    for etag, expected in [('"1"', ["own", "shared a"]), ('"1"', []), ('"2"', ["own", "shared a"])]:
        site.pages["/a"] = (200, b"1", {"ETag": etag})
        assert ran(rig, text) == expected
    _, steps = rig.run(PLAN.replace("cache: true", "files: ['${{ params.url }}']"), "-p", f"url={url}")
    assert "is a URL, so it cannot appear as a file" in steps["read"]["reason_text"]


def test_a_url_with_only_a_weak_etag_is_cached_only_by_its_content(rig, site):
    url = f"{site.url}/a"
    site.pages["/a"] = (200, b"1", {"ETag": 'W/"1"'})
    assert runs(rig, url)
    plan, _ = rig.run(PLAN, "-p", f"url={url}")
    assert (rig.runs(), rig.totals().get("cache_entries", 0)) == (["read"], 0)
    assert f"no fingerprint from {url}" in rig.explain(plan, "read")
    assert f"an input has no fingerprint: {url}\n" in rig.try_ctl("plan", "status", plan).stderr
    by_content = PLAN.replace("external", "external, fingerprint: content")
    for content, is_new in [(b"1", True), (b"1", False), (b"2", True)]:
        site.pages["/a"] = (200, content + bytes(200_000), {})
        assert runs(rig, url, by_content) == is_new


@pytest.mark.long
def test_a_url_that_expires_during_a_command_does_not_fail_it(rig, site):
    wait = f"touch {rig.folder}/begun; until test -e {rig.folder}/expired; do sleep 0.05; done; echo read"
    plan = rig.submit(PLAN.replace("echo read", wait), "-p", f"url={site.url}/a")
    eventually((rig.folder / "begun").exists, "the command has begun")
    site.pages["/a"] = (403, b"", {})
    rig.write("expired", "")
    assert (rig.wait(plan)["read"]["state"], rig.totals().get("cache_entries", 0)) == ("completed", 0)


@pytest.mark.long
def test_s3_uses_the_workers_keys_and_the_objects_version(bare_rig):
    rig = bare_rig
    with Bucket() as bucket:
        rig.environment.update(AWS_ENDPOINT_URL=bucket.url, AWS_ACCESS_KEY_ID="first", AWS_SECRET_ACCESS_KEY="secret")
        rig.start_worker()
        bucket.objects["/hive/a%20b"] = b"1"
        for version, is_new in [("1", True), ("1", False), ("2", True)]:
            bucket.headers["x-amz-version-id"] = version
            assert runs(rig, "s3://hive/a b") == is_new
        assert "NoSuchKey" in failure(rig, "s3://hive/c")
        assert "no object with this prefix" in failure(rig, "s3://hive/c/")
        by_content = PLAN.replace("external", "external, fingerprint: content")
        assert "compared by its ETags" in failure(rig, "s3://hive/c/", by_content)
        bucket.rights.clear()
        assert "check AWS_ACCESS_KEY_ID" in failure(rig, "s3://hive/a b")


@pytest.mark.long
def test_a_cancel_ends_a_check_that_hangs_and_nothing_is_cached(rig, site):
    site.is_open.clear()
    plan = rig.submit(
        PLAN + "finally: [{name: f, run: 'echo ${{ params.url }}', cache: true}]", "-p", f"url={site.url}/a"
    )
    eventually(lambda: site.requests, "the worker has asked")
    rig.ctl("plan", "cancel", plan)
    states = {name: step["state"] for name, step in rig.wait(plan).items()}
    assert states == {"hive.inputs": "canceled", "read": "canceled", "f": "completed"}
    assert rig.totals().get("cache_entries", 0) == 0


@pytest.mark.long
def test_the_check_survives_its_worker_and_the_leader(tmp_path, site):
    with Cluster({"HIVE_FILES_STORE": str(tmp_path / "store")}) as cluster, Rig(cluster.nodes, tmp_path) as rig:
        worker = rig.start_worker("--name", "w")
        site.is_open.clear()
        plan = rig.submit(PLAN, "-p", f"url={site.url}/a")
        eventually(lambda: site.requests, "the worker has asked")
        worker.kill()
        cluster.kill_leader()
        site.is_open.set()
        rig.start_worker("--name", "w")
        assert rig.wait(plan)["hive.inputs"]["attempt"] > 1
        assert rig.runs() == ["read"]
        assert not runs(rig, f"{site.url}/a")
        rig.check_tables()
