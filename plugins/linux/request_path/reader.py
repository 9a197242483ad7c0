"""The path of requests on the host of a server, read with the rights that a plan has."""

from collections.abc import Collection, Sequence
from datetime import UTC, datetime, timedelta

from console import api
from console.internal_api import NamedService, PathService, RequestPath
from plugins._shared.host.node_commands import CommandRunner, make_node_runner, reject_malformed
from plugins._shared.host.services import DEADLINE_S, Service, has_running_container, list_containers, list_units
from plugins._shared.mongod_options import DEFAULT_PORT
from plugins.linux.request_path.trace import Trace, trace_requests

AGE_SCRIPT = """started=$(TZ=UTC "$@" | tr -d '"') && [ -n "$started" ] && date -d "$started" +%s && date +%s.%N"""
"""Prints the time that its arguments print, and the present time.

Both are from the host's clock, which may differ from that of the console.
"""


async def read_request_path(
    context: api.Context, node: str, ports: Collection[int], named: Sequence[NamedService]
) -> RequestPath:
    """Return the services through which a server's requests pass.

    `named` are the units or containers in `service` of this node. Raises ShellError.
    """
    trace, _ = await _trace(context, node, ports, named)
    return RequestPath(
        proxies=_describe(trace, trace.proxies),
        applications=_describe(trace, trace.applications),
        doubt=trace.doubt,
        candidates=_describe(trace, trace.candidates),
        unowned_addresses=tuple(trace.unowned_addresses),
    )


async def read_application_start(
    context: api.Context, node: str, ports: Collection[int], named: Sequence[NamedService]
) -> api.ApplicationStart:
    """Return the earliest start of the units or containers that run a server's application.

    These are the applications in `service`, or else all that is in it, or else those that are found. Raises Refused or
    ShellError.
    """
    trace, engine = await _trace(context, node, ports, named)
    found = [(service.plugin, service.name) for service in trace.applications]
    own = [(service.plugin, service.name) for service in named]
    names = {name for _, own_name in own for name in (own_name, f"{own_name}.service")}
    services = [(plugin, name) for plugin, name in found if name in names] or own or found
    if not services:
        raise api.Refused(trace.doubt or "no unit or container of its application was found")
    host = make_node_runner(context, DEADLINE_S, host=context.hosts[node])
    reads = (_read_start(host if plugin == "systemd" else engine, plugin, name) for plugin, name in services)
    return min(await api.run_together(*reads), key=lambda start: start.started_at)


async def _read_start(commands: CommandRunner, plugin: str, name: str) -> api.ApplicationStart:
    argv = (plugin, "inspect", "--format", "{{json .State.StartedAt}}", name)
    if plugin == "systemd":
        argv = ("systemctl", "show", "--value", "--property=ActiveEnterTimestamp", name)
    output = commands.get_output(await commands.run(("sh", "-c", AGE_SCRIPT, "sh", *argv)))
    with reject_malformed(f"unexpected time of the start of {name}"):
        started_s, now_s = map(float, output.split())
    return api.ApplicationStart(name, datetime.now(UTC) - timedelta(seconds=now_s - started_s))


async def _trace(
    context: api.Context, node: str, ports: Collection[int], named: Sequence[NamedService]
) -> tuple[Trace, CommandRunner]:
    """The path, and a runner that may ask the container engine."""
    plugin = named[0].plugin if named else "systemd"
    is_container = plugin != "systemd"
    commands = make_node_runner(context, DEADLINE_S, host=context.hosts[node], sudo=is_container and named[0].uses_sudo)
    engine = api.ReadingShell(commands.shell, as_root=await _may_ask_engine_as_root(commands, plugin))
    units, has_container = await api.run_together(list_units(commands.shell), has_running_container(commands.shell))
    containers = (await list_containers(engine))[0] if is_container or has_container else []
    services = [*units, *containers]
    names = {name for own in named for name in (own.name, f"{own.name}.service")}
    trace = await trace_requests(
        CommandRunner(commands.shell, DEADLINE_S),
        CommandRunner(engine, DEADLINE_S),
        services,
        ports=sorted(ports),
        database_ports={line.port or DEFAULT_PORT for line in context.lines if line.roles == ("member",)}
        or {DEFAULT_PORT},
        preferred=[service for service in services if service.name in names],
    )
    return trace, CommandRunner(engine, DEADLINE_S)


async def _may_ask_engine_as_root(commands: CommandRunner, engine: str) -> bool:
    """Whether sudo lets this user ask the container engine.

    No printed rule allows that, because it includes `exec`. An account that may run every command needs none.
    """
    return commands.uses_sudo and await commands.is_allowed_by_sudo(["env", "LC_ALL=C", engine, "ps", "--quiet"])


def _describe(trace: Trace, services: Sequence[Service]) -> tuple[PathService, ...]:
    return tuple(
        PathService(
            plugin=service.plugin,
            name=service.name,
            aliases=service.aliases,
            stopped_with=service.stopped_with,
            limited_by=service.limited_by,
            uses_database=service in trace.database_users,
        )
        for service in services
    )
