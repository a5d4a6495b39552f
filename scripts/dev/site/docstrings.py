# mypy: disable-error-code=import, allow-subclassing-any
"""A griffe extension that prepares the Python package for mkdocstrings."""

import re
from collections.abc import Iterator
from typing import Any

import griffe

ROLE = re.compile(r":(?:attr|class|data|exc|func|meth|mod):`~?([\w.]+)`( s\b)?")
# Modules whose functions are made from methods at import: the pattern of their values, the class, and its instance.
FORWARDED = {
    "client.functions": (r"_of_default_client\(Client\.(\w+)\)", "client.Client", "the default client"),
    "django.outbox": (r"^_default\.(\w+)", "django.outbox.Outbox", "the default database's outbox"),
}
# Attributes that only __init__ assigns are mostly the implementation's, so they need a docstring to appear.
ASSIGNED_IN_INIT = {"instance-attribute"}
RECORD_OF = "Builds the record from the parsed JSON of the HTTP API. The client does this for each answer."


def objects_in(parent: Any) -> Iterator[Any]:
    yield parent
    for member in list(parent.members.values()):
        if not member.is_alias:
            yield from objects_in(member)


def link(owner: Any, name: str) -> str:
    """A link to a name as the docstring of `owner` means it, or plain code if the reference lacks that name."""
    first, dot, rest = name.partition(".")
    try:
        target = owner.modules_collection[owner.resolve(first) + dot + rest].canonical_path
    except KeyError, griffe.GriffeError:
        target = name if first == owner.package.name else f"{owner.package.name}.{name}"
    return f'<autoref identifier="{target}" optional>`{name}`</autoref>'


def convert(owner: Any) -> None:
    """The docstrings use the roles and literal blocks of reStructuredText."""
    text = ROLE.sub(lambda found: link(owner, found[1]) + (found[2] or "").strip(), owner.docstring.value)
    owner.docstring.value = re.sub(r"::$", ":", re.sub(r"(?m)^::$", "", text), flags=re.MULTILINE)


def show_as_function(attribute: Any, method: Any, instance: str) -> None:
    function = griffe.Function(
        attribute.name,
        lineno=attribute.lineno,
        parameters=griffe.Parameters(*list(method.parameters)[1:]),
        returns=method.returns,
    )
    text = f"Calls :meth:`{method.parent.name}.{method.name}` on {instance}."
    if method.docstring:
        text = method.docstring.value.split("\n\n")[0] + "\n\n" + text
    function.docstring = griffe.Docstring(text, parent=function)
    attribute.parent.set_member(attribute.name, function)


def inherit_docstring(member: Any) -> None:
    """An override has the description of its base. All records share one for their constructor `of`."""
    for base in member.parent.mro():
        if member.docstring:
            return
        if member.name in base.members and (inherited := base[member.name].docstring):
            member.docstring = griffe.Docstring(inherited.value, parent=member)
        elif (base.name, member.name) == ("Record", "of"):
            member.docstring = griffe.Docstring(RECORD_OF, parent=member)


def name_blocking_twin(function: Any) -> None:
    """A reader who arrives by a link or a search does not see which function "the same" means."""
    twin = function.name.removesuffix("_async")
    if twin != function.name and twin in function.parent.members:
        function.docstring.value = re.sub(r"^The same (?=for |as a )", f":meth:`{twin}` ", function.docstring.value)


def name_bases(error: Any) -> None:
    """The pages hide bases, which are mostly mixins. Those of an exception say which `except` catches it."""
    bases = " and ".join(f":class:`{base}`" for base in error.bases)
    error.docstring.value += f"\n\nA subclass of {bases}."


class Docstrings(griffe.Extension):
    def on_package(self, *, pkg: Any, **_: Any) -> None:
        for module, (pattern, class_path, instance) in FORWARDED.items():
            for member in list(pkg[module].members.values()):
                if not member.is_alias and member.is_attribute and (found := re.search(pattern, str(member.value))):
                    show_as_function(member, pkg[class_path].all_members[found[1]], instance)
        for owner in objects_in(pkg):
            if not owner.is_module and owner.parent.is_class and owner.name != "__init__":
                inherit_docstring(owner)
            if owner.docstring:
                name_blocking_twin(owner)
                if owner.is_class and is_error(owner):
                    name_bases(owner)
                convert(owner)
            if owner.is_attribute and owner.labels == ASSIGNED_IN_INIT:
                if owner.value is not None and not owner.docstring and not is_error(owner.parent):
                    owner.parent.del_member(owner.name)
                owner.value = None
            if owner.is_attribute and str(owner.value).startswith("_"):
                owner.value = None
            owner.labels -= {"instance-attribute", "class-attribute", "module-attribute"}


def is_error(owner: Any) -> bool:
    return any(str(base).endswith(("Error", "Exception")) for each in (owner, *owner.mro()) for base in each.bases)
