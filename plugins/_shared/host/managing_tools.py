"""Recognizes the comments with which configuration management marks the files and blocks that it writes.

Such a tool restores a file that differs from its template, and then reloads the program. So an edit would not last,
and would itself cause the reload that ends the change.
"""

import re
from functools import lru_cache
from itertools import islice, takewhile

TOOL_SYNTAX = r"\b(ansible|puppet|openvox|chef|cinc|salt)(?:stack)?\b"
VERB_SYNTAX = (
    "(?:managed|generated|maintained|controlled|created|deployed|written|distributed|provisioned|configured|rendered"
    "|templated|installed|dropped off)"
)
AGENT_SYNTAX = rf"\b(?:by|via|with|from|through|using)\W+(?:the\W+)?{TOOL_SYNTAX}"
HEADER_PATTERN = re.compile(
    rf"{VERB_SYNTAX}\b.{{0,60}}?{AGENT_SYNTAX}"
    rf"|{TOOL_SYNTAX}[ _-](?:managed|manages|maintains|generated|control|controlled|controls)\b(?! block)"
    rf"|{TOOL_SYNTAX}(?: will overwrite|://)",
    re.IGNORECASE,
)
NEGATED_CLAUSE_PATTERN = re.compile(rf"\bnot {VERB_SYNTAX}(?: {AGENT_SYNTAX})?", re.IGNORECASE)
"""A clause such as `not managed by Ansible`. It may be about other files, so the rest of the header counts."""
PAST_PATTERN = re.compile(rf"\b(?:no longer|formerly|previously) {VERB_SYNTAX}", re.IGNORECASE)
BLOCK_PATTERN = re.compile(r"\s*#.*\b(BEGIN|END) ANSIBLE MANAGED|\s*#\W*(start|end) managed zone", re.IGNORECASE)
MAX_HEADER_LINES = 60
TEXT_CACHE_SIZE = 4
"""One file is asked about for each of its backends."""


def find_managing_tool(text: str, first_line: int = 1, last_line: int = 0) -> str | None:
    """The name of the tool that writes this whole file, or a block that has some of these lines."""
    if tool := _find_tool_in_header(text):
        return tool
    tools = _index_managed_lines(text)
    return next((tools[number] for number in range(first_line, last_line + 1) if number in tools), None)


@lru_cache(maxsize=TEXT_CACHE_SIZE)
def _find_tool_in_header(text: str) -> str | None:
    lines = text.split("\n")
    comments = takewhile(lambda line: line.lstrip()[:1] in ("", "#"), islice(lines, MAX_HEADER_LINES))
    header = " ".join(line.strip("# \t\r") for line in comments)
    if (match := HEADER_PATTERN.search(NEGATED_CLAUSE_PATTERN.sub("", header))) and not PAST_PATTERN.search(header):
        return (match[1] or match[2] or match[3]).capitalize()
    return None


@lru_cache(maxsize=TEXT_CACHE_SIZE)
def _index_managed_lines(text: str) -> dict[int, str]:
    """By the number of each line within a marked block: its tool."""
    tools = {}
    tool = None
    for number, line in enumerate(text.split("\n"), 1):
        if marker := BLOCK_PATTERN.match(line):
            opens = (marker[1] or marker[2]).lower() != "end"
            name = "Ansible" if marker[1] else "Salt"
            tool = name if opens else None
        elif tool:
            tools[number] = tool
    return tools
