"""Reads and changes one setting in a mongod.conf; comments and layout stay."""

import re
from collections.abc import Iterator, Sequence
from contextlib import suppress

import yaml

from console.api import Immutable, Refused
from plugins._shared.host.managing_tools import find_managing_tool
from plugins._shared.host.textfile import TextFile
from plugins._shared.mongod_config import (
    Entry,
    compose_config,
    get_line,
    get_text,
    normalize_for_yaml,
    parse_nodes,
    walk_entries,
)

COMMENT_PATTERN = re.compile(r"#[^\r\n]*")


class StoredSetting(Immutable):
    """One number in a configuration file. Its methods raise Refused; `write` also raises Unclear."""

    file: TextFile
    name: str

    async def read(self) -> float | None:
        text = await self.file.read()
        replace_setting(text, self.name, 1)  # refuses a layout that cannot be edited
        return read_setting(text, self.name)

    async def find_write_problem(self) -> str | None:
        """Return why the setting cannot be written, or None if it can."""
        return self._explain_owner(await self.file.read()) or await self.file.find_write_problem()

    async def write(self, value: float | None) -> None:
        before = await self.file.read()
        if (after := replace_setting(before, self.name, value)) != before:
            if refusal := self._explain_owner(before):
                raise Refused(refusal)
            await self.file.replace(before, after)

    def _explain_owner(self, text: str) -> str | None:
        if tool := find_managing_tool(text):
            return f"{tool} manages {self.file.path}, so it is not edited: set {self.name} in its template"
        return None


def read_setting(text: str, name: str) -> float | None:
    """The number of a setting such as `storage.oplogMinRetentionHours`; None if it is missing. Raises Refused."""
    nodes = parse_nodes(text)
    value = get_text(nodes, name)
    try:
        return float(value) if value else None
    except ValueError:
        raise Refused(f"line {get_line(nodes[name])}: {name} is not a number") from None


def replace_setting(text: str, name: str, value: float | None) -> str:
    """The text with this value; None removes the setting. Raises Refused if anything else would change."""
    if read_setting(text, name) == value:
        return text
    if (root := compose_config(text)) is None:
        raise Refused("it has no settings")
    number = "" if value is None else repr(float(value)).removesuffix(".0")
    edited = set_value(text, root, name, number) if number else remove_setting(text, root, name)
    expected = {key: item for key, item in {**parse_settings(text), name: number}.items() if item}
    with suppress(Refused):
        if parse_settings(edited) == expected:
            return edited
    line = get_line(parse_nodes(text).get(name, root))
    raise Refused(f"line {line}: {name} cannot be changed without changing another setting; edit the file by hand")


def parse_settings(text: str) -> dict[str, str]:
    """All values by their dotted names. Raises Refused."""
    return {name: _format_value(node) for name, node in parse_nodes(text).items() if node.value != ""}


def _format_value(node: yaml.Node) -> str:
    return str(node.value if isinstance(node, yaml.ScalarNode) else yaml.serialize(node))


def set_value(text: str, root: yaml.MappingNode, name: str, value: str) -> str:
    """Change the setting, or add it to the innermost block that can contain it."""
    mapping = root
    prefix = ""
    for entry in walk_entries(root):
        if entry.name == name:
            return _replace_value(text, entry.value, value)
        if name.startswith(f"{entry.name}.") and len(entry.name) >= len(prefix):
            if not isinstance(entry.value, yaml.MappingNode):
                if entry.value.value:
                    raise Refused(f"line {get_line(entry.key)}: {entry.name} is not a block of settings")
                keys = name.removeprefix(f"{entry.name}.").split(".")
                return _replace_value(text, entry.value, f"{{{_format_flow(keys, value)}}}")
            mapping = entry.value
            prefix = f"{entry.name}."
    return _add(text, mapping, name.removeprefix(prefix).split("."), value)


def _add(text: str, mapping: yaml.MappingNode, keys: Sequence[str], value: str) -> str:
    """Add a setting after the last line of its block, so that no comment is separated from the line below it."""
    if mapping.flow_style:
        start = mapping.start_mark.index + 1
        return text[:start] + _format_flow(keys, value) + (", " if mapping.value else "") + text[start:]
    if not mapping.value:  # the file has only comments
        for depth, key in enumerate(keys):
            text = append_line(text, f"{'  ' * depth}{key}:" + (f" {value}" if depth == len(keys) - 1 else ""))
        return text
    column = mapping.value[0][0].start_mark.column
    newline = _get_newline(text)
    lines = "".join(f"{newline}{' ' * (column + 2 * depth)}{name}:" for depth, name in enumerate(keys))
    end = _find_line_end(text, mapping)
    return f"{text[:end]}{lines} {value}{text[end:]}"


def append_line(text: str, line: str) -> str:
    newline = _get_newline(text)
    return text + ("" if text[-1:] in ("", "\n") else newline) + line + newline


def _replace_value(text: str, node: yaml.Node, value: str) -> str:
    start = node.start_mark.index
    if start == node.end_mark.index:
        return f"{text[:start]} {value}{text[start:]}"
    return _replace_span(text, range(start, _find_end(text, node)), value)


def remove_setting(text: str, root: yaml.MappingNode, name: str) -> str:
    """Return the text without the setting, and without the blocks that have no other: mongod rejects an empty one."""
    entry = _find_outermost_entry(root, name)
    start = entry.key.start_mark.index
    if entry.parent.flow_style:
        rest = text[entry.value.end_mark.index :].lstrip().removeprefix(",").lstrip(" ")
        return _replace_span(text, range(start, len(text) - len(rest)), "")
    start = len(text[:start].rstrip(" "))
    _, newline, rest = text[_find_line_end(text, entry.value) :].partition("\n")
    edited = _replace_span(text, range(start, len(text) - len(rest)), "")
    return edited if newline else edited.removesuffix("\n").removesuffix("\r")


def _replace_span(text: str, span: range, replacement: str) -> str:
    """Return the text with this span replaced. Each comment of the span moves to a line above it."""
    line_start = max(text.rfind("\n", 0, span.start) + 1, int(text.startswith("\ufeff")))
    line = text[line_start:]
    indent = " " * (len(line) - len(line.lstrip(" ")))
    newline = _get_newline(text)
    comments = "".join(f"{indent}{match[0]}{newline}" for match in _list_comments(text) if match.start() in span)
    return text[:line_start] + comments + text[line_start : span.start] + replacement + text[span.stop :]


def _list_comments(text: str) -> Iterator[re.Match[str]]:
    """Yield each comment. A `#` inside a name or a value begins none."""
    position = 0
    for token in yaml.scan(normalize_for_yaml(text), yaml.BaseLoader):
        start = token.start_mark.index
        if isinstance(token, yaml.ScalarToken) and token.style in ("|", ">"):  # its first line can have a comment
            start = text.find("\n", start)
        yield from COMMENT_PATTERN.finditer(text, position, start)
        position = max(position, token.end_mark.index)


def find_lines(text: str, root: yaml.MappingNode, name: str) -> range | None:
    """The lines, from 0, of a setting and the blocks that have no other; None if it shares a line with others."""
    entry = _find_outermost_entry(root, name)
    if entry.parent.flow_style:
        return None
    return range(
        text.count("\n", 0, entry.key.start_mark.index), text.count("\n", 0, _find_line_end(text, entry.value)) + 1
    )


def _find_outermost_entry(root: yaml.MappingNode, name: str) -> Entry:
    return next(entry for entry in walk_entries(root) if _list_setting_names(entry) == [name])


def _list_setting_names(entry: Entry) -> list[str]:
    entries = walk_entries(entry.value, f"{entry.name}.") if isinstance(entry.value, yaml.MappingNode) else [entry]
    return [inner.name for inner in entries if not isinstance(inner.value, yaml.MappingNode)]


def _find_end(text: str, node: yaml.Node) -> int:
    """Return the position after the last value of the node. For YAML, a block ends only after the comments below it."""
    while isinstance(node, yaml.CollectionNode) and not node.flow_style:
        node = node.value[-1][1] if isinstance(node, yaml.MappingNode) else node.value[-1]
    return len(text[: node.end_mark.index].rstrip())


def _find_line_end(text: str, node: yaml.Node) -> int:
    end = _find_end(text, node)
    return end + len(re.split(r"\r?\n", text[end:], maxsplit=1)[0])


def _get_newline(text: str) -> str:
    return "\r\n" if "\r\n" in text else "\n"


def _format_flow(keys: Sequence[str], value: str | None) -> str:
    return f"{': {'.join(keys)}: {value}{'}' * (len(keys) - 1)}"
