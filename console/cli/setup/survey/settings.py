"""Turns what was read on the hosts into settings, and tests those that could cause a false alarm."""

import asyncio
from dataclasses import replace
from tempfile import NamedTemporaryFile
from typing import Any

import msgspec

from console.base.secrets import Secret
from console.base.system.tasks import run_together
from console.base.values.address import is_ip, is_loopback
from console.base.values.text import join_names
from console.cli.common.settings import get_settings
from console.cli.setup.connections import add_tls_settings, can_connect, open_shells
from console.cli.setup.survey.host import Host
from console.cli.setup.survey.servers import Applications, change_servers
from console.cli.setup.survey.site import Site
from console.cluster.snapshot import Health
from console.config.init_template import InitTemplate, get_check_address
from console.ports.plugins import Context
from console.ports.protocols import HealthCheck
from console.ports.protocols.written import Inventory, WrittenServer

RESOLVE_TIMEOUT_S = 1.0
HEALTH_TIMEOUT_S = 8.0
REPEAT_FIX = "then repeat `init` with --force"


async def add_hosts(site: Site, template: InitTemplate) -> InitTemplate:
    """The template with the settings of each node and of SSH."""
    hosts = list(site.hosts.values())
    hidden = await _list_nodes_behind_ssh(site)
    shell_settings = {
        "tunnel": bool(hidden) or site.is_forwarding_refused,
        "relay": site.uses_relay,
        "ask_sudo_password": bool(site.passwords and site.passwords.is_needed),
    }
    inventories = await run_together(*(_complete_inventory(site, host, host.name in hidden) for host in hosts))
    if site.passwords is None:
        site.notes.append("grant the permissions that `watchkeeper config roles --use administrator` prints")
    elif without_sudo := [host.name for host in hosts if host.machine and not (host.has_sudo or host.is_root)]:
        site.notes.append(
            f"you have no full sudo on {join_names(without_sudo)}, so files that only root can read were left out; "
            "`watchkeeper config roles` prints the permissions that the console needs"
        )
    return replace(
        template,
        inventories=dict(zip(site.hosts, inventories, strict=True)),
        shell_settings={key: value for key, value in shell_settings.items() if value},
    )


async def _list_nodes_behind_ssh(site: Site) -> list[str]:
    """Return the nodes whose service answers only through SSH."""

    async def is_behind_ssh(host: Host) -> bool:
        if host.port is None:
            return False
        if is_loopback(host.address):
            return not host.is_local
        is_direct = await can_connect(host.address, host.port, Context(name="direct"))
        return not is_direct and await can_connect(host.address, host.port, Context(name="shell", shells=shells))

    async with site.open_shells() as shells:
        results = await run_together(*map(is_behind_ssh, site.hosts.values()))
    return [name for name, result in zip(site.hosts, results, strict=True) if result]


async def _complete_inventory(site: Site, host: Host, is_behind_ssh: bool) -> Inventory:
    found = site.inventories[host.name]
    settings: dict[str, Any] = dict(found.settings)
    notes = list(found.notes)
    if not host.machine:
        notes.append(f"not read: {host.problem}; {REPEAT_FIX}")
    elif "," in host.destination:
        jump = host.destination.rpartition(",")[0]
        notes.append(f"SSH reaches it only through {jump}, so it is unknown while that host is down")
    if is_behind_ssh and not host.machine:  # the tunnel to its service has to use another host
        settings["ssh"] = ""
    elif host.destination != host.name:
        settings["ssh"] = host.destination
    ips = sorted(ip for ip in host.ips if not is_loopback(ip))
    if ips and not is_ip(host.address) and not await _is_resolved_here(host):
        settings["also"] = ips  # load balancers report IP addresses
    failover = found.failover_settings
    if host.is_root and not host.has_sudo:
        settings |= {key: {**settings[key], "sudo": False} for key in ("service", "size") if key in settings}
        failover = failover and {**failover, "sudo": False}
    return msgspec.structs.replace(found, settings=settings, failover_settings=failover, notes=tuple(notes))


async def _is_resolved_here(host: Host) -> bool:
    try:
        async with asyncio.timeout(RESOLVE_TIMEOUT_S):
            results = await asyncio.get_running_loop().getaddrinfo(host.address, None)
    except OSError, UnicodeError:
        return False
    return any(address[0] in host.ips for *_, address in results)


async def add_health_check(site: Site, template: InitTemplate, applications: Applications) -> InitTemplate:
    """Return the template with tested settings for the health check.

    If the load balancers' check has no token, the application's own check is used, provided that it works.
    """
    has_variable = any(secret.startswith("$") for secret in template.secrets_in_health_paths)
    name = next((name for name, found in applications.items() if found.health_token), "")
    if name and (template.is_health_token_missing or has_variable):
        found = applications[name]
        token = Secret(found.health_token)

        def add_public_name(_: str, server: WrittenServer) -> WrittenServer:
            check = msgspec.structs.replace(server.check, host=server.check.host or found.public_name)
            return msgspec.structs.replace(server, check=check)

        for candidate in (template, change_servers(template, add_public_name))[: 2 if found.public_name else 1]:
            candidate = await add_tls_settings(replace(candidate, health_token=token))
            if not (problem := await _test_health_check(candidate, token)):
                site.facts["app"].append(f"health token from {found.settings_path} on {name}")
                return candidate
        site.notes.append(f"the health check with the token in {found.settings_path} fails on all servers: {problem}")
    return await add_tls_settings(template)


async def _test_health_check(template: InitTemplate, token: Secret) -> str | None:
    """Why no server gives the application's answer; None if one does."""
    problem = ""
    with NamedTemporaryFile("w", encoding="utf-8") as authorities:  # `ca_file` is only written with the cluster file
        print(template.authorities, file=authorities, flush=True)
        async with open_shells(template) as context:
            for machine, table in zip(template.machines, template.health_tables, strict=True):
                settings = {**table, "token": token, "ca_file": authorities.name if "ca_file" in table else ""}
                provider = get_settings().plugins.load(str(settings.pop("plugin")), "health")
                check: HealthCheck = provider(provider.Settings(**settings, deadline_s=HEALTH_TIMEOUT_S), context)
                view = await check.look(machine.server.name, *get_check_address(machine.server))
                if view.health is Health.UP or view.database is not None:
                    return None
                problem = view.reason
    return problem or None
