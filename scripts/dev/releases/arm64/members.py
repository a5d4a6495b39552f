"""A cluster with one ARM member. In terms of the upgrade test, the x86-64 programs are old and the ARM ones new."""

import json
import re
import shutil
import subprocess

from upgrade import rolling
from upgrade.cluster import NODES, CheckError, Cluster, report
from upgrade.files import check_file_operations
from upgrade.load import Load
from upgrade.releases import ROOT
from upgrade.suspended import SuspendedWork, start_python_worker

ARM, *OTHERS = NODES
PAGE_BYTES = 65536  # what the ARM member's LMDB is told about the kernel
OWN_TABLES = {"hive", "log", "log_meta"}  # each member has its own
# Rounding after each operation, conversion to an integer, and bytes beyond ASCII.
EXPRESSIONS = {
    "0.1 * 10.0 - 1.0": 0.0,
    "1.0 / 3.0 * 3.0 - 1.0": 0.0,
    "'é' > 'z'": True,
    "int(-9007199254740993.0)": -9007199254740992,
    "size('größe')": 5,
}


def start_node(cluster: Cluster, node: int, is_member: bool = True) -> None:
    settings = [f"http.listen={cluster.http_addresses[node]}", f"files.store={cluster.folder / 'store'}"]
    if is_member:
        settings += ["cluster.name=test", f"cluster.node_id={node}", "cluster.election_ms=3000"]  # emulation is slow
    words = ["--data-dir", f"data-{node}", "--listen", cluster.endpoints[node], "--metrics-listen", ""]
    words += [word for setting in settings for word in ("--set", setting)]
    if node != ARM:
        cluster.spawn(node, cluster.old / "hived", *words)
        return
    # QEMU's own option for the page size cuts a mapping off at the end of its file, which breaks LMDB.
    library = cluster.new.parent / "tests/libhive_test_page_size.so"
    if not library.exists():
        raise CheckError(f"{library} is missing; run without --no-build")
    kernel = {
        "QEMU_SET_ENV": f"LD_PRELOAD={cluster.environment['LD_PRELOAD']}:{library},HIVE_TEST_PAGE_BYTES={PAGE_BYTES}"
    }
    cluster.spawn(node, cluster.new / "hived", *words, environment=kernel)


def check_expressions(cluster: Cluster) -> None:
    """Every member evaluates them, and stores the result."""
    plan = {"name": "numbers", "steps": [{"name": "only", "run": "true"}], "result": f"[{', '.join(EXPRESSIONS)}]"}
    (cluster.folder / "numbers.json").write_text(json.dumps(plan, ensure_ascii=False), encoding="utf-8")
    task = cluster.ask("plan", "submit", "numbers.json")["plan_id"].replace("plan-", "task-")
    cluster.ask("task", "wait", task)
    if (found := cluster.ask("task", "result", task)) != list(EXPRESSIONS.values()):
        raise CheckError(f"{list(EXPRESSIONS)} gave {found}")


def wait_for_snapshot(cluster: Cluster, node: int) -> None:
    sign = "the leader's state is in place"
    cluster.wait_until(f"node {node} has installed a snapshot", lambda: sign in cluster.log_of(node))
    rolling.wait_caught_up(cluster, node)


def found_on_arm(cluster: Cluster) -> None:
    """The log of a converted node begins after its data, so every later member needs a snapshot."""
    start_node(cluster, ARM, is_member=False)
    rolling.wait_caught_up(cluster, ARM)
    cluster.start_worker(cluster.new, "arm-worker")
    check_expressions(cluster)
    cluster.stop(ARM)
    start_node(cluster, ARM)
    cluster.ask("cluster", "init", at=ARM)
    rolling.status(cluster)
    for node in OTHERS:
        start_node(cluster, node)
        cluster.ask("cluster", "add", str(node), cluster.endpoints[node])
        wait_for_snapshot(cluster, node)


def replace_arm(cluster: Cluster) -> None:
    cluster.kill(ARM)
    shutil.rmtree(cluster.folder / f"data-{ARM}")
    start_node(cluster, ARM)
    # The leader refuses until it has met the emptied node.
    cluster.wait_until(
        f"node {ARM} is replaced", lambda: cluster.attempt("cluster", "replace", str(ARM)).returncode == 0
    )
    wait_for_snapshot(cluster, ARM)


def read_tables(cluster: Cluster, node: int) -> dict[str, str]:
    """Nothing if the node has written meanwhile. Reads a copy, as architectures cannot share a lock file."""
    copy = cluster.folder / f"copy-{node}.mdb"
    shutil.copyfile(cluster.folder / f"data-{node}/data.mdb", copy)
    dumped = subprocess.run(["mdb_dump", "-n", "-a", copy], capture_output=True, text=True, check=False)
    if dumped.returncode != 0:
        return {}
    if (sizes := set(re.findall(r"^db_pagesize=(\d+)", dumped.stdout, re.MULTILINE))) != {"4096"}:
        raise CheckError(f"the database of node {node} has pages of {sizes} bytes")
    tables = re.findall(r"^database=(\S+)$.*?^HEADER=END\n(.*?)^DATA=END", dumped.stdout, re.MULTILINE | re.DOTALL)
    return {name: rows for name, rows in tables if name.removesuffix(".checked") not in OWN_TABLES}


def compare_rows(cluster: Cluster) -> None:
    def are_equal() -> bool:
        tables = read_tables(cluster, ARM)
        if not tables or any(read_tables(cluster, node) != tables for node in OTHERS):
            return False
        count = sum(rows.count("\n") // 2 for rows in tables.values())
        report(f"all members have the same {count} rows in {len(tables)} tables, with the digest in meta")
        return True

    cluster.wait_until("all members have the same rows", are_equal, is_reported=False)


def check_backups(cluster: Cluster) -> None:
    tasks = rolling.list_tasks(cluster)
    for node in (ARM, OTHERS[0]):
        rolling.hand_over(cluster, node)
        cluster.ask("backup", f"backup-{node}.mdb")
    for node in NODES:
        cluster.stop(node)
    for source, node in ((ARM, OTHERS[0]), (OTHERS[0], ARM)):
        shutil.rmtree(cluster.folder / f"data-{node}")
        restorer = cluster.new if node == ARM else cluster.old
        cluster.ask("restore", f"backup-{source}.mdb", "--data-dir", f"data-{node}", client=restorer)
        start_node(cluster, node, is_member=False)
        cluster.ask("debug", "check", at=node)
        if rolling.list_tasks(cluster, node) != tasks:
            raise CheckError(f"node {node} has other tasks than the backup of node {source}")
        cluster.stop(node)
        report(f"node {node} has restored the backup of node {source}")


def check_mixed_cluster(cluster: Cluster) -> None:
    report(f"node {ARM} is the ARM member, and its LMDB sees pages of {PAGE_BYTES} bytes")
    (cluster.folder / "store").mkdir()
    found_on_arm(cluster)
    cluster.start_worker(cluster.old, "x86-worker")
    start_python_worker(cluster, "old-python", ROOT, "functions.py", "app")  # rolling.finish() stops this one
    start_python_worker(cluster, "new-python", ROOT, "functions.py", "app")
    rolling.start_schedule(cluster)
    load = Load(cluster, [cluster.old, cluster.new], has_all_features=True)
    load.suspended = SuspendedWork(cluster)
    load.start()
    try:
        for leader in (ARM, OTHERS[0]):
            rolling.hand_over(cluster, leader)
            rolling.run_load(cluster, load, f"node {leader} leads")
        replace_arm(cluster)
        for leader in (OTHERS[1], ARM):
            rolling.hand_over(cluster, leader)
            check_expressions(cluster)
            check_file_operations(cluster, f"node {leader} leads")
            rolling.run_load(cluster, load, f"node {leader} leads")
        rolling.finish(cluster, load)
    finally:
        load.cancel()
    for worker in ("arm-worker", "x86-worker", "new-python"):
        cluster.stop(worker)
    compare_rows(cluster)
    check_backups(cluster)
