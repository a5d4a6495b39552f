"""The chat example in a real Chromium, on a cluster whose worker and leader are killed."""

import contextlib
import importlib
import os
import socket
import subprocess
import sys
from pathlib import Path

import pytest
from cluster import Cluster, free_ports
from playwright.sync_api import expect, sync_playwright
from pydantic_ai.exceptions import ModelAuthenticationError, ModelHTTPError
from waiting_for import START_SECONDS, eventually

from hive_orchestration import Client, TaskError, Worker, get_client

EXAMPLE = Path(__file__).parents[3] / "examples/chat_agent"
SECONDS = 60
ALL_WORDS = 1000
CLOSING = "I am only a script, and I write slowly, so that you have time to kill my worker in the middle of an answer."
ASKING = "I need an approval for that."
REFUNDED = f"Order 7 is refunded. {CLOSING}"
MARKUP = "<img src=x onerror=alert(1)> <b>bold</b> &amp;"

# With these options, every name and address except 127.0.0.1 fails inside the browser.
BROWSER_OPTIONS = ["--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--no-proxy-server", "--disable-gpu"]
REMEMBER_ANSWERS = """
window.shown = new Set();
new MutationObserver(() => {
  for (const answer of document.querySelectorAll(".answer")) window.shown.add(answer.textContent);
}).observe(document, { childList: true, subtree: true });
"""


class Chat:
    """The example's programs. Workers write their output to one file."""

    def __init__(self, cluster, folder, processes):
        self.cluster = cluster
        self.folder = folder
        self._processes = processes
        [port] = free_ports(1)
        self.url = f"http://127.0.0.1:{port}"
        self.allow_words(ALL_WORDS)
        self._start(EXAMPLE / "server.py", "--port", port)
        self.worker = self.start_worker()
        eventually(lambda: _is_listening(port), "the server listens", START_SECONDS)

    def start_worker(self):
        """Returns once the worker has registered, so that later waits do not include its start."""
        with contextlib.closing(Client(self.cluster.url)) as client:

            def workers():
                return {worker.id for worker in client.get_active_workers()}

            before = workers()
            process = self._start("-m", "hive_orchestration", "worker", "gated_chat")
            eventually(lambda: workers() - before, "the worker has registered", START_SECONDS)
        return process

    def allow_words(self, count):
        (self.folder / "words.new").write_text(str(count))
        (self.folder / "words.new").replace(self.folder / "words")

    def printed(self, prefix):
        lines = (self.folder / "output").read_text().splitlines()
        return [line.removeprefix(prefix) for line in lines if line.startswith(prefix)]

    def _start(self, *arguments):
        path = os.pathsep.join([str(EXAMPLE), str(Path(__file__).parent), *sys.path])
        environment = {**os.environ, "PYTHONPATH": path, "HIVE_URL": self.cluster.url}
        environment.pop("CHAT_MODEL", None)
        with (self.folder / "output").open("a") as output:
            command = [sys.executable, *map(str, arguments)]
            process = subprocess.Popen(command, cwd=self.folder, env=environment, stdout=output)
        self._processes.enter_context(process)
        self._processes.callback(process.kill)
        return process


def _is_listening(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@pytest.fixture
def chat(tmp_path):
    with Cluster({"HIVE_WORKERS_GRACE_MS": "3000"}) as cluster, contextlib.ExitStack() as processes:
        yield Chat(cluster, tmp_path, processes)


@pytest.fixture
def page():
    program = os.environ.get("CHROMIUM")
    assert program, "CHROMIUM is not set; scripts/dev/suites/test-agents sets it"
    expect.set_options(timeout=SECONDS * 1000)
    with (
        sync_playwright() as playwright,
        playwright.chromium.launch(executable_path=program, args=BROWSER_OPTIONS) as browser,
    ):
        page, faults = browser.new_page(viewport={"width": 800, "height": 600}), []
        page.on("pageerror", faults.append)
        page.add_init_script(REMEMBER_ANSWERS)
        yield page
        assert not faults


def say(page, text):
    page.get_by_label("Message").fill(text)
    page.get_by_role("button", name="Send").click()


def save_screenshot(page, name):
    if folder := os.environ.get("HIVE_SCREENSHOTS"):
        page.screenshot(path=Path(folder) / f"chat-{name}.png")


def words_of(text, count):
    return " ".join(text.split()[:count])


def test_an_answer_appears_once_although_its_worker_and_the_leader_are_killed(chat, page):
    current, history = page.locator("#current .answer"), page.locator("#history p")
    page.goto(chat.url)
    say(page, "Please refund order 7")
    expect(page.locator(".approval code")).to_have_text('refund {"order": 7}')
    page.reload()
    expect(current).to_have_text(ASKING)
    expect(page.locator(".approval")).to_be_visible()
    save_screenshot(page, "approval")
    assert not chat.printed("refunding")

    chat.allow_words(8)
    page.get_by_role("button", name="Approve").click()
    expect(current).to_have_text(f"{ASKING} {words_of(REFUNDED, 8)}")
    chat.worker.kill()
    chat.worker.wait()
    chat.allow_words(3)
    chat.start_worker()
    expect(current).to_have_text(f"{ASKING} {words_of(REFUNDED, 3)}")  # the first eight words are retracted

    chat.cluster.kill_leader()
    chat.allow_words(12)
    expect(current).to_have_text(f"{ASKING} {words_of(REFUNDED, 12)}")
    with contextlib.closing(Client(chat.cluster.url)) as client:
        [task] = client.list_tasks()
        outcomes = [entry.outcome for entry in client.get_journal(task.id) if "model.request" in entry.name]
    assert outcomes == ["completed", ""]
    chat.allow_words(ALL_WORDS)
    first_turn = ["Please refund order 7", f"{ASKING}\n{REFUNDED}"]
    expect(history).to_have_text(first_turn)
    expect(current).to_have_count(0)
    assert all(first_turn[1].startswith(text) for text in page.evaluate("[...window.shown]"))
    calls = chat.printed("model call: ")
    # The killed call had not been recorded. The failover can cost one more, if the worker loses its lease.
    assert calls in ([ASKING, REFUNDED, REFUNDED], [ASKING, REFUNDED, REFUNDED, REFUNDED])

    # The next answer shows that the model has the history.
    say(page, MARKUP)
    second_turn = [MARKUP, f"Your message 2 was: {MARKUP} {CLOSING}"]
    expect(history).to_have_text(first_turn + second_turn)
    page.reload()
    expect(history).to_have_text(first_turn + second_turn)
    save_screenshot(page, "history")
    assert page.locator("main img, main b").count() == 0
    assert chat.printed("model call: ") == [*calls, second_turn[1]]
    assert len(chat.printed("refunding order 7")) == 1


@pytest.mark.long
def test_a_rejected_refund_is_not_paid_and_bad_requests_are_refused(chat, page):
    page.goto(f"{chat.url}/#ada")
    say(page, "refund 7")
    page.get_by_role("button", name="Reject").click(timeout=SECONDS * 1000)
    expect(page.locator("#history .answer")).to_contain_text("The tool call was denied.")
    assert not chat.printed("refunding")

    def status_of(path, **body):
        return page.request.post(f"{chat.url}/conversations/ada/{path}", **body).status

    assert status_of("messages", form={"text": "hello", "key": "1"}) == 400
    assert status_of("messages", data={"text": "x" * 4001, "key": "1"}) == 400
    assert status_of("approvals", data={"name": "refund-0", "is_approved": True}) == 409
    assert [status_of("messages", data={"text": text, "key": text}) for text in ("one", "one", "two")] == [202] * 3
    expect(page.locator("#history .question")).to_have_text(["refund 7", "one", "two"])

    # Without a worker, the answered approval stays at the end of the stream.
    say(page, "refund 8")
    expect(page.locator(".approval")).to_be_visible()
    chat.worker.kill()
    page.get_by_role("button", name="Approve").click()
    expect(page.locator(".approval")).to_have_count(0)
    page.reload()
    expect(page.locator("#current .answer")).to_have_text(ASKING)
    with contextlib.closing(Client(chat.cluster.url)) as client:
        [task] = client.list_tasks()
        assert page.locator(".approval").count() == 0
        client.cancel_task(task.id)
    chat.start_worker()
    for _ in ("live", "reloaded"):
        expect(page.get_by_role("status")).to_contain_text("was canceled")
        expect(page.get_by_role("button", name="Send")).to_be_enabled()
        page.reload()
    assert status_of("messages", data={"text": "refused", "key": "refused"}) == 409
    with contextlib.closing(Client(chat.cluster.url)) as client:
        client.retry_task(task.id)
    say(page, "again")
    expect(page.locator("#history .question")).to_have_text(["refund 7", "one", "two", "refund 8", "again"])


@pytest.fixture
def example(monkeypatch, node):
    monkeypatch.syspath_prepend(EXAMPLE)
    monkeypatch.delenv("CHAT_MODEL", raising=False)
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    return importlib.import_module("chat")


def test_a_large_turn_keeps_the_history_and_the_start_of_its_answer(monkeypatch, example):
    async def write(text):
        yield "\u8336" * 90_000 if "was: large" in text else text

    monkeypatch.setattr(example.scripted_model, "write", write)
    conversation = example.chat.keyed("chat:large", state=example.Conversation())
    with Worker(tasks=[example.chat], replay_always=True):
        answers = [conversation.request("say", text, timeout=SECONDS) for text in ("small", "large", "last")]
    turns = conversation.published("state")["turns"]
    assert [turn["answer"] for turn in turns] == [answers[0], "\u8336" * 4000 + " [...]", answers[2]]
    assert answers[2].startswith("Your message 3 was: last")


@pytest.mark.parametrize("failing", ["model", "tool"])
@pytest.mark.sampled
def test_the_model_remembers_each_message_of_a_failed_turn_once(monkeypatch, example, failing):
    async def write(text):
        if text == REFUNDED:
            raise ModelHTTPError.for_category(ModelAuthenticationError, status_code=401, model_name="scripted")
        yield text

    def decline(*_, **__):
        raise TaskError("declined", is_retryable=False)

    monkeypatch.setattr(example.scripted_model, "write", write)
    if failing == "tool":
        monkeypatch.setattr(example, "print", decline, raising=False)
    conversation = example.chat.keyed(f"chat:{failing}", state=example.Conversation())
    with example.app:
        conversation.signal("say", "refund 7")
        asked = next(item.value for item in conversation.stream(timeout=SECONDS) if item.value["type"] == "approval")
        get_client().approve_task(conversation.published_state().task_id, asked["name"])
        eventually(lambda: conversation.published("state")["turns"], "the turn has failed", SECONDS)
        monkeypatch.setattr(example.scripted_model, "CLOSING", "Bye.")
        for text in ("Hello?", "Thanks"):
            conversation.request("say", text, timeout=SECONDS)
    turns = conversation.published("state")["turns"]
    assert turns[0]["answer"].startswith(f"{ASKING}\nSorry, I could not finish")
    assert turns[2]["answer"] == "Your message 3 was: Thanks Bye."
    parts = [part for turn in turns for message in turn["messages"] for part in message["parts"]]
    assert [part["content"] for part in parts if part["part_kind"] == "user-prompt"] == ["refund 7", "Hello?", "Thanks"]
    assert [part["tool_name"] for part in parts if part["part_kind"] == "tool-call"] == ["refund"]
    results = [part["content"] for part in parts if part["part_kind"] == "tool-return"]
    assert results == (["Order 7 is refunded."] if failing == "model" else [])
