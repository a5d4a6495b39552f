"""Checks the KEDA objects in a rendered chart against KEDA's schema, and prints each ScaledJob's template as a Job.

    check.py CHART.yaml > jobs.yaml
    check.py --extract CRD.yaml... > schema.json

schema.json is extracted from config/crd/bases of KEDA 2.20.2 (Apache-2.0, copyright The KEDA Authors). It leaves out
the descriptions, the Job template, which is Kubernetes' own, and the secret stores that the chart does not use.
"""

from __future__ import annotations

import json
import sys
from pathlib import Path
from typing import Any

import jsonschema  # type: ignore[import-untyped]
import yaml  # type: ignore[import-untyped]


def strict(schema: dict[str, Any]) -> dict[str, Any]:
    """Without descriptions. Unknown fields are errors, because Kubernetes would drop them."""
    made = {key: value for key, value in schema.items() if key != "description"}
    if "properties" in made:
        made["properties"] = {name: strict(one) for name, one in made["properties"].items()}
        made["additionalProperties"] = False
    if "items" in made:
        made["items"] = strict(made["items"])
    return made


def extract(paths: list[str]) -> None:
    """Prints the schemas of the specs, by API version and kind."""
    schemas = {}
    for path in paths:
        definition = yaml.safe_load(Path(path).read_text())["spec"]
        (version,) = definition["versions"]
        spec = version["schema"]["openAPIV3Schema"]["properties"]["spec"]
        if "jobTargetRef" in spec["properties"]:
            spec["properties"]["jobTargetRef"] = {"type": "object"}
        else:
            spec["properties"] = {"secretTargetRef": spec["properties"]["secretTargetRef"]}
        schemas[f"{definition['group']}/{version['name']} {definition['names']['kind']}"] = strict(spec)
    print(json.dumps(schemas, indent=1))


def check(path: str) -> None:
    """Raises ValidationError."""
    schemas = json.loads(Path(__file__).with_name("schema.json").read_text())
    jobs = []
    for one in yaml.safe_load_all(Path(path).read_text()):
        if one and one["apiVersion"].startswith("keda.sh/"):
            jsonschema.validate(one["spec"], schemas[f"{one['apiVersion']} {one['kind']}"])
            if one["kind"] == "ScaledJob":
                spec = one["spec"]["jobTargetRef"]
                jobs.append({"apiVersion": "batch/v1", "kind": "Job", "metadata": one["metadata"], "spec": spec})
    if not jobs:
        sys.exit(f"{path} has no ScaledJob")
    yaml.safe_dump_all(jobs, sys.stdout)


if __name__ == "__main__":
    if sys.argv[1] == "--extract":
        extract(sys.argv[2:])
    else:
        check(sys.argv[1])
