"""Apps for tests, and decorators for tests that need no app of their own."""

from hive_orchestration import Hive

_DEFAULTS = {"prefix": False, "submit_timeout": None}  # a busy node can need longer than an app's 5 seconds


def new_app(name="app", **options):
    """An app with the options of ``Hive``."""
    return Hive(name, **options)


def new_plan(name="", **options):
    """Like ``app.plan`` on a fresh app."""
    return new_app().plan(name, **options)


def task(name="", /, **options):
    """Like ``app.task`` on a fresh app, but the type has no prefix. Run it with ``Worker(tasks=[...])``."""
    return new_app().task(name, **_DEFAULTS | options)


def workflow(name="", /, **options):
    """Like ``app.workflow`` on a fresh app, but the type has no prefix."""
    return new_app().workflow(name, **_DEFAULTS | options)
