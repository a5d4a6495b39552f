"""Puts a server that never answers in the place of a test node, and then starts the node again."""

import socket
from urllib.parse import urlsplit

from hive_orchestration.testing import Server

with Server() as server:
    server.kill()
    with socket.socket() as silent:
        silent.bind(("127.0.0.1", urlsplit(server.url).port))
        silent.listen()
    server.start()
    print("replaced and restarted")
