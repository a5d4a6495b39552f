"""The backend for django.tasks, with Django 6 or the backport."""

from django_project import HERE, Project


def test_the_backend_passes_its_checks(tmp_path):
    project = Project(tmp_path)
    project.environment.update(DJANGO_SETTINGS_MODULE="settings", PYTEST_DISABLE_PLUGIN_AUTOLOAD="1")
    files = HERE / "backend_checks.py", HERE / "transaction_checks.py", HERE / "submit_checks.py"
    assert project.run("-m", "pytest", "--noconftest", "--tb=short", *files) == 0
