"""Runs the commands that the console prints for mongosh, which is not installed with the tests."""

import json
import re
from collections.abc import Callable, Mapping
from typing import Any

LINE = re.compile(
    r'^(?:db\.getSiblingDB\("([^"]+)"\)\.(get\w+)\((".*?")\) \|\| )?'
    r'db\.getSiblingDB\("([^"]+)"\)\.(\w+)\((.*?)\)$',
    re.MULTILINE | re.DOTALL,
)
"""`found || created`, or one command."""
FOUND = {"getRole": ("rolesInfo", "roles"), "getUser": ("usersInfo", "users")}
COMMANDS: Mapping[str, Callable[..., dict[str, Any]]] = {
    "createRole": lambda given: {"createRole": given.pop("role"), **given},
    "createUser": lambda given: {"createUser": given.pop("user"), **given},
    "updateRole": lambda name, given: {"updateRole": name, **given},
    "grantRolesToUser": lambda name, roles: {"grantRolesToUser": name, "roles": roles},
}
Run = Callable[[str, dict[str, Any]], Any]
"""Runs a command in a database and returns its answer."""


def typed(text: str, password: str, run: Run) -> None:
    """Run them as the administrator; `password` is typed at each prompt."""
    text = "\n".join(line for line in text.splitlines() if not line.startswith("//"))
    done = LINE.sub("", text).strip()
    assert not done, done
    for looked_in, looks, name, database, verb, arguments in LINE.findall(text):
        if looks:
            command, key = FOUND[looks]
            if run(looked_in, {command: json.loads(name)})[key]:
                continue
        run(database, COMMANDS[verb](*_values(arguments.replace("passwordPrompt()", json.dumps(password)))))


def _values(arguments: str) -> list[Any]:
    named = re.sub(r"(?<=[{,\s])(\w+): ", r'"\1": ', arguments)
    found: list[Any] = json.loads(re.sub(r",(\s*\])", r"\1", f"[{named}]"))
    return found
