"""Finds the services, size and paths of a node on its host. It changes nothing."""

import re
from collections.abc import Sequence
from typing import Any

from console import api
from plugins._discovery.access_logs import list_logs
from plugins._shared.containers import podman_version
from plugins._shared.host.cgroups import get_effective_size
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.services import (
    DEADLINE_S,
    Service,
    has_running_container,
    list_containers,
    list_units,
    read_command_stdout,
)
from plugins._shared.mongod_options import DEFAULT_PORT
from plugins._shared.mongod_service import find_mongod_service
from plugins.linux.request_path.trace import trace_requests

from . import passwork
from .addresses import find_virtual_addresses, has_address
from .server import ServerServices, choose_services

DEFAULT_HTTP_PORT = 80
CPU_AND_MEMORY_SCRIPT = "nproc; grep MemTotal /proc/meminfo"


class InventoryReader:
    """Reads a Linux host with systemd, Docker or Podman."""

    @staticmethod
    async def read(
        node: api.NodeLine,
        program: str,
        shell: api.Shell,
        root: api.Shell | None = None,
        application: Sequence[str] = (),
    ) -> api.Inventory:
        shell = api.ReadingShell(shell)
        units, (containers, notes) = await api.run_together(list_units(shell), list_containers(shell))
        needs_sudo = False
        if root and not containers and await has_running_container(shell, root):
            (containers, notes) = await list_containers(root)
            needs_sudo = True
        privileged = root or shell
        candidates = [*units, *containers]
        paths = dict[str, str]()
        server = ServerServices(services=(), application=None)
        virtual_addresses, file_notes = await find_virtual_addresses(privileged, units if program else (), node.address)
        if "member" in node.roles:
            services, paths, mongod_notes = await find_mongod_service(privileged, candidates, node.port)
            file_notes += mongod_notes
        elif "balancer" in node.roles:
            services = [service for service in candidates if service.matches_program(re.escape(program))]
            services = services if len(services) == 1 else []
        else:
            engine = privileged if needs_sudo else shell
            server = await _find_server_services(privileged, engine, candidates, node.port, application)
            services = list(server.services)
        notes = [] if services else [*notes, "no unit or container was identified: set `service` to stop and start it"]
        if services and server.doubt:
            notes.append(f"{server.doubt}: check that `service` and `size` name the application")
        installation: dict[str, Any] = {}
        if "app" in node.roles:
            installation, installation_notes = await passwork.find_application(privileged, services or units)
            notes += installation_notes
        sized = server.application or next(iter(services), None)
        settings = _make_settings(services, sized, is_member="member" in node.roles) if sized else {}
        if needs_sudo and services and services[0] in containers:
            settings = {key: {**table, "sudo": True} for key, table in settings.items()}
        if services and services[0].plugin == "podman" and not await _can_podman_resize(shell):
            del settings["size"]
            notes.append("`size` is left out: `resize` needs Podman 5.1 or newer")
        return api.Inventory(
            host_owns_node_address=await has_address(shell, node.address),
            settings={**settings, **paths},
            services=tuple(service.name for service in services),
            application_doubt=server.doubt,
            proposed_application=server.proposal,
            size=await _read_size(shell, sized.limits if sized else api.Size()),
            virtual_addresses=virtual_addresses,
            failover_settings=_find_failover_service(units) if program else {},
            health_plugin="passwork" if passwork.has_health_check(installation) else "",
            application_settings=installation,
            runs_background_tasks=any(service.runs_cron for service in services),
            notes=(*notes, *file_notes),
            logs=await list_logs(privileged, server.request_path, installation.get("directory", "")),
        )


async def _find_server_services(
    host: api.Shell, engine: api.Shell, candidates: Sequence[Service], port: int | None, chosen: Sequence[str]
) -> ServerServices:
    """Choose the services of an application server by following its requests.

    The members are not known yet, so the database is recognised by its usual port.
    """
    trace = await trace_requests(
        CommandRunner(host, DEADLINE_S),
        CommandRunner(engine, DEADLINE_S),
        candidates,
        ports=[port or DEFAULT_HTTP_PORT],
        database_ports=[DEFAULT_PORT],
        preferred=candidates,
    )
    return choose_services(trace, candidates, chosen)


def _make_settings(services: Sequence[Service], sized: Service, *, is_member: bool) -> dict[str, Any]:
    plugin = sized.plugin
    names = [service.name for service in services]
    key = "unit" if plugin == "systemd" else "container"
    size: dict[str, Any] = {"plugin": plugin, key: sized.name}
    if is_member:
        size["live"] = False  # mongod chooses the size of its cache when it starts
    return {"service": {"plugin": plugin, key: names if names[1:] else names[0]}, "size": size}


async def _can_podman_resize(shell: api.Shell) -> bool:
    version = podman_version.parse_version(await read_command_stdout(shell, "podman", "--version"))
    return version is None or version >= podman_version.MIN_VERSION_WITH_RESIZE


async def _read_size(shell: api.Shell, limits: api.Size) -> api.Size:
    host = re.match(
        r"(\d{1,6})\s+MemTotal:\s+(\d{1,15})", await read_command_stdout(shell, "sh", "-c", CPU_AND_MEMORY_SCRIPT)
    )
    if host is None:
        return limits
    return get_effective_size(limits, api.Size(cpus=int(host[1]), memory_bytes=int(host[2]) * 1024))


def _find_failover_service(units: Sequence[Service]) -> dict[str, str]:
    """Return the plugin and the unit for `failover` if exactly one unit runs keepalived, or else no settings."""
    names = [unit.name for unit in units if unit.program == "keepalived"]
    return {"plugin": "keepalived", "unit": names[0]} if len(names) == 1 else {}
