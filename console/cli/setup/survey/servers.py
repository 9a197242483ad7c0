"""The second tier: the backends of the application, its servers, and its settings there."""

from collections.abc import Callable, Mapping
from dataclasses import replace
from functools import partial

import msgspec

from console.base.system.tasks import run_together
from console.base.values.address import is_ip, is_loopback, normalize_host
from console.base.values.text import join_names
from console.cli.common.blocking import run_blocking
from console.cli.setup.backends import (
    ask_for_backends,
    is_choice_unclear,
    keep_backends,
    leave_out_other_backends,
    protect_health_token,
)
from console.cli.setup.dialogue import Answers, say
from console.cli.setup.survey.application import ask_for_application
from console.cli.setup.survey.host import THIS_MACHINE
from console.cli.setup.survey.site import Site
from console.config.init_template import InitTemplate, list_named_servers
from console.ports.protocols.written import WrittenApplication, WrittenServer
from console.ports.sudo_passwords import SudoPasswords

Applications = Mapping[str, WrittenApplication]
"""The settings of the application, by the name of the node."""


def find_servers(site: Site, template: InitTemplate, answers: Answers) -> tuple[InitTemplate, Applications]:
    """The template with only the application's backends, whose hosts are added to the site. Raises UsageError."""
    template = replace(template, chosen_backends=answers.backends)
    template = (_choose_backends if answers.may_search else _narrow_backends)(site, template, answers)
    answers.backends = template.chosen_backends
    if not answers.reads_hosts or not template.servers:
        return template, {}
    say(f"Reading the application servers {join_names([machine.server.name for machine in template.machines])}")
    run_blocking(_add_servers(site, template, asks=answers.asks))
    ask_for_application(site, answers)
    applications = run_blocking(read_applications(site)) if answers.may_search else {}
    _note_unknown_proxies(site, applications)
    return template, applications


def _choose_backends(site: Site, template: InitTemplate, answers: Answers) -> InitTemplate:
    """Return the template with the backends of the application, and ask if they are unclear.

    Only one service may remain, because its hosts get the sudo password.
    """
    template = leave_out_other_backends(run_blocking(_unify_addresses(site, template)))
    has_sudo_password = site.passwords and (site.passwords.latest or site.passwords.accepted)
    if is_choice_unclear(template) and not has_sudo_password:  # a search without it could miss the right backend
        say(f"Looking for the application in the backends {join_names(template.servers_by_backend)}")
        template = _keep_backends_with_application(site, template)
    return ask_for_backends(template, asks=answers.asks) if is_choice_unclear(template) else template


def _narrow_backends(site: Site, template: InitTemplate, answers: Answers) -> InitTemplate:
    """Return the template with every backend that may be the application's, for an `init` without a search.

    If there is a health token, only one service may get it.
    """
    template = leave_out_other_backends(template)
    if answers.reads_hosts and len(template.servers_by_backend) > 1:
        run_blocking(_add_servers(site, template, asks=False))
        template = leave_out_other_backends(replace(template, inventories=dict(site.inventories)))
        site.forget(site.list_hosts("app"))  # the remaining nodes may get other names
    template = replace(template, inventories={})
    return protect_health_token(template, asks=answers.asks) if template.health_token else template


def name_servers(site: Site, template: InitTemplate) -> InitTemplate:
    """The template whose servers have the names of their nodes."""
    names = {
        (normalize_host(host.address), port): host.name
        for host, machine in zip(site.list_hosts("app"), template.machines, strict=True)
        for port in (machine.server.port, *machine.other_ports)
    }

    def rename(_: str, server: WrittenServer) -> WrittenServer:
        return msgspec.structs.replace(
            server, name=names.get((normalize_host(server.address), server.port), server.name)
        )

    return change_servers(template, rename)


def change_servers(template: InitTemplate, change: Callable[[str, WrittenServer], WrittenServer]) -> InitTemplate:
    """Return the template with each server replaced by `change(name of its load balancer, server)`."""
    balancers = [
        (name, plugin, msgspec.structs.replace(config, servers=tuple(change(name, each) for each in config.servers)))
        for name, plugin, config in template.balancers
    ]
    return replace(template, balancers=balancers)


async def _unify_addresses(site: Site, template: InitTemplate) -> InitTemplate:
    """Give each server one address, also if the load balancers have it by name, by IP address, and as 127.0.0.1."""
    if len({frozenset(server.address for server in config.servers) for *_, config in template.balancers}) == 1:
        return template
    ips: dict[tuple[str, str], frozenset[str]] = {}
    for name, _, config in template.balancers:
        host = site.hosts.get(name, THIS_MACHINE)
        for address, names in (await site.look_up(host, list({server.address for server in config.servers}))).items():
            ips[name, address] = host.all_ips if any(map(is_loopback, names)) else frozenset(filter(is_ip, names))

    def unify(balancer: str, server: WrittenServer) -> WrittenServer:
        own = {ip for ip in ips[balancer, server.address] if not is_loopback(ip)}
        same = (
            other.address
            for name, _, config in template.balancers
            for other in config.servers
            if other.port == server.port
            and not is_loopback(other.address)
            and _is_subset(ips[name, other.address], own)
        )
        return msgspec.structs.replace(server, address=next(same, server.address))

    return change_servers(template, unify)


def _is_subset(ips: frozenset[str], others: set[str]) -> bool:
    remote = {ip for ip in ips if not is_loopback(ip)}
    return bool(remote) and remote <= others


async def _add_servers(site: Site, template: InitTemplate, *, asks: bool) -> None:
    servers = list_named_servers(template, "app") if site.keeps_names else [each.server for each in template.machines]
    await site.read_inventories(await site.add_hosts(servers, "app", site.get_referrer("balancer"), asks=asks))


async def read_applications(site: Site) -> Applications:
    hosts = site.list_hosts("app")
    reads = (
        site.read(
            host, partial(site.reader.read_application, inventory=site.inventories[host.name]), WrittenApplication()
        )
        for host in hosts
    )
    return dict(zip((host.name for host in hosts), await run_together(*reads), strict=True))


def _keep_backends_with_application(site: Site, template: InitTemplate) -> InitTemplate:
    """Return the template with only the backends on whose hosts the application is found.

    A known application decides. A connection string decides only if every host was read. Some of these hosts are not
    the cluster's, so the operator is asked neither for their keys nor for a password.
    """
    site = replace(site, passwords=SudoPasswords(may_ask=False))
    run_blocking(_add_servers(site, template, asks=False))
    applications = run_blocking(read_applications(site))
    hosts = site.list_hosts("app")
    found = {host.address for host in hosts if site.inventories[host.name].application_settings}
    if not found and all(host.has_sudo or host.is_root for host in hosts):
        found = {host.address for host in hosts if applications[host.name].members_by_source}
    site.forget(hosts)
    backends = template.servers_by_backend.items()
    kept = [name for name, servers in backends if any(server.address in found for server in servers)]
    return keep_backends(template, kept, "the application was found only on other hosts") if kept else template


def _note_unknown_proxies(site: Site, applications: Applications) -> None:
    """Note the trusted proxies that are no known host.

    Without keepalived, they may be the only sign of another load balancer.
    """
    known = {ip for host in site.hosts.values() for ip in host.all_ips}
    known.update(*(inventory.virtual_addresses for inventory in site.inventories.values()))
    trusted = {proxy.removesuffix("/32") for found in applications.values() for proxy in found.trusted_proxies}
    if unknown := sorted(proxy for proxy in trusted - known if is_ip(proxy) and not is_loopback(proxy)):
        site.notes.append(
            f"the application also trusts the proxy {join_names(unknown)}: if it is a load balancer, name it too"
        )
