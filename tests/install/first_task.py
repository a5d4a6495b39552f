"""A new user's first program: it starts the installed node, runs one task and prints the result."""

from hive_orchestration import Hive, set_client
from hive_orchestration.testing import Server

app = Hive("first")


@app.task
def greet(name):
    return f"hello {name}"


with Server() as server:
    set_client(server.client)
    with app:
        print(greet.submit("Ada").result(timeout=30))
