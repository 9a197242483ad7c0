"""Finds the fix for a line that is not valid TOML, without repeating its values, which may be secret."""

import re
import tomllib
from collections.abc import Iterator, Sequence
from itertools import combinations

LONGEST = 300
"""Characters of a line that is examined."""
TABLE = re.compile(r"\s*(\[\[?)\s*([^\[\]]+?)\s*\]")
KEY = re.compile(r"""\s*([\w.-]+|"[^"]*"|'[^']*')\s*=""")
Edit = tuple[re.Pattern[str], str, str]


def _edit(pattern: str, by: str, says: str) -> Edit:
    return re.compile(pattern), by, says


EDITS: Sequence[Edit] = (
    _edit(r"^(\s*[\w.-]+\s*):", r"\1=", "write = instead of : after the key"),
    _edit(r"^(\s*\[*\s*\w+) +(?=\w+\s*[=\]])", r"\1_", "write _ instead of the space in the name"),
    _edit(r"^(\s*[\w.-]+)\s+(?=[^\s=])", r"\1 = ", "write = between the key and its value"),
    _edit(r"=\s*$", "= 0", "write a value after =, or delete the line"),
    _edit(r"^\s*(//|;|--)", "#", "begin comments with #"),
    _edit(r"\s(//|;|--).*$", "", "begin comments with #"),
    _edit(r"\s*[,;]\s*$", "", "delete the , or ; at the end of the line"),
    _edit(r"^\s*\[\[\s*([\w.-]+)\s*\]?\s*$", r"[[\1]]", "close it with ]]"),
    _edit(r"^\s*\[\s*([\w.-]+)\s*$", r"[\1]", "close it with ]"),
    _edit(r"^\s*\[\s*([\w.-]+)\s*\]\]", r"[[\1]]", "begin it with [["),
    _edit(
        r"=\s*(?i:true|false|yes|no|on|off)\b", "= true", "write true or false in lower case, or put a text in quotes"
    ),
    _edit(r"(=\s*\d+),(\d+)(?=\s*$)", r"\1.\2", "write a decimal point instead of a comma"),
    _edit(r"""=\s*(?:"[^"']*'|'[^"']*")""", '= ""', "use the same quote before and after the text"),
    _edit(r"""=\s*(["'])([^"']*)$""", r"= \1\2\1", "add the missing quote at the end of the text"),
    _edit(r"""=\s*([^"'\s\[{][^"']*)(["'])""", r"= \2\1\2", "add the missing quote at the beginning of the text"),
    _edit(r"""=\s*[^"'\s\[{#][^"'#]*""", '= ""', 'put the text in quotes, as in key = "text"'),
    _edit(r"(=\s*\[[^\]]*)$", r"\1]", "add the missing ] at the end of the list"),
    _edit(r"""(["'])\s+(?=["'])""", r"\1, ", "write commas between the values"),
    _edit(
        r"""([\[,]\s*)([^\s"',\[\]{}][^"',\[\]{}]*)(?=[,\]])""", r'\1""', 'put each text in quotes, as in ["a", "b"]'
    ),
    _edit(r"""([\[,]\s*)(["'])([^"',\]]*)(?=[,\]])""", r"\1\2\3\2", "add the missing quote at the end of the text"),
    _edit(
        r"""([\[,]\s*)([^\s"',\]][^"',\]]*)(["'])""", r"\1\3\2\3", "add the missing quote at the beginning of the text"
    ),
    _edit(r",\s*}", "}", "delete the comma before }"),
    _edit(r"({[^}]*?),?\s*$", r"\1}", "write everything from { to } on one line"),
    _edit(r"(\S)\s+(?=[\w.-]+\s*=)", r"\1\n", "write each key on a line of its own"),
    _edit(r"\\", "/", r"write \\ instead of \, or use single quotes"),
)
"""What people type instead of TOML, the valid form, and the fix. An edit counts only if it makes the line valid."""


def fix(lines: Sequence[str], number: int) -> str:
    """What to change for an error in this line; empty if that is unknown."""
    if again := _repeated(lines, number):
        return again
    if not _is_valid(lines[number - 1]):
        return _edited(lines[number - 1])
    # A list without its end is only noticed at the next table, and a text without its second ' at the end of the file.
    before = next((at for at in range(number - 1, 0, -1) if lines[at - 1].strip()), number)
    quoted = (at for at, line in enumerate(lines, 1) if line.count("'") % 2 and not _is_valid(line))
    for at in (before, next(quoted, number)):
        if says := _edited(lines[at - 1]):
            return f"line {at}: {says}"
    return ""


def _edited(line: str) -> str:
    """What to do to make a line valid, in at most two edits; empty if it is valid, or that is not enough."""
    if len(line) > LONGEST or _is_valid(line):
        return ""
    for edits in (*combinations(EDITS, 1), *combinations(EDITS, 2)):
        fixed = line
        for pattern, by, _ in edits:
            fixed, count = pattern.subn(by, fixed)
            if not count:
                break
        else:
            if _is_valid(fixed):
                return ", and ".join(dict.fromkeys(says for _, _, says in edits))
    return ""


def _is_valid(line: str) -> bool:
    try:
        tomllib.loads(line)
    except (ValueError, RecursionError):
        return False
    return True


def _repeated(lines: Sequence[str], number: int) -> str:
    """The fix for a table or a key that is in the file twice."""
    line = lines[number - 1]
    if table := TABLE.match(line):
        before = [(at, found[1]) for at, found in _tables(lines[: number - 1]) if found[2] == table[2]]
        if not before or all(brackets == "[[" for _, brackets in (*before, (number, table[1]))):
            return ""
        name, first = table[2], before[0][0]
        return f"[{name}] is also in line {first}: if there can be several, write [[{name}]] each time, else keep one"
    if key := KEY.match(line):
        for at in range(number - 1, 0, -1):
            if TABLE.match(lines[at - 1]):
                break
            if (other := KEY.match(lines[at - 1])) and other[1] == key[1]:
                return f"`{key[1]}` is also in line {at}: delete one of them"
    return ""


def _tables(lines: Sequence[str]) -> Iterator[tuple[int, re.Match[str]]]:
    return ((at, found) for at, line in enumerate(lines, 1) if (found := TABLE.match(line)))
