"""Tests certificates and probes over the connections that the cluster file would have."""

import asyncio
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from dataclasses import replace
from tempfile import NamedTemporaryFile
from urllib.parse import urlsplit

from console.base.system.resolver import open_connection
from console.base.system.tasks import run_together
from console.base.values.address import join_address
from console.cli.common.settings import get_settings
from console.cli.setup.certificates import CertificateTester
from console.config.init_template import (
    LOOPBACK_HOSTS,
    WILDCARD_HOSTS,
    InitTemplate,
    get_check_address,
    list_frontends_of_backends,
)
from console.ports.plugins import Context
from console.ports.protocols import ProbePort, ProbeReply, Shells

CONNECT_TIMEOUT_S = 2.0
TUNNEL_TIMEOUT_S = 10.0
REDIRECT_STATUSES = range(300, 400)


async def add_tls_settings(template: InitTemplate) -> InitTemplate:
    """The template with what each health check over HTTP needs for TLS."""
    tables = zip(template.machines, template.health_tables, strict=True)
    servers = {get_check_address(machine.server): machine.server for machine, table in tables if "path" in table}
    async with open_shells(template) as context:
        tester = CertificateTester(template.authorities, template.ca_file, context.tunnel)
        tests = (tester.test(*key, each.check.host, each.check.proxy_protocol) for key, each in servers.items())
        results = await run_together(*tests)
    tested = {key: result for key, result in zip(servers, results, strict=True) if result}
    pins = {
        result.fingerprint: f"{join_address(*key)}: {result.problem}"
        for key, result in tested.items()
        if result.fingerprint
    }
    # With one list for all servers, they share one table, and can exchange their certificates.
    pinned = sorted(pins)
    settings = {
        key: {"scheme": "https", **result.settings, **({"certificate_sha256": pinned} if result.fingerprint else {})}
        for key, result in tested.items()
    }
    return replace(template, tls_settings=settings, pin_reasons=pins)


@asynccontextmanager
async def open_shells(template: InitTemplate) -> AsyncIterator[Context]:
    """The shells that the cluster file would have."""
    provider = get_settings().plugins.load(template.shell_plugin, "shell")
    nodes = template.nodes
    hosts = {node.name: name for node in nodes if (name := template.node_settings[node.name].get("ssh", node.name))}
    context = Context(
        name="shell",
        nodes={node.name: node.address for node in nodes},
        lines=nodes,
        hosts=hosts,
        virtual_addresses=tuple(template.virtual_addresses),
    )
    shells: Shells = provider(provider.Settings(**template.shell_settings), context)
    try:
        yield replace(context, shells=shells)
    finally:
        await shells.close()


async def can_connect(host: str, port: int, context: Context) -> bool:
    try:
        async with asyncio.timeout(TUNNEL_TIMEOUT_S if context.tunnel else CONNECT_TIMEOUT_S):
            _, writer = await open_connection(host, port, tunnel=context.tunnel)
    except OSError, UnicodeError:
        return False
    writer.close()
    return True


async def add_probes(template: InitTemplate, public_name: str = "", *, tries_balancers: bool = False) -> InitTemplate:
    """Return the template with a tested probe for each address at which clients reach a managed backend.

    Only a probe that works is activated: any other would cause or hide an alarm. With `tries_balancers`, the load
    balancers' own addresses are tried if there is no virtual one.
    """
    tables: dict[str, Mapping[str, str]] = {}
    for name, _, balancer in template.balancers:
        is_own = tries_balancers and name in template.balancer_hosts and not template.virtual_addresses
        for frontend in list_frontends_of_backends(balancer):
            addresses = template.virtual_addresses
            if is_own:
                is_wildcard = frontend.address in WILDCARD_HOSTS
                addresses = [template.balancer_hosts[name].address if is_wildcard else frontend.address]
            for address in addresses:
                url = f"{'https' if frontend.tls else 'http'}://{join_address(address, frontend.port)}/"
                if frontend.address in (address, *WILDCARD_HOSTS) and address not in LOOPBACK_HOSTS:
                    table = {"url": url, "host": frontend.host or public_name, "balancer": name if is_own else ""}
                    tables[url] = {key: value for key, value in table.items() if value}
    new = [table for url, table in tables.items() if not template.has_given_probe(url)]
    async with open_shells(template) as context:
        probes = await run_together(*(_test_probe(table, template, context) for table in new))
    return replace(
        template,
        virtual_address_probe_results=[(table, _explain_failure(table, reply, template)) for table, reply in probes],
        static_probe_urls=[table["url"] for table, reply in probes if reply.is_static_file],
    )


async def _test_probe(
    table: Mapping[str, str], template: InitTemplate, context: Context
) -> tuple[Mapping[str, str], ProbeReply]:
    """Return the table of a probe with the settings for its certificate, and its answer.

    The certificate is never pinned, because that would fail at each renewal.
    """
    url = urlsplit(table["url"])
    if url.scheme == "https" and url.hostname and url.port:
        tester = CertificateTester(template.authorities, template.ca_file, context.tunnel)
        if result := await tester.test(url.hostname, url.port, table.get("host", "")):
            table = {**table, **result.settings}
    provider = get_settings().plugins.load("probe", "probe")
    with NamedTemporaryFile("w", encoding="utf-8") as authorities:  # `ca_file` is only written with the cluster file
        print(template.authorities, file=authorities, flush=True)
        settings = {**table, "ca_file": authorities.name if "ca_file" in table else ""}
        settings.pop("balancer", None)
        probe: ProbePort = provider(provider.Settings(**settings, deadline_s=TUNNEL_TIMEOUT_S), context)
    return table, await probe.look()


def _explain_failure(table: Mapping[str, str], reply: ProbeReply, template: InitTemplate) -> str:
    """Why a probe with this answer cannot be used; empty if it can."""
    has_tls = any(frontend.tls for *_, balancer in template.balancers for frontend in balancer.frontends)
    if urlsplit(table["url"]).scheme == "http" and has_tls and reply.status in REDIRECT_STATUSES:
        return "it is redirected, which a load balancer or web server can do while the application is down"
    return reply.reason if reply.failure or reply.is_inconclusive else ""
