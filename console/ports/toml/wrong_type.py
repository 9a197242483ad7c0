"""Explains a value of the wrong type in plain English, with an example of a valid one."""

import json
import re
from collections.abc import Sequence
from datetime import date, time

from console.cluster.text import clean

TYPE_DESCRIPTIONS = {
    "int": "a whole number",
    "float": "a number",
    "str": "a text in quotes",
    "bool": "true or false",
    "array": "a list",
    "object": "a table",
}
"""By msgspec's name of the type."""
EXAMPLE_VALUES = {"int": "1", "float": "2.5", "str": '"…"', "bool": "true"}


def describe_expected_type(kinds: Sequence[str], path: str, value: object) -> str:
    """What the key at this path needs; `kinds` are msgspec's names of the possible types."""
    message = f"expected {' or '.join(TYPE_DESCRIPTIONS.get(kind, kind) for kind in kinds if kind != 'null')}"
    if "[...]" in path:  # msgspec does not name a key that is not declared
        return message
    table = re.sub(r"\[\d+\]", "", path).removeprefix("$.")
    key, in_list = table.rpartition(".")[2], path.endswith("]")
    if "object" in kinds:
        if in_list:
            return f"{message}: write [[{table}]] above the keys of each"
        if "[" in path:
            return f'{message}, as in {key} = {{ plugin = "…" }}'
        return f"expected one table: write [{table}] once, and its keys below it"
    if "array" in kinds:
        if isinstance(value, dict):
            return f"expected a list of tables: write [[{table}]] above the keys of each, with two brackets"
        return f"{message}, as in {key} = [{_make_example('int' if isinstance(value, int) else 'str', key, value)}]"
    if kinds[0] not in EXAMPLE_VALUES:
        return message
    example = _make_example(kinds[0], key, value)
    return f"{message}, as in {key} = {f'[{example}]' if in_list else example}"


def _make_example(kind: str, key: str, value: object) -> str:
    """The value as it was probably meant, or any other of this type."""
    if isinstance(value, int | float | str | date | time) and not isinstance(value, bool):
        if kind == "str":
            return json.dumps(clean(str(value), limit=60), ensure_ascii=False)
        if kind == "int" and isinstance(value, int):
            return str(value)
    return "8080" if key == "port" else EXAMPLE_VALUES[kind]
