"""A new user's first program: it starts the installed node, runs one task and prints the result."""

from hive_orchestration import Worker, set_client, task
from hive_orchestration.testing import Server


@task
def greet(name):
    return f"hello {name}"


with Server() as server:
    set_client(server.client)
    with Worker(tasks=[greet]):
        print(greet.submit("Ada").result(timeout=30))
