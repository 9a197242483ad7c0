"""Writes a first cluster file, with comments and without secrets."""

import json
import re
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from console.base.values.address import join_address
from console.config.init_template import (
    LOOPBACK_HOSTS,
    WILDCARD_HOSTS,
    InitTemplate,
    Machine,
    TomlValue,
    find_health_overrides,
    list_nodes,
    make_unique_name,
)
from console.config.tables import NodeSettings

BARE_KEY_PATTERN = re.compile(r"[A-Za-z0-9_-]+")


def render_template(template: InitTemplate) -> str:
    """The cluster file as TOML."""
    return "\n".join(_render_lines(template)) + "\n"


def _render_lines(template: InitTemplate) -> Iterator[str]:
    yield "# Written by `watchkeeper init`."
    yield "# `watchkeeper config check` validates this file, `watchkeeper config test` tests the connections."
    yield from _render_pairs({"name": template.name, "environment": template.environment})
    if template.replica_set:
        plugin, replica_set = template.replica_set
        yield "\n[replica_set]"
        yield from _render_pairs({"plugin": plugin, "uri": replica_set.uri})
        if "monitor" in template.logins:
            yield from _render_login(template, "monitor")
        elif replica_set.username:
            yield from _render_pairs({"username": replica_set.username})
            yield 'password = { env = "WK_MONGO_PASSWORD" }   # or { file = "…" } of mode 0600, or { keyring = "…" }'
        else:
            yield '# username = "watchkeeper"          # role clusterMonitor; only if the set requires a login'
            yield '# password = { env = "WK_MONGO_PASSWORD" }'
        setting = "write_probe = true" if template.has_write_probe else "# write_probe = true"
        yield f"{setting:<36}# tests writes: updates one small document in the database `watchkeeper`"
        yield from _render_operator(template)
    for name, plugin, balancer in template.balancers:
        yield "\n[[balancers]]"
        settings = {key: value for key, value in balancer.settings.items() if (key, value) != ("host", name)}
        yield from _render_pairs({"name": name, "plugin": plugin, **settings})
        if balancer.needs_sudo:
            yield "sudo = true"
    if any("config" in balancer.settings for _, _, balancer in template.balancers):
        yield "\n# Changes of servers are written to `config`, so that they last. To leave those files alone:"
        yield "# [safety]"
        yield "# persist = false"
    yield from _render_probes(template)
    if template.servers:
        yield "\n[health]"
        yield from _render_pairs(template.shared_health_check)
    if template.application_settings:
        yield "\n[application]"
        yield from _render_pairs(template.application_settings)
    if template.balancer_hosts or template.inventories or template.shell_settings:
        yield "\n[shell]"
        yield from _render_pairs({"plugin": template.shell_plugin, **template.shell_settings})
    yield from _render_nodes(template)


def _render_login(template: InitTemplate, use: str) -> Iterator[str]:
    login = template.logins[use]
    return _render_pairs({"username": login.username, "password": template.get_secret_reference(login.password)})


def _render_operator(template: InitTemplate) -> Iterator[str]:
    if "operator" in template.logins:
        yield "\n[replica_set.operator]"
        yield from _render_login(template, "operator")
    else:
        yield "# [replica_set.operator]             # needed to change a set that requires a login"
        yield '# username = "watchkeeper-operator" # roles clusterMonitor, clusterManager, readWrite on `watchkeeper`'
        yield '# password = { env = "WK_MONGO_OPERATOR_PASSWORD" }'


def _render_nodes(template: InitTemplate) -> Iterator[str]:
    settings = template.node_settings
    shared = {}
    for roles in dict.fromkeys(node.roles for node in template.nodes if template.inventories):
        shared[roles] = _find_majority_settings([settings[node.name] for node in template.nodes if node.roles == roles])
        if shared[roles]:
            yield f"\n[roles.{roles[0]}]"
            yield from _render_pairs(shared[roles])
    machines = {name: machine for name, roles, machine in list_nodes(template) if roles == ("app",)}
    for node in template.nodes:
        yield "\n[[nodes]]"
        yield from _render_pairs({"name": node.name, "address": node.address, "roles": node.roles})
        yield from _render_pairs(_subtract_role_settings(settings[node.name], shared.get(node.roles, {})))
        if machine := machines.get(node.name):
            yield from _render_ports(machine)
            if overrides := find_health_overrides(machine, template):
                yield from _render_pairs({"health": overrides})
        if (
            template.balancer_hosts
            and not template.inventories
            and not ("balancer" in node.roles or "ssh" in settings[node.name])
        ):
            yield '# ssh = ""                           # for a node without SSH'
        if domain := template.failure_domains.get(node.name):
            yield from _render_pairs({"domain": domain})
        else:
            yield '# domain = "rack-a"                  # failure domain: rack or data centre'


def _render_ports(machine: Machine) -> Iterator[str]:
    server = machine.server
    if machine.is_identified_by_address_only:
        ports = ", ".join(str(port) for port in (server.port, *machine.other_ports) if port)
        yield f"# No `port`: changes apply to all backend entries with this address ({ports})."


def _render_probes(template: InitTemplate) -> Iterator[str]:
    """Yield the lines of the `[[probes]]` tables.

    Guessed addresses are written as comments: one that does not work from this machine would be a false alarm.
    """
    active = [
        *({"url": url} for url in template.probe_urls),
        *(t for t, reason in template.virtual_address_probe_results if not reason),
    ]
    for probe in active:
        yield "\n[[probes]]"
        yield from _render_pairs(probe)
    guesses = [*(table for table, _ in template.virtual_address_probe_results), *_propose_probes(template)]
    proposals = dict.fromkeys(
        tuple(table.items()) for table in guesses if (table, "") not in template.virtual_address_probe_results
    )
    if proposals:
        yield "\n# Probes request the addresses that clients use. Remove the `#` before those that this machine can"
        yield "# reach, then run `watchkeeper config test`. For https, `host` is the name in the certificate."
    taken = {probe["url"]: 1 for probe in active}
    for table in map(dict, proposals):
        if make_unique_name(table["url"], taken) != table["url"]:  # the URL is the default of the name
            table["name"] = make_unique_name(table.get("host") or table.get("balancer", "site"), taken)
        yield "\n# [[probes]]"
        yield from (f"# {line}" for line in _render_pairs(table))


def _propose_probes(template: InitTemplate) -> Iterator[dict[str, str]]:
    """Yield a guessed `[[probes]]` table for each frontend of the load balancers."""
    owners = Counter(address for *_, config in template.balancers for address in {f.address for f in config.frontends})
    for name, _, balancer in template.balancers:
        remote = template.balancer_hosts.get(name)
        own_address = remote.address if remote else LOOPBACK_HOSTS[0]
        for frontend in balancer.frontends:
            if remote and frontend.address in LOOPBACK_HOSTS:
                continue
            address = own_address if frontend.address in WILDCARD_HOSTS else frontend.address
            table = {"url": f"{'https' if frontend.tls else 'http'}://{join_address(address, frontend.port)}/"}
            if address == own_address or owners[address] == 1:  # else it is a virtual address
                table["balancer"] = name
            yield table | ({"host": frontend.host} if frontend.host else {})
    if template.balancers and not (template.probe_urls or owners):
        yield {"url": "https://PUBLIC-NAME/"}


def _render_pairs(table: Mapping[str, TomlValue]) -> Iterator[str]:
    for key, value in table.items():
        yield f"{key if BARE_KEY_PATTERN.fullmatch(key) else _render_value(key)} = {_render_value(value)}"


def _render_value(value: TomlValue) -> str:
    """Return a value as TOML. JSON strings, numbers and lists are valid TOML, except for the character DEL."""
    if isinstance(value, Mapping):
        return f"{{ {', '.join(_render_pairs(value))} }}" if value else "{}"
    plain = value if isinstance(value, str | int) else list(value)
    return json.dumps(plain, ensure_ascii=False).replace("\x7f", r"\u007f")


def _find_majority_settings(nodes: Sequence[Mapping[str, Any]]) -> dict[str, Any]:
    """The values that most of these nodes have. A node cannot unset `port`, so all must have one."""
    shared = {}
    for key in NodeSettings.__struct_fields__:
        values = {str(node[key]): node[key] for node in nodes if key in node}
        counts = Counter(str(node[key]) for node in nodes if key in node)
        for text, count in counts.most_common(1):
            if 2 * count > len(nodes) and (key != "port" or counts.total() == len(nodes)):
                shared[key] = values[text]
    return shared


def _subtract_role_settings(node: Mapping[str, Any], role: Mapping[str, Any]) -> dict[str, Any]:
    """Return the settings in which a node differs from its role.

    A setting that only the role has gets an empty value.
    """
    own = {key: value for key, value in node.items() if value != role.get(key)}
    return own | {key: type(value)() for key, value in role.items() if key not in node}
