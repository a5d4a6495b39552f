"""The node or cluster of a stage."""

import json
import signal
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from hive_orchestration import Context, Hive
from hive_orchestration.base.ports import reserve_port
from hive_orchestration.testing import Server

from cluster import Cluster

from .api import Api
from .credentials import Credentials
from .scenarios import Setup

# A busy machine must not make the node lose a worker. Scenarios about silence set a short grace period.
_DEFAULTS = {"workers.grace_ms": 60_000}


class Nodes:
    """Faults hit the first of `members`. Workers start there, and the runner talks to the last."""

    def __init__(self, setup: Setup, folder: Path, stack: ExitStack) -> None:
        self._stack = stack
        self._config = folder / "hive.toml"
        self.store = folder / "store"
        self.credentials = Credentials(setup.credentials, folder / "tls") if setup.credentials else None
        self._settings = {**_DEFAULTS, "files.store": str(self.store), **setup.node}
        self.members = self._start_cluster(setup.cluster) if setup.cluster else [self._start_node()]
        self.api = Api(self.members[-1].url, self.credentials.admin_context() if self.credentials else None)
        stack.callback(self.api.close)
        if self.credentials:
            stack.callback(self.credentials.close)
            self.credentials.issue(self.api)

    def _start_node(self) -> Server:
        self.configure(self.credentials.node_settings() if self.credentials else {})
        native = f"127.0.0.1:{reserve_port(self._stack)}"  # the same after a restart
        node = Server(["--config", str(self._config)], {"HIVE_NODE_LISTEN": native})
        self._stack.callback(node.close)
        return node.start()

    def _start_cluster(self, first: str) -> list[Server]:
        variables = {f"HIVE_{name.replace('.', '_').upper()}": str(value) for name, value in self._settings.items()}
        cluster = self._stack.enter_context(Cluster(variables))
        leader = cluster.leader()
        return sorted(cluster.nodes, key=lambda node: (node is leader) != (first == "leader"))

    def configure(self, settings: dict[str, Any]) -> None:
        """Changes settings of a single node, from its next start."""
        self._settings |= settings
        self._config.write_text("".join(f"{name} = {json.dumps(value)}\n" for name, value in self._settings.items()))

    @property
    def is_up(self) -> bool:
        """Whether the node that the runner talks to is running."""
        return self.members[-1]._process is not None

    def urls(self) -> list[str]:
        return [node.url for node in self.members]

    def endpoints(self) -> list[str]:
        """The addresses of the native protocol."""
        ports = (json.loads((node.folder / "data/ports.json").read_text())["clients"] for node in self.members)
        return [f"127.0.0.1:{port}" for port in ports]

    def send_signal(self, number: signal.Signals) -> None:
        self.members[0]._process.send_signal(number)

    def start_witness(self) -> str:
        """Starts a worker that knows only the first node, and returns the id of a task that keeps it busy.

        Once the cluster has declared the witness lost, the grace period of every other worker is over too.
        """
        witness = Hive("witness", worker_name="witness", url=self.members[0].url, token="")

        @witness.task("witness", prefix=False)
        def wait(ctx: Context) -> None:
            ctx.canceled.wait()

        witness.start()
        self._stack.callback(witness.wait, 30)
        self._stack.callback(witness.stop)
        return self.api.call("POST", "/tasks", {"type": "witness"})["task_id"]
