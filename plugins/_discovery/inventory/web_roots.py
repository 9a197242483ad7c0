"""The folders that nginx and Apache serve."""

import re
from collections.abc import Sequence
from contextlib import suppress
from posixpath import normpath

from console import api
from plugins._shared.host.facts import ReadError
from plugins._shared.host.loaded_files import search_files
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.programs import APACHE, NGINX
from plugins._shared.host.services import DEADLINE_S, Service
from plugins.systemd.configuration_check import prepare_test

LINE_PATTERN = r"(^|[{};])\s*(Document)?root\s"
"""The lines that grep selects. Other lines may have secrets, and stay on the host."""
ROOT_PATTERN = re.compile(r"""(?:^|[{};])\s*(?:Document)?root\s+(?:"(/[^"]*)"|'(/[^']*)'|(/[^\s;]*))""", re.IGNORECASE)


async def list_web_roots(shell: api.Shell, services: Sequence[Service]) -> list[str]:
    """Return the document roots of the units that run nginx or Apache.

    Only the files that a unit loads are read, because a disabled site may name an old installation.
    """
    commands = CommandRunner(shell, DEADLINE_S)
    roots: list[str] = []
    for service in filter(_is_web_server_unit, services):
        with suppress(ReadError):  # the usual folders remain
            if test := await prepare_test(commands, service.name):
                roots += _parse_roots(await search_files(commands, await test.list_files(), LINE_PATTERN))
    return list(dict.fromkeys(roots))


def _is_web_server_unit(service: Service) -> bool:
    return service.plugin == "systemd" and any(program.is_run_by(service.program) for program in (NGINX, APACHE))


def _parse_roots(text: str) -> list[str]:
    settings = (line.partition("#")[0] for line in text.splitlines())
    return [normpath("".join(path)) for line in settings for path in ROOT_PATTERN.findall(line)]
