"""Finds the folders of a host that have Passwork.

1. What the web server serves decides. Only if that is not Passwork, the usual folders are searched.
2. A link is preferred to its target, because it also leads to the next release.

Example: nginx serves /srv/passwork/releases/7.1.0/public. The folder is /srv/passwork/current, which leads there.
"""

import glob
import re
from collections.abc import Iterable, Sequence
from contextlib import suppress
from posixpath import basename, dirname, join, normpath

from msgspec.structs import replace

from console import api
from plugins._shared.host.facts import ReadError
from plugins._shared.host.loaded_files import search_files
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.programs import APACHE, NGINX
from plugins._shared.host.scripts import load_script
from plugins._shared.host.services import DEADLINE_S, Service, read_command_stdout
from plugins.systemd.configuration_check import prepare_test

FIND_PASSWORK_SCRIPT = load_script(__file__, "passwork.sh")
USUAL_FOLDERS = ("/var/www", "/opt", "/srv")
SEARCH_LEVELS = ("", "/*", "/*/*")
"""Globs for each depth of the search. The connection string is searched as deep, so its config.env is found too."""
SEARCH_TIMEOUT = ("timeout", "-s", "KILL", "5")
"""The command that ends a search, because a network file system may hang."""
ROOT_LINE_PATTERN = r"(^|[{};])\s*(Document)?root\s"
"""The lines that grep selects. Other lines may have secrets, and stay on the host."""
ROOT_PATTERN = re.compile(r"""(?:^|[{};])\s*(?:Document)?root\s+(?:"(/[^"]*)"|'(/[^']*)'|(/[^\s;]*))""", re.IGNORECASE)


class Installation(api.Immutable):
    """One path to a folder that has Passwork."""

    settings_file: str
    """The path of its settings, relative to the folder. It differs between versions."""
    folder: str
    real_settings_file: str
    real_folder: str

    @property
    def is_link(self) -> bool:
        """Whether the path is a link to a release.

        A link with the name of its target does not count: it has only moved the folder.
        """
        return basename(self.folder) not in ("..", basename(self.real_folder))


async def list_installations(shell: api.Shell, services: Sequence[Service]) -> list[Installation]:
    """Return the installations of Passwork on a host, the most likely first.

    Releases that share their settings count as one. Raises ShellError.
    """
    roots = await list_web_roots(shell, services)
    found = await _list_served(shell, roots)
    if not found:
        mounts = [path for service in services for _, path in service.mounts]
        places = [*USUAL_FOLDERS, *roots, *map(dirname, roots), *mounts]
        patterns = (glob.escape(place) + level for level in SEARCH_LEVELS for place in places)
        found = sorted(await _search(shell, patterns), key=_rank_path)
    by_settings: dict[str, Installation] = {}
    for each in found:
        by_settings.setdefault(each.real_settings_file, each)
    return list(by_settings.values())


async def _list_served(shell: api.Shell, roots: Sequence[str]) -> list[Installation]:
    """Return the installations that these web roots belong to.

    A root is the folder itself, or its `public`. If the root is a link, only `..` leads above its target.
    """
    folders = (folder for root in roots for folder in (root, dirname(root), join(root, "..")))
    return [await _choose_stable_path(shell, each) for each in await _search(shell, map(glob.escape, folders))]


async def _choose_stable_path(shell: api.Shell, served: Installation) -> Installation:
    """Return a link that leads to the served release, or else the release itself.

    Such a link is beside the release, or beside the folder of all releases.
    """
    if served.is_link:
        return served
    if basename(served.folder) == "..":
        served = replace(served, folder=served.real_folder)
    parent = dirname(served.real_folder)
    neighbours = await _search(shell, (join(glob.escape(folder), "*") for folder in (parent, dirname(parent))))
    links = (each for each in neighbours if each.is_link and each.real_folder == served.real_folder)
    return min(links, key=_rank_path, default=served)


def _rank_path(installation: Installation) -> tuple[bool, bool]:
    """Return a sort key that puts links first, and `current` before a link to the previous release."""
    return not installation.is_link, basename(installation.folder) != "current"


async def _search(shell: api.Shell, patterns: Iterable[str]) -> list[Installation]:
    arguments = dict.fromkeys(patterns)
    if not arguments:
        return []
    output = await read_command_stdout(shell, *SEARCH_TIMEOUT, "sh", "-c", FIND_PASSWORK_SCRIPT, "sh", *arguments)
    rows = (line.split("\t") for line in output.splitlines())
    return [Installation(*row) for row in rows if len(row) == len(Installation.__struct_fields__)]


async def list_web_roots(shell: api.Shell, services: Sequence[Service]) -> list[str]:
    """Return the document roots of the units that run nginx or Apache.

    Only the files that a unit loads are read, because a disabled site may name an old installation.
    """
    commands = CommandRunner(shell, DEADLINE_S)
    roots: list[str] = []
    for service in filter(_is_web_server_unit, services):
        with suppress(ReadError):  # the usual folders remain
            if test := await prepare_test(commands, service.name):
                roots += _parse_roots(await search_files(commands, await test.list_files(), ROOT_LINE_PATTERN))
    return list(dict.fromkeys(roots))


def _is_web_server_unit(service: Service) -> bool:
    return service.plugin == "systemd" and any(program.is_run_by(service.program) for program in (NGINX, APACHE))


def _parse_roots(text: str) -> list[str]:
    settings = (line.partition("#")[0] for line in text.splitlines())
    return [normpath("".join(path)) for line in settings for path in ROOT_PATTERN.findall(line)]
