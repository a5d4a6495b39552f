"""The request generator hands no generated address to a node. These tests start no node and open no socket."""

import json
from urllib.parse import parse_qsl, urlsplit

import pytest
from api_document import JSON, Description
from api_fuzz import Generator

RECEIVER = "127.0.0.1:4321"
TEXT = {"type": "string"}


def record(**properties):
    return {"type": "object", "properties": properties}


def requests(path, body, parameters=()):
    """The query and the body of 3,000 generated requests. A body that is not JSON is given as bytes."""
    operation = {
        "operationId": "Operation",
        "parameters": [{"name": name, "in": "query", "schema": TEXT} for name in parameters],
        "requestBody": {"content": {JSON: {"schema": body}}},
    }
    generator = Generator(Description({"paths": {path: {"post": operation}}}), ["a", "session-1"], 1, RECEIVER)
    for _ in range(3000):
        _, target, content, _ = generator.request()
        query = parse_qsl(urlsplit(target).query, keep_blank_values=True)
        try:
            yield query, json.loads(content)
        except ValueError, RecursionError:
            yield query, content


def texts(value, field, is_inside=False):
    """Every text at or below the fields with this name, at any depth."""
    if isinstance(value, dict):
        return [text for key, one in value.items() for text in texts(one, field, is_inside or key == field)]
    if isinstance(value, list):
        return [text for one in value for text in texts(one, field, is_inside)]
    return [value] if is_inside and isinstance(value, str) else []


@pytest.mark.parametrize(
    ("path", "body", "field", "expected"),
    [
        ("/webhooks", record(name=TEXT, url=TEXT), "url", f"http://{RECEIVER}/"),
        ("/cluster", record(add=record(endpoint=TEXT), replace=record(endpoint=TEXT)), "endpoint", RECEIVER),
        ("/cluster", record(peers={"type": "array", "items": TEXT}), "peers", RECEIVER),
        ("/tracing", record(collector=TEXT), "collector", RECEIVER),
        ("/webhooks", record(fallback={"anyOf": [TEXT, record(target=TEXT), {}]}), "fallback", RECEIVER),
        ("/tasks", record(task=record(callback_url=TEXT)), "callback_url", f"http://{RECEIVER}/"),
    ],
)
@pytest.mark.sampled
def test_an_address_in_a_body_is_always_the_receivers(path, body, field, expected):
    found = []
    for _, sent in requests(path, body):
        if isinstance(sent, bytes):
            assert field.encode() not in sent
        found += texts(sent, field)
    assert len(found) > 100
    assert set(found) == {expected}


@pytest.mark.parametrize(("path", "field"), [("/cluster", "via"), ("/tasks", "endpoint")])
def test_a_query_never_holds_an_address(path, field):
    names = {name for query, _ in requests(path, record(), [field, "name"]) for name, _ in query}
    assert "name" in names
    assert field not in names


def test_other_fields_of_a_webhook_still_vary():
    names = {name for _, sent in requests("/webhooks", record(name=TEXT, url=TEXT)) for name in texts(sent, "name")}
    assert {"a", "", "x" * 5000} <= names


@pytest.mark.parametrize("receiver", ["192.0.2.1:80", "example.org:80"])
def test_a_receiver_outside_loopback_is_refused(receiver):
    with pytest.raises(ValueError, match=receiver.partition(":")[0]):
        Generator(Description({"paths": {}}), [], 1, receiver)
