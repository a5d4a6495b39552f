"""What to write instead of the words of Celery. The hints only explain errors: no word is reserved."""

from collections.abc import Mapping

OPTIONS = {
    "countdown": "use the option delay, as in .with_options(delay=10).submit(...)",
    "eta": "use the option start_at, as in .with_options(start_at=when).submit(...)",
    "expires": "use the option queue_timeout, or total_timeout",
    "bind": "give the function a first parameter named ctx, which gets the Context",
    "autoretry_for": "use @app.task(retry_on=...)",
    "dont_autoretry_for": "use @app.task(no_retry_on=...)",
    "default_retry_delay": "use the option backoff",
    "retry_backoff": "use the option backoff",
    "retry_backoff_max": "use the option backoff_max",
    "retry_jitter": "use the option backoff_jitter",
    "time_limit": "use the option run_timeout",
    "soft_time_limit": "use the option run_timeout",
    "rate_limit": "use the option limits, with Client.set_limit(name, rate=...)",
    "ignore_result": 'use the option retention, as in retention={"completed": "1h"}',
    "acks_late": "write nothing: the task of a lost worker runs again by default",
}

FUNCTION_ATTRIBUTES = {
    "apply_async": "use .submit(...), or with options, .with_options(delay=10).submit(...)",
    "delay": "use .submit(...)",
    "delay_on_commit": "use hive_orchestration.django.submit_on_commit",
    "apply": "call the function, or submit it inside testing.eager()",
    "s": "use PlanBuilder.call, or ctx.call in a workflow",
    "si": "use PlanBuilder.call, or ctx.call in a workflow",
    "retry": "raise an exception, or TaskError(message, retry_after=10)",
    "AsyncResult": "use .handle(task_id)",
}

HANDLE_ATTRIBUTES = {
    "get": "use .result()",
    "id": "use .task_id",
    "ready": "use .is_done()",
    "revoke": "use .cancel()",
    "state": "use .status()",
}


def celery_hint(word: str, hints: Mapping[str, str]) -> str:
    """The hint for a word; empty if there is none."""
    return f"instead of Celery's {word}, {hints[word]}" if word in hints else ""


def missing_attribute(owner: object, name: str, hints: Mapping[str, str]) -> AttributeError:
    """Python's usual error, with a hint if there is one."""
    message, hint = f"{type(owner).__name__!r} object has no attribute {name!r}", celery_hint(name, hints)
    return AttributeError(f"{message}; {hint}" if hint else message)
