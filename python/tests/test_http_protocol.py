"""Authentication, hosts and origins, and the rules of RFC 9110 and RFC 9112."""

import socket
from email.utils import parsedate_to_datetime

import pytest
from raw_http import RawConnection, ask, port_of

HOST = "Host: localhost\r\n"
WHOAMI = "GET /api/v1/whoami HTTP/1.1\r\n"
TASK = '{"type": "t"}'


def status_of(server, text):
    with RawConnection(port_of(server.url), text) as connection:
        return int(connection.read_through("\r\n").split()[1])


def test_the_bearer_scheme_is_taken_in_any_case(hive_server):
    token = ask(hive_server, "POST", "/tokens", {"name": "r", "role": "reader"}).json()["secret"]
    for scheme in ("Bearer ", "bearer ", "BEARER   "):
        headers = {"Authorization": scheme + token}
        assert ask(hive_server, "GET", "/whoami", headers=headers).json()["name"] == "token r"
        assert ask(hive_server, "POST", "/tasks", TASK, headers).status == 403


def test_a_local_caller_with_a_bad_authorization_header_is_refused(hive_server):
    token = ask(hive_server, "POST", "/tokens", {"name": "r", "role": "reader"}).json()["secret"]
    twice = f"Bearer {token}\r\nAuthorization: Bearer {token}"
    for value in ("", "Bearer", token, f"Bearer{token}", f"Token {token}", f'Bearer "{token}"', "Basic YTpi", twice):
        assert status_of(hive_server, f"{WHOAMI}{HOST}Authorization: {value}\r\n\r\n") == 401, value
    node_token = (hive_server.folder / "data" / "token").read_text().strip()
    assert status_of(hive_server, f"{WHOAMI}{HOST}Authorization: bearer {node_token}\r\n\r\n") == 200


def test_no_other_origin_may_load_a_response(hive_server):
    script = {"type": "t", "payload": "alert(1)", "content_type": "text/javascript"}
    task = ask(hive_server, "POST", "/tasks", script).json()["task_id"]
    for path in (f"/tasks/{task}/payload", f"/tasks/{task}/logs", f"/tasks/{task}", "/nothing"):
        headers = ask(hive_server, "GET", path).headers
        assert headers["cross-origin-resource-policy"] == "same-origin"
        assert parsedate_to_datetime(headers["date"]).tzname() == "UTC"


def test_hosts_and_request_lines(hive_server):
    expected = {
        f"{WHOAMI}Host: LOCALHOST\r\n": 200,
        f"{WHOAMI}Host: [::1]:7119\r\n": 200,
        f"{WHOAMI}Host: [::1]:7119\r\nOrigin: http://[::1]:7119\r\n": 200,
        f"{WHOAMI}Host: [2001:db8::1]\r\n": 403,
        f"{WHOAMI}Host: other.example\r\n": 403,
        f"{WHOAMI}{HOST}Origin: null\r\n": 403,
        WHOAMI: 400,
        f"{WHOAMI}{HOST}Host: other.example\r\n": 400,
        "GET /api/v1/whoami HTTP/1.0\r\n": 200,
        f"GET http://localhost/api/v1/whoami HTTP/1.1\r\n{HOST}": 200,
        f"GET http://other.example/api/v1/whoami HTTP/1.1\r\n{HOST}": 403,
        f"\r\n{WHOAMI}{HOST}": 200,
    }
    assert {head: status_of(hive_server, head + "\r\n") for head in expected} == expected


def test_an_http_1_0_client_gets_no_100_continue(hive_server):
    head = f"POST /api/v1/tasks HTTP/1.0\r\nExpect: 100-continue\r\nContent-Length: {len(TASK)}\r\n\r\n"
    assert status_of(hive_server, head + TASK) == 201


def test_a_response_to_head_ends_with_its_header(hive_server):
    stream = f"HEAD /api/v1/events HTTP/1.1\r\n{HOST}Accept: text/event-stream\r\n\r\n"
    with RawConnection(port_of(hive_server.url), f"{stream}{WHOAMI}{HOST}\r\n") as connection:
        assert "text/event-stream" in connection.read_through("\r\n\r\n")
        assert connection.read_through("\r\n") == "HTTP/1.1 200 OK\r\n"
    refused = f"HEAD /api/v1/whoami HTTP/1.1\r\n{HOST}Transfer-Encoding: gzip\r\n\r\n"
    with RawConnection(port_of(hive_server.url), refused) as connection, connection.socket.makefile("rb") as reply:
        assert reply.read().endswith(b"\r\n\r\n")
    assert ask(hive_server, "OPTIONS", "/tasks").headers["allow"] == "GET, HEAD, POST"


def test_a_client_that_has_shut_down_its_sending_side_gets_the_response(hive_server):
    text = f"POST /api/v1/tasks HTTP/1.1\r\n{HOST}Content-Length: {len(TASK)}\r\nConnection: close\r\n\r\n{TASK}"
    with RawConnection(port_of(hive_server.url), text) as connection:
        connection.socket.shutdown(socket.SHUT_WR)
        assert connection.read_through("\r\n") == "HTTP/1.1 201 Created\r\n"


@pytest.mark.parametrize(
    ("wanted", "status", "content"),
    [
        ("bytes=2-18446744073709551615", 206, b"3456"),
        ("bytes=2-99999999999999999999999", 206, b"3456"),
        ("bytes=-99999999999999999999999", 206, b"123456"),
        ("BYTES=1-2", 206, b"23"),
        ("bytes=x-2", 200, b"123456"),
        ("bytes=2-x", 200, b"123456"),
    ],
)
@pytest.mark.sampled
def test_ranges(hive_server, wanted, status, content):
    task = ask(hive_server, "POST", "/tasks", {"type": "t", "payload": 123456}).json()["task_id"]
    answer = ask(hive_server, "GET", f"/tasks/{task}/payload", headers={"Range": wanted})
    assert (answer.status, answer.content) == (status, content)
