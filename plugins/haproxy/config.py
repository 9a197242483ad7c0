"""Reads the backends of haproxy.cfg."""

import asyncio
from collections.abc import Iterable, Mapping
from pathlib import Path

from console.api import CONFIG_LIMIT_BYTES, ShellError, decode_text, read_limited
from plugins._shared.host.output import TRUNCATION_MARK, override_output_limit

from .facts import BackendConfig
from .proxies import Proxy
from .runtime import RuntimeApi
from .sections import SECTION_KEYWORDS, Line, parse_lines


async def read_config(path: str, runtime: RuntimeApi, deadline_s: float) -> Mapping[str, BackendConfig] | None:
    """The settings by backend; None if the file cannot be read, which is not a fault of the load balancer."""
    try:
        async with asyncio.timeout(deadline_s):
            if runtime.shell:
                with override_output_limit(CONFIG_LIMIT_BYTES):
                    result = await runtime.shell.run(["cat", "--", path], timeout_s=deadline_s)
                complete = result.status == 0 and TRUNCATION_MARK not in result.stdout
                return parse_config(result.stdout) if complete else None
            return parse_config(await asyncio.to_thread(_read, Path(path))) if runtime.is_local_file else None
    except (OSError, ValueError, ShellError, TimeoutError):
        return None


def parse_config(text: str) -> dict[str, BackendConfig]:
    return parse_backends(parse_lines(text))


def parse_backends(lines: Iterable[Line]) -> dict[str, BackendConfig]:
    """The settings by backend, from the lines of all files."""
    backends: dict[str, Proxy] = {}
    frontends: dict[str, Proxy] = {}
    named_defaults: dict[str, Proxy] = {}
    healthchecks: dict[str, Proxy] = {}
    defaults = section = Proxy()
    for line in lines:
        words = line.words
        if words[0] not in SECTION_KEYWORDS:
            section.apply_directive(words)
            continue
        name = words[1] if len(words) > 1 else ""
        section = Proxy(
            defaults_section=named_defaults.get(words[words.index("from") + 1]) if "from" in words[1:-1] else None
        )
        if words[0] == "defaults":
            defaults = named_defaults[name] = section
        elif words[0] == "healthcheck":
            healthchecks[name] = section
        elif words[0] in ("frontend", "backend", "listen") and name:
            section.defaults_section = section.defaults_section or defaults
            if words[0] != "frontend":
                backends[name] = section
            if words[0] != "backend":
                frontends[name] = section
    reads_body = {name: check.is_response_body_checked() for name, check in healthchecks.items()}
    routes = {name: frozenset(key for key, proxy in frontends.items() if proxy.can_route_to(name)) for name in backends}
    return {name: backend.to_backend_config(reads_body, routes[name]) for name, backend in backends.items()}


def _read(path: Path) -> str:
    return decode_text(read_limited(path, CONFIG_LIMIT_BYTES))
