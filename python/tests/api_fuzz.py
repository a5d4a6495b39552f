"""Makes requests out of the description of the API: right ones, nearly right ones, and hostile ones."""

import ipaddress
import json
import random
import re
from typing import Any, Callable, Dict, List, Mapping, Sequence, Tuple
from urllib.parse import quote, urlencode

from api_document import API, Description, Operation

# What would hold the answer back for as long as it may: durations of waits are chosen here, and nothing is followed.
_SHORT = ("0", "1ms", "20ms", "5", "-1s", "soon", "11m", "99999999999999999999s")
_CHOSEN: Dict[str, Sequence[str]] = {"wait": _SHORT, "timeout": ("10s", "1ms", *_SHORT), "follow": ("false", "no")}
_TEXTS = (
    "",
    " ",
    "a",
    "0",
    "null",
    "t" * 129,
    "x" * 5000,
    "../../etc/passwd",
    "a\x00b",
    "\n",
    "\ud7ff\uffff",
    "ä🐝",
    "%",
    "%00",
    "task-0000000000zzz",
    "2026-11-22T16:39:07Z",
    "9999-12-31T23:59:60+23:59",
    "1h",
    "task.*",
    '"\\',
)
_NUMBERS = (0, 1, -1, 2**31 - 1, 2**31, 2**53 + 1, -(2**63), 2**63 - 1, 2**64 - 1, 2**64, 10**400, 0.5, 1e308)
_ANY_JSON = ({"a": [1, None]}, "text", 5, None, {"base64": "AA"})
_KNOWN_MAX = 60
_USUAL = {
    "content_type": "application/json",
    "created_after": "1h",
    "finished_after": "1h",
    "created_before": "2100-01-01T00:00:00Z",
    "finished_before": "1ms",
    "page_token": "",
    "expected_revision": "",
    "label": "a=b",
    "If-Match": "*",
    "Range": "bytes=0-5",
    "after": "e3",
    "Last-Event-ID": "e5",
}
_BODIES = (
    b"",
    b"{",
    b"nonsense",
    b"\xff\xfe\x00",
    b"[" * 100_000,
    b'{"a":' * 50_000,
    b"[" + b"{}," * 1_500 + b"{}]",
    b'{"type":"t","type":5}',
    b'{"type":"\\ud800"}',
    b"1e99999",
    b'"' + b"x" * 200_000 + b'"',
)
# A node connects to the addresses that these operations carry.
_OUTGOING_PATHS = ("/webhook", "/trac", "/cluster")
# Their fields that hold no address. Any other text counts as one, so a field that is added later is safe by default.
_NO_ADDRESS = frozenset(("name", "message", "secret", "filter", *_CHOSEN))
# Fields that count as an address in every operation.
_ADDRESS = re.compile(r"(^|_)(url|uri|endpoint|address|host|peer)(s|es)?$")


class Generator:
    """The same ``seed`` makes the same requests of the same ``known`` values: ids and names that there are.

    ``receiver`` is a loopback HOST:PORT that the test listens on. Requests carry no other address.
    """

    def __init__(self, description: Description, known: Sequence[str], seed: int, receiver: str) -> None:
        if not ipaddress.ip_address(receiver.rpartition(":")[0]).is_loopback:
            raise ValueError(f"the receiver {receiver} is not on loopback")
        self._receiver = receiver
        self._description = description
        self._operations = [one for one in description.operations() if one.name != "Check"]  # which takes long
        self._known = list(known)
        self._random = random.Random(seed)

    def learn(self, answer: Any) -> None:
        """Takes the ids of what was created for the requests to come: what they are about ends soon."""
        ids = [
            answer[name] for name in ("task_id", "plan_id", "session_id") if isinstance(answer, dict) and name in answer
        ]
        self._known = (self._known + ids)[-_KNOWN_MAX:]

    def request(self) -> Tuple[Operation, str, bytes, Dict[str, str]]:
        """Operation, target, body and headers of the next one."""
        rng = self._random
        one = rng.choice(self._operations)
        path, query, headers = one.path, [], {}
        for parameter in one.parameters:
            name, where = parameter["name"], parameter["in"]
            if where == "path":
                value = self._value(parameter["schema"], 0, name)
                path = path.replace(f"{{{name}}}", quote(str(value), safe="") or "-")
            elif _ADDRESS.search(name) or (one.path.startswith(_OUTGOING_PATHS) and name not in _NO_ADDRESS):
                continue  # The damage to the target below could change an address in the query.
            elif rng.random() < (1.0 if name == "wait" else 0.2):
                value = rng.choice(_CHOSEN[name]) if name in _CHOSEN else self._query_value(parameter["schema"], name)
                if where == "query":
                    query.append((name, value))
                else:
                    headers[name] = quote(str(value), safe='*="')[:200]
        if rng.random() < 0.05:
            query.append((self._text(), self._text()))
        target = API + path + ("?" + urlencode(query, doseq=True, errors="surrogatepass") if query else "")
        if rng.random() < 0.02:
            target += rng.choice(("%", "%zz", "&&&=", "?", "/", "//", ";a=b"))
        return one, target, self._body(one), headers

    def _body(self, one: Operation) -> bytes:
        rng = self._random
        if one.body is None:
            takes_bytes = "requestBody" in one.description
            return rng.choice(_BODIES) if takes_bytes or rng.random() < 0.05 else b""
        if rng.random() < 0.1:
            return rng.choice(_BODIES)
        body = self._value(one.body, 0)
        for _ in range(rng.choice((0, 0, 1, 2))):
            body = self._damaged(body)
        return json.dumps(self._confined(body, "", one.path.startswith(_OUTGOING_PATHS))).encode()

    def _confined(self, value: Any, name: str, is_outgoing: bool) -> Any:
        """Replaces every address with the receiver's. This is the last step: damage after it could make a new one."""
        is_outgoing = is_outgoing and name not in _NO_ADDRESS
        if isinstance(value, list):
            return [self._confined(one, name, is_outgoing) for one in value]
        if _ADDRESS.search(name) or (is_outgoing and isinstance(value, str)):
            return f"http://{self._receiver}/" if name.endswith("url") else self._receiver
        if isinstance(value, dict):
            return {key: self._confined(one, key, is_outgoing) for key, one in value.items()}
        return value

    def _query_value(self, schema: Mapping[str, Any], name: str) -> Any:
        value = self._value(schema, 0, name) if self._random.random() < 0.8 else self._damaged("")
        return value if isinstance(value, (str, list)) else json.dumps(value)

    def _text(self, name: str = "") -> str:
        """Mostly what fits the field of that name."""
        rng = self._random
        if rng.random() < 0.1:
            return rng.choice(_TEXTS)
        if name.endswith(("_id", "_ids")):
            is_session = name == "session_id"
            return rng.choice([one for one in self._known if one.startswith("session-") == is_session])
        return _USUAL.get(name, rng.choice(("a", "b", "c")))

    def _value(self, schema: Mapping[str, Any], depth: int, name: str = "") -> Any:
        """Something that the schema allows; ``name`` of the field that it is for."""
        rng = self._random
        schema = self._description.schema(schema)
        if schema.get("format") == "date-time":
            return "2026-11-22T16:39:07Z"
        if "anyOf" in schema:
            return self._value(rng.choice(schema["anyOf"]), depth)
        if "enum" in schema:
            return rng.choice(schema["enum"])
        kinds: Dict[str, Callable[[], Any]] = {
            "string": lambda: self._text(name),
            "boolean": lambda: rng.random() < 0.5,
            "integer": lambda: self._number(schema),
            "array": lambda: [
                self._value(schema["items"], depth + 1, name) for _ in range(rng.choice((0, 1, 1, 2, 5)))
            ],
            "object": lambda: self._object(schema, depth),
        }
        return kinds.get(schema.get("type", ""), lambda: rng.choice(_ANY_JSON))()

    def _number(self, schema: Mapping[str, Any]) -> int:
        least, most = schema.get("minimum", 0), schema.get("maximum", 2**63 - 1)
        usual = [number for number in (0, 1, 3, 100, 2_000) if least <= number <= most]
        numbers: List[int] = [least, most, *usual, *usual]
        return self._random.choice(numbers)

    def _object(self, schema: Mapping[str, Any], depth: int) -> Dict[str, Any]:
        if "properties" not in schema:
            values = schema.get("additionalProperties", {})
            return {self._text(): self._value(values, depth + 1) for _ in range(self._random.choice((0, 1, 3)))}
        # What makes a request go far is mostly there, the rest seldom.
        usual = {"type", "name", "document", "steps", "task", "task_ids", "reports", "attempt", "task_id", "state"}
        return {
            name: self._value(one, depth + 1, name)
            for name, one in schema["properties"].items()
            if self._random.random() < (0.9 if name in usual else 0.4 / (depth + 1))
        }

    def _damaged(self, value: Any) -> Any:
        """The same with one thing wrong in it, somewhere."""
        rng = self._random
        if isinstance(value, dict) and value and rng.random() < 0.8:
            name = rng.choice(list(value))
            return {**value, name: self._damaged(value[name])} if rng.random() < 0.8 else {**value, name + "x": 1}
        if isinstance(value, list) and value and rng.random() < 0.8:
            return [*value[1:], self._damaged(value[0])]
        wrong: List[Any] = [None, True, [], {}, [[]], {"": ""}, rng.choice(_NUMBERS), rng.choice(_TEXTS)]
        return rng.choice(wrong)
