"""The errors of replay() for a malformed journal."""

import json

import pytest

from hive_orchestration import InvalidArgumentError
from hive_orchestration.testing import replay

KEY = {"kind": "step", "name": "a", "count": 1}
ENTRY = {"key": KEY, "number": 1, "outcome": "completed"}


def function(ctx):
    return ctx.step("a", pytest.fail)


@pytest.mark.parametrize(
    ("content", "error", "cause"),
    [
        (None, FileNotFoundError, "No such file"),
        (b"", json.JSONDecodeError, "not valid JSON"),
        (b'{"entries":\n[', json.JSONDecodeError, "not valid JSON.*line 2"),
        (b"\x80abc", UnicodeDecodeError, "not text"),
    ],
)
def test_an_unreadable_file_is_named(tmp_path, content, error, cause):
    path = tmp_path / "saved.json"
    if content is not None:
        path.write_bytes(content)
    with pytest.raises(error, match=cause) as failure:
        replay(function, path)
    assert path.name in str(failure.value)


@pytest.mark.parametrize(
    ("journal", "cause"),
    [
        ({}, "must be a list of journal entries"),
        ({"journal": None}, "journal must be an object"),
        ({"entries": [], "suspended_position": "1"}, "suspended_position must be a number"),
        ({"entries": [], "last_number": "1"}, "last_number must be a number"),
        ([{**ENTRY, "outcome": 1}], "entries[0].outcome must be a string"),
        ([ENTRY, 1], "entries[1] must be an object"),
        ([{"key": "a"}], "entries[0].key must be an object"),
        ([{"key": {"kind": "step", "name": "a"}}], "entries[0].key.count must be a number"),
        ([{**ENTRY, "number": "1"}], "entries[0].number must be a number"),
        ([{"key": KEY, "due_at": "soon"}], "entries[0].due_at must be a time"),
        ([{**ENTRY, "key": {**KEY, "kind": "approval"}}], "entries[0].value must be an object"),
        ([{**ENTRY, "content_type": "image/png", "value": {"base64": "a"}}], "entries[0].value does not"),
    ],
)
def test_a_malformed_field_is_named(tmp_path, journal, cause):
    path = tmp_path / "saved.json"
    path.write_text(json.dumps(journal))
    for saved, source in ((journal, "the journal"), (path, path)):
        with pytest.raises(InvalidArgumentError) as failure:
            replay(function, saved)
        assert f"{source} is malformed" in str(failure.value)
        assert cause in str(failure.value)


def test_a_first_page_is_not_taken_for_the_whole_journal():
    with pytest.raises(InvalidArgumentError, match="only the first page"):
        replay(function, {"entries": [ENTRY], "next_page_token": "1"})
