"""Shows the three tiers, and where each fact came from."""

from collections.abc import Iterator

from console.base.values.address import join_address
from console.base.values.text import inflect, join_names
from console.cli.common.echo import echo
from console.cli.setup.dialogue import say
from console.cli.setup.survey.site import Site
from console.cluster.layout import NodeLine
from console.config.init_template import InitTemplate
from console.ports.protocols.written import Inventory


def print_summary(site: Site, template: InitTemplate) -> None:
    backends = template.servers_by_backend
    set_name = template.replica_set[1].name if template.replica_set else ""
    tiers = {
        "balancer": ("Load balancers", _describe_addresses(site, template)),
        "app": (
            f"Application servers, from the {inflect(len(backends), 'backend', 'backends')} {join_names(backends)}",
            _describe_health_check(template),
        ),
        "member": (f"Replica set {set_name}", _describe_logins(template)),
    }
    managed = template.balancers if template.is_balancer_managed else ()
    local = (name for name, *_ in managed if name not in template.balancer_hosts)
    nodes = [*(NodeLine(name=name, address="this machine", roles=("balancer",)) for name in local), *template.nodes]
    width = max((len(node.name) for node in nodes), default=0)
    echo(err=True)
    say(f"Cluster {template.name} ({template.environment})")
    if not template.is_balancer_managed:
        say("Load balancer: not managed; a flag on a server makes its health check fail")
        say(f"probe {join_names(template.probe_urls)}" if template.probe_urls else "no probe", "  - ")
        tiers["app"] = "Application servers, as you named them", tiers["app"][1]
    for role, (title, facts) in tiers.items():
        tier = [node for node in nodes if role in node.roles]
        if not tier:
            continue
        say(title)
        for node in tier:
            say("; ".join(_describe_node(site, template, node)) or node.address, f"  {node.name:<{width}}  ")
        for fact in (*site.facts[role], *facts):
            say(fact, "  - ")
    if template.shell_settings.get("tunnel"):
        say("Only SSH reaches the servers from here, so all connections will use it.")
    for note in dict.fromkeys((*site.notes, *template.notes)):
        say(note, "to do: ")


def print_tips(template: InitTemplate) -> None:
    """Print what is useful later, and not needed for the first look."""
    if template.instructions:
        echo(f"\n{template.instructions}", err=True)
        say("`watchkeeper config test` then proves these lines, without taking a server out", "to do: ")
        say("`watchkeeper help use-any-load-balancer` says what to tell the owner of the load balancer", "to do: ")
    if (
        template.replica_set
        and "operator" not in template.logins
        and (template.logins or template.replica_set[1].username)
    ):
        say("changes of the replica set need a user in [replica_set.operator]", "tip: ")
    if not template.failure_domains:
        say("set `domain` of each node there, to see what the loss of a rack costs", "tip: ")
    if template.replica_set and not template.has_write_probe:
        say("set `write_probe = true` there, to notice failing writes without traffic", "tip: ")
    say("for a team, `watchkeeper config roles` prints smaller permissions", "tip: ")


def _describe_node(site: Site, template: InitTemplate, node: NodeLine) -> Iterator[str]:
    found = template.inventories.get(node.name, Inventory())
    if (address := join_address(node.address, node.port)) != node.name:
        yield address
    if domain := template.failure_domains.get(node.name):
        yield f"domain {domain}"
    if node.name in site.hosts and not site.hosts[node.name].machine:
        yield "NOT READ"
    for name, plugin, config in template.balancers:
        if name == node.name:
            yield f"{plugin} with {join_names(config.paths)}"
            yield site.sources[name]
            return
    if found.services:
        yield ", ".join(name.removesuffix(".service") for name in found.services)
    if found.application_settings:
        yield f"{found.health_plugin.title() or 'installed'} in {found.application_settings['directory']}"
    if path := found.settings.get("data_path"):
        yield f"data in {path}"


def _describe_addresses(site: Site, template: InitTemplate) -> Iterator[str]:
    if template.virtual_addresses:
        yield f"virtual address {join_names(template.virtual_addresses)}, from keepalived"
    elif len(site.list_hosts("balancer")) == 1:
        yield "no other one was found; if there are more, name all of them after `init`"
    active = [table["url"] for table, reason in template.virtual_address_probe_results if not reason]
    if urls := [url for url in active if url not in template.static_probe_urls]:
        yield f"probe {join_names(urls)}, tested"
    if template.static_probe_urls:
        yield f"probe {join_names(template.static_probe_urls)}, a static file that does not test the application"


def _describe_health_check(template: InitTemplate) -> Iterator[str]:
    check = template.shared_health_check if template.servers else {}
    if "path" not in check:
        return
    is_given = template.health_token or template.health_path or not template.is_balancer_managed
    source = "" if is_given else ", from the load balancer"
    yield f"health check {str(check.get('scheme', 'http')).upper()} {check['path']}{source}"
    for fingerprint, reason in template.pin_reasons.items():
        yield f"pinned certificate, as it cannot be verified ({reason}): SHA-256 {fingerprint}"
    if template.pin_reasons:
        yield "to compare a pin on its server: openssl x509 -noout -fingerprint -sha256 -in FILE"


def _describe_logins(template: InitTemplate) -> Iterator[str]:
    if template.replica_set and template.replica_set[1].answered:
        users = join_names(sorted({login.username for login in template.logins.values()}))
        login = f"with the login {users}" if template.logins else "without a password"
        yield f"members as the set reports them, {login}"
