"""Finds the unit that an upgrade has put in the place of a missing one."""

import re

from plugins._shared.host.facts import ReadError
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.units import MatchingUnits

VERSION_PATTERN = re.compile(r"\d+(?:\.\d+)+")
SUFFIX = ".service"


async def find_new_name(commands: CommandRunner, unit: str) -> str:
    """The only unit whose name differs by nothing but a version, as php8.3-fpm does from php8.2-fpm; else empty.

    A number without a dot is no version: mongod2 is another member than mongod1.
    """
    parts = VERSION_PATTERN.split(unit.removesuffix(SUFFIX))
    if len(parts) == 1 or "@" in unit:
        return ""
    try:
        found = await commands.read_fact(MatchingUnits(("*".join(parts) + SUFFIX,), ("Id", "LoadState")))
    except ReadError:
        return ""
    loaded = {each.get("Id", "").removesuffix(SUFFIX) for each in found if each.get("LoadState") == "loaded"}
    names = [name for name in loaded if VERSION_PATTERN.split(name) == parts]
    return names[0] + (SUFFIX if unit.endswith(SUFFIX) else "") if len(names) == 1 else ""
