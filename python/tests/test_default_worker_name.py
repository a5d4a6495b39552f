"""The name of a worker that is registered without one."""

import os
import re
import socket
from contextlib import closing

import pytest
from fake_node import FakeNode

from hive_orchestration import Client
from hive_orchestration.client import worker_calls


@pytest.mark.parametrize(("is_in_container", "suffix"), [(False, ""), (True, "-[0-9a-f]{6}")])
def test_the_default_name_has_a_suffix_only_in_a_pid_namespace_of_its_own(monkeypatch, is_in_container, suffix):
    monkeypatch.setattr(worker_calls, "_FIRST_PID_NAMESPACE", os.stat("/proc/self/ns/pid").st_ino + is_in_container)
    worker_calls._namespace_suffix.cache_clear()
    names = []

    def answer(_action, _place, body):
        names.append(body.get("spec", body)["name"])
        return 200, {"worker": {"id": "worker-1"}}

    with FakeNode(answer) as node, closing(Client(node.url)) as client:
        client.register_worker()
        client.register_worker()
    worker_calls._namespace_suffix.cache_clear()
    assert re.fullmatch(re.escape(f"{socket.gethostname()}-{os.getpid()}") + suffix, names[0])
    assert names == [names[0]] * 2
