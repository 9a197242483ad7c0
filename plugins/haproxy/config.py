"""Reads the files of HAProxy's configuration, and the backends in them."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from functools import partial
from pathlib import Path
from posixpath import basename, join

from console.api import CONFIG_LIMIT_BYTES, Refused, decode_text, describe_timeout, read_limited, run_together
from plugins._shared.host.closed_files import ClosedFiles
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.output import TRUNCATION_MARK, describe_failure, override_output_limit

from .proxies import ProxyConfig
from .runtime import RuntimeApi
from .sections import SECTION_KEYWORDS, Line, SourceFile, parse_lines

SUFFIX = ".cfg"
"""Of a folder, HAProxy loads only the files that end so."""


async def read_config(paths: Sequence[str], runtime: RuntimeApi, deadline_s: float) -> list[SourceFile]:
    """The files for these values of `-f`; none if the host's files are not accessible. Raises Refused."""
    if runtime.file_shell is None:
        return []
    commands = CommandRunner(runtime.file_shell, deadline_s, sudo=runtime.closed_files is not None)
    read_remote = partial(read_remote_file, commands=commands, closed_files=runtime.closed_files)
    try:
        async with asyncio.timeout(deadline_s):
            return await read_files(commands, paths, read_remote if runtime.shell else _read_local_file)
    except TimeoutError:
        raise Refused(describe_timeout(deadline_s)) from None
    except (OSError, ValueError) as error:
        raise Refused(str(error)) from None


async def read_files(
    commands: CommandRunner, paths: Sequence[str], read_text: Callable[[str], Awaitable[str]]
) -> list[SourceFile]:
    """The files for these values of `-f`, in the order in which HAProxy loads them. Raises Refused."""
    files = await list_files(commands, paths)
    texts = await run_together(*map(read_text, files))
    if sum(map(len, texts)) > CONFIG_LIMIT_BYTES:
        raise Refused(f"the files of HAProxy are larger than {CONFIG_LIMIT_BYTES // 1024} KiB together")
    return list(map(SourceFile, files, texts, strict=True))


async def list_files(commands: CommandRunner, paths: Sequence[str]) -> list[str]:
    """The paths, with each folder replaced by its files. Raises Refused."""
    groups = await run_together(*(_list_folder(commands, path) for path in paths))
    return [file for group in groups for file in group]


def make_listing_argv(path: str) -> list[str]:
    """The command that prints the files of a folder, or else the path of a file."""
    return ["find", "-L", path, "-maxdepth", "1", "-type", "f"]


async def _list_folder(commands: CommandRunner, path: str) -> list[str]:
    if path.endswith(SUFFIX):  # it saves a round trip for the usual single file
        return [path]
    argv = make_listing_argv(path)
    result = await commands.run(argv)
    if result.status and commands.uses_sudo and await commands.is_allowed_by_sudo(argv):
        result = await commands.run(argv, privileged=True)
    if result.status:  # reading it shows the cause, or succeeds if it is a file that sudo allows
        return [path]
    found = result.stdout.splitlines()
    return [path] if path in found else sorted(filter(is_loaded_from_folder, found))


def is_loaded_from_folder(path: str) -> bool:
    return path.endswith(SUFFIX) and not basename(path).startswith(".")


def parse_config(text: str) -> dict[str, ProxyConfig]:
    return parse_backends(parse_lines(text))


def parse_backends(lines: Iterable[Line]) -> dict[str, ProxyConfig]:
    """The settings by backend, from the lines of all files."""
    backends: dict[str, ProxyConfig] = {}
    frontends: dict[str, ProxyConfig] = {}
    sections_by_keyword = {"frontend": [frontends], "backend": [backends], "listen": [frontends, backends]}
    named_defaults: dict[str, ProxyConfig] = {}
    healthchecks: dict[str, ProxyConfig] = {}
    defaults = ProxyConfig()
    section = ProxyConfig()
    state_paths = {"server-state-base": "", "server-state-file": ""}
    has_zero_warning = False
    reload_limit = ""
    for line in lines:
        words = line.words
        has_zero_warning |= words[0] == "zero-warning"
        if words[0] == "hard-stop-after":
            reload_limit = " ".join(words)
        if words[0] in state_paths:
            state_paths[words[0]] = words[-1]
        if words[0] not in SECTION_KEYWORDS:
            section.apply_line(line, backends)
            continue
        name = words[1] if len(words) > 1 else ""
        is_proxy = words[0] in sections_by_keyword and name
        section = _begin_section(line, defaults, named_defaults)
        section.has_namesake = words[0] in ("backend", "listen") and name in backends
        if words[0] == "defaults":
            defaults = section
            named_defaults[name] = section
        elif words[0] == "healthcheck":
            healthchecks[name] = section
        elif is_proxy:
            for sections in sections_by_keyword[words[0]]:
                sections[name] = section
    frontends_by_backend = _index_frontends(frontends, backends)
    for name, backend in backends.items():
        backend.healthchecks = healthchecks
        backend.frontends = frozenset(frontends_by_backend[name])
        backend.state_file = _find_state_file(name, backend, state_paths)
        backend.has_zero_warning = has_zero_warning
        backend.reload_limit = reload_limit
    return backends


def _index_frontends(frontends: Mapping[str, ProxyConfig], backends: Mapping[str, ProxyConfig]) -> dict[str, list[str]]:
    """Return the names of the frontends that can use each backend."""
    names: dict[str, list[str]] = {backend: [] for backend in backends}
    for name, frontend in frontends.items():
        for target in frontend.select_targets(backends):
            names[target].append(name)
    return names


def _begin_section(header: Line, defaults: ProxyConfig, named_defaults: Mapping[str, ProxyConfig]) -> ProxyConfig:
    """A section with the settings that it inherits."""
    words = header.words
    base = named_defaults.get(words[words.index("from") + 1]) if "from" in words[1:-1] else None
    inherits = words[0] in ("frontend", "backend", "listen")
    section = (base or (defaults if inherits else ProxyConfig())).make_derived_section()
    section.lines.append(header)
    if words[0] == "defaults" and header.condition and defaults.may_disable_new_server:
        section.state_doubt = f"`{header.condition}`"  # it may or may not replace the section before it
    return section


def _find_state_file(name: str, backend: ProxyConfig, global_paths: Mapping[str, str]) -> str:
    file_by_scope = {"global": global_paths["server-state-file"], "local": backend.local_state_file or name}
    file = file_by_scope.get(backend.state_file_scope)
    return join(global_paths["server-state-base"], file) if file else ""


async def read_remote_file(path: str, commands: CommandRunner, closed_files: ClosedFiles | None) -> str:
    with override_output_limit(CONFIG_LIMIT_BYTES):
        result = await commands.run(["cat", "--", path])
        if closed_files and "Permission denied" in result.stderr:
            result = await closed_files.read(path) or result
    if result.status:
        raise Refused(describe_failure(result))
    if TRUNCATION_MARK in result.stdout:
        raise Refused(f"{path} is larger than {CONFIG_LIMIT_BYTES // 1024} KiB")
    return result.stdout


async def _read_local_file(path: str) -> str:
    return decode_text(await asyncio.to_thread(read_limited, Path(path), CONFIG_LIMIT_BYTES), errors="replace")
