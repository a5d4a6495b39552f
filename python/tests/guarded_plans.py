"""Gives plans in code, plan files and the plans in HTTP requests the edition of the guides."""

from unprefixed import new_app

FLAGS = dict.fromkeys(("is_strict", "has_guarded_steps", "has_hermetic_cache", "has_guarded_inputs"), True)
"""The fields that stand for the edition in a plan document."""


def new_plan(name="", **options):
    """Like ``app.plan`` on a fresh app."""
    return new_app().plan(name, **options)


def guarded(plan):
    """A document with the edition, from a document or a list of steps."""
    return {**FLAGS, **(plan if isinstance(plan, dict) else {"steps": plan})}


def plan_file(text):
    """The text with the edition, in a place where it shifts no line number."""
    return '{"edition": 2028, ' + text[1:] if text.startswith("{") else f"{text}\nedition: 2028\n"


def with_guarded_plans(body, key=""):
    """A request's body, in which every plan document and plan file has the edition."""
    if isinstance(body, (list, tuple)):
        return [with_guarded_plans(one) for one in body]
    if not isinstance(body, dict) or key in ("payload", "value"):
        return body
    if key == "file" and isinstance(body.get("text"), str) and "edition" not in body["text"]:
        return {**body, "text": plan_file(body["text"])}
    fields = {name: with_guarded_plans(one, name) for name, one in body.items()}
    return guarded(fields) if key in ("document", "plan") else fields
