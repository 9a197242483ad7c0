"""The configuration files that `init` reads, on this machine or over SSH."""

import re
from collections.abc import Sequence
from contextlib import suppress

from msgspec.structs import replace

from console.base.system.files import expand_home
from console.base.values.immutable import Immutable
from console.base.values.text import clean
from console.cli.common.settings import UsageError, get_settings
from console.cli.setup.certificates import extract_certificates
from console.ports.capabilities import supports
from console.ports.protocols.written import Files, ReadsBalancer, ReadsFiles, Unread, WrittenBalancer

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
    """The host of the file, as `[user@]host[:port]`; empty for this machine."""

    @classmethod
    def parse(cls, text: str, plugin: str, number: int) -> BalancerConfigSource:
        """Parse `[NAME=]FILE` or `[NAME=]ssh://[user@]host[:port]/FILE`. Raises UsageError."""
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


def parse_sources(plugin: str, texts: Sequence[str], first_number: int) -> list[BalancerConfigSource]:
    """One source for each load balancer: a repeated name adds a file. Raises UsageError."""
    by_name: dict[str, BalancerConfigSource] = {}
    for number, text in enumerate(texts, first_number):
        source = BalancerConfigSource.parse(text, plugin, number)
        first = by_name.setdefault(source.name, source)
        if first is source:
            continue
        if first.host != source.host:
            raise UsageError(
                f"--{source.plugin}: the files of {source.name} are on different hosts: give each host a name"
            )
        by_name[source.name] = replace(first, extra_paths=(*first.extra_paths, source.path))
    return list(by_name.values())


async def read_authorities(config: WrittenBalancer, files: Files) -> str:
    texts = []
    for path in config.ca_files:
        with suppress(Unread):
            texts.append(await files.read(path))
    return extract_certificates(texts)


async def read_config(source: BalancerConfigSource, files: Files) -> WrittenBalancer:
    """Read the configuration of a load balancer with its plugin. Raises UsageError."""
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
