"""hivectl and hive-worker with certificates that have a scope, and the scopes that hivectl gives and shows."""

import json
import re
from collections.abc import Iterator
from contextlib import ExitStack, closing
from pathlib import Path

import pytest
from certificate_rig import holding, make_authority, tls
from file_rig import Rig, port_of
from lossy_proxy import LossyProxy
from waiting_for import SECONDS, eventually

from hive_orchestration import Client, PermissionDeniedError
from hive_orchestration.testing import Server

PERMISSION_DENIED = 19
SCOPE = "types process, shop.* in queues builds"
PIPELINE = """
    params: {source: {type: object, required: true}}
    defaults: {queue: builds}
    steps:
      - name: upper
        files: {in.txt: "${{ params.source }}"}
        run: tr a-z A-Z < in.txt > out.txt; echo made
        outputs: {text: out.txt}
      - name: gate
        needs: [upper]
        wait: {approval: {prompt: "Go on?"}}
      - name: twice
        needs: [upper, gate]
        files: {in.txt: "${{ steps.upper.files.text }}"}
        run: cat in.txt in.txt > out.txt
        outputs: {text: out.txt}
    outputs: {text: "${{ steps.twice.files.text }}"}
"""


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("tls")


@pytest.fixture(scope="module")
def admin(folder: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Rig]:
    """A worker with a scope is running."""
    settings = make_authority(folder)
    tls(folder, "issue", "client", "shop", "--type", "shop.*", "--type", "process", "--queue", "builds")
    tls(folder, "issue", "worker", "builder", "--type", "process", "--queue", "builds")
    with Server(environment=settings) as node, Rig([node], tmp_path_factory.mktemp("work")) as rig:
        holding(rig, folder, "builder").start_worker("--name", "builder")
        yield holding(rig, folder, "admin")


@pytest.fixture
def shop(admin: Rig, folder: Path) -> Rig:
    return holding(admin, folder, "shop")


def refused(rig: Rig, *words: str) -> str:
    ended = rig.try_ctl(*words)
    assert ended.returncode == PERMISSION_DENIED, ended.stdout + ended.stderr
    return str(ended.stderr)


def has_field(text: str, name: str, value: str) -> bool:
    return re.search(rf"^{name} +{re.escape(value)}$", text, re.MULTILINE) is not None


def test_a_certificate_keeps_its_scope_when_it_is_renewed(tmp_path: Path) -> None:
    make_authority(tmp_path)
    assert "SCOPE" not in tls(tmp_path, "show")
    awkward = "a/b;queue=,URI:ü %41"
    issued = tls(tmp_path, "issue", "client,worker", "both", "--type", "z*", "--type", awkward, "--queue", "q")
    assert has_field(issued, "scope", f"types {awkward}, z* in queues q")
    tls(tmp_path, "rotate")
    (shown,) = (one for one in json.loads(tls(tmp_path, "show", "-o", "json")) if one.get("name") == "both")
    assert (shown["roles"], shown["task_types"], shown["queues"]) == ("client, worker", [awkward, "z*"], ["q"])
    assert "z* in queues q" in tls(tmp_path, "show")


@pytest.mark.parametrize(
    ("words", "message"),
    [
        (["client,operator", "x", "--type", "t"], "only the roles client, worker and reader can have a scope"),
        (["node", "x", "--queue", "q"], "only the roles client, worker and reader can have a scope"),
        (["client", "x", "--queue", "a*b"], "--queue"),
        (["client", "x", "--type", ""], "--type"),
    ],
)
@pytest.mark.sampled
def test_no_certificate_is_issued_for_a_bad_scope(admin: Rig, folder: Path, words: list[str], message: str) -> None:
    ended = admin.try_ctl("tls", "issue", *words, "--dir", folder)
    assert ended.returncode != 0
    assert message in ended.stderr
    assert not (folder / "x.crt").exists()


def test_the_largest_scope_fits_a_handshake(admin: Rig, folder: Path) -> None:
    names = [f"--{key}={'/' * 15}{chr(48 + number)}" for key in ("type", "queue") for number in range(64)]
    tls(folder, "issue", "client,worker,reader", "large", *names)
    assert holding(admin, folder, "large").json("task", "list").get("tasks", []) == []


@pytest.mark.long
def test_tasks_are_created_and_followed_within_the_scope(admin: Rig, shop: Rig) -> None:
    outside = admin.ctl("task", "create", "--", "true").split()[0]
    task = shop.ctl("task", "create", "--queue", "builds", "--", "echo", "hello").split()[0]
    shop.ctl("task", "wait", "--watch", task)
    assert shop.ctl("task", "logs", "--follow", task) == "hello\n"
    assert "certificate shop" in shop.ctl("task", "get", task)
    assert "completed" in shop.ctl("task", "explain", task)
    assert admin.state(outside) == "queued"  # the worker named no queue, but its scope does

    waiting = shop.ctl("task", "create", "--type", "shop.pack", "--queue", "builds").split()[0]
    for words in (["task", "list"], ["events", "tail", "--no-follow"]):
        shown = shop.ctl(*words)
        assert waiting in shown
        assert outside not in shown
    shop.ctl("task", "signal", waiting, "go", "1")
    assert "go" in shop.ctl("task", "journal", waiting)
    for words in (["published"], ["explain"], ["cancel"], ["stream"], ["retry"], ["cancel"], ["purge"]):
        shop.ctl("task", *words, waiting)
    shop.ctl("task", "failures")

    for words in (["get"], ["logs"], ["wait"], ["cancel"], ["journal"], ["token"]):
        assert "scope" in refused(shop, "task", *words, outside)
    assert "scope" in refused(shop, "task", "create", "--", "true")
    assert "cannot be limited to a scope" in refused(shop, "status")
    assert "give its id" in refused(shop, "task", "list", "--worker", "builder")


def test_a_plan_with_files_and_an_approval_runs_within_the_scope(admin: Rig, shop: Rig) -> None:
    admin.put("source.txt", b"text\n")  # the store has it, but not from this caller
    plan = shop.submit(PIPELINE, "-p", "source=@source.txt")
    eventually(lambda: "waiting for approval" in shop.ctl("plan", "status", plan), "the plan asks")
    shop.ctl("plan", "approve", plan, "gate")
    shop.ctl("plan", "status", "--watch", plan)
    assert has_field(shop.ctl("plan", "status", plan), "scope", SCOPE)
    shop.ctl("plan", "outputs", plan, "--output-dir", "results")
    assert (shop.folder / "results" / "text").read_text() == "TEXT\nTEXT\n"
    assert "made" in shop.ctl("task", "logs", plan)
    for words in (["plan", "graph"], ["plan", "explain"], ["plan", "rerun", "--from", "twice", "--dry-run"]):
        assert shop.ctl(*words, plan)
    assert plan in shop.ctl("plan", "list")
    shop.ctl("plan", "rerun", plan, "--from", "twice", "--watch")


@pytest.mark.long
def test_a_file_is_read_only_by_who_has_uploaded_it(admin: Rig, shop: Rig) -> None:
    reference = admin.put("secret.txt", b"secret")
    assert shop.try_ctl("file", "get", reference, "-").returncode != 0
    assert shop.put("copy.txt", b"secret") == reference
    assert shop.content(reference) == "secret"


@pytest.mark.long
def test_definitions_and_schedules_run_within_the_scope(admin: Rig, shop: Rig) -> None:
    admin.ctl("plan", "define", admin.write_plan("steps: [{name: a, run: 'true', queue: builds}]"))
    shop.ctl("plan", "run", "test", "--watch")
    shop.ctl("schedule", "create", "nightly", "--every", "24h", "--queue", "builds", "--", "true")
    assert has_field(shop.ctl("schedule", "show", "nightly"), "scope", SCOPE)
    assert "nightly" in shop.ctl("schedule", "list")
    for command in ("explain", "pause", "resume", "trigger", "delete"):
        shop.ctl("schedule", command, "nightly")


@pytest.mark.long
def test_a_worker_shows_its_scope_and_says_why_it_is_refused(admin: Rig, folder: Path) -> None:
    eventually(lambda: "types process in queues builds" in admin.ctl("worker", "list"), "the worker has registered")
    shown = admin.ctl("worker", "get", "builder")
    assert has_field(shown, "scope", "types process in queues builds")
    assert has_field(shown, "owner", "certificate builder")

    def start(certificate: str, *words: str) -> tuple[int, Path]:
        holding(admin, folder, certificate).start_worker(*words)
        number = len(admin.workers) - 1
        return number, admin.folder / f"worker-{number}" / "log"

    tls(folder, "issue", "worker", "any", "--type", "*")
    for certificate, words in (("any", []), ("builder", ["--queue", "other"])):
        number, log = start(certificate, *words)
        assert admin.workers[number].wait(SECONDS) == PERMISSION_DENIED
        assert "next:  the certificate's scope must name the type process" in log.read_text()

    tls(folder, "issue", "worker", "rival", "--type", "process", "--queue", "other")
    number, log = start("rival", "--name", "builder")
    eventually(lambda: "unless you choose another name" in log.read_text(), "the name is refused")
    admin.workers[number].kill()
    assert has_field(admin.ctl("worker", "get", "builder"), "owner", "certificate builder")


def test_hivectl_makes_tokens_with_a_scope_and_for_one_task(
    admin: Rig, shop: Rig, folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("HIVE_CLIENT_TLS_AUTHORITY", str(folder / "authority.crt"))

    def client(token: str) -> closing[Client]:
        return closing(Client(admin.nodes[0].url, token=token.strip()))

    secret = admin.ctl("token", "create", "mail", "--role", "submitter", "--type", "mail.*", "--queue", "out")
    assert "types mail.* in queues out" in admin.ctl("token", "list")
    with client(secret) as mail:
        sent = mail.create_task("mail.send", queue="out")
        with pytest.raises(PermissionDeniedError):
            mail.create_task("mail.send")
    assert admin.try_ctl("token", "create", "--role", "admin", "--type", "t").returncode != 0

    packing = shop.ctl("task", "create", "--type", "shop.pack", "--queue", "builds").split()[0]
    with client(shop.ctl("task", "token", packing, "--expires", "5m")) as browser:
        assert browser.get_published(packing) == {}
        with pytest.raises(PermissionDeniedError):
            browser.get_published(sent)
    assert "--expires" in shop.try_ctl("task", "token", packing, "--expires", "2h").stderr


@pytest.mark.long
def test_a_worker_keeps_its_task_with_a_certificate_of_another_name(tmp_path: Path) -> None:
    def owner() -> str:
        return str(admin.json("worker", "list")["workers"][0].get("owner"))

    settings = make_authority(tmp_path)
    tls(tmp_path, "issue", "worker", "old")
    tls(tmp_path, "issue", "worker", "new", "--type", "process")
    runs, go = tmp_path / "runs", tmp_path / "go"
    with ExitStack() as stack:
        node = stack.enter_context(Server(environment=settings))
        proxy = stack.enter_context(LossyProxy(f"127.0.0.1:{port_of(node, 'clients')}"))
        rig = stack.enter_context(Rig([node], tmp_path))
        admin, machine = holding(rig, tmp_path, "admin"), holding(rig, tmp_path, "old")
        machine.environment["HIVE_ENDPOINT"] = proxy.url.removeprefix("http://")
        machine.start_worker()
        script = f"echo run >> {runs}; for _ in $(seq 1200); do [ -e {go} ] && exit; sleep 0.05; done"
        task = admin.ctl("task", "create", "--", "sh", "-c", script).split()[0]
        eventually(runs.exists, "the task runs")
        for ending in ("crt", "key"):
            (tmp_path / f"new.{ending}").replace(tmp_path / f"old.{ending}")
        proxy.cut()  # the worker reads the files when it connects again
        eventually(lambda: owner() == "certificate new", "the worker has registered again")
        go.touch()
        admin.ctl("task", "wait", task)
    assert runs.read_text() == "run\n"


def test_an_export_refuses_a_scope_because_it_would_pass_over_hidden_tasks(shop: Rig, tmp_path: Path) -> None:
    assert "without a scope" in refused(shop, "export", str(tmp_path))
    assert not list(tmp_path.iterdir())
