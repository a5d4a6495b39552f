"""What a node tells an HTTP worker when the node itself is in trouble."""

import json
import urllib.request

from cluster import Cluster, _leads
from subjects import frozen
from waiting_for import SECONDS, eventually


def test_a_node_that_cannot_reach_the_leader_tells_its_http_workers_to_move():
    def post(path, body):
        request = urllib.request.Request(f"{node.url}/api/v1{path}", body, {"Content-Type": "application/json"})
        with urllib.request.urlopen(request, timeout=SECONDS) as answer:
            return json.load(answer)

    with Cluster() as cluster:
        node = next(node for node in cluster.nodes if not _leads(node))
        heartbeat = f"/sessions/{post('/sessions', json.dumps({'name': 'w'}).encode())['session_id']}/heartbeat"
        assert post(heartbeat, b"{}")["should_move"] is False
        with frozen([other._process for other in cluster.nodes if other is not node]):
            eventually(lambda: post(heartbeat, b"{}")["should_move"], "the node says so")
