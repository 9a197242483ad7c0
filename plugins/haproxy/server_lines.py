"""Reads the server lines of haproxy.cfg, and changes them in the text of the file.

A line is its text without indentation and line end, including comments. All other bytes of the file stay the same.
"""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import pairwise

import msgspec

from console.api import Immutable, LineChange, Refused, WrittenLine, clean
from plugins.haproxy.sections import CONDITION_KEYWORDS, SECTION_KEYWORDS

WORD_PATTERN = re.compile(r"""(?:\\.|"(?:\\.|[^"\\])*"|'[^']*'|[^\s#"'\\])+""")
INDENT = "    "
DISABLED_MARK = " # disabled by Watchkeeper"
"""Ends a line to which a console has added `disabled`."""
CONDITIONAL_REASON = "lines between `.if` and `.endif` must be edited by hand"


class Section(msgspec.Struct):
    """The line numbers of one backend."""

    header_line_number: int
    line_number_by_server: dict[str, int] = msgspec.field(default_factory=dict)
    read_only_reason: str = ""
    """Why its lines cannot be changed; empty: they can."""


class BackendServerLines(Immutable):
    """The server lines of one backend, and whether they can be changed."""

    read_only_reason: str
    servers: tuple[WrittenLine, ...]


def parse_server_lines(text: str) -> dict[str, BackendServerLines]:
    """The server lines by backend."""
    lines = text.splitlines()
    backends = {}
    for backend, section in _parse_sections(lines).items():
        servers = tuple(
            _make_variants(name, lines[number].strip()) for name, number in section.line_number_by_server.items()
        )
        refusal = section.read_only_reason or next(filter(None, map(_check_storable, servers)), "")
        backends[backend] = BackendServerLines(refusal, () if refusal else servers)
    return backends


def apply_changes(text: str, changes: Sequence[LineChange]) -> str:
    """The text with all changes. Raises Refused if a line matches neither its old nor its new text."""
    for change in changes:
        text = _apply_change(text, change)
    return text


def _apply_change(text: str, change: LineChange) -> str:
    lines = text.splitlines(keepends=True)
    section = _parse_sections(lines).get(change.backend)
    if section is None:
        raise Refused(f"no backend {change.backend} in the configuration")
    if section.read_only_reason:
        raise Refused(section.read_only_reason)
    number = section.line_number_by_server.get(change.server)
    current = None if number is None else lines[number].strip()
    if current == change.after:
        return text
    if current != change.before:
        raise Refused(
            f"the line of {change.backend}/{change.server} was changed in the meantime: "
            f"expected {change.before or 'no line'}, found {current or 'no line'}"
        )
    if change.after is not None and not _is_line_of(change.after, change.server):
        raise Refused(f"this is not a line for server {change.server}: {clean(change.after)}")
    if number is None:
        _insert(lines, section, change.after or "")
    elif change.after is None:
        del lines[number]
    else:
        lines[number] = lines[number].replace(lines[number].strip(), change.after)
    return "".join(lines)


def _insert(lines: list[str], section: Section, line: str) -> None:
    """Insert a line after the last server or at the end of the section, with the indentation of the line before."""
    number = max(section.line_number_by_server.values(), default=_find_section_end(lines, section.header_line_number))
    previous = lines[number]
    indent = INDENT if number == section.header_line_number else previous[: len(previous) - len(previous.lstrip())]
    newline = "\r\n" if lines[section.header_line_number].endswith("\r\n") else "\n"
    if not lines[number].endswith("\n"):
        lines[number] += newline
    lines.insert(number + 1, f"{indent}{line}{newline}")


def _find_section_end(lines: Sequence[str], header_line: int) -> int:
    """The last line of a section that is not empty."""
    last = header_line
    for number in range(header_line + 1, len(lines)):
        words = _split_words(lines[number])
        if words and words[0] in SECTION_KEYWORDS:
            break
        last = number if words else last
    return last


def _parse_sections(lines: Iterable[str]) -> dict[str, Section]:
    sections: dict[str, Section] = {}
    current: Section | None = None
    depth = 0
    for number, line in enumerate(lines):
        match _split_words(line):
            case [condition, *_] if condition in CONDITION_KEYWORDS:
                depth += {".if": 1, ".endif": -1}.get(condition, 0)
                if current:
                    current.read_only_reason = current.read_only_reason or CONDITIONAL_REASON
            case ["backend" | "listen", name, *_]:
                refusal = f"backend {name} is defined twice in the configuration" if name in sections else ""
                current = Section(number, read_only_reason=refusal)
                sections[name] = current
                if depth:
                    current.read_only_reason = CONDITIONAL_REASON
            case [section, *_] if section in SECTION_KEYWORDS:
                current = None
            case ["server", name, _, *_] if current:
                if name in current.line_number_by_server:
                    current.read_only_reason = f"server {name} is defined twice in the configuration"
                current.line_number_by_server[name] = number
            case ["server-template", *_] if current:
                current.read_only_reason = "servers of a `server-template` have no separate lines"
    return sections


def _make_variants(server: str, line: str) -> WrittenLine:
    words = _split_words(line)
    unmarked = line.removesuffix(DISABLED_MARK)
    is_disabled = "disabled" in words
    return WrittenLine(
        server=server,
        line=line,
        ready=_remove_word(unmarked, "disabled"),
        maint=line if is_disabled else _append_words(unmarked, "disabled") + DISABLED_MARK,
        weighed=_make_weight_template(line),
        address=words[2],
        is_disabled_by_hand=is_disabled and line == unmarked,
    )


def _check_storable(line: WrittenLine) -> str:
    """Why a line cannot be stored unchanged: it would be cut or escaped."""
    texts = (line.line, line.ready, line.maint, line.weighed)
    if all(clean(text) == text for text in texts):
        return ""
    return f"the line of server {line.server} is too long or contains a tab: edit it by hand"


def _is_line_of(line: str, server: str) -> bool:
    return line == clean(line) and _split_words(line)[:2] == ["server", server] and len(_split_words(line)) > 2


def _find_words(line: str) -> Iterator[re.Match[str]]:
    """The words before the comment."""
    offset = 0
    while (match := WORD_PATTERN.search(line, offset)) and "#" not in line[offset : match.start()]:
        yield match
        offset = match.end()


def _split_words(line: str) -> list[str]:
    return [_unquote(match[0]) for match in _find_words(line)]


def _unquote(word: str) -> str:
    return word[1:-1] if len(word) > 1 and word[0] == word[-1] and word[0] in "\"'" else word


def _append_words(line: str, words: str) -> str:
    """Append after the last word, before a comment."""
    end = max(match.end() for match in _find_words(line))
    return f"{line[:end]} {words}{line[end:]}"


def _remove_word(line: str, word: str) -> str:
    spans: Mapping[str, re.Match[str]] = {match[0]: match for match in _find_words(line)}
    if word not in spans:
        return line
    start, end = spans[word].span()
    return line[:start].rstrip() + line[end:]


def _make_weight_template(line: str) -> str:
    spans = list(_find_words(line))
    for word, value in reversed(list(pairwise(spans))):
        if word[0] == "weight":
            return f"{line[: value.start()]}{{weight}}{line[value.end() :]}"
    return _append_words(line, "weight {weight}")
