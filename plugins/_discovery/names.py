"""The other names of a host: those that another host resolves, and the operator's aliases for SSH."""

import glob
import re
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from pathlib import Path

from console import api

LOOKUP_SCRIPT = """for address; do
  echo "$address" $(timeout 2 getent ahosts -- "$address" | cut -d" " -f1; timeout 2 getent hosts -- "$address") &
done; wait"""
MAX_INCLUDE_DEPTH = 4


async def look_up_addresses(shell: api.Shell, addresses: Sequence[str]) -> dict[str, list[str]]:
    output = (await shell.run(["sh", "-c", LOOKUP_SCRIPT, "sh", *addresses])).stdout
    return {words[0]: list(dict.fromkeys(words[1:])) for words in map(str.split, output.splitlines()) if words}


def list_aliases(addresses: Collection[str]) -> list[str]:
    """Return the aliases that the operator's ~/.ssh/config has for these addresses.

    OpenSSH cannot list its aliases, so the file is searched for their `HostName` lines.
    """
    wanted = {address.lower() for address in addresses}
    aliases: list[str] = []
    current: list[str] = []
    for keyword, values in _read_lines(api.expand_home("~/.ssh/config"), 0):
        if keyword in ("host", "match"):
            current = [name for name in values if keyword == "host" and not re.search("[*?!]", name)]
        elif keyword == "hostname" and values[0].lower() in wanted:
            aliases += current[:1]
    return aliases


def _read_lines(path: Path, depth: int) -> Iterator[tuple[str, list[str]]]:
    with suppress(OSError):  # the login reports a configuration that cannot be read
        for line in path.read_text("utf-8", "replace").splitlines():
            match re.findall(r'[^\s="]+', line.partition("#")[0]):
                case [keyword, *patterns] if keyword.lower() == "include" and depth < MAX_INCLUDE_DEPTH:
                    for pattern in patterns:
                        absolute = api.expand_home("~/.ssh") / api.expand_home(pattern)
                        for name in sorted(glob.glob(str(absolute))):  # noqa: PTH207 - it takes no absolute pattern
                            yield from _read_lines(Path(name), depth + 1)
                case [keyword, *values] if values:
                    yield keyword.lower(), values
