"""Keeps benchmarks off the network. Restate looks for a newer release at every start, also with telemetry off."""

import os
import sys


def leave_network() -> None:
    """Starts this program again in a network namespace that has only loopback, unless it is in that one already."""
    if is_isolated():
        return
    user = [] if os.geteuid() == 0 else ["--map-current-user", "--keep-caps"]  # PostgreSQL refuses a mapped root
    prepare = 'ip link set lo up && export BENCH_NAMESPACE="$(readlink /proc/self/ns/net)" && exec "$@"'
    environment = {
        name: value
        for name, value in os.environ.items()
        if not name.startswith("HIVE_") and not name.lower().endswith("_proxy")
    }
    command = ["unshare", "--net", *user, "sh", "-c", prepare, "sh", sys.executable, *sys.argv]
    os.execvpe("unshare", command, environment)


def is_isolated() -> bool:
    """Whether this process is in a namespace that :func:`leave_network` has made."""
    return os.environ.get("BENCH_NAMESPACE") == os.readlink("/proc/self/ns/net")
