"""Runs that the Python package of release 1.4.0 has begun outside an app, or under edition 2027.

old_runs.json has what its workers sent. Such journals are in users' databases, so do not record them again.
"""

import json
from contextlib import closing
from pathlib import Path

from api_document import Connection
from journal_session import Session

_RECORDINGS = json.loads(Path(__file__).with_suffix(".json").read_text())


def begin_old_run(scene, name):
    """Takes the task of the scene's function in place of the old worker, and leaves it suspended."""
    recording = _RECORDINGS[name]
    with closing(Connection(scene.server.url)) as api:
        (task_type,) = scene.functions
        worker = Session(api, task_type, journal_level=23, workflows=[{**recording["workflow"], "type": task_type}])
        worker.claim()
        for report in recording["reports"]:
            worker.report(**report)
        api.ask("CloseSession", session_id=worker.id)
