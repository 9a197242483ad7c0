"""Chooses the backends of the application: load balancers often also serve a database or other sites."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace

import msgspec

from console.base.values.address import join_address, normalize_host
from console.base.values.text import format_name_suggestion, join_names
from console.cli.common.settings import UsageError
from console.cli.setup.dialogue import ask_until_valid, say, split_names
from console.config.init_template import InitTemplate, list_frontends_of_backends
from console.ports.protocols.written import WrittenBalancer, WrittenServer

SERVICE_BY_PORT = {
    22: "SSH",
    25: "SMTP",
    389: "LDAP",
    636: "LDAP",
    1433: "SQL Server",
    2379: "etcd",
    3306: "MySQL",
    5432: "PostgreSQL",
    5672: "AMQP",
    6379: "Redis",
    6432: "PgBouncer",
    27017: "MongoDB",
}
WEB_PORTS = (80, 443, 8080, 8443)
ServersByBackend = Mapping[str, Sequence[WrittenServer]]


def leave_out_other_backends(template: InitTemplate) -> InitTemplate:
    """Return the template without the backends that are not the application's; the same object if there are none.

    Raises UsageError if the operator has chosen a wrong one.
    """
    if template.chosen_backends:
        return template if template.inventories else _keep_chosen(template)
    reasons = _find_other_backends(template)
    for *_, balancer in template.balancers:
        if reasons.keys() >= set(names := _list_backends(balancer)):  # it was given for these backends
            reasons = {name: reason for name, reason in reasons.items() if name not in names}
    if not reasons:
        return template
    return replace(_leave_out(template, reasons), left_out_backends={**template.left_out_backends, **reasons})


def keep_backends(template: InitTemplate, names: Collection[str], reason: str) -> InitTemplate:
    """Return the template with only these backends.

    It is unchanged if a load balancer has none of them: an empty list would mean all of its backends.
    """
    if any(set(names).isdisjoint(_list_backends(balancer)) for *_, balancer in template.balancers):
        return template
    reasons = {name: reason for name in template.servers_by_backend if name not in names}
    return replace(_leave_out(template, reasons), left_out_backends={**template.left_out_backends, **reasons})


def is_choice_unclear(template: InitTemplate) -> bool:
    """Whether the backends may be different services, of which only one may get the health token.

    They are one if each host has the application's own check, or if each main backend has all servers.
    The ports 80 and 443 of one host count as one server.
    """
    if template.chosen_backends or all(template.has_own_check(machine.server) for machine in template.machines):
        return False
    addresses = {
        name: {(normalize_host(each.address), None if each.port in (80, 443) else each.port) for each in servers}
        for name, servers in template.servers_by_backend.items()
    }
    main = [addresses[name] for name in _list_main_backends(template)] or [max(addresses.values(), key=len)]
    return not all(other <= each for each in main for other in addresses.values())


def _list_main_backends(template: InitTemplate) -> list[str]:
    """Return the backends that get requests for `/`."""
    balancers = [balancer for *_, balancer in template.balancers]
    return [name for name in template.servers_by_backend if any(b.frontends_by_backend.get(name) for b in balancers)]


def ask_for_backends(template: InitTemplate, *, asks: bool) -> InitTemplate:
    """List the backends, ask which are the application's, and keep those.

    Raises UsageError without an answer, or click.Abort.
    """

    def choose(answer: str) -> InitTemplate:
        return _keep_chosen(replace(template, chosen_backends=split_names(answer)))

    say("The load balancers have these backends:")
    for name, servers in template.servers_by_backend.items():
        say(f"{name}: {', '.join(join_address(server.address, server.port) for server in servers)}", "  ")
    if asks and (chosen := ask_until_valid("Which are the application (Enter: quit)", choose)):
        return chosen
    raise UsageError("Nothing was written. Name the backends of the application with --backend NAME")


def protect_health_token(template: InitTemplate, *, asks: bool) -> InitTemplate:
    """Make sure that the token goes to only one service.

    Without a terminal, that is the backend that gets requests for `/`. If there are several, the file is written
    without the token, because existing scripts expect a file.
    """
    if not is_choice_unclear(template):
        return template
    if asks:
        return ask_for_backends(template, asks=True)
    main = _list_main_backends(template)
    template = keep_backends(template, main, "requests for / go to another one, and only that gets the token")
    if not is_choice_unclear(template):
        return template
    names = join_names(template.servers_by_backend)
    say(f"the token is left out, as {names} may be different services: repeat with --backend NAME", "to do: ")
    return replace(template, health_token=None)


def _keep_chosen(template: InitTemplate) -> InitTemplate:
    chosen = set(template.chosen_backends)
    known = sorted({name for *_, balancer in template.balancers for name in _list_backends(balancer)})
    for name in template.chosen_backends:
        if name not in known:
            suggestion = format_name_suggestion(name, known)
            raise UsageError(f"--backend: no backend '{name}'; {suggestion}there are: {', '.join(known) or 'none'}")
    for name, _, balancer in template.balancers:
        if (names := _list_backends(balancer)) and chosen.isdisjoint(names):
            raise UsageError(f"--backend: {name} has none of these backends; add one of {', '.join(names)}")
    return _leave_out(template, set(known) - chosen)


def _list_backends(balancer: WrittenBalancer) -> Sequence[str]:
    return balancer.settings.get(balancer.backends_setting, ())


def _find_other_backends(template: InitTemplate) -> dict[str, str]:
    """Return the backends that are not the application's, each with the reason.

    A web backend on a host of the application is not among them, so that a drain empties that host.
    """
    backends = template.servers_by_backend
    reasons = {
        name: f"its servers have the port of {SERVICE_BY_PORT[servers[0].port or 0]}"
        for name, servers in backends.items()
        if all(server.port in SERVICE_BY_PORT for server in servers)
    }
    candidates = {name: servers for name, servers in backends.items() if name not in reasons}
    used = {
        name for *_, each in template.balancers for name in _list_backends(each) if name not in each.unused_backends
    }
    has_frontends = any(balancer.frontends for *_, balancer in template.balancers)
    in_use = {name: servers for name, servers in candidates.items() if name in used and has_frontends}
    application, reason = _identify_application(template, in_use or candidates)
    hosts = {normalize_host(server.address) for name in application for server in candidates[name]}
    for name, servers in candidates.items():
        if hosts and hosts.isdisjoint(normalize_host(server.address) for server in servers):
            reasons[name] = "no frontend uses it" if in_use and name not in used else reason
    return dict(sorted(reasons.items()))


def _identify_application(template: InitTemplate, backends: ServersByBackend) -> tuple[Collection[str], str]:
    """The backends that may be the application's, by the best evidence; and what the others lack."""
    inventories = {node.address: template.inventories.get(node.name) for node in template.nodes if "app" in node.roles}
    if any(found and found.health_plugin for found in inventories.values()):
        without = {
            key
            for key, found in inventories.items()
            if found and found.host_owns_node_address and not found.health_plugin
        }
        names = [name for name, servers in backends.items() if any(s.address not in without for s in servers)]
        return names, "the application was found only on other hosts"
    if names := [name for name, servers in backends.items() if any(template.has_own_check(s) for s in servers)]:
        return names, "the application's health check is used only for other hosts"
    tcp_backends = {name for *_, balancer in template.balancers for name in balancer.tcp_backends}
    names = [name for name, servers in backends.items() if name not in tcp_backends or servers[0].port in WEB_PORTS]
    return names, "it does not forward HTTP"


def _leave_out(template: InitTemplate, names: Collection[str]) -> InitTemplate:
    balancers = [(name, plugin, _remove_backends(balancer, names)) for name, plugin, balancer in template.balancers]
    return replace(template, balancers=balancers, inventories={})


def _remove_backends(balancer: WrittenBalancer, names: Collection[str]) -> WrittenBalancer:
    if not balancer.backends_setting:
        return balancer
    kept = tuple(name for name in _list_backends(balancer) if name not in names)
    servers = (
        msgspec.structs.replace(server, backends=tuple(name for name in server.backends if name not in names))
        for server in balancer.servers
    )
    obsolete_notes = {note for name in names for note in balancer.notes_by_backend.get(name, ())}
    narrowed = msgspec.structs.replace(
        balancer,
        settings={**balancer.settings, balancer.backends_setting: kept},
        servers=tuple(server for server in servers if server.backends),
        notes=tuple(note for note in balancer.notes if note not in obsolete_notes),
    )
    return msgspec.structs.replace(narrowed, frontends=list_frontends_of_backends(narrowed)) if names else narrowed
