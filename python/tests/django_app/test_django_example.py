"""The example application in examples/django_uploads."""

import pytest
from django_project import HERE, Project


@pytest.mark.long
def test_uploads_are_processed_with_progress_for_their_owner_and_cleaned_up(hive_server, tmp_path):
    project = Project(tmp_path, HERE.parents[2] / "examples/django_uploads")
    project.append("settings.py", "DATABASES['default']['OPTIONS'] = {'timeout': 60}")  # for a loaded machine
    assert project.run("manage.py", "shell", "-c", "import example_checks; example_checks.check_example()") == 0
