"""Reads the backends of haproxy.cfg."""

import asyncio
from collections.abc import Iterable, Mapping
from pathlib import Path

from console.api import CONFIG_LIMIT_BYTES, ShellError, decode_text, read_limited
from plugins._shared.host.output import TRUNCATED, allow_output

from .facts import BackendFacts
from .proxies import Proxy
from .runtime import Runtime
from .sections import SECTIONS, Line, lines_of


async def read_config(path: str, runtime: Runtime, deadline_s: float) -> Mapping[str, BackendFacts] | None:
    """The settings by backend; None if the file cannot be read, which is not a fault of the load balancer."""
    try:
        async with asyncio.timeout(deadline_s):
            if runtime.shell:
                with allow_output(CONFIG_LIMIT_BYTES):
                    done = await runtime.shell.run(["cat", "--", path], timeout_s=deadline_s)
                complete = done.status == 0 and TRUNCATED not in done.stdout
                return parse_config(done.stdout) if complete else None
            return parse_config(await asyncio.to_thread(_read, Path(path))) if runtime.local else None
    except (OSError, ValueError, ShellError, TimeoutError):
        return None


def parse_config(text: str) -> dict[str, BackendFacts]:
    """The settings by backend."""
    return backends_of(lines_of(text))


def backends_of(lines: Iterable[Line]) -> dict[str, BackendFacts]:
    """The settings by backend, from the lines of all files."""
    backends: dict[str, Proxy] = {}
    frontends: dict[str, Proxy] = {}
    named: dict[str, Proxy] = {}
    healthchecks: dict[str, Proxy] = {}
    defaults = section = Proxy()
    for line in lines:
        words = line.words
        if words[0] not in SECTIONS:
            section.directive(words)
            continue
        name = words[1] if len(words) > 1 else ""
        section = Proxy(base=named.get(words[words.index("from") + 1]) if "from" in words[1:-1] else None)
        if words[0] == "defaults":
            defaults = named[name] = section
        elif words[0] == "healthcheck":
            healthchecks[name] = section
        elif words[0] in ("frontend", "backend", "listen") and name:
            section.base = section.base or defaults
            if words[0] != "frontend":
                backends[name] = section
            if words[0] != "backend":
                frontends[name] = section
    reading = {name: check.reads_body() for name, check in healthchecks.items()}
    return {
        name: backend.facts(reading, frozenset(key for key, frontend in frontends.items() if frontend.leads_to(name)))
        for name, backend in backends.items()
    }


def _read(path: Path) -> str:
    return decode_text(read_limited(path, CONFIG_LIMIT_BYTES))
