"""The configuration files that `init` reads, on this machine or over SSH."""

import re
import shlex
from collections.abc import Iterable, Sequence
from contextlib import AsyncExitStack, suppress

from msgspec.structs import replace

from console.cli.common.settings import UsageError, get_settings
from console.cli.setup.certificates import extract_certificates
from console.cli.setup.hosts import confirm_host_key
from console.cluster.identity.shell_names import make_ssh_argv
from console.cluster.text import clean
from console.config.files import LocalFiles, RemoteFiles
from console.config.init_template import BalancerHost
from console.ports.capabilities import supports
from console.ports.plugins import Context
from console.ports.protocols import ShellError, Shells, TrustsHosts
from console.ports.protocols.written import Files, ReadsBalancer, ReadsFiles, Unread, WrittenBalancer
from console.system.files import expand_home
from console.values.immutable import Immutable

SHELL_PLUGIN = "ssh"
"""The plugin for remote hosts, and the URL scheme that selects it."""
ADDRESS_PATTERN = re.compile(r"((?:[\w.+-]+@)?(?:\[[\w.:%]+\]|[\w.-]+)(?::\d{1,5})?)(/.+)")


class BalancerConfigSource(Immutable, kw_only=True):
    """One configuration file and its load balancer."""

    name: str
    plugin: str
    path: str
    extra_paths: tuple[str, ...] = ()
    """Further files of the same load balancer."""
    host: str = ""
    """`[user@]host[:port]`; empty: this machine."""

    @classmethod
    def parse(cls, text: str, plugin: str, number: int) -> "BalancerConfigSource":
        """`[NAME=]FILE` or `[NAME=]ssh://[user@]host[:port]/FILE`. Raises UsageError."""
        name, remote, rest = text.partition(f"{SHELL_PLUGIN}://")
        if not remote:
            name, equals, path = text.partition("=")
            if not equals or "/" in name:  # the path itself contains it
                name = ""
                path = text
            return cls(name=name or f"lb{number}", plugin=plugin, path=str(expand_home(path)))
        if ":" in rest.partition("/")[0].rpartition("@")[0]:
            raise UsageError(
                f"--{plugin}: passwords are not allowed in the address; use a key in ~/.ssh or the SSH agent"
            )
        parts = ADDRESS_PATTERN.fullmatch(rest)
        if parts is None:
            raise UsageError(f"--{plugin} {text}: expected [NAME=]{SHELL_PLUGIN}://[user@]host[:port]/path/of/the/file")
        name = name.removesuffix("=") or f"lb{number}"
        return cls(name=name, plugin=plugin, host=parts[1], path=parts[2])


def merge_sources(sources: Iterable[BalancerConfigSource]) -> list[BalancerConfigSource]:
    """One source for each load balancer: a repeated name adds a file. Raises UsageError for files on two hosts."""
    by_name: dict[str, BalancerConfigSource] = {}
    for source in sources:
        first = by_name.setdefault(source.name, source)
        if first is source:
            continue
        if first.host != source.host:
            raise UsageError(
                f"--{source.plugin}: the files of {source.name} are on different hosts: give each host a name"
            )
        by_name[source.name] = replace(first, extra_paths=(*first.extra_paths, source.path))
    return list(by_name.values())


class ParsedSource(Immutable):
    """What was read for one load balancer."""

    source: BalancerConfigSource
    config: WrittenBalancer
    host: BalancerHost | None
    """None: this machine."""
    authorities: str
    """The certificates in those of its `ca_files` that this user may read."""


async def read_sources(sources: Sequence[BalancerConfigSource], *, asks: bool = False) -> list[ParsedSource]:
    """Read them in order, over one connection per host. Raises UsageError for the first that cannot be read."""
    results: list[ParsedSource] = []
    async with AsyncExitStack() as stack:
        shells: Shells | None = None
        for source in sources:
            files: Files = LocalFiles()
            if source.host:
                if shells is None:
                    shells = _open_shells()
                    stack.push_async_callback(shells.close)
                files = await _connect(source, shells, asks=asks)
            config = await _read_config(source, files)
            host = BalancerHost(address=files.address, ssh_destination=files.host) if files.host else None
            results.append(ParsedSource(source, config, host, await read_authorities(config, files)))
    return results


async def read_authorities(config: WrittenBalancer, files: Files) -> str:
    texts = []
    for path in config.ca_files:
        with suppress(Unread):
            texts.append(await files.read(path))
    return extract_certificates(texts)


async def _read_config(source: BalancerConfigSource, files: Files) -> WrittenBalancer:
    reader: type[ReadsBalancer] = get_settings().plugins.load(source.plugin, "config")
    try:
        if not source.extra_paths:
            return await reader.read(source.path, files)
        if supports(reader, ReadsFiles):
            return await reader.read_all((source.path, *source.extra_paths), files)
        raise UsageError(f"--{source.plugin}: {source.name} is given twice: give the main file only")
    except Unread as problem:
        raise UsageError(f"--{source.plugin} {clean(str(problem), limit=1000)}") from None
    except ValueError as error:
        raise UsageError(f"--{source.plugin}: {clean(str(error), limit=1000)}") from None


def _open_shells() -> Shells:
    """SSH with the user's own configuration, because there is no cluster file yet."""
    provider = get_settings().plugins.load(SHELL_PLUGIN, "shell")
    shells: Shells = provider(provider.Settings(), Context(name="shell"))
    return shells


async def _connect(source: BalancerConfigSource, shells: Shells, *, asks: bool) -> RemoteFiles:
    """The files of a host. Raises UsageError if its key, or that of a jump host, is unknown, or the login fails."""
    address = source.host
    try:
        if isinstance(shells, TrustsHosts):
            route = await shells.route(source.host)
            address = route.address
            for host in (*route.jumps, source.host):
                if asks:
                    await confirm_host_key(shells, host)
                await _check_host_key(source, host, shells)
        await shells.on(source.host).run(["true"])
    except ShellError as problem:
        raise UsageError(f"--{source.plugin} {clean(str(problem), limit=1000)}") from None
    return RemoteFiles(source.host, address, shells.on(source.host))


async def _check_host_key(source: BalancerConfigSource, host: str, shells: TrustsHosts) -> None:
    """Raises UsageError for an unknown key: `hosts trust` cannot be used before there is a cluster file."""
    key = await shells.shown(host)
    if key.trust == "changed":
        raise UsageError(f"--{source.plugin} {key.says}")
    if key.trust == "unknown":
        raise UsageError(
            f"--{source.plugin} {clean(host)}: unknown host key {key.kind} {key.fingerprint}. "
            f"Compare it with the key on the host, then connect once with: {shlex.join(make_ssh_argv(host))}"
        )
