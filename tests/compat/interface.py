"""The interface that users, scripts and plugins rely on, as plain data: compared with that of a released version."""

import builtins
import dataclasses
import enum
import importlib
import inspect
import json
import re
import tomllib
from collections.abc import Iterable, Iterator
from copy import deepcopy
from pathlib import Path
from typing import Any

import click
import msgspec
from click.testing import CliRunner

from console.base.values.immutable import Immutable
from console.change.planning.registry import ACTIONS
from console.cli.root import root
from console.ports.plugins import PORT_NAMES, PluginError, PluginLoader, find_bundled_dir

Described = dict[str, Any]


def interface(api: Iterable[str]) -> Described:
    """Everything but what commands print; `api` are the names that plugins import, each as `module:name`."""
    return {
        "commands": dict(commands(root, click.Context(root))),
        "actions": {action.name: sorted(parameter.name for parameter in action.parameters) for action in ACTIONS},
        "plugin API": {name: imported(name) for name in sorted(api)},
        "plugin settings": dict(plugin_settings()),
        "cluster file": schema(printed("config", "schema")[0]),
        "runbook file": schema(printed("runbook", "schema")[0]),
        "runbooks": {
            one["name"]: runbook_parameters(Path(one["path"])) for one in printed("runbook", "list", "--json")
        },
        "keys": {one["id"]: one["keys"].split() for one in printed("keys", "--json")},
        "themes": sorted(path.stem for path in find_bundled_dir("themes").glob("*.toml")),
    }


def omit_undocumented(api: Described, manual: str) -> Described:
    """The plugin API without the methods, properties and base classes that the manual does not name.

    The manual promises the fields of all types, and the names of `console.api`.
    """
    words = {*re.findall(r"\w+", " ".join(re.findall(r"```.*?```|`[^`\n]+`", manual, re.DOTALL))), *dir(builtins)}
    documented = deepcopy(api)
    for described in (one for one in documented.values() if "bases" in one):
        shown = words | set(described.get("made with", {}).get("parameters", ()))
        described["bases"] = [name for name in described["bases"] if name in shown]
        for part in ("members", "methods"):
            described[part] = {name: value for name, value in described[part].items() if name in shown}
    return documented


def printed(*words: str) -> list[Described]:
    """The JSON that a command prints without any configuration."""
    out = CliRunner().invoke(root, words, env={"XDG_CONFIG_HOME": "/nonexistent"}, catch_exceptions=False).stdout
    decoder, found = json.JSONDecoder(), []
    while out := out.strip():
        document, end = decoder.raw_decode(out)
        found.append(document)
        out = out[end:]
    return found


def runbook_parameters(path: Path) -> list[str]:
    """The names that can be given to a bundled runbook."""
    return [one["name"] for one in tomllib.loads(path.read_text("utf-8")).get("parameters", [])]


def commands(
    command: click.Command, context: click.Context, name: str = "watchkeeper"
) -> Iterator[tuple[str, Described]]:
    """Every visible command with its options and arguments."""
    options = [one for one in command.params if isinstance(one, click.Option)]
    arguments = [one for one in command.params if isinstance(one, click.Argument)]
    yield (
        name,
        {
            "options": {spelled: option(one) for one in options for spelled in (*one.opts, *one.secondary_opts)},
            "arguments": {str(place): choices(one) for place, one in enumerate(arguments)},
            "required": [str(one.name) for one in command.params if one.required],
        },
    )
    if isinstance(command, click.Group):
        for word in command.list_commands(context):
            below = command.get_command(context, word)
            if below is not None and not below.hidden:
                yield from commands(below, click.Context(below, parent=context), f"{name} {word}")


def option(one: click.Option) -> Described:
    """The type of an option and its default."""
    default = one.default if isinstance(one.default, str | int | float) and not one.is_flag else None
    return {"value": not one.is_flag, "repeated": one.multiple, **choices(one)} | (
        {"default": default} if default else {}
    )


def choices(one: click.Parameter) -> Described:
    """The allowed values; empty if any value is accepted."""
    words = one.type.choices if isinstance(one.type, click.Choice) else ()
    return {"choices": [str(word) for word in words]}


def imported(name: str) -> Described:
    """One name of the plugin API; empty if it can no longer be imported."""
    module, _, attribute = name.partition(":")
    try:
        value = getattr(importlib.import_module(module), attribute)
    except ImportError, AttributeError:
        return {}
    if inspect.isfunction(value):
        return {"importable": True, "call": call(value)}
    if not isinstance(value, type):
        return {"importable": True}
    if issubclass(value, enum.Enum):
        return {"importable": True, "members": {member.name: str(member.value) for member in value}}
    return {"importable": True, "bases": [base.__name__ for base in value.__mro__[1:]], **class_members(value)}


def class_members(kind: type[Any]) -> Described:
    """Public methods and properties, and how an instance is made."""
    own = {name for base in kind.__mro__ if base.__module__.startswith("console.") for name in vars(base)}
    public = {name: getattr(kind, name) for name in sorted(own) if not name.startswith("_")}
    methods = {name: call(value) for name, value in public.items() if inspect.isroutine(value)}
    described = {"members": {name: True for name in public}, "methods": methods}
    if getattr(kind, "_is_protocol", False):
        return {**described, "required": sorted(public)}  # a plugin written for an older version lacks a new method
    has_fields = issubclass(kind, Immutable) or dataclasses.is_dataclass(kind)
    return {**described, "made with": call(kind)} if has_fields else described


def call(function: Any) -> Described:
    """The parameters of a call; in their order if they can be given by position."""
    parameters = [one for one in inspect.signature(function).parameters.values() if one.name != "self"]
    by_name = {one.name for one in parameters if one.kind is one.KEYWORD_ONLY}
    optional = {
        one.name
        for one in parameters
        if one.default is not one.empty or one.kind in (one.VAR_POSITIONAL, one.VAR_KEYWORD)
    }
    return {
        "async": inspect.iscoroutinefunction(function),
        "parameters": {one.name: True for one in parameters},
        "positions": {str(place): one.name for place, one in enumerate(parameters) if one.name not in by_name},
        "required": [one.name for one in parameters if one.name not in optional],
    }


def plugin_settings() -> Iterator[tuple[str, Described]]:
    """What the cluster file may contain for each bundled plugin."""
    plugins = PluginLoader((find_bundled_dir("plugins"),))
    for name in (name for name in plugins.list_names() if plugins.describe_origin(name) == "bundled"):
        for port in PORT_NAMES:
            try:
                settings = plugins.load(name, port).Settings
            except PluginError, AttributeError:
                continue
            yield (
                f"{name}/{port}",
                schema(msgspec.json.schema(settings, schema_hook=lambda kind: {"title": kind.__name__})),
            )


def schema(document: Described) -> Described:
    """A JSON Schema without its texts; a part that contains itself is described once."""

    def described(part: Described, inside: tuple[str, ...]) -> Described:
        if reference := part.get("$ref"):
            name = reference.rpartition("/")[2]
            return {} if name in inside else described(document["$defs"][name], (*inside, name))
        kinds = part.get("type", [])
        found: Described = {
            "accepts": [kinds] if isinstance(kinds, str) else list(kinds),
            "keys": {key: described(below, inside) for key, below in part.get("properties", {}).items()},
            "required": list(part.get("required", [])),
            "choices": [str(word) for word in part.get("enum", [])],
        }
        if isinstance(part.get("items"), dict):
            found["items"] = described(part["items"], inside)
        for alternative in (*part.get("anyOf", ()), *part.get("oneOf", ())):
            other = described(alternative, inside)
            found["accepts"] += other.get("accepts", [])
            found["keys"] |= other.get("keys", {})
            found.setdefault("items", other.get("items", {}))
        return found

    return json.loads(json.dumps(described(document, ())))  # type: ignore[no-any-return]
