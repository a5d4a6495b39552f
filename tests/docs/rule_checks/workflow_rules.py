"""The names that the examples of use/workflow-rules.md use, and a check that they do what their comments say."""

from typing import Any

from hive_orchestration import Context, Hive, current_context

__all__ = ["Context", "app", "charge", "check", "look_up", "pay", "release", "send_email"]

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


def replayed(workflow: Any) -> Any:
    """The result of a run that is suspended once."""
    run = workflow.submit()
    run.wait_until_asked("confirmed")
    run.signal("confirmed")
    return run.result()


def digests(run: Any) -> list[str]:
    """What a replay of the finished run would compare, for each entry."""
    run.result()
    return [entry.digest for entry in run.journal()]


def check(page: dict[str, Any]) -> None:
    """Runs the workflows that the page has defined."""
    with app:
        replayed(page["welcome"])
        assert effects.count("Welcome") == 1 < effects.count("Please confirm"), effects
        replayed(page["hold"])
        assert effects.count("table") == 1 < effects.count("seat"), effects
        assert replayed(page["quote"]) == {"tea": 3}
        low, high = (digests(page["bill"].submit(cents)) for cents in (1250, 9900))
        assert [one != other for one, other in zip(low, high, strict=True)] == [True, False]
        page["settle"].submit("inv-17").result()
        assert effects[-2:] == ["pay inv-17#1", "pay#1"], effects
