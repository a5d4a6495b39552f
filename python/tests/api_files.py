"""The operations on files and the cache, for the tests of the OpenAPI document."""

import hashlib

from api_document import API

CONTENT = b"content"
PIECE = hashlib.sha256(CONTENT).hexdigest()


def do_files(api):
    """Tries each operation, and checks each parameter's effect. Returns the pairs of operation and parameter."""
    assert api.ask("WantPieces", {"pieces": [{"hash": PIECE, "bytes": len(CONTENT)}]})["missing"] == [PIECE]
    assert api.send("PUT", f"{API}/pieces/{PIECE}", CONTENT).status == 200
    api.ask("PutPiece", hash=PIECE, status=400)
    file = api.ask("AddTree", {"entries": [{"path": "a", "bytes": len(CONTENT), "pieces": [PIECE]}]})["file"]
    tree = file["tree"]
    assert api.ask("GetTree", tree=tree)["bytes"] == len(CONTENT)
    assert api.ask("GetPiece", tree=tree, hash=PIECE) == CONTENT
    api.ask("GetFileContent", tree=tree, status=404)
    assert api.ask("GetFileContent", tree=tree, path="a") == CONTENT
    assert api.send("GET", f"{API}/files/{tree}/content?path=a&name=b").headers["content-disposition"].endswith("'b")
    assert api.ask("CheckFiles", {})["pieces"] == 1
    api.ask("AdoptFileStore", {})

    steps = [{"name": name, "task": {"type": "filed", "payload": name, "files": [file], "cache": {}}} for name in "xy"]
    api.ask("CreatePlan", {"document": {"name": "cached", "steps": steps}})
    worker = {"name": "filed", "slots": 2, "task_types": ["filed"], "supports_files": True}
    worker["features"] = ["guarded_steps"]  # or its results are not cached
    session = api.ask("OpenSession", worker)["session_id"]
    held = []
    while len(held) < 2:
        held += api.ask("ClaimTasks", {}, session_id=session, wait="5s")["tasks"]
    for operation, more in (("GetTaskTree", {}), ("GetTaskPiece", {"hash": PIECE})):
        api.ask(operation, task_id=held[0]["task_id"], tree=tree, status=403, **more)
        api.ask(operation, task_id=held[0]["task_id"], tree=tree, attempt=1, **more)
    reports = [{"task_id": one["task_id"], "attempt": 1, "completed": {}} for one in held]
    api.ask("ReportOverHttp", {"reports": reports}, session_id=session)

    def keys(**query):
        return [entry["key"] for entry in api.ask("ListCache", **query)["entries"]]

    first, second = keys()
    assert (keys(limit=1), keys(after_key=first), len(keys(step_name="x"))) == ([first], [second], 1)
    assert api.ask("DropCache", {"all": True})["dropped"] == 2
    return {
        *(("GetFileContent", name) for name in ("path", "name")),
        *((operation, "attempt") for operation in ("GetTaskTree", "GetTaskPiece")),
        *(("ListCache", name) for name in ("limit", "after_key", "step_name")),
    }
