"""The server lines of HAProxy's configuration, and their edits. Pure.

A line is its text without indentation and line end, including comments. An edit changes only the words that must
change. A line that is not understood is reported with the cause, and does not keep the others from being edited.
"""

import re
from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from console.api import Immutable, LineChange, Reason, ReasonCode, Refused, UneditableLine, WrittenLine, clean

from .config import parse_backends
from .options import find_keywords, find_state, parse_options
from .proxies import ProxyConfig
from .sections import Line, SourceFile, parse_files
from .tokenizer import ProcessFacts, Variables, find_word_spans, split_words

INDENT = "    "
DISABLED_MARK = " # disabled by Watchkeeper"
"""Ends a line to which a console has added `disabled`."""
FIRST_OPTION = 3
"""The position of the word after `server NAME ADDRESS`."""
TAB_SYMBOL = "␉"
ESCAPED_PATTERN = re.compile(r"⟦([0-9a-f]{1,5})⟧")
NO_PROCESS = ProcessFacts()


class BackendServerLines(Immutable):
    """The server lines of one backend."""

    header: Line
    servers: tuple[WrittenLine, ...]
    uneditable: tuple[UneditableLine, ...]
    last_number: int
    """The number of the last line of its section."""


def parse_server_lines(
    files: Sequence[SourceFile], process: ProcessFacts = NO_PROCESS
) -> dict[str, BackendServerLines]:
    """The server lines by backend."""
    backends = {}
    for name, backend in parse_backends(parse_files(files, process)).items():
        lines = [_read_server(backend, server) for server in backend.lines_by_server]
        backends[name] = BackendServerLines(
            header=backend.lines[0],
            servers=tuple(line for line in lines if isinstance(line, WrittenLine)),
            uneditable=tuple(line for line in lines if isinstance(line, UneditableLine)),
            last_number=backend.lines[-1].number,
        )
    return backends


def apply_changes(
    files: Sequence[SourceFile], changes: Sequence[LineChange], process: ProcessFacts = NO_PROCESS
) -> list[SourceFile]:
    """The files with all changes. Raises Refused if a line matches neither its old nor its new text."""
    changed = list(files)
    unchanged: dict[str, ProxyConfig] = {}
    for change in changes:
        if change.backend not in unchanged:
            unchanged = parse_backends(parse_files(changed, process))
        backend = unchanged.pop(change.backend, None)
        if change.before is None or change.after is None:  # the lines after it get other numbers
            unchanged = {}
        if backend is None:
            raise Refused(f"no backend {change.backend} in the configuration")
        path = backend.lines[0].path
        changed = [_apply_change(file, backend, change) if file.path == path else file for file in changed]
    return changed


def escape_line(line: str) -> str:
    """A line as snapshots and plans keep it: printable, and so that `unescape_line` gives every character back."""
    if line.isascii() and line.isprintable():
        return line
    return "".join(map(_escape_character, line))


def unescape_line(line: str) -> str:
    """The line as the file has it."""
    return ESCAPED_PATTERN.sub(lambda match: chr(int(match[1], 16)), line.replace(TAB_SYMBOL, "\t"))


def _escape_character(character: str) -> str:
    if character == "\t":
        return TAB_SYMBOL
    is_plain = character not in (TAB_SYMBOL, "⟦") and clean(character) == character
    return character if is_plain else f"⟦{ord(character):x}⟧"


def _read_server(backend: ProxyConfig, server: str) -> WrittenLine | UneditableLine:
    line, *others = backend.lines_by_server[server]
    doubt = backend.state_doubt_by_server.get(server)
    is_disabled = None if doubt else backend.is_server_disabled(server)

    def refuse(problem: str, fix: str, is_disabled: bool | None) -> UneditableLine:
        reason = Reason(f"{line.place}: {problem}", ReasonCode.CONFIGURATION, fix=fix)
        return UneditableLine(server=server, reason=reason, is_disabled=is_disabled)

    if backend.has_namesake:
        return refuse("its backend is defined twice", "keep one section of that name", None)
    if others:
        may_be_disabled = doubt or any("disabled" in each.words for each in (line, *others)) or is_disabled
        return refuse(f"server {server} is defined twice", "keep one line for it", None if may_be_disabled else False)
    if doubt:
        return refuse(f"the state of {server} depends on {doubt}", "end its line with `enabled`", None)
    if server in backend.template_servers:
        fix = "set up the state file, or change the server in DNS"
        return refuse("the servers of a `server-template` have no separate lines", fix, is_disabled)
    written = _make_variants(server, line, inherits_disabled=server in backend.servers_with_disabled_default)
    if not written.can_be_stored:
        problem = f"the line of {server} has a password, or more than {WrittenLine.max_text_length} characters"
        return refuse(problem, "move its comment to a line of its own", is_disabled)
    return written


def _make_variants(server: str, line: Line, *, inherits_disabled: bool) -> WrittenLine:
    def starts_disabled(text: str) -> bool:
        state = find_state(_split(text)[FIRST_OPTION:])
        return state == "disabled" if state else inherits_disabled

    text = line.text
    is_disabled = starts_disabled(text)
    ready = text.removesuffix(DISABLED_MARK)
    is_marked = ready != text
    if is_marked and is_disabled:
        ready = _remove_last_keyword(ready, "disabled")
    is_disabled_by_hand = starts_disabled(ready)
    while starts_disabled(ready):
        shorter = _remove_last_keyword(ready, "disabled")
        ready = shorter if shorter != ready else _append_words(ready, "enabled")
    maint = text if is_disabled else _append_words(ready, "disabled") + DISABLED_MARK
    return WrittenLine(
        server=server,
        line=escape_line(text),
        ready=escape_line(ready),
        maint=escape_line(maint),
        weighed=escape_line(_make_weight_template(text)),
        address=line.words[2],
        is_disabled_by_hand=is_disabled_by_hand,
        is_backup="backup" in parse_options(line.words[FIRST_OPTION:]),
    )


def _apply_change(file: SourceFile, backend: ProxyConfig, change: LineChange) -> SourceFile:
    """Return the file with one server line added, changed or removed. Raises Refused."""
    present = _read_server(backend, change.server) if change.server in backend.lines_by_server else None
    if isinstance(present, UneditableLine):
        raise Refused(present.reason)
    if backend.has_namesake:
        raise Refused(f"backend {change.backend} is defined twice in the configuration")
    current = present.line if present else None
    if current == change.after:
        return file
    if current != change.before:
        raise Refused(
            f"the line of {change.backend}/{change.server} was changed in the meantime: "
            f"expected {change.before or 'no line'}, found {current or 'no line'}"
        )
    lines = re.findall(r"[^\n]*\n|[^\n]+", file.text)
    old = backend.lines_by_server[change.server][0] if present else None
    if change.after is not None:
        new = _require_line_of(change.server, unescape_line(change.after), old)
        if old is None:
            _insert(lines, backend, new)
        else:
            lines[old.number - 1] = lines[old.number - 1].replace(old.text, new, 1)
    elif old:
        del lines[old.number - 1]
    return replace(file, text="".join(lines))


def _require_line_of(server: str, text: str, old: Line | None) -> str:
    """Return the text unchanged. Raises Refused unless it is one line for that server; its name may be a variable."""
    words = _split(text)
    is_named = words[:2] == ["server", server] or (old is not None and words[:2] == _split(old.text)[:2])
    if not is_named or len(words) < FIRST_OPTION or any(mark in text for mark in "\n\r\0"):
        raise Refused(f"this is not a line for server {server}: {clean(text)}")
    return text


def _insert(lines: list[str], backend: ProxyConfig, text: str) -> None:
    """Insert a line outside of conditions, after its peers or else at the end, and indent it like that line."""
    header = backend.lines[0]
    unconditional = [line for line in backend.lines if line.depth == header.depth]
    anchor = backend.new_line_place.line if backend.new_line_place else unconditional[-1]
    previous = lines[anchor.number - 1]
    indent = INDENT if anchor is header else previous[: len(previous) - len(previous.lstrip())]
    newline = "\r\n" if lines[header.number - 1].endswith("\r\n") else "\n"
    if not previous.endswith("\n"):
        lines[anchor.number - 1] += newline
    lines.insert(anchor.number, f"{indent}{text}{newline}")


def _split(text: str) -> list[str]:
    return split_words(text, Variables()) or []


def _find_keyword(text: str, keyword: str) -> Iterator[int]:
    """Yield the positions of a parameter among the words of a server line; not where the word is a name or a value."""
    options = _split(text)[FIRST_OPTION:]
    return (FIRST_OPTION + position for position in find_keywords(options) if options[position] == keyword)


def _append_words(text: str, words: str) -> str:
    """Append after the last word, before a comment."""
    _, end = find_word_spans(text)[-1]
    return f"{text[:end]} {words}{text[end:]}"


def _remove_last_keyword(text: str, keyword: str) -> str:
    """The line without that word and the space before it."""
    position = max(_find_keyword(text, keyword), default=None)
    if position is None:
        return text
    spans = find_word_spans(text)
    return text[: spans[position - 1][1]] + text[spans[position][1] :]


def _make_weight_template(text: str) -> str:
    spans = find_word_spans(text)
    position = max(_find_keyword(text, "weight"), default=len(spans))
    if position + 1 >= len(spans):
        return _append_words(text, "weight {weight}")
    start, end = spans[position + 1]
    return f"{text[:start]}{{weight}}{text[end:]}"
