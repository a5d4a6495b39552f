"""The outbox refuses a generated request exactly if a node does.

HIVE_PROPERTY_SEED repeats a request, and HIVE_PROPERTY_SEQUENCES sets how many run. The requests leave out the limits
that the outbox sets itself, such as 1 MiB for a payload.
"""

import json
import os
import sqlite3
from collections import Counter
from contextlib import closing

import pytest
from generated_specs import requests_of, uploaded_file
from run_length import size
from unprefixed import new_app

from hive_orchestration import InvalidArgumentError, outbox
from hive_orchestration.outbox.spec_check import check_request
from hive_orchestration.outbox.spec_conditions import SPEC_CONDITIONS
from hive_orchestration.outbox.submitting import submit_eagerly
from hive_orchestration.testing import Server, eager
from hive_orchestration.values.references import FilesAt

FIRST_SEED = int(os.environ.get("HIVE_PROPERTY_SEED", "1"))
COUNT = int(os.environ.get("HIVE_PROPERTY_SEQUENCES", size(short=1500, full=20_000)))


def refusal_of(check, request):
    try:
        check(request)
    except InvalidArgumentError as refusal:
        return refusal
    return None


@pytest.mark.sized
def test_the_outbox_and_a_node_refuse_the_same_requests(caplog):
    caplog.set_level("ERROR")  # the node warns of unset limits and missing workers
    differences, problems = [], Counter()
    with Server(["--set", f"tasks.payload_bytes_max={8 << 20}"]) as server, FilesAt(server.client):
        for seed, request in requests_of(range(FIRST_SEED, FIRST_SEED + COUNT), uploaded_file()):
            ours = refusal_of(check_request, request)
            theirs = refusal_of(server.client.blocking_creator.create, json.loads(request))
            problems[ours.message.partition(", got")[0] if ours else "accepted"] += 1
            if (ours is None) != (theirs is None):
                differences.append(f"seed {seed}: outbox: {ours}; node: {theirs}; {request!r:.600}")
    assert not differences, "\n".join(differences[:40])
    if COUNT >= 20_000:
        assert problems["accepted"] > COUNT / 4
        unreached = {one["problem"] for one in SPEC_CONDITIONS} - problems.keys()
        assert unreached <= {"must be at least 1000", "must be at least 1 second"}  # the options refuse these first


def mail() -> str:
    return "sent"


@pytest.mark.parametrize(
    ("options", "field"),
    [({"backoff": "5m", "backoff_max": "1m"}, "retry.backoff_max_ms"), ({"limits": ["smtp", "smtp"]}, "limits")],
)
def test_a_wrong_option_is_refused_before_the_commit(options, field):
    with closing(sqlite3.connect(":memory:")) as connection:
        outbox.create_table(connection)
        with pytest.raises(InvalidArgumentError) as raised:
            outbox.submit(connection, new_app("shop").task(mail).with_options(**options))
        assert (raised.value.field, outbox.status(connection).waiting) == (field, 0)


def test_eager_mode_refuses_the_same():
    function = new_app("shop").task(limits=["a", "a"])(mail)
    with eager():
        for submit in (function.submit, lambda: submit_eagerly(function, (), {})):
            with pytest.raises(InvalidArgumentError, match="names a limit twice"):
                submit()
