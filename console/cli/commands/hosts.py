"""The command `hosts`: SSH connections, and trusting the key of a new host."""

import sys
from collections.abc import Sequence
from contextlib import closing
from functools import partial
from typing import Any

import click

from console.base.values.text import clean, format_name_suggestion
from console.change.journal import Journal
from console.change.journal.events import HostKeyAccepted
from console.cli.common.blocking import run_blocking
from console.cli.common.echo import echo, echo_json
from console.cli.common.help import CommandGroup
from console.cli.common.password_prompt import ask_for_passwords, ask_for_secrets
from console.cli.common.questions import ask_operator
from console.cli.common.settings import JSON_OPTION, UsageError, get_settings, with_common_options
from console.cluster.identity.shell_names import strip_jump_hosts
from console.cluster.layout import Layout
from console.config.clusterfile import ClusterFile
from console.config.node_names import complete_node_name
from console.ports.capabilities import supports
from console.ports.protocols import HostKey, Refused, Route, ShellError, TrustsHosts
from console.watch.inspection.hosts import (
    HostList,
    HostReport,
    describe_route,
    inspect_hosts,
    list_hosts,
    list_jump_names,
)
from console.watch.instances.plugin_instances import PluginInstances

EXIT_REFUSED = 3


@click.group(cls=CommandGroup, invoke_without_command=True)
@JSON_OPTION
@with_common_options
@click.pass_context
def hosts(context: click.Context, as_json: bool) -> None:
    """Show SSH access to each host.

    For each host: its route, host key, round trip and missing sudo rights.
    """
    if context.invoked_subcommand is not None:
        return
    reports = run_blocking(_inspect(get_settings().read_cluster_file()))
    if as_json:
        echo_json([make_host_document(report) for report in reports])
        return
    for report in reports:
        echo(_format_host(report))
    if not reports:
        echo("The cluster file names no hosts for SSH. See [shell] in docs/reference/cluster-file.md", err=True)


@hosts.command()
@click.argument("nodes", nargs=-1, required=True, metavar="NODE...")
@click.option(
    "--fingerprint",
    "fingerprints",
    multiple=True,
    metavar="SHA256:...",
    help="Trust a key with this fingerprint without asking. Can be repeated.",
)
@with_common_options
def trust(nodes: tuple[str, ...], fingerprints: tuple[str, ...]) -> None:
    """Show the SSH host keys of nodes, and trust those that you confirm.

    The keys of jump hosts come first. Compare each fingerprint with the output of this command on the host:

    \b
    ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub
    """
    if get_settings().read_only:
        raise UsageError("Cannot trust host keys in a read-only session")
    for fingerprint in fingerprints:
        if not fingerprint.startswith("SHA256:"):
            raise UsageError(f"--fingerprint {fingerprint}: expected SHA256: and 43 characters, as `hosts` shows it")
    try:
        run_blocking(_trust(get_settings().read_cluster_file(), nodes, fingerprints))
    except (Refused, ShellError) as refusal:
        echo(f"refused: {clean(str(refusal), limit=1000)}", err=True)
        raise click.exceptions.Exit(EXIT_REFUSED) from None


def make_host_document(report: HostReport) -> dict[str, Any]:
    """One host of `hosts --json`."""
    route = report.route
    key = report.key
    return {
        "name": report.label,
        "nodes": list(report.nodes),
        "user": route and route.user,
        "address": route and route.address,
        "port": route and route.port,
        "jumps": list_jump_names(route) if route else [],
        "key": key.trust if key else "not seen",
        "key_kind": key and key.kind,
        "fingerprint": key and key.fingerprint,
        "reached": not report.problem,
        "round_trip_ms": None if report.round_trip_ms is None else round(report.round_trip_ms, 1),
        "problem": report.problem,
        "forbidden": list(report.missing_rights),
    }


def _format_host(report: HostReport) -> str:
    route = describe_route(report.route) if report.route else "route unknown"
    key = f"{report.key.trust} ({report.key.fingerprint})" if report.key else "not read"
    reached = report.problem or f"answers in {report.round_trip_ms:.1f} ms"
    lines = [f"{report.label:<10}{route}, host key {key}", f"          {reached}"]
    lines += [f"          not permitted: {command}" for command in report.missing_rights]
    return "\n".join(clean(text, limit=1000) for text in lines)


async def _inspect(file: ClusterFile) -> tuple[HostReport, ...]:
    await ask_for_passwords(file)
    async with PluginInstances.from_file(file) as plugins:
        return await inspect_hosts(plugins)


async def _trust(file: ClusterFile, nodes: Sequence[str], fingerprints: Sequence[str]) -> None:
    """Show the keys of these nodes and their jump hosts, and trust those that are confirmed.

    Raises UsageError, Refused, ShellError or JournalError; keys that were trusted before the error stay trusted.
    """
    ask_for_secrets(file)
    with closing(Journal.open(get_settings().state_dir, file.table.name)) as journal:
        async with PluginInstances.from_file(file) as plugins:
            shells = plugins.shells
            if not supports(shells, TrustsHosts):
                raise UsageError(f"{file.path}: the plugin in [shell] does not manage host keys")
            routes = await list_hosts(plugins)
            for host in await _select_hosts(shells, routes, file.layout, nodes):
                await _trust_host(shells, host, routes.get_label(host), fingerprints, journal)


async def _select_hosts(shells: TrustsHosts, routes: HostList, layout: Layout, nodes: Sequence[str]) -> list[str]:
    """The hosts of these nodes, each after its jump hosts. Raises UsageError with the nearest name, or ShellError."""
    by_name = {strip_jump_hosts(host): host for host in routes.connection_order}
    by_name |= {node: host for host, own in routes.nodes_by_host.items() for node in own}
    wanted: list[str] = []
    for typed in nodes:
        node = typed if typed in by_name else complete_node_name(layout, typed)
        if node not in by_name:
            choices = f"{format_name_suggestion(node, by_name)}available: {', '.join(by_name)}"
            raise UsageError(f"No host '{node}'; {choices}. For one outside the cluster file, connect once with `ssh`")
        wanted += [*(await shells.route(by_name[node])).jumps, by_name[node]]
    return list(dict.fromkeys(wanted))


async def _trust_host(shells: TrustsHosts, host: str, name: str, fingerprints: Sequence[str], journal: Journal) -> None:
    """Show the key of a host, and trust it if the operator confirms. Raises Refused."""
    route = await shells.route(host)
    key = await shells.shown(host)
    if key.trust == "known":
        echo(f"{name}: the host key is already trusted ({key.fingerprint})", err=True)
        return
    echo(clean(_describe_key(name, route, key), limit=1000), err=True)
    if key.trust == "changed":
        raise Refused(f"the host key of {name} has CHANGED, and `hosts trust` never replaces a key: {key.says}")
    await _confirm_key(name, key, fingerprints)
    message = f"host key of {name} accepted: {key.kind} {key.fingerprint}"
    await journal.write(HostKeyAccepted(message=message), target=name)
    path = await shells.trust(key)
    echo(f"{name}: the host key is now trusted (written to {path})", err=True)


async def _confirm_key(name: str, key: HostKey, fingerprints: Sequence[str]) -> None:
    """Require that a given fingerprint or the operator confirms this key.

    Raises Refused if it is not confirmed, and UsageError if there is no terminal to ask on.
    """
    if key.fingerprint in fingerprints:
        return
    if fingerprints:
        raise Refused(
            f"{name} has the host key {key.fingerprint}, which does not match --fingerprint; it was not trusted"
        )
    if not sys.stdin.isatty():
        raise UsageError(
            f"{name}: no terminal to confirm the host key; compare the fingerprint with the key on the host, "
            "then give it with --fingerprint"
        )
    question = f"Is this the host key of {name}? Trust it"
    if not await ask_operator(partial(click.confirm, question, default=False, err=True)):
        raise Refused(f"the host key of {name} was not confirmed; nothing was changed")


def _describe_key(name: str, route: Route, key: HostKey) -> str:
    through = f", through {', '.join(list_jump_names(route))}" if route.jumps else ""
    return f"{name} at {route.address} port {route.port}{through} has the host key {key.kind} {key.fingerprint}"
