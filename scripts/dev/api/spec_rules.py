"""Derives the rules for a task's fields from the OpenAPI document. An outbox checks them without a node."""

import json
from typing import Any

Rule = dict[str, Any]

NAME = {"type": "name", "min": 1, "max": 128}
LABEL_VALUE = {"type": "string", "max": 256}
# The rules of core/validation that the document does not state. A name is a string without control characters.
FURTHER_RULES: dict[str, Rule] = {
    "Fairness.key": NAME,
    "FanOut.items": {"max": 1 << 20},
    "LimitUse.key": {"type": "name", "max": 256},
    "LimitUse.name": NAME,
    "TaskSpec.annotations": {"items": {"type": "string", "max": 64 << 10}},
    "TaskSpec.context_labels": {"items": LABEL_VALUE},
    "TaskSpec.files": {"max": 1000},
    "TaskSpec.input_files": {"max": 256},
    "TaskSpec.labels": {"items": LABEL_VALUE},
    "TaskSpec.payload": {"max": 1 << 20},  # a node's default
    "TaskSpec.prefer": {"items": LABEL_VALUE},
    "TaskSpec.queue": {"type": "name"},
    "TaskSpec.required_capabilities": {"items": NAME},
    "TaskSpec.type": NAME,
    "TaskSpec.worker_selector": {"items": LABEL_VALUE},
    "Unique.key": NAME,
}
ONLY_FOR_STEPS = {"TaskSpec.cache", "FanOut.group_by", "FanOut.items_of", "FanOut.order_by"}
BOUNDS = {"min": ("minimum", "minLength"), "max": ("maximum", "maxLength", "maxItems", "maxProperties")}


def rule_of(field: dict[str, Any], schemas: dict[str, Any]) -> Rule:
    if "$ref" in field:
        name = field["$ref"].rpartition("/")[2]
        return {"type": "choice", "choices": schemas[name]["enum"]} if "enum" in schemas[name] else {"type": name}
    rule = {"type": field.get("type", "json")}
    for bound, keywords in BOUNDS.items():
        for keyword in field.keys() & keywords:
            rule[bound] = field[keyword]
    if items := field.get("items") or field.get("additionalProperties"):
        rule["items"] = rule_of(items, schemas)
    return rule


def spec_rules_text(document: dict[str, Any], indent: str) -> str:
    """The rules of TaskSpec and its messages, by message and field. The text is valid Python and TypeScript."""
    schemas = document["components"]["schemas"]
    messages, lines = ["TaskSpec"], []
    for message in messages:
        lines.append(f'{indent}"{message}": {{')
        for name, field in schemas[message]["properties"].items():
            if f"{message}.{name}" in ONLY_FOR_STEPS:
                continue
            rule = {**rule_of(field, schemas), **FURTHER_RULES.get(f"{message}.{name}", {})}
            lines.append(f'{2 * indent}"{name}": {json.dumps(rule)},')
            inner = rule.get("items", rule)["type"]
            if inner in schemas and inner not in messages:
                messages.append(inner)
        lines.append(f"{indent}}},")
    return "\n".join(["{", *lines, "}"])
