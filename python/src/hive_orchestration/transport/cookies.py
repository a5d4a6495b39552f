"""The cookies of one event loop's connections. A node sets none, but a load balancer may route by them."""

import re
import urllib.request
from email.message import Message
from http.cookiejar import CookieJar
from types import SimpleNamespace
from typing import Any

_NAME = re.compile(r"[\w!#$%&'*+.^`|~-]+ *=", re.ASCII)  # a token of RFC 9110


class Cookies:
    """Lets the standard library's jar work with URLs and header lines."""

    def __init__(self) -> None:
        self._jar = CookieJar()

    def store(self, url: str, lines: str) -> None:
        """Takes the values of a response's ``Set-Cookie`` headers, one on each line. Skips an invalid one."""
        headers = Message()
        for line in filter(_NAME.match, lines.split("\n")):
            headers["Set-Cookie"] = line
        response: Any = SimpleNamespace(info=lambda: headers)
        self._jar.extract_cookies(response, urllib.request.Request(url))

    def header_line(self, url: str) -> str:
        """The ``Cookie`` header of a request, with its line end; empty if no cookie applies."""
        request = urllib.request.Request(url)
        self._jar.add_cookie_header(request)
        return f"cookie: {pairs}\r\n" if (pairs := request.get_header("Cookie")) else ""
