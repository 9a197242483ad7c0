"""Finds the line of a field in TOML, and names the field as `runbook show` numbers the stages."""

import re


def find_line(text: str, path: str) -> int | None:
    """Line number of a path such as `$.stages[1].name`; None if unknown."""
    lines = text.splitlines()
    start = -1
    header = r"\s*\[\["
    parts = re.findall(r"(\w+)\[(\d+)\]", path)
    for name, number in parts:
        header = rf"{header}\s*{name}\s*"
        headers = [index for index in range(start + 1, len(lines)) if re.match(rf"{header}\]\]", lines[index])]
        if int(number) >= len(headers):
            return None
        start = headers[int(number)]
        header = rf"{header}\."
    if table := re.match(r"\$\.(\w+)(?:\.|$)", path):
        start = next((index for index, line in enumerate(lines) if re.match(rf"\s*\[\s*{table[1]}\s*\]", line)), start)
    for name in reversed(re.findall(r"\.([\w-]+)(?![\w-]*\[\d)", path)):  # `with.weight` may be within `with = {…}`
        key = re.compile(rf"\s*\"?{re.escape(name)}\"?\s*=")
        for index in range(start + 1, len(lines)):
            if key.match(lines[index]):
                return index + 1
            if lines[index].lstrip().startswith("[["):
                break
    return start + 1 if start >= 0 else None


def describe_path(path: str) -> str:
    """Return the words for a path: `stage 2.3, manual` for `$.stages[1].stages[2].manual`."""
    number = ""
    match = re.match(r"\$\.stages\[(\d+)\](?:\.stages\[(\d+)\])?", path)
    if match:
        number = "stage " + ".".join(str(int(index) + 1) for index in match.groups() if index)
    elif match := re.match(r"\$\.parameters\[(\d+)\]", path):
        number = f"parameter {int(match[1]) + 1}"
    field = path[match.end() if match else 0 :].removeprefix("$").removeprefix(".").replace("[...]", "")
    return ", ".join(filter(None, (number, field)))
