"""Runs outbox_django_program.py."""

import json
import subprocess
import sys

import django
import pytest
from outbox_scene import DEADLINE_SECONDS, Database, child_environment, shared_postgres


def run_project(databases):
    command = [sys.executable, "-m", "outbox_django_program", json.dumps(databases)]
    return subprocess.run(command, env=child_environment(), timeout=DEADLINE_SECONDS, check=False).returncode


def test_django_migrates_the_shared_layout_and_submits_only_if_it_commits(hive_server, tmp_path):
    database, server = Database("postgresql", tmp_path, has_table=False), shared_postgres()
    postgres = {
        "ENGINE": "django.db.backends.postgresql",
        "NAME": "postgres",
        "HOST": server.host,
        "PORT": server.port,
        "USER": server.user,
        "OPTIONS": {"options": f"-csearch_path={database.schema}"},
    }
    if django.VERSION >= (5, 1):
        postgres["OPTIONS"]["pool"] = {"min_size": 1, "max_size": 2}  # too few if a relay kept one
    sqlite = {"ENGINE": "django.db.backends.sqlite3", "NAME": str(tmp_path / "other.db")}
    assert run_project({"default": postgres, "other": sqlite}) == 0
    assert database.layout() == Database("postgresql", tmp_path).layout()
    if django.VERSION < (5,):
        pytest.skip("only hive's own functions were checked, because Django 4.2 has no tasks API")


def test_a_project_without_a_database_passes_its_checks(hive_server):
    assert run_project({}) == 0
