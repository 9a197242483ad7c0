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

from console.base.secrets import Secret
from console.base.toml.decode import decode_table
from console.change.journal import JOURNAL_FILE, Journal, verify_chain
from console.change.journal.history import to_timeline_entries
from console.change.journal.past_changes import list_node_changes
from console.change.journal.record import GENESIS_HASH, Record, decode_record, hash_record
from console.change.journal.run_state import find_confirmed_plan, list_unfinished_runs
from console.change.planning.plan_storage import decode_plan
from console.change.reports.timeline_document import render_markdown
from console.change.runbook.format import Runbook
from console.change.runbook.progress import list_runbook_runs
from console.change.runbook.report_reader import read_report
from console.cluster.incidents.timeline import build_timeline
from console.cluster.snapshot import Health
from console.config.clusterfile import ClusterFile
from console.ports.plugins import Context, PluginLoader, find_bundled_dir
from console.ports.protocols import RawDocument
from console.watch.connections.file import list_secret_references
from console.watch.inspection.raw import redact_document, truncate_document
from plugins._shared.http.settings import Response
from plugins.haproxy.answers import parse_info, parse_server_states, parse_stat
from plugins.haproxy.bypasses import select_managed_entries
from plugins.haproxy.config import parse_config
from plugins.haproxy.dynamic_servers import make_backend
from plugins.haproxy.sections import SourceFile
from plugins.haproxy.server_lines import parse_server_lines
from plugins.haproxy.servers import parse_pool_members
from plugins.mongodb.documents import MemberReadings, make_failed_view, make_member_view
from plugins.nginx.dump import split_config_dump
from plugins.nginx.routing import parse_routing
from plugins.nginx.upstreams import parse_upstreams
from plugins.passwork import get_database_health, require_healthy
from plugins.ssh import known_hosts
from plugins.ssh.configuration import Configuration
from plugins.ssh.keys import KeySources
from plugins.ssh.openssh import parse_options
from plugins.ssh.options import find_agent_socket, make_connect_options
from plugins.ssh.target import JumpHost
from tests.faults import samples
from tests.faults.answers import LIMIT_BYTES, Host, Server

PLUGINS = PluginLoader((find_bundled_dir("plugins"),))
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
    rows, states, config = (
        parse_stat(answers["stat"]),
        parse_server_states(answers["states"]),
        parse_config(answers["config"]),
    )
    backends = {row["pxname"] for row in rows}
    return (
        select_managed_entries(parse_pool_members("lb1", rows, states, config, "2.8.25"), rows, config, backends),
        [make_backend(name, rows, config, "2.8.25") for name in backends],
        parse_server_lines([SourceFile("haproxy.cfg", answers["config"])]),
    )


def nginx(dump: str) -> object:
    """Every value of every server."""
    files = split_config_dump(dump)
    upstreams = parse_upstreams(files).values()
    parse_routing(files, [upstream.name for upstream in upstreams])
    return [
        (line.address, line.weight, line.max_connections, line.options) for one in upstreams for line in one.servers
    ]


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
    found = Configuration("lb1", parse_options(text))
    known = known_hosts.read_known_keys((), found.host, found.port, found.get("hostkeyalias"))
    lists = [found.get_known_hosts_paths(keyword) for keyword in ("userknownhostsfile", "globalknownhostsfile")]
    files = [found.get_paths(keyword) for keyword in ("identityfile", "certificatefile", "revokedhostkeys")]
    hops = [JumpHost.parse(hop) for hop in found.expand(found.get("proxyjump")).split(",") if hop]
    times = found.get_seconds("connecttimeout"), found.get_seconds("serveraliveinterval")
    options = make_connect_options(found, known, timeout_s=1.0, keepalive_s=1.0)
    return lists, files, hops, times, options, find_agent_socket(found)


def ssh_keys(path: Path) -> object:
    """A key file, which is also given as a certificate."""

    async def offered() -> object:
        async with KeySources(paths=[path], certificates=[path]).load() as offer:
            return str(offer), offer.skipped_key_reason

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
            decode_table(settings, PLUGINS.load(name, port).Settings, "$", lambda kind, value: Secret(str(value)))
    return file.layout, file.shell_hosts_by_node, list(list_secret_references(file))


def runbook(name: str) -> Callable[[str], object]:
    """A runbook, and its values."""

    def decode_runbook(text: str) -> object:
        found = Runbook.decode("name", text, HERE / name)
        return found.resolve_values({}), [stage.is_interactive for stage in found.table.stages]

    return decode_runbook


def member(document: Mapping[str, Any]) -> object:
    """The view of a member that answers, and of one that no longer does."""
    facts = MemberReadings(address="db1:27017", **document)
    return make_member_view(facts), make_failed_view("db1:27017", Health.DOWN, "", facts)


def records_of(bodies: Sequence[Any]) -> list[Record]:
    """Records with valid hashes, as somebody could write who owns the file."""
    found, prev = [], GENESIS_HASH
    for seq, body in enumerate(bodies, 1):
        text = json.dumps(body).encode()
        found.append(decode_record(seq, prev, text, hash_record(prev, text)))
        prev = hash_record(prev, text)
    return found


def journal(bodies: Sequence[Any]) -> object:
    """Everything that is read from the records of a journal."""
    records = records_of(bodies)
    timeline = tuple(to_timeline_entries(records, "lab"))
    runs, runbooks = list_unfinished_runs(records), list_runbook_runs(records)
    reports = [read_report(records, run.id) for run in runbooks]
    changes = [list_node_changes(records, "lab", target) for target in {str(record.target) for record in records}]
    text = render_markdown("lab", build_timeline((), timeline), records[0].at, "") if records else ""
    return [run.summary for run in (*runs, *runbooks)], reports, changes, text


def plan(bodies: Sequence[Any]) -> object:
    """The plan of each run in a journal, as a resumed run reads it."""
    records = records_of(bodies)
    return [decode_plan(find_confirmed_plan(records, record.run_id)) for record in records if record.run_id]


def journal_file(changes: Sequence[tuple[int, int]]) -> object:
    """A journal with some changed bytes."""
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        shutil.copy(samples.JOURNAL, folder / JOURNAL_FILE)
        raw = bytearray((folder / JOURNAL_FILE).read_bytes())
        for place, byte in changes:
            raw[place % len(raw)] = byte
        (folder / JOURNAL_FILE).write_bytes(raw)
        (folder / JOURNAL_FILE).chmod(0o600)
        found = verify_chain(folder / JOURNAL_FILE)
        with closing(Journal.open(folder, "lab", read_only=True)) as opened:
            return found, list(opened.read_records())


def health(body: str) -> object:
    """A health answer with this body."""
    answer = Response(200, "OK", httpx.Headers(), body.encode("utf-8", "replace"), LIMIT_BYTES)
    return get_database_health(answer), require_healthy(answer)


def hidden_log(text: str) -> object:
    """A log as it is shown."""
    return truncate_document(redact_document(RawDocument(title="log", text=text), ("hunter2",)))
