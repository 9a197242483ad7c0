"""The command `hosts`: SSH connections, and trusting the key of a new host."""

import sys
from collections.abc import Sequence
from functools import partial
from typing import Any

import click

from console.change.journal import Journal
from console.cli.commands.status import asked, waited
from console.cli.common.echo import echo, echo_json
from console.cli.common.settings import JSON_DOCUMENT, Mistake, settings, shared
from console.cluster.text import clean, meant
from console.ports.config.clusterfile import ClusterFile
from console.ports.inspection.hosts import Hops, HostLine, hops, look
from console.ports.instances import PluginInstances
from console.ports.protocols import HostKey, Refused, Route, ShellError, TrustsHosts

REFUSED = 3


@click.group(invoke_without_command=True)
@JSON_DOCUMENT
@shared
@click.pass_context
def hosts(context: click.Context, as_json: bool) -> None:
    """Show SSH access to each host.

    For each host: its route, host key, round trip and missing sudo rights.
    """
    if context.invoked_subcommand is not None:
        return
    lines = waited(_looked(settings().file()))
    if as_json:
        echo_json([host_document(line) for line in lines])
        return
    for line in lines:
        echo(_words(line))
    if not lines:
        echo("The cluster file names no hosts for SSH. To add them: [shell] in docs/cluster-file.md", err=True)


@hosts.command()
@click.argument("nodes", nargs=-1, required=True, metavar="NODE...")
@click.option(
    "--fingerprint",
    "fingerprints",
    multiple=True,
    metavar="SHA256:...",
    help="Trust a key with this fingerprint without asking. Can be repeated.",
)
@shared
def trust(nodes: tuple[str, ...], fingerprints: tuple[str, ...]) -> None:
    """Show the SSH host keys of nodes, and trust those that you confirm.

    The keys of jump hosts come first. Compare each fingerprint with the output of this command on the host:

    \b
    ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub
    """
    if settings().read_only:
        raise Mistake("Cannot trust host keys in a read-only session")
    for fingerprint in fingerprints:
        if not fingerprint.startswith("SHA256:"):
            raise Mistake(f"--fingerprint {fingerprint}: expected SHA256: and 43 characters, as `hosts` shows it")
    try:
        waited(_trust(settings().file(), nodes, fingerprints))
    except (Refused, ShellError) as refusal:
        echo(f"refused: {clean(str(refusal), limit=1000)}", err=True)
        raise click.exceptions.Exit(REFUSED) from None


def host_document(line: HostLine) -> dict[str, Any]:
    """One host of `hosts --json`."""
    route, key = line.route, line.key
    return {
        "name": line.name,
        "nodes": list(line.nodes),
        "user": route and route.user,
        "address": route and route.address,
        "port": route and route.port,
        "jumps": [jump.rpartition(",")[2] for jump in route.jumps] if route else [],
        "key": key.trust if key else "not seen",
        "key_kind": key and key.kind,
        "fingerprint": key and key.fingerprint,
        "reached": not line.problem,
        "round_trip_ms": None if line.round_trip_ms is None else round(line.round_trip_ms, 1),
        "problem": line.problem,
        "forbidden": list(line.forbidden),
    }


def _words(line: HostLine) -> str:
    host = host_document(line)
    route = f"{host['user']}@{host['address']}:{host['port']}" if line.route else "route unknown"
    through = f" through {', '.join(host['jumps'])}" if host["jumps"] else ""
    key = f", host key {host['key']} ({host['fingerprint']})" if line.key else ", host key not read"
    reached = f"answers in {host['round_trip_ms']} ms" if host["reached"] else line.problem
    lines = [f"{line.name:<10}{route}{through}{key}", f"          {reached}"]
    lines += [f"          not permitted: {what}" for what in line.forbidden]
    return "\n".join(clean(one, limit=1000) for one in lines)


async def _looked(file: ClusterFile) -> tuple[HostLine, ...]:
    reach = PluginInstances.of(file)
    try:
        return await look(reach)
    finally:
        await reach.close()


async def _trust(file: ClusterFile, nodes: Sequence[str], fingerprints: Sequence[str]) -> None:
    """Raises Mistake, Refused, ShellError or JournalError; keys that were trusted before the error stay trusted."""
    journal = Journal.open(settings().state_dir, file.table.name)
    reach = PluginInstances.of(file)
    try:
        shells = reach.shells
        if not isinstance(shells, TrustsHosts):
            raise Mistake(f"{file.path}: the plugin in [shell] does not manage host keys")
        found = await hops(reach)
        for host in await _wanted(shells, found, nodes):
            await _meet(shells, host, found.name(host), fingerprints, journal)
    finally:
        await reach.close()
        journal.close()


async def _wanted(shells: TrustsHosts, found: Hops, nodes: Sequence[str]) -> list[str]:
    """The hosts of these nodes, each after its jump hosts. Raises Mistake with the nearest name, or ShellError."""
    by_name = {host.rpartition(",")[2]: host for host in found.order}
    by_name |= {node: host for host, own in found.nodes.items() for node in own}
    wanted: dict[str, None] = {}
    for node in nodes:
        if node not in by_name:
            raise Mistake(f"No host '{node}'; {meant(node, by_name)}available: {', '.join(by_name)}")
        for host in (*(await shells.route(by_name[node])).jumps, by_name[node]):
            wanted.setdefault(host)
    return list(wanted)


async def _meet(shells: TrustsHosts, host: str, name: str, fingerprints: Sequence[str], journal: Journal) -> None:
    """Show the key of a host, and trust it if the operator confirms. Raises Refused."""
    route, key = await shells.route(host), await shells.shown(host)
    if key.trust == "known":
        echo(f"{name}: the host key is already trusted ({key.fingerprint})", err=True)
        return
    echo(clean(_shown(name, route, key), limit=1000), err=True)
    if key.trust == "changed":
        raise Refused(f"the host key of {name} has CHANGED, and `hosts trust` never replaces a key: {key.says}")
    await _agreed(name, key, fingerprints)
    says = f"host key of {name} accepted: {key.kind} {key.fingerprint}"
    await journal.append("host.key_accepted", target=name, detail={"says": says})
    written = await shells.trust(key)
    echo(f"{name}: the host key is now trusted (written to {written})", err=True)


async def _agreed(name: str, key: HostKey, fingerprints: Sequence[str]) -> None:
    """Raises Refused if the key is not confirmed, Mistake if there is no terminal to ask on."""
    if key.fingerprint in fingerprints:
        return
    if fingerprints:
        raise Refused(
            f"{name} has the host key {key.fingerprint}, which does not match --fingerprint; it was not trusted"
        )
    if not sys.stdin.isatty():
        raise Mistake(
            f"{name}: no terminal to confirm the host key; compare the fingerprint with the key on the host, "
            "then give it with --fingerprint"
        )
    question = f"Is this the host key of {name}? Trust it"
    if not await asked(partial(click.confirm, question, default=False, err=True)):
        raise Refused(f"the host key of {name} was not confirmed; nothing was changed")


def _shown(name: str, route: Route, key: HostKey) -> str:
    through = f", through {', '.join(jump.rpartition(',')[2] for jump in route.jumps)}" if route.jumps else ""
    return f"{name} at {route.address} port {route.port}{through} has the host key {key.kind} {key.fingerprint}"
