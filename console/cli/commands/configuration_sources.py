"""The configuration files that `init` reads, on this machine or over SSH."""

import re
import shlex
from collections.abc import Iterable, Sequence
from contextlib import AsyncExitStack
from pathlib import Path

from msgspec.structs import replace

from console.cli.common.settings import Mistake, settings
from console.cluster.base.immutable import Immutable
from console.cluster.text import clean
from console.ports.config.files import LocalFiles, RemoteFiles
from console.ports.config.init_template import Host
from console.ports.plugins import Context
from console.ports.protocols import ShellError, Shells, TrustsHosts
from console.ports.protocols.written import Files, ReadsBalancer, ReadsFiles, Unread, WrittenBalancer

SHELL = "ssh"
"""The plugin for remote hosts, and the URL scheme that selects it."""
ADDRESS = re.compile(r"((?:[\w.+-]+@)?(?:\[[\w.:%]+\]|[\w.-]+)(?::\d{1,5})?)(/.+)")


class ConfigurationSource(Immutable, kw_only=True):
    """One configuration file and its load balancer."""

    name: str
    plugin: str
    path: str
    more: tuple[str, ...] = ()
    """Further files of the same load balancer."""
    host: str = ""
    """`[user@]host[:port]`; empty: this machine."""

    @classmethod
    def of(cls, said: str, plugin: str, number: int) -> "ConfigurationSource":
        """`[NAME=]FILE` or `[NAME=]ssh://[user@]host[:port]/FILE`. Raises Mistake."""
        name, remote, rest = said.partition(f"{SHELL}://")
        if not remote:
            name, equals, path = said.partition("=")
            if not equals or "/" in name:  # the path itself contains it
                name, path = "", said
            return cls(name=name or f"lb{number}", plugin=plugin, path=str(Path(path).expanduser()))
        if ":" in rest.partition("/")[0].rpartition("@")[0]:
            raise Mistake(f"--{plugin}: passwords are not allowed in the address; use a key in ~/.ssh or the SSH agent")
        parts = ADDRESS.fullmatch(rest)
        if parts is None:
            raise Mistake(f"--{plugin} {said}: expected [NAME=]{SHELL}://[user@]host[:port]/path/of/the/file")
        name = name.removesuffix("=") or f"lb{number}"
        return cls(name=name, plugin=plugin, host=parts[1], path=parts[2])


def joined_sources(sources: Iterable[ConfigurationSource]) -> list[ConfigurationSource]:
    """One source for each load balancer: a repeated name adds a file. Raises Mistake for files on two hosts."""
    found: dict[str, ConfigurationSource] = {}
    for source in sources:
        first = found.setdefault(source.name, source)
        if first is source:
            continue
        if first.host != source.host:
            raise Mistake(
                f"--{source.plugin}: the files of {source.name} are on different hosts: give each host a name"
            )
        found[source.name] = replace(first, more=(*first.more, source.path))
    return list(found.values())


Read = tuple[ConfigurationSource, WrittenBalancer, Host | None]
"""A source, its content, and its host unless that is this machine."""


async def read_sources(sources: Sequence[ConfigurationSource]) -> list[Read]:
    """Read them in order, over one connection per host. Raises Mistake for the first that cannot be read."""
    found: list[Read] = []
    async with AsyncExitStack() as stack:
        shells: Shells | None = None
        for source in sources:
            files: Files = LocalFiles()
            if source.host:
                if shells is None:
                    shells = _shells()
                    stack.push_async_callback(shells.close)
                files = await _there(source, shells)
            written = await _written(source, files)
            found.append((source, written, Host(address=files.address, shell=files.host) if files.host else None))
    return found


async def _written(source: ConfigurationSource, files: Files) -> WrittenBalancer:
    """Raises Mistake."""
    reads: type[ReadsBalancer] = settings().plugins.load(source.plugin, "config")
    try:
        if not source.more:
            return await reads.read(source.path, files)
        if isinstance(reads, ReadsFiles):
            return await reads.read_all((source.path, *source.more), files)
        raise Mistake(f"--{source.plugin}: {source.name} is given twice: give the main file only")
    except Unread as problem:
        raise Mistake(f"--{source.plugin} {clean(str(problem), limit=1000)}") from None
    except ValueError as mistake:
        raise Mistake(f"--{source.plugin}: {clean(str(mistake), limit=1000)}") from None


def _shells() -> Shells:
    """SSH with the user's own configuration, because there is no cluster file yet."""
    provider = settings().plugins.load(SHELL, "shell")
    made: Shells = provider(provider.Settings(), Context(name="shell"))
    return made


async def _there(source: ConfigurationSource, shells: Shells) -> RemoteFiles:
    """The files of a host. Raises Mistake if its key, or that of a jump host, is unknown, or the login fails."""
    address = source.host
    try:
        if isinstance(shells, TrustsHosts):
            route = await shells.route(source.host)
            address = route.address
            for host in (*route.jumps, source.host):
                await _known(source, host, shells)
        await shells.on(source.host).run(["true"])
    except ShellError as problem:
        raise Mistake(f"--{source.plugin} {clean(str(problem), limit=1000)}") from None
    return RemoteFiles(source.host, address, shells.on(source.host))


async def _known(source: ConfigurationSource, host: str, shells: TrustsHosts) -> None:
    """Raises Mistake for an unknown key: `hosts trust` cannot be used before there is a cluster file."""
    key = await shells.shown(host)
    if key.trust == "changed":
        raise Mistake(f"--{source.plugin} {key.says}")
    if key.trust == "unknown":
        raise Mistake(
            f"--{source.plugin} {clean(host)}: unknown host key {key.kind} {key.fingerprint}. "
            f"Compare it with the key on the host, then connect once with: {_ssh_command(host)}"
        )


def _ssh_command(host: str) -> str:
    """The ssh command for a host and its jump hosts."""
    before, _, last = host.rpartition(",")
    ported = re.search(r":\d+$", last) and (last.count(":") == 1 or "]" in last)
    return shlex.join(["ssh", *(["-J", before] if before else []), f"ssh://{last}" if ported else last])
