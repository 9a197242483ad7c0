"""`console.api` has everything that a plugin needs."""

import importlib
import inspect
import json
from collections.abc import Iterator
from importlib.resources import files
from pathlib import Path
from typing import Any, get_args, get_type_hints

from console import api
from console.ports import protocols

RELEASED = Path(__file__).parent / "compat/released/d64401a/interface.json"
NAMES = [name for name in vars(api) if not name.startswith("_")]


def find_classes(hint: Any) -> Iterator[type]:
    if inspect.isclass(hint) and hint.__module__.startswith("console."):
        yield hint
    for argument in get_args(hint):
        yield from find_classes(argument)


def find_used_classes(kind: type) -> set[type]:
    """The classes in its fields and, for a protocol, in its methods."""
    methods = filter(inspect.isfunction, vars(kind).values()) if getattr(kind, "_is_protocol", False) else ()
    return {
        found
        for part in (kind, *methods)
        for hint in get_type_hints(part, localns={"Shells": protocols.Shells}).values()
        for found in find_classes(hint)
    }


def test_every_protocol_and_released_name_is_exported() -> None:
    assert set(protocols.__all__) <= set(NAMES)
    for entry in json.loads(RELEASED.read_text())["plugin API"]:
        module, name = entry.split(":")
        assert name in NAMES
        assert getattr(api, name) is getattr(importlib.import_module(module), name)


def test_the_types_of_all_fields_and_protocols_are_exported() -> None:
    classes = {value for name in NAMES if inspect.isclass(value := getattr(api, name))}
    assert {used for kind in classes for used in find_used_classes(kind)} <= classes


def test_the_package_is_marked_as_typed() -> None:
    assert files("console").joinpath("py.typed").is_file()
