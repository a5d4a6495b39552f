"""Code that is generated from the OpenAPI document. scripts/dev/api/test-generated-client also tests Go and Java."""

import subprocess
from pathlib import Path

import pytest

SCRIPTS = Path(__file__).parents[2] / "scripts/dev/api"


@pytest.mark.long
def test_a_generated_typescript_client_creates_awaits_and_lists_tasks():
    run = subprocess.run([SCRIPTS / "test-generated-client", "typescript"], capture_output=True, text=True, check=False)
    assert run.returncode == 0, run.stdout + run.stderr
    assert "The TypeScript client works." in run.stdout


@pytest.mark.long
def test_a_generated_python_client_awaits_a_task_and_reads_large_integers():
    run = subprocess.run([SCRIPTS / "test-generated-client", "python"], capture_output=True, text=True, check=False)
    assert run.returncode == 0, run.stdout + run.stderr
    assert "The Python client works." in run.stdout


@pytest.mark.long
def test_the_generated_types_are_current():
    run = subprocess.run([SCRIPTS / "generate-api-types", "--check"], capture_output=True, text=True, check=False)
    assert run.returncode == 0, run.stdout + run.stderr
