"""The Compose file's services, with their real commands, users, capabilities and volumes."""

import contextlib

import yaml

from containers import REPOSITORY, Container, Mount, Process

SERVICES = yaml.safe_load((REPOSITORY / "deploy/container/compose.yaml").read_text())["services"]
ADDRESSES = {"n1": "127.0.0.21", "n2": "127.0.0.22", "n3": "127.0.0.23"}
PLAN = """
steps:
  - {name: build, run: cp /bin/true tool, outputs: {tool: tool}}
  - {name: use, needs: build, files: {tool: "${{ steps.build.files.tool }}"}, run: ./tool}
"""


def container(folder, name, *arguments):
    service = SERVICES[name]
    mounts = [Mount(folder / "plan.yaml", "/plan.yaml")]
    for volume in service["volumes"]:
        source, target, *options = volume.split(":")
        if not (folder / source).exists():
            (folder / source).mkdir()
            (folder / source).chmod(0o777 if target == "/var/lib/hive" else 0o755)  # the image prepares that one
        mounts.append(Mount(folder / source, target, "ro" in options))
    entry_point = service.get("entrypoint", ["hived" if service["image"] == "hive" else "hive-worker"])
    words = [word.removeprefix("/usr/bin/").replace("$$", "$") for word in entry_point + service.get("command", [])]
    # The image sets the folder, and the nodes cannot share the default metrics port here.
    environment = {"HIVE_NODE_DATA_DIR": "/var/lib/hive", "HIVE_NODE_METRICS_LISTEN": ""} if name in ADDRESSES else {}
    return Container(
        [*words, *arguments],
        folder / "hosts",
        environment | {key: str(value) for key, value in service.get("environment", {}).items()},
        mounts,
        address=ADDRESSES.get(name, "127.0.0.1"),
        user=int(service.get("user", "10001").partition(":")[0]),
        capabilities=service.get("cap_add", []),
    )


def test_the_compose_cluster_passes_a_program_between_steps(tmp_path):
    (tmp_path / "hosts").write_text("".join(f"{address} {name}\n" for name, address in ADDRESSES.items()))
    (tmp_path / "plan.yaml").write_text(PLAN)
    for _ in range(2):  # the second start finds the volumes of the first
        prepared = container(tmp_path, "certificates").run()
        assert prepared.returncode == 0, prepared.stderr
        with contextlib.ExitStack() as running:
            for name in (*ADDRESSES, "worker"):
                running.callback(Process(container(tmp_path, name)).stop)
            done = container(tmp_path, "hivectl", "plan", "submit", "--wait", "/plan.yaml").run()
            assert done.returncode == 0, done.stdout + done.stderr
