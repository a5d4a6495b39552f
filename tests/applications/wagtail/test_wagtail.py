"""The project that ``wagtail start`` creates, with the settings of the Django guide."""

import os
import subprocess
import sys

from django_project import Project
from postgres_server import PostgresServer

SETTINGS = """
INSTALLED_APPS += ["hive_orchestration.django"]
TASKS = {"default": {"BACKEND": "hive_orchestration.django.HiveBackend"}}

INSTALLED_APPS = list(dict.fromkeys([*INSTALLED_APPS, "django.contrib.postgres"]))
WAGTAIL_ENABLE_UPDATE_CHECK = False
WAGTAIL_GRAVATAR_PROVIDER_URL = None
"""


def test_search_finds_every_page_that_an_editor_has_retitled(hive_server, tmp_path):
    subprocess.run([sys.executable, "-m", "wagtail.bin.wagtail", "start", "cms"], cwd=tmp_path, check=True)
    project = Project(tmp_path, tmp_path / "cms")
    project.environment["PYTHONPATH"] = os.environ["PYTHONPATH"]
    with PostgresServer() as server:
        address = {"HOST": server.host, "PORT": server.port, "USER": server.user, "NAME": "postgres"}
        database = {"ENGINE": "django.db.backends.postgresql", **address}
        project.append("cms/settings/base.py", f"{SETTINGS}DATABASES['default'] = {database}")
        assert project.run("manage.py", "migrate", "-v", "0") == 0
        with project.worker():
            assert project.run("manage.py", "shell", "-c", "import editor; editor.check_site()") == 0
    tasks = hive_server.client.list_tasks()
    assert {one.state for one in tasks} == {"completed"}
