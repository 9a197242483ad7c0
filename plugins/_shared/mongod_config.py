"""Reads a mongod.conf as mongod does. Errors are Refused; they name line and cause, but no value: it may be secret."""

import re
from collections.abc import Iterator, Mapping

import yaml

from console.api import Immutable, Refused, clean

EXPANSION_KEYWORDS = ("__exec", "__rest")
SEPARATOR_PATTERN = re.compile(r"(?<=:)[ \t]+|[ \t]+(?=#|\r?$)", re.MULTILINE)
"""Where mongod accepts a tab, and PyYAML does not."""
SPECIAL_CHARACTER_PATTERN = re.compile("[\x00-\x08\x0b\x0c\x0e-\x1f\x7f-\x9f\u2028\u2029\ud800-\udfff\ufffe\uffff]")
"""The characters that are ordinary text for mongod, but an error or the end of a line for PyYAML."""
MAX_ENTRIES = 10_000
"""The limit for the settings of one file, because aliases can make a short file endless."""


class Entry(Immutable):
    """A setting or a block, with its dotted name."""

    name: str
    parent: yaml.MappingNode
    key: yaml.Node
    value: yaml.Node


def find_ini_line(text: str) -> int | None:
    """The number of the first line with a setting, if that has the old format `name=value`."""
    return next((number if re.match(r"[\w.]+\s*=", line) else None for number, line in _list_lines(text)), None)


def parse_ini(text: str) -> Iterator[tuple[int, str, str]]:
    """Line, name and value of each setting; the names are those of the command line."""
    for number, line in _list_lines(text):
        name, separator, value = line.partition("=")
        if not separator:
            raise Refused(f"line {number}: expected name=value, as in the lines before it")
        yield number, name.strip(), value.strip()


def normalize_for_yaml(text: str) -> str:
    """Return a text with the same positions, which PyYAML reads as mongod reads the original."""
    return SEPARATOR_PATTERN.sub(lambda spaces: " " * len(spaces[0]), SPECIAL_CHARACTER_PATTERN.sub("?", text))


def compose_config(text: str) -> yaml.MappingNode | None:
    """The first YAML document, with the positions of this text; None if it is empty."""
    if line := find_ini_line(text):
        raise Refused(f"line {line}: name=value is the old format; `mongod --config FILE --outputConfig` prints YAML")
    text = normalize_for_yaml(text)
    try:
        root = next(yaml.compose_all(text, yaml.BaseLoader), None)
    except yaml.MarkedYAMLError as error:
        # An open quote or bracket is noticed only at the end of the file.
        is_open = error.problem_mark.index == len(text) or "simple key" in str(error.context)
        mark = (is_open and error.context_mark) or error.problem_mark
        cause = (
            "a tab is not allowed here"
            if "'\\t'" in error.problem
            else re.sub(r"(alias|handle) '.*", r"\1", error.problem)
        )
        raise Refused(f"line {mark.line + 1}: invalid YAML: {cause}") from None
    except OverflowError, ValueError:
        line = text.count("\n", 0, text.find("\\U")) + 1
        raise Refused(f"line {line}: invalid YAML: no character has the number after \\U") from None
    except RecursionError:
        raise Refused("it is nested too deeply") from None
    if root is None or isinstance(root, yaml.MappingNode):
        return root
    if root.value == "":
        return None
    raise Refused(f"line {get_line(root)}: expected a setting, such as `storage:`")


def walk_entries(mapping: yaml.MappingNode, prefix: str = "") -> Iterator[Entry]:
    """Yield all settings and blocks below a mapping, in the order of the file.

    A block may occur several times, and a key may contain dots.
    """
    waiting = _list_entries(mapping, prefix)[::-1]
    for _ in range(MAX_ENTRIES):
        if not waiting:
            return
        yield (entry := waiting.pop())
        if isinstance(entry.value, yaml.MappingNode):
            waiting += reversed(_list_entries(entry.value, f"{entry.name}."))
    raise Refused(f"line {get_line(entry.key)}: an alias contains itself, or there are too many settings")


def parse_nodes(text: str) -> dict[str, yaml.Node]:
    """The values of a file in YAML, by their dotted names."""
    root = compose_config(text)
    nodes: dict[str, yaml.Node] = {}
    for entry in walk_entries(root) if root else ():
        if entry.name in EXPANSION_KEYWORDS:
            raise Refused(f"line {get_line(entry.key)}: the settings come from `{entry.name}`, which is not run")
        if entry.name in nodes:
            first = get_line(nodes[entry.name])
            raise Refused(f"line {get_line(entry.key)}: {clean(entry.name)} is already set in line {first}")
        if not isinstance(entry.value, yaml.MappingNode):
            nodes[entry.name] = entry.value
    return nodes


def get_text(nodes: Mapping[str, yaml.Node], name: str) -> str:
    """The value of a setting; empty only if the file does not set it."""
    for other, node in nodes.items():
        if name.startswith(f"{other}.") and node.value != "":
            raise Refused(f"line {get_line(node)}: {other} is not a block of settings")
        if other.removeprefix(f"{name}.") in EXPANSION_KEYWORDS:
            raise Refused(f"line {get_line(node)}: {name} comes from a command or a request, which is not run")
        if other.startswith(f"{name}.") or (other == name and not (isinstance(node, yaml.ScalarNode) and node.value)):
            raise Refused(f"line {get_line(node)}: {name} needs a single value")
    return str(nodes[name].value) if name in nodes else ""


def get_line(node: yaml.Node) -> int:
    return int(node.start_mark.line) + 1


def _list_entries(mapping: yaml.MappingNode, prefix: str) -> list[Entry]:
    if complex_key := next((key for key, _ in mapping.value if not isinstance(key, yaml.ScalarNode)), None):
        raise Refused(f"line {get_line(complex_key)}: expected the name of a setting")
    return [Entry(prefix + key.value, mapping, key, value) for key, value in mapping.value]


def _list_lines(text: str) -> Iterator[tuple[int, str]]:
    """Yield each line with its number, without comments and empty lines."""
    lines = (line.partition("#")[0].strip() for line in text.removeprefix("\ufeff").split("\n"))
    return ((number, line) for number, line in enumerate(lines, 1) if line)
