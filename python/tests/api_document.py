"""Requests and answers of a node's HTTP API, checked against its own description."""

import http.client
import json
from dataclasses import dataclass, field
from typing import Any, Dict, Iterator, List, Mapping, Optional, Set, Tuple
from urllib.parse import quote, urlencode

from jsonschema import Draft202012Validator

API = "/api/v1"
JSON = "application/json"


@dataclass(frozen=True)
class Operation:
    """One method of one path, as the document has it."""

    name: str
    method: str
    path: str
    description: Mapping[str, Any]

    @property
    def parameters(self) -> List[Mapping[str, Any]]:
        return list(self.description.get("parameters", []))

    @property
    def body(self) -> Optional[Mapping[str, Any]]:
        """The schema of the request's body, if that is JSON."""
        if JSON not in self.description.get("requestBody", {}).get("content", {}):
            return None
        schema: Mapping[str, Any] = self.description["requestBody"]["content"][JSON]["schema"]
        return schema


@dataclass(frozen=True)
class Answer:
    status: int
    headers: Mapping[str, str]
    content: bytes

    def json(self) -> Any:
        return json.loads(self.content)


@dataclass
class Description:
    """The document of a node, and which of its operations have been tried."""

    document: Mapping[str, Any]
    tried: Set[str] = field(default_factory=set)
    _validators: Dict[Tuple[str, str, str], Draft202012Validator] = field(default_factory=dict)

    def operations(self) -> Iterator[Operation]:
        for path, methods in self.document["paths"].items():
            for method, one in methods.items():
                yield Operation(one["operationId"], method.upper(), path, one)

    def schema(self, part: Mapping[str, Any]) -> Mapping[str, Any]:
        """What a reference leads to."""
        while "$ref" in part:
            part = self.document["components"]["schemas"][part["$ref"].rpartition("/")[2]]
        if "allOf" in part:
            (base,) = part["allOf"]
            return {**self.schema(base), "required": part["required"]}
        return part

    def check(self, operation: Operation, answer: Answer) -> None:
        """Fails unless the document says that this may be answered."""
        for problem in self.problems(operation, answer):
            raise AssertionError(problem)

    def problems(self, operation: Operation, answer: Answer) -> List[str]:
        """Where the body of an answer breaks its schema. Fails if its status or content type is not described."""
        responses = operation.description["responses"]
        status = str(answer.status) if str(answer.status) in responses else "default"
        assert status != "default" or answer.status >= 400, f"{operation.name}: status {answer.status}"
        contents = responses[status].get("content")
        if contents is None:
            assert not answer.content
            return []
        given = answer.headers.get("content-type", "").partition(";")[0]
        kind = given if given in contents else "*/*"
        assert kind in contents, f"{operation.name}: content type {given!r} with status {answer.status}"
        if "json" not in kind:
            return []
        key = (operation.name, status, kind)
        if key not in self._validators:
            Draft202012Validator.check_schema(contents[kind]["schema"])
            schemas = {
                name: {**one, "required": one.get("x-required-in-responses", one.get("required", []))}
                for name, one in self.document["components"]["schemas"].items()
            }
            schema = {**contents[kind]["schema"], "components": {"schemas": schemas}}
            self._validators[key] = Draft202012Validator(schema)
        found = self._validators[key].iter_errors(answer.json())
        return [f"{operation.name}: {one.json_path}: {one.message[-300:]}" for one in found]


class Connection:
    """Asks a node one thing after the other, and checks what it answers."""

    def __init__(self, url: str, description: Optional[Description] = None) -> None:
        self._http = http.client.HTTPConnection(url.rpartition("/")[2], timeout=60)
        self.description = description or Description(self.send("GET", API + "/openapi.json").json())
        self._by_name = {one.name: one for one in self.description.operations()}

    def close(self) -> None:
        self._http.close()

    def send(self, method: str, target: str, body: bytes = b"", headers: Optional[Mapping[str, str]] = None) -> Answer:
        """A request as it stands."""
        self._http.request(method, target, body or None, dict(headers or {}))
        response = self._http.getresponse()
        told = {name.lower(): value for name, value in response.getheaders()}
        return Answer(response.status, told, response.read())

    def ask(
        self,
        operation_name: str,
        /,
        body: Any = None,
        *,
        headers: Optional[Mapping[str, str]] = None,
        status: int = 0,
        **fields: Any,
    ) -> Any:
        """An operation by its name; ``fields`` of path and query. Returns the JSON, or else the bytes, of the answer.

        ``status``: what it must be; 0: the first that the document names.
        """
        operation = self._by_name[operation_name]
        path = operation.path
        for one in operation.parameters:
            if one["in"] == "path":
                path = path.replace(f"{{{one['name']}}}", quote(str(fields.pop(one["name"])), safe=""))
        target = API + path + ("?" + urlencode(fields, doseq=True) if fields else "")
        content = b"" if body is None else json.dumps(body).encode()
        answer = self.send(operation.method, target, content, headers)
        wanted = status or int(next(iter(operation.description["responses"])))
        assert answer.status == wanted, f"{operation_name}: {answer.status} {answer.content[:1000]!r}"
        self.description.check(operation, answer)
        self.description.tried.add(operation_name)
        is_json = "json" in answer.headers.get("content-type", "") and wanted != 206
        return answer.json() if is_json else answer.content
