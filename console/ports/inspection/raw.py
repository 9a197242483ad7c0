"""The raw documents of one node: what each vendor answered, bounded, and with every secret hidden."""

import asyncio
import re
import time
from collections.abc import Collection, Iterator
from datetime import UTC, datetime

from msgspec.structs import replace

from console.cluster.base.immutable import Immutable
from console.cluster.layout import Layout
from console.cluster.text import meant
from console.ports.instances import PluginInstances
from console.ports.protocols import RawDocument, TellsRaw
from console.ports.secrets import describe_error
from console.ports.system.error import OperatorError
from console.ports.system.query_secrets import mask_query

DEADLINE_S = 10.0
"""The longest that one port may take, whatever its own deadlines are."""
LINES_LIMIT = 5000
CHARACTERS_LIMIT = 256 * 1024
DOCUMENTS_LIMIT = 20
HIDDEN = "***"
_NAMED = re.compile(
    r"""(?im)((?<![\w-])["']?[\w-]*(?:password|passwd|secret|token|authorization|cookie|api[_-]?key)"""
    r"""["']?[ \t]*[:=][ \t]*)"""
    r"""("[^"\n]*"|'[^'\n]*'|[^\s{\[][^\n]*)"""
)
"""A secret value, found by its name; each name is matched once, so that the time stays linear."""


class Raw(Immutable, kw_only=True):
    """What was read of one node, and when."""

    node: str
    at: datetime
    took_s: float
    documents: tuple[RawDocument, ...]


async def read(reach: PluginInstances, layout: Layout, node: str, *, tier: str = "", hide: Collection[str] = ()) -> Raw:
    """All documents of one node, or of one tier only; errors are in `problem`. Raises OperatorError.

    `hide` contains the secrets that the plugins were given: they are removed.
    """
    ports = list(_ports(reach, layout, node, tier))
    if not ports:
        raise OperatorError(_unknown(layout, node))
    at, began_s = datetime.now(UTC), time.monotonic()
    found = await asyncio.gather(*(_read(what, port, node) for what, port in ports))
    took_s = time.monotonic() - began_s
    documents = tuple(bounded(hidden(one, hide)) for own in found for one in own[:DOCUMENTS_LIMIT])
    return Raw(node=node, at=at, took_s=took_s, documents=documents)


def hidden(document: RawDocument, secrets: Collection[str]) -> RawDocument:
    """The document without the given secrets, and without values whose name marks a secret."""
    title, text, problem = (without(secrets, words) for words in (document.title, document.text, document.problem))
    return RawDocument(title=title, text=_NAMED.sub(rf"\1{HIDDEN}", text), problem=problem)


def without(secrets: Collection[str], text: str) -> str:
    """The text with these secrets and those in URLs hidden; the longest first, because one may contain another."""
    for secret in sorted(filter(None, secrets), key=len, reverse=True):
        text = text.replace(secret, HIDDEN)
    return mask_query(text)


def bounded(document: RawDocument) -> RawDocument:
    """The document, truncated if it is too long, with a note about that."""
    lines = document.text[: CHARACTERS_LIMIT + 1].splitlines()
    if len(document.text) <= CHARACTERS_LIMIT and len(lines) <= LINES_LIMIT:
        return document
    kept = "\n".join(lines[:LINES_LIMIT])[:CHARACTERS_LIMIT]
    cut = f"cut after {kept.count(chr(10)) + 1} lines of {len(document.text)} characters in all"
    return replace(document, text=kept, problem="; ".join(filter(None, (document.problem, cut))))


def _ports(reach: PluginInstances, layout: Layout, node: str, tier: str) -> Iterator[tuple[str, object]]:
    """The plugins that can read a node, by name; None where the cluster file has none."""
    line = next((one for one in layout.nodes if one.name == node), None)
    roles = line.roles if line else ()
    if tier == "app" or (not tier and "app" in roles):
        yield "health", reach.check(node)
    if tier in ("", "balancer") and node in reach.balancers:
        yield "balancer", reach.balancers[node]
    if tier == "replica_set" or (not tier and "member" in roles):
        yield "replica set", reach.replica_set
    if tier == "node" or (not tier and line):
        yield "host", reach.facts if node in reach.hosts else None


async def _read(what: str, port: object, node: str) -> tuple[RawDocument, ...]:
    if port is None:
        why = "no shell for it" if what == "host" else "no plugin that reads it"
        return (RawDocument(title=f"{what} of {node}", problem=f"the cluster file has {why}"),)
    if not isinstance(port, TellsRaw):
        return (RawDocument(title=f"{what} of {node}", problem="its plugin has no raw output"),)
    try:
        async with asyncio.timeout(DEADLINE_S):
            return await port.raw(node)
    except TimeoutError:
        why = f"no answer within {DEADLINE_S:g} s"
    except Exception as broken:  # noqa: BLE001 - a plugin may raise anything
        why = f"its plugin failed: {describe_error(broken)}"
    return (RawDocument(title=f"{what} of {node}", problem=why),)


def _unknown(layout: Layout, node: str) -> str:
    names = list(dict.fromkeys((*(one.name for one in layout.nodes), *(one.name for one in layout.balancers))))
    return f"there is no '{node}'; {meant(node, names)}there are: {', '.join(names)}"
