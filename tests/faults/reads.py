"""Runs each parser as the console does, and reads every value of the result."""

import asyncio
import json
import shutil
import tempfile
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import closing
from pathlib import Path
from typing import Any
from unittest.mock import patch

import httpx
import msgspec

from console.change.journal import FILE, Journal, verify
from console.change.journal.history import entries
from console.change.journal.recent import changes_to
from console.change.journal.record import GENESIS, Record, chain, decode
from console.change.journal.unfinished import confirmed_plan, unfinished
from console.change.planning.plan_storage import decoded
from console.change.reports.timeline_document import markdown
from console.change.runbook.evidence_reader import evidence
from console.change.runbook.format import Runbook
from console.change.runbook.progress import progress
from console.cluster.events.timeline import incidents
from console.cluster.snapshot import Health
from console.ports.config.clusterfile import ClusterFile
from console.ports.connections.file import named_secrets
from console.ports.inspection.raw import bounded, hidden
from console.ports.plugins import Context, Plugins, bundled
from console.ports.protocols import RawDocument
from console.ports.secrets import Secret
from console.ports.toml.decode import convert
from plugins._shared.http.settings import Answer
from plugins.haproxy.answers import parse_info, parse_stat, parse_states
from plugins.haproxy.config import parse_config
from plugins.haproxy.joining import joined
from plugins.haproxy.lines import read_lines
from plugins.haproxy.servers import pool_members
from plugins.mongodb.documents import Facts, member_view, unseen
from plugins.nginx.upstreams import files_of, upstreams_of
from plugins.passwork import database, judge
from plugins.ssh import known_hosts
from plugins.ssh.configuration import Configuration
from plugins.ssh.keys import Keys
from plugins.ssh.openssh import lines_of
from plugins.ssh.options import agent_of, connection_options
from plugins.ssh.target import Hop
from tests.faults import samples
from tests.faults.answers import LIMIT_BYTES, Host, Server

PLUGINS = Plugins((bundled("plugins"),))
HERE = Path(tempfile.gettempdir())


class Files:
    """One text, whatever path is read."""

    host, address = "lb1", "10.0.0.1"

    def __init__(self, text: str) -> None:
        self._text = text

    async def read(self, path: str) -> str:
        return self._text

    async def matching(self, pattern: str) -> Sequence[str]:
        return []


def made(plugin: str, port: str, table: Mapping[str, Any], host: Host | None = None) -> Any:
    """A plugin with the settings of a table."""
    provider = PLUGINS.load(plugin, port)
    settings = msgspec.convert(dict(table), provider.Settings, dec_hook=lambda kind, value: Secret(str(value)))
    return provider(settings, Context(name="db1", shells=host, hosts={"db1": "db1"}))


def looking(plugin: str, port: str, **table: Any) -> Callable[[Mapping[str, str]], Awaitable[object]]:
    """Looks at a node whose commands print these texts."""
    return lambda printed: made(plugin, port, table, Host(printed)).look()


def asking(plugin: str, port: str, **table: Any) -> Callable[[Mapping[str, str]], Awaitable[object]]:
    """Looks through an API with these answers."""

    def look(bodies: Mapping[str, str]) -> Awaitable[object]:
        with patch("plugins._shared.http.api.Client", lambda *_, **__: Server(bodies)):
            found: Awaitable[object] = made(plugin, port, {"url": "https://api.invalid", **table}).look()
        return found

    return look


def haproxy(answers: Mapping[str, str]) -> object:
    """What the plugin makes of the three answers and the configuration."""
    parse_info(answers["info"])
    rows, states, config = parse_stat(answers["stat"]), parse_states(answers["states"]), parse_config(answers["config"])
    backends = {row["pxname"] for row in rows}
    return (
        pool_members("lb1", rows, states, config, "2.8.25"),
        [joined(name, rows, config, "2.8.25") for name in backends],
        read_lines(answers["config"]),
    )


def nginx(dump: str) -> object:
    """Every value of every server."""
    upstreams = upstreams_of(files_of(dump)).values()
    return [(line.address, line.weight, line.limit, line.options) for one in upstreams for line in one.servers]


def in_file(parse: Callable[[Path], object], name: str = "input") -> Callable[[str], object]:
    """Runs a parser of files on a text."""

    def run(text: str) -> object:
        with tempfile.TemporaryDirectory() as folder:
            path = Path(folder, name)
            path.write_bytes(text.encode("utf-8", "surrogatepass"))
            path.chmod(0o600)
            return parse(path)

    return run


def ssh_options(text: str) -> object:
    """Everything that is read from the output of `ssh -G`."""
    found = Configuration("lb1", lines_of(text))
    known = known_hosts.read((), found.host, found.port, found.value("hostkeyalias"))
    lists = [found.known_hosts(keyword) for keyword in ("userknownhostsfile", "globalknownhostsfile")]
    files = [found.files(keyword) for keyword in ("identityfile", "certificatefile", "revokedhostkeys")]
    hops = [Hop.parse(hop) for hop in found.expanded(found.value("proxyjump")).split(",") if hop]
    times = found.seconds("connecttimeout"), found.seconds("serveraliveinterval")
    options = connection_options(found, known, direct=True, timeout_s=1.0, keepalive_s=1.0)
    return lists, files, hops, times, options, agent_of(found)


def ssh_keys(path: Path) -> object:
    """A key file, which is also given as a certificate."""

    async def offered() -> object:
        async with Keys(paths=[path], certificates=[path]).offered() as offer:
            return str(offer), offer.unused

    return asyncio.run(offered())


def cluster_file(text: str) -> object:
    """The whole file, with the settings of its plugins."""
    file = ClusterFile.decode(text, HERE / "shop.toml", PLUGINS)
    tables = [("replica_set", file.table.replica_set), ("health", file.table.health), ("shell", file.table.shell)]
    tables += [("balancer", table) for table in file.table.balancers]
    tables += [("service", node.service) for node in file.table.nodes] + [("size", n.size) for n in file.table.nodes]
    for port, table in tables:
        if table is not None and isinstance(name := table.get("plugin"), str):
            settings = {key: value for key, value in table.items() if key not in ("plugin", "name")}
            convert(settings, PLUGINS.load(name, port).Settings, "$", lambda kind, value: Secret(str(value)))
    return file.layout, file.hosts, list(named_secrets(file))


def runbook(name: str) -> Callable[[str], object]:
    """A runbook, and its values."""

    def decode_runbook(text: str) -> object:
        found = Runbook.decode("name", text, HERE / name)
        return found.values({}), [stage.asks for stage in found.table.stages]

    return decode_runbook


def member(document: Mapping[str, Any]) -> object:
    """The view of a member that answers, and of one that no longer does."""
    facts = Facts(address="db1:27017", **document)
    return member_view(facts), unseen("db1:27017", Health.DOWN, "", facts)


def records_of(bodies: Sequence[Any]) -> list[Record]:
    """Records with valid hashes, as somebody could write who owns the file."""
    found, prev = [], GENESIS
    for seq, body in enumerate(bodies, 1):
        text = json.dumps(body).encode()
        found.append(decode(seq, prev, text, chain(prev, text)))
        prev = chain(prev, text)
    return found


def journal(bodies: Sequence[Any]) -> object:
    """Everything that is read from the records of a journal."""
    records = records_of(bodies)
    timeline = tuple(entries(records, "lab"))
    runs, runbooks = unfinished(records), progress(records)
    reports = [evidence(records, run.id) for run in runbooks]
    changes = [changes_to(records, "lab", target) for target in {str(record.target) for record in records}]
    text = markdown("lab", incidents(timeline), records[0].at, "") if records else ""
    return [run.says for run in (*runs, *runbooks)], reports, changes, text


def plan(bodies: Sequence[Any]) -> object:
    """The plan of each run in a journal, as a resumed run reads it."""
    records = records_of(bodies)
    return [decoded(confirmed_plan(records, record.run)) for record in records if record.run]


def journal_file(changes: Sequence[tuple[int, int]]) -> object:
    """A journal with some changed bytes."""
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        shutil.copy(samples.JOURNAL, folder / FILE)
        raw = bytearray((folder / FILE).read_bytes())
        for place, byte in changes:
            raw[place % len(raw)] = byte
        (folder / FILE).write_bytes(raw)
        (folder / FILE).chmod(0o600)
        found = verify(folder / FILE)
        with closing(Journal.open(folder, "lab", read_only=True)) as opened:
            return found, list(opened.records())


def health(body: str) -> object:
    """A health answer with this body."""
    answer = Answer(200, "OK", httpx.Headers(), body.encode("utf-8", "replace"), LIMIT_BYTES)
    return database(answer), judge(answer)


def hidden_log(text: str) -> object:
    """A log as it is shown."""
    return bounded(hidden(RawDocument(title="log", text=text), ("hunter2",)))
