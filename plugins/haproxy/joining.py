"""Whether a server can be added to a backend at run time, and with which parameters.

A server added at run time does not use `default-server`, and accepts only some parameters of a server line.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import pairwise

from msgspec.structs import replace

from console.api import Backend, join_names

from .answers import SERVER, Row
from .facts import BackendFacts
from .options import RuntimeOptions, at_run_time, shared, takes_cookie, version_of

CHECK = ("check", "inter", "2s", "fall", "3", "rise", "2")
"""The health check of a server if haproxy.cfg does not define one."""
DYNAMIC = frozenset({"roundrobin", "leastconn", "first", "random", "unknown"})
"""Algorithms that allow changes of servers and weights at run time; HAProxy reports `random` as unknown."""
HASHED = frozenset({"source", "uri", "url_param", "hdr", "rdp-cookie", "hash"})
"""Algorithms that allow this only with a consistent hash."""


def experimental(version: str) -> bool:
    """Whether this version needs `experimental-mode on` for adding and deleting servers."""
    return (2, 4, 0) <= version_of(version) < (2, 6, 0)


def joined(name: str, rows: list[Row], config: Mapping[str, BackendFacts], version: str) -> Backend:
    """How a server is added to the backend of that name."""
    there = [row for row in rows if row["pxname"] == name]
    itself = next((row for row in there if row["svname"] == "BACKEND"), {})
    servers = [row for row in there if row["type"] == SERVER]
    names = {row["svname"] for row in servers}
    facts, cookie = config.get(name), bool(itself.get("cookie"))
    like = model(servers, facts)
    words = facts.servers.get(like, ()) if facts else ()
    given = _given(facts, words)
    with_cookie = ("cookie", "{server}") if cookie else ()
    fixed = _fixed(itself.get("algo", ""), facts)
    return Backend(
        name=name,
        refuses_servers=_too_old(version) or fixed or _refused(given, version),
        refuses_weights=fixed,
        all_backups=facts is not None and facts.all_backups,
        agents="agent-check" in given.words,
        options=" ".join([*given.words, *(with_cookie if takes_cookie(version) else ())]),
        line=" ".join(
            [
                "server {server} {address}",
                *(_line(like, words) if facts else ["check"]),
                *with_cookie,
                "weight {weight}",
            ]
        ),
        notes=tuple(_notes(facts, words, given, version, cookie=cookie)),
        missing=tuple(server for server in facts.servers if server not in names) if facts else (),
    )


def options_of(row: Row, facts: BackendFacts | None, like: str, version: str) -> str:
    """The parameters for adding an existing server again."""
    words: tuple[str, ...]
    if facts is None:
        words = CHECK if row["status"].lower() != "no check" else ()
    else:
        written = facts.servers.get(row["svname"], facts.servers.get(like, ()))
        words = at_run_time((*facts.default_server, *written)).words
        words = _checked(words) if "track" in written else words
    if row.get("cookie") and takes_cookie(version):
        words = (*words, "cookie", row["cookie"])
    return " ".join([*words, *(["backup"] if row.get("bck") == "1" else [])])


def model(servers: Iterable[Row], facts: BackendFacts | None) -> str:
    """The server to copy parameters from: the first one in haproxy.cfg that is not a backup; empty: none."""
    written = facts.servers if facts else {}
    return next((row["svname"] for row in servers if row["svname"] in written and row.get("bck") != "1"), "")


def _given(facts: BackendFacts | None, like: Sequence[str]) -> RuntimeOptions:
    """The parameters of a new server, always with a health check, so that it is tested before it gets clients."""
    found = at_run_time((*(facts.default_server if facts else CHECK), *like))
    return replace(found, words=_checked(found.words))


def _checked(words: tuple[str, ...]) -> tuple[str, ...]:
    """The parameters with a separate health check: HAProxy does not support `track` for servers added at run time."""
    return words if "check" in words else (*CHECK, *words)


def _line(like: str, words: Sequence[str]) -> tuple[str, ...]:
    """A configuration line like that of another server; it tracks the server of the same name, or has its own check."""
    tracked = next((value for word, value in pairwise(words) if word == "track"), "")
    backend, _, server = tracked.rpartition("/")
    if not tracked:
        return shared(words)
    return (
        ("track", f"{backend}/{{server}}", *shared(words)) if backend and server == like else ("check", *shared(words))
    )


def _notes(
    facts: BackendFacts | None, like: Sequence[str], given: RuntimeOptions, version: str, *, cookie: bool
) -> Iterator[str]:
    check = " ".join(CHECK)
    if facts is None:
        yield f"cannot read haproxy.cfg: this server gets {check}."
    elif "track" in like:
        yield f"the servers track the health checks of others (`track`); until the next reload this one gets {check}."
    elif "check" not in at_run_time((*facts.default_server, *like)).words:
        yield f"the servers have no health check; this one gets {check}."
    if given.left_out:
        left_out = join_names(f"`{parameter}`" for parameter in given.left_out)
        yield f"the next reload adds {left_out}, which HAProxy accepts in haproxy.cfg only."
    if cookie and not takes_cookie(version):
        yield (
            f"HAProxy {version} does not accept a cookie for a server added at run time: "
            "clients do not stick to it until the next reload."
        )


def _refused(given: RuntimeOptions, version: str) -> str:
    if not given.refused:
        return ""
    return (
        f"its servers need `{'`, `'.join(given.refused)}`, which HAProxy {version} does not accept at run time: "
        "add the server to haproxy.cfg and reload"
    )


def _too_old(version: str) -> str:
    if version_of(version) < (2, 5, 0):
        return f"HAProxy {version or 'of unknown version'} cannot add servers with health checks: 2.5 and newer can"
    return ""


def _fixed(algorithm: str, facts: BackendFacts | None) -> str:
    if algorithm in DYNAMIC:
        return ""
    if algorithm in HASHED:
        if facts is None:
            return f"whether `balance {algorithm}` is consistent is unknown: set `config` to the path of haproxy.cfg"
        return "" if facts.consistent else f"`balance {algorithm}` allows this only with `hash-type consistent`"
    return f"`balance {algorithm}` does not allow this; roundrobin, leastconn and random do" if algorithm else "unknown"
