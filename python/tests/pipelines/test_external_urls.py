"""External inputs at URLs, on servers that the tests run on loopback."""

import ssl
import subprocess
import threading
import time
from collections.abc import Callable
from email.utils import formatdate
from http.server import BaseHTTPRequestHandler
from typing import Optional

import pytest
from cluster import Cluster
from file_rig import Rig
from s3_mocks import Bucket, Mock, refusal
from test_external_inputs import ran
from waiting_for import eventually

PLAN = """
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
        for target, is_new in [("/a", True), ("/a", False), ("/b", True)]:
            secure.pages.update({target: secure.pages["/a"], "/latest": (301, b"", {"Location": target})})
            assert runs(rig, url) == is_new
        assert {method for method, _ in secure.requests} == {"HEAD"}
        secure.pages["/latest"] = (301, b"", {"Location": f"{site.url}/a"})
        assert "less secure protocol" in check_log(rig, rig.run(PLAN, "-p", f"url={url}")[1])
    assert site.requests == []


@pytest.mark.long
def test_a_server_that_refuses_head(rig, site):
    site.refuses_head = True
    for headers in ({"ETag": '"1"'}, {"ETag": '"2"'}, {"Last-Modified": "Fri, 01 Jan 2021 00:00:00 GMT"}):
        site.pages["/a"] = (200, b"1", headers)
        assert [runs(rig, f"{site.url}/a") for _ in range(2)] == [True, False]
    assert "status 404" in check_log(rig, rig.run(PLAN, "-p", f"url={site.url}/b")[1])


def test_files_declares_a_url_that_the_command_names(rig, site):
    url = f"{site.url}/a"
    rig.write("shared/a", "")
    text = f"""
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
    assert f"an input has no fingerprint: {url}: it has no strong ETag" in rig.try_ctl("plan", "status", plan).stderr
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


BY_CONTENT = PLAN.replace("external", "external, fingerprint: content")


class Scripted(Mock):
    """Answers each request with what ``script`` returns for its path."""

    def __init__(self, script: Callable[[str], Answer]) -> None:
        super().__init__()
        self.script = script

    def answer(self, request: BaseHTTPRequestHandler, _body: bytes) -> Answer:
        return self.script(request.path)


def outcome(rig: Rig, text: str, url: str) -> tuple[str, int]:
    """The state of the step ``read``, and the number of entries that the plan has added to the cache."""
    before = rig.totals().get("cache_entries", 0)
    _, steps = rig.run(text, "-p", f"url={url}")
    rig.runs()
    return steps["read"]["state"], rig.totals().get("cache_entries", 0) - before


def has_run(rig: Rig) -> bool:
    path = rig.folder / "runs"
    return path.exists() and path.stat().st_size > 0


def test_a_url_that_needs_credentials_is_used_but_not_cached(rig: Rig, site: Site) -> None:
    page = (200, b"Sign in", {"ETag": '"page"', "Content-Type": "text/HTML; charset=utf-8"})
    site.pages.update({"/login?next=a": page, "/v2/report": page, "/401": (401, b"", {}), "/403": (403, b"", {})})
    site.pages["/hidden"] = (301, b"", {"Location": "/login?next=a"})
    for name, why, text in [
        ("hidden", "may be a sign-on page", PLAN),
        ("hidden", "may be a sign-on page", BY_CONTENT),
        ("401", "status 401", PLAN),
        ("403", "status 403", BY_CONTENT),
    ]:
        plan, steps = rig.run(text, "-p", f"url={site.url}/{name}")
        assert (rig.runs(), rig.totals().get("cache_entries", 0)) == (["read"], 0)
        assert why in rig.try_ctl("task", "logs", steps["hive.inputs"]["task_id"]).stderr
        assert "an input has no fingerprint" in rig.try_ctl("plan", "status", plan).stderr
    for name, target in [("report", "/v2/report"), ("latest", "/a")]:
        site.pages[f"/{name}"] = (301, b"", {"Location": target})
        assert outcome(rig, PLAN, f"{site.url}/{name}") == ("completed", 1)


def check_log(rig: Rig, steps: dict) -> str:
    return rig.try_ctl("task", "logs", steps["hive.inputs"]["task_id"]).stderr


@pytest.mark.parametrize("text", [PLAN, BY_CONTENT], ids=["metadata", "content"])
def test_a_url_that_does_not_answer_for_itself_is_used_but_not_cached(rig: Rig, site: Site, text: str) -> None:
    site.pages["/latest"] = (302, b"", {"Location": "/a"})
    site.pages["/loop"] = (302, b"", {"Location": "/loop"})
    site.pages["/moved"] = (301, b"", {"Location": "/latest"})
    site.pages["/moving"] = (308, b"", {"Location": "/moving"})
    site.pages["/hidden"] = (301, b"", {"Location": "/login"})
    site.pages["/login"] = (200, b"Sign in", {"ETag": '"page"', "Content-Type": "text/html"})
    causes = dict.fromkeys(["latest", "loop", "moved"], "it redirects temporarily")
    causes.update(moving="it redirects too often", hidden="may be a sign-on page", private="status 404")
    for name, why in causes.items():
        plan, steps = rig.run(text, "-p", f"url={site.url}/{name}")
        assert (rig.runs(), rig.totals().get("cache_entries", 0)) == (["read"], 0)
        assert why in check_log(rig, steps)
        status = rig.try_ctl("plan", "status", plan).stderr
        assert (why in status, status.count("warning:")) == (True, 1)


@pytest.mark.parametrize("validator", [{"ETag": '"1"'}, {"Last-Modified": "Wed, 01 Jan 2020 00:00:00 GMT"}])
def test_a_permanent_redirect_counts_with_its_whole_target(rig: Rig, site: Site, validator: dict[str, str]) -> None:
    site.pages["/old"] = (301, b"", {"Location": "/new"})
    for target, is_new in [("/a?v=1", True), ("/a?v=1", False), ("/a?v=2", True), ("/b?v=2", True)]:
        site.pages.update({"/new": (308, b"", {"Location": target}), target: (200, b"1", validator)})
        assert runs(rig, f"{site.url}/old") == is_new
    site.pages["/b?v=2"] = (200, b"2", {name: value.replace("1", "2") for name, value in validator.items()})
    assert runs(rig, f"{site.url}/old")


def test_only_a_strong_validator_is_trusted(rig: Rig, site: Site) -> None:
    url = f"{site.url}/a"
    for year, is_new in [(2020, True), (2020, False), (2021, True)]:
        site.pages["/a"] = (200, b"1", {"ETag": '""', "Last-Modified": f"Wed, 01 Jan {year} 00:00:00 GMT"})
        assert runs(rig, url) == is_new

    def script(_path: str) -> Answer:
        return 200, b"1", {"Last-Modified": formatdate(time.time() + has_run(rig), usegmt=True)}

    with Scripted(script) as server:
        assert outcome(rig, PLAN, server.url) == ("completed", 0)
        assert outcome(rig, BY_CONTENT, server.url) == ("completed", 1)


def test_a_url_without_validators_is_compared_by_content_after_its_step(rig: Rig) -> None:
    with Scripted(lambda _path: (200, b"2" if has_run(rig) else b"1", {})) as server:
        assert outcome(rig, BY_CONTENT, server.url) == ("failed", 0)


def test_a_url_does_not_vouch_for_a_longer_one(rig: Rig, site: Site) -> None:
    url = f"{site.url}/a"
    site.pages["/a/e.csv"] = site.pages["/a"]
    longer = PLAN.replace("url }}", "url }}/e.csv")
    plan, _ = rig.run(longer, "-p", f"url={url}")
    assert (rig.runs(), rig.totals().get("cache_entries", 0)) == (["read"], 0)
    assert f"an input has no fingerprint: {url}/e.csv\n" in rig.try_ctl("plan", "status", plan).stderr
    declared = longer.replace("params: {", f"params: {{whole: {{type: external, default: '{url}/e.csv'}}, ")
    assert outcome(rig, declared, url) == ("completed", 1)
    items = PLAN.replace("name: read,", "name: read, foreach: '${{ [params.url] }}',")
    assert outcome(rig, items.replace("echo ${{ params.url }}", "echo ${{ item }}"), url) == ("completed", 1)


def test_messages_hide_the_password_and_query_of_a_url(rig: Rig, site: Site) -> None:
    url, shown = (site.url.replace("//", f"//{user}@") for user in ("bob:SECRET", "***"))
    plan, steps = rig.run(PLAN, "-p", f"url={url}/b?sig=SECRET")
    assert f"no fingerprint from {shown}/b?***" in rig.explain(plan, "read")  # which also prints the command
    messages = [check_log(rig, steps), rig.try_ctl("plan", "status", plan).stderr]
    site.pages["/b?sig=SECRET"] = (503, b"", {"Retry-After": "3600"})
    for message in [*messages, failure(rig, f"{url}/b?sig=SECRET")]:
        assert f"{shown}/b?***" in message
        assert "SECRET" not in message


@pytest.mark.long
def test_the_check_outlasts_more_than_the_default_attempts(rig: Rig, site: Site) -> None:
    site.pages["/a"] = (503, b"", {"Retry-After": "1"})
    plan = rig.submit(PLAN, "-p", f"url={site.url}/a")
    eventually(lambda: site.requests.count(("HEAD", "/a")) > 3 * 4, "three attempts have failed")
    site.pages["/a"] = (200, b"1", {"ETag": '"1"'})
    steps = rig.wait(plan)
    assert (steps["hive.inputs"]["attempt"] > 3, steps["read"]["state"]) == (True, "completed")


def test_only_a_new_etag_or_time_of_a_url_fails_its_step(rig: Rig) -> None:
    strong, monday = {"ETag": '"1"'}, {"Last-Modified": "Mon, 04 Jan 2021 00:00:00 GMT"}
    tuesday = {"Last-Modified": "Tue, 05 Jan 2021 00:00:00 GMT"}
    cases: dict[str, tuple[Answer, Answer, tuple[str, int]]] = {
        "/mirror": ((200, b"1", strong), (302, b"", {"Location": "/other/mirror"}), ("completed", 0)),
        "/length": ((200, b"", strong), (200, b"1", strong), ("completed", 1)),
        "/dated": ((200, b"", monday), (200, b"1", monday), ("completed", 0)),
        "/etag": ((200, b"1", strong), (200, b"1", {"ETag": '"2"'}), ("failed", 0)),
        "/now": ((200, b"1", monday), (200, b"1", {"Last-Modified": formatdate(usegmt=True)}), ("failed", 0)),
        "/time": ((200, b"1", monday), (200, b"1", tuesday), ("failed", 0)),
    }

    def script(path: str) -> Answer:
        if path not in cases:
            return 200, b"1", strong
        return cases[path][1] if has_run(rig) else cases[path][0]

    with Scripted(script) as server:
        for path, (_, _, expected) in cases.items():
            assert outcome(rig, PLAN, server.url + path) == expected, path


def test_the_worker_waits_as_long_as_a_server_asks(rig: Rig) -> None:
    times: list[float] = []

    def script(path: str) -> Answer:
        if path == "/closed":
            return 503, b"", {"Retry-After": formatdate(time.time() + 3600, usegmt=True)}
        times.append(time.monotonic())
        return (429, b"", {"Retry-After": "1"}) if len(times) == 1 else (200, b"1", {"ETag": '"1"'})

    with Scripted(script) as server:
        _, steps = rig.run(PLAN, "-p", f"url={server.url}/a")
        assert (steps["hive.inputs"]["attempt"], rig.runs()) == (1, ["read"])
        assert times[1] - times[0] >= 1
        assert "and asks to wait 3" in failure(rig, f"{server.url}/closed")
        assert server.requests.count(("HEAD", "/closed")) == 1
        assert ("GET", "/closed") not in server.requests


def test_a_cancel_ends_the_wait_that_a_server_has_asked_for(rig: Rig, site: Site) -> None:
    site.pages["/a"] = (503, b"", {"Retry-After": "60"})
    plan = rig.submit(PLAN, "-p", f"url={site.url}/a")
    eventually(lambda: site.requests, "the worker has asked")
    rig.ctl("plan", "cancel", plan)
    assert rig.wait(plan)["hive.inputs"]["state"] == "canceled"
    assert site.requests == [("HEAD", "/a")]


def start_s3_worker(rig: Rig, server: Mock, slots: int = 1) -> None:
    rig.environment.update(AWS_ENDPOINT_URL=server.url, AWS_ACCESS_KEY_ID="first", AWS_SECRET_ACCESS_KEY="secret")
    rig.start_worker(slots=slots)


def listing(objects: dict[str, tuple[str, int]]) -> Answer:
    """``objects`` has the ETag and the day of each key."""
    contents = "".join(
        f"<Contents><Key>{key}</Key><LastModified>2027-01-0{day}T00:00:00.000Z</LastModified><ETag>{etag}</ETag>"
        "<Size>1</Size></Contents>"
        for key, (etag, day) in sorted(objects.items())
    )
    return 200, f"<ListBucketResult>{contents}</ListBucketResult>".encode(), {}


def test_a_prefix_that_has_only_gained_objects_does_not_fail_its_step(bare_rig: Rig) -> None:
    rig, first = bare_rig, {"b": ("1", 1), "d": ("1", 3)}
    cases = {
        "same": (first, ("completed", 1)),
        "gained": ({**first, "a": ("1", 4), "c": ("1", 5)}, ("completed", 0)),
        "slow": ({**first, "e": ("1", 2)}, ("completed", 0)),
        "overwritten": ({**first, "d": ("2", 4)}, ("failed", 0)),
        "lost": ({"b": first["b"]}, ("failed", 0)),
        "rewritten": ({**first, "d": ("1", 4)}, ("completed", 0)),
    }
    with Scripted(lambda path: listing(cases[path[1:].partition("?")[0]][0] if has_run(rig) else first)) as server:
        start_s3_worker(rig, server)
        for bucket, (_, expected) in cases.items():
            assert outcome(rig, PLAN, f"s3://{bucket}/") == expected, bucket


def test_a_listing_continues_after_a_key_that_xml_escapes(bare_rig: Rig) -> None:
    last = {"R&amp;D/b": ("1", 1)}

    def answer(path: str) -> Answer:
        if "continuation-token=R%26D%2Fa&" in path:
            return listing(last)
        status, body, headers = listing({} if "continuation-token" in path else {"R&amp;D/a": ("1", 1)})
        token = b"<NextContinuationToken>R&amp;D/a</NextContinuationToken>"
        return status, body.replace(b"<Contents>", token + b"<Contents>"), headers

    with Scripted(answer) as server:
        start_s3_worker(bare_rig, server)
        assert [runs(bare_rig, "s3://hive/") for _ in range(2)] == [True, False]
        last["R&amp;D/b"] = ("2", 2)
        assert runs(bare_rig, "s3://hive/")


ARRAY = PLAN.replace("name: read,", "name: read, array: 1-8,").replace("echo read", "echo ${{ item }}")


@pytest.mark.parametrize(("gained", "stored"), [({}, 8), ({"b": ("1", 2)}, 0)])
def test_the_items_of_an_array_share_a_listing(bare_rig: Rig, gained: dict[str, tuple[str, int]], stored: int) -> None:
    rig, first = bare_rig, {"a": ("1", 1)}
    with Scripted(lambda _path: listing({**first, **gained} if has_run(rig) else first)) as server:
        start_s3_worker(rig, server)
        assert outcome(rig, ARRAY, "s3://hive/db/") == ("completed", stored)
        assert len(server.requests) <= 4  # for the fingerprint, the first item, the last one, and after a minute


def test_items_that_missed_a_change_of_their_prefix_are_not_reused_once_it_is_undone(bare_rig: Rig) -> None:
    rig, undone = bare_rig, []

    def script(_path: str) -> Answer:
        done = (rig.folder / "runs").read_text().split() if has_run(rig) else []
        return listing({"a": ("1", 3) if undone else ("2", 2) if "3" in done else ("1", 1)})

    with Scripted(script) as server:
        start_s3_worker(rig, server)
        assert outcome(rig, ARRAY, "s3://hive/db/")[0] == "failed"
        undone.append(True)
        assert outcome(rig, ARRAY, "s3://hive/db/") == ("completed", 8)


def test_items_that_end_during_a_listing_share_the_next_one(bare_rig: Rig) -> None:
    rig, items = bare_rig, 16
    text = PLAN.replace("name: read,", f"name: read, array: 1-{items},").replace("echo read", "echo ${{ item }}")

    def script(_path: str) -> Answer:
        if has_run(rig):
            eventually(lambda: len((rig.folder / "runs").read_text().split()) == items, "all commands have run")
            time.sleep(0.5)  # a slow listing
        return listing({"a": ("1", 1)})

    with Scripted(script) as server:
        start_s3_worker(rig, server, slots=items)
        assert outcome(rig, text, "s3://hive/db/") == ("completed", items)
        assert len(server.requests) < items


class RegionalBucket(Bucket):
    """Tells a request for another region about ``told_region``."""

    told_region = "eu-north-1"

    def answer(self, request: BaseHTTPRequestHandler, body: bytes) -> Answer:
        status, text, *headers = super().answer(request, body)
        if (status, text) == refusal(400, "AuthorizationHeaderMalformed"):
            return 301, b"", {"x-amz-bucket-region": self.told_region, "Location": "/elsewhere"}
        return status, text, dict(*headers)


def test_s3_requests_follow_the_region_of_their_bucket(bare_rig: Rig) -> None:
    rig = bare_rig
    with RegionalBucket() as bucket:
        bucket.region, bucket.objects["/hive/a"] = "eu-north-1", b"1"
        start_s3_worker(rig, bucket)
        assert outcome(rig, PLAN, "s3://hive/a") == ("completed", 1)
        assert bucket.requests == [("HEAD", "/hive/a")] * 3  # only the first has the wrong region
        bucket.region = bucket.told_region = "not.a.region"
        assert "status 301" in failure(rig, "s3://hive/a")
