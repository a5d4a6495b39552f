"""The names that the examples of use/workflow-rules.md use, and a check that they do what their comments say."""

from typing import Any

from hive_orchestration import Context, Hive, current_context

__all__ = ["Context", "app", "charge", "check", "look_up", "pay", "post", "release", "secret_url", "send_email"]

app = Hive("rules")
effects: list[str] = []


def send_email(subject: str) -> None:
    effects.append(subject)


def release(what: str) -> None:
    effects.append(what)


def pay(_invoice: str) -> None:
    effects.append(current_context().step_key.rpartition("/")[2])


def look_up(item: str) -> int:
    return len(item)


def charge(cents: int) -> int:
    return cents


def post(url: str) -> int:
    return len(url)


def secret_url() -> str:
    return "https://example.com/hooks/s3cr3t"


def replayed(workflow: Any) -> Any:
    """The result of a run that is suspended once."""
    run = workflow.submit()
    run.wait_until_asked("confirmed")
    run.signal("confirmed")
    return run.result()


def shown(run: Any, text: str) -> list[bool]:
    """For each entry of the finished run, whether its arguments show the text."""
    run.result()
    return [text in str(entry.get("arguments")) for entry in run.journal()]


def check(page: dict[str, Any]) -> None:
    """Runs the workflows that the page has defined."""
    with app:
        replayed(page["welcome"])
        assert effects.count("Welcome") == 1 < effects.count("Please confirm"), effects
        replayed(page["hold"])
        assert effects.count("table") == 1 < effects.count("seat"), effects
        assert replayed(page["quote"]) == {"tea": 3}
        assert shown(page["bill"].submit(1250), "1250") == [True, False]
        assert shown(page["notify"].submit(), "s3cr3t") == [False, True]
        page["settle"].submit("inv-17").result()
        assert effects[-2:] == ["pay inv-17#1", "pay#1"], effects
