"""Apps for tests, and decorators for tests that need no app of their own."""

from hive_orchestration import Hive


def new_app(name="app", **options):
    """An app with the options of ``Hive``."""
    return Hive(name, edition=2028, **options)


def task(name="", /, **options):
    """Like ``app.task`` on a fresh app, but the type has no prefix. Run it with ``Worker(tasks=[...])``."""
    return new_app().task(name, prefix=False, **options)


def workflow(name="", /, **options):
    """Like ``app.workflow`` on a fresh app, but the type has no prefix."""
    return new_app().workflow(name, prefix=False, **options)
