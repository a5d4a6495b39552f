"""Installs the Python distributions outside the checkout, as a user would, and runs a task with them.

HIVE_BUILD names the folder of the programs to package. With HIVE_TEST_SOURCE_INSTALLS=1, the server is also compiled
from its sdist and from a git URL; scripts/dev/packaging/test-wheels does that.
"""

import hashlib
import json
import os
import subprocess
import sys
import tarfile
import zipfile
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
FIRST_TASK = Path(__file__).with_name("first_task.py")
# Nothing of this checkout or its build may be found by accident.
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith(("HIVE", "PYTHON"))}
SOURCES = ["sdist", "git"]


def run(*command, folder=None):
    done = subprocess.run(command, cwd=folder, env=ENVIRONMENT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def install(folder, *requirements):
    run(sys.executable, "-m", "venv", "--without-pip", folder / "venv")
    pip = [ROOT / "scripts/dev/setup/tool", "pip", "--python", folder / "venv/bin/python"]
    run(*pip, "install", "--quiet", "--no-compile", *requirements, folder=folder)
    return folder / "venv/bin"


def source_of(kind, project, folder):
    if kind == "sdist":
        tool = ROOT / "scripts/dev/setup/tool"
        run(tool, "pyproject-build", "--sdist", "--no-isolation", "-o", folder, ROOT / project)
        (sdist,) = folder.glob("*.tar.gz")
        return sdist
    run("git", "init", "--quiet", folder)
    files = run("git", "ls-files", "--cached", "--others", "--exclude-standard", project or ".", folder=ROOT)
    run("cp", "--parents", "-t", folder, *(name for name in files.splitlines() if (ROOT / name).exists()), folder=ROOT)
    run("git", "add", "--all", folder=folder)
    run("git", "-c", "user.name=test", "-c", "user.email=test@localhost", "commit", "-qm", "Test", folder=folder)
    return f"git+{folder.as_uri()}" + (f"#subdirectory={project}" if project else "")


def first_result(programs):
    return run(programs / "python", "-I", FIRST_TASK, folder=programs.parent)


@pytest.fixture(scope="module")
def build():
    return os.environ["HIVE_BUILD"]


@pytest.fixture(scope="module")
def packages(build, tmp_path_factory):
    folder = tmp_path_factory.mktemp("packages")
    run(ROOT / "scripts/dev/packaging/build-wheels", build, folder)
    return folder


@pytest.fixture(scope="module")
def server_wheel(packages):
    (wheel,) = packages.glob("hive_orchestration_server-*-py3-none-manylinux_*.whl")
    return wheel


def test_the_two_wheels_run_a_task_and_the_pytest_fixture(packages, server_wheel, tmp_path):
    programs = install(tmp_path, server_wheel, *packages.glob("hive_orchestration-*-py3-none-any.whl"), "pytest")
    assert first_result(programs) == "hello Ada\n"
    version = server_wheel.name.split("-")[1]
    for name in ("hived", "hivectl", "hive-worker"):
        assert version in run(programs / name, "version" if name == "hivectl" else "--version")
    (tmp_path / "test_app.py").write_text("def test_node(hive_server):\n    assert hive_server.url\n")
    assert "1 passed" in run(programs / "pytest", "-q", folder=tmp_path)


def test_the_server_wheel_has_a_licence_for_each_bundled_library(server_wheel):
    with zipfile.ZipFile(server_wheel) as wheel:
        names = wheel.namelist()
        (listing,) = (wheel.read(name).decode() for name in names if name.endswith("bundled/README.txt"))
        (bill,) = (json.loads(wheel.read(name)) for name in names if name.endswith("auditwheel.cdx.json"))
    bundled = {one["name"] for one in bill["components"] if one["purl"].startswith("pkg:deb/")}
    assert any(name.startswith("libssl") for name in bundled)
    assert "libcsv3" in bundled
    assert any(name.endswith("/licenses/bundled/LGPL-2.1") for name in names)
    for package in bundled:
        assert f"\n{package}: " in listing
        assert any(name.endswith(f"/licenses/bundled/{package}.txt") for name in names)


def inside(bill, name):
    """The names of the packages that a bill finds in the package `name`."""
    names = {package["SPDXID"]: package["name"] for package in bill["packages"]}
    return {
        names[one["relatedSpdxElement"]]
        for one in bill["relationships"]
        if names.get(one["spdxElementId"]) == name and one["relationshipType"] in ("CONTAINS", "STATIC_LINK")
    }


def test_the_bills_and_licenses_cover_shared_static_header_only_and_javascript_code(packages, server_wheel):
    with zipfile.ZipFile(server_wheel) as wheel:
        files = {Path(name).name: wheel.read(name).decode() for name in wheel.namelist() if ".dist-info/" in name}
    found = inside(json.loads(files["hive.spdx.json"]), "hive-orchestration-server")
    audited = json.loads(files["auditwheel.cdx.json"])["components"]
    assert found >= {one["name"] for one in audited if one["purl"].startswith("pkg:deb/")}
    assert found >= {
        "libraft-dev",
        "libcli11-dev",
        "nlohmann-json3-dev",
        "liblmdb++-dev",
        "gcc",
        "preact",
        "regexparam",
    }
    assert not found & {"vite", "catch2", "linux-libc-dev", "libc6"}
    for name in found:
        assert f"{name}.txt" in files or f"\n{name} " in "\n" + files["dashboard.txt"]
    # libboost-dev is an empty package with another license.
    (boost,) = (name for name in found if name.startswith("libboost"))
    assert "Boost Software License" in files[f"{boost}.txt"]
    assert {"LGPL-3", "GPL-3"} <= files.keys()

    release = json.loads(run(ROOT / "scripts/dev/packaging/sbom", "release", "--version", "1", *packages.iterdir()))
    assert inside(release, "hive-orchestration-server") == inside(release, "hive") == found
    checksums = {one["packageFileName"]: one["checksums"] for one in release["packages"] if "checksums" in one}
    assert checksums == {
        path.name: [{"algorithm": "SHA256", "checksumValue": hashlib.sha256(path.read_bytes()).hexdigest()}]
        for path in packages.iterdir()
    }


def test_a_debian_package_lists_only_what_its_own_programs_contain(build, tmp_path):
    options = ["--build", build, "--root", tmp_path, "--package", "hive-worker", "--version", "1"]
    run(ROOT / "scripts/dev/packaging/sbom", "embed", *options, "hive-worker")
    found = inside(json.loads((tmp_path / "usr/share/hive/sbom/hive-worker.spdx.json").read_text()), "hive-worker")
    assert "libcli11-dev" in found
    assert not found & {"libraft-dev", "preact"}
    for name in found:
        assert "copyright" in (tmp_path / f"usr/share/hive/licenses/hive-worker/{name}.txt").read_text().lower()


def test_the_tarball_runs_from_any_folder_with_its_own_libraries(packages, tmp_path):
    (tarball,) = packages.glob("hive-*.tar.gz")
    with tarfile.open(tarball) as archive:
        assert f"{tarball.name.removesuffix('.tar.gz')}/licenses/LICENSE" in archive.getnames()
    run("tar", "--strip-components=1", "-xf", tarball, folder=tmp_path)
    assert "hived " in run(tmp_path / "bin/hived", "--version")
    libraries = [line.split() for line in run("ldd", tmp_path / "bin/hived").splitlines() if " => " in line]
    from_system = {name.split(".")[0] for name, _, path, *_ in libraries if not path.startswith(str(tmp_path))}
    assert from_system <= {"libc", "libdl", "libm", "libpthread", "libresolv", "libgcc_s", "libz"}


@pytest.mark.parametrize("kind", ["wheel", "cmake"])
def test_the_programs_load_their_own_cxx_library_despite_an_older_one(kind, build, server_wheel, tmp_path):
    if kind == "wheel":
        install(tmp_path, server_wheel)
        programs = tmp_path.glob("venv/lib/*/site-packages/hive_orchestration_server/bin/*")
    else:
        run("cmake", "--install", build, "--component", "programs", "--prefix", tmp_path)
        programs = tmp_path.glob("bin/*")
    debian = f"LD_LIBRARY_PATH=/usr/lib/{os.uname().machine}-linux-gnu"
    loaded = {program.name: run("env", debian, "ldd", program) for program in programs}
    assert loaded.keys() >= {"hived", "hivectl", "hive-worker"}
    for libraries in loaded.values():
        assert f"libstdc++.so.6 => {tmp_path}/" in libraries
        assert "not found" not in libraries


def test_the_built_programs_load_no_library_from_the_current_folder(build, tmp_path):
    (tmp_path / "libm.so.6").write_text("not a library")
    assert "hived " in run(Path(build).resolve() / "bin/hived", "--version", folder=tmp_path)


@pytest.mark.parametrize("kind", SOURCES)
def test_the_client_installs_from_source(kind, server_wheel, tmp_path):
    programs = install(tmp_path, server_wheel, source_of(kind, "python", tmp_path / "source"))
    assert first_result(programs) == "hello Ada\n"


if os.environ.get("HIVE_TEST_SOURCE_INSTALLS"):

    @pytest.mark.parametrize("kind", SOURCES)
    def test_the_server_compiles_from_source(kind, packages, tmp_path):
        client = packages.glob("hive_orchestration-*.whl")
        assert first_result(install(tmp_path, source_of(kind, "", tmp_path / "source"), *client)) == "hello Ada\n"
