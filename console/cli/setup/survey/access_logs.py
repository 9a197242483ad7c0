"""Finds the access log of the servers, for load balancers that count no answers."""

from dataclasses import replace
from functools import partial

import msgspec

from console.cli.setup.survey.site import Site
from console.config.init_template import InitTemplate
from console.ports.protocols.written import Inventory


async def add_access_log(site: Site, template: InitTemplate) -> InitTemplate:
    """The template with `access_log`, if every server has a machine of its own, and the same log there."""
    if not any(config.needs_access_logs for _, _, config in template.balancers):
        return template
    hosts = site.list_hosts("app")
    paths = set()
    for host in hosts:
        inventory = site.inventories.get(host.name, Inventory())
        paths.add(await site.read(host, partial(site.reader.find_access_log, inventory=inventory), ""))
    if len(paths) != 1 or "" in paths or len({host.destination for host in hosts}) < len(template.servers):
        site.notes.append("Clients are not measured until `access_log` in [[balancers]] names the log of the servers")
        return template
    setting = {"access_log": paths.pop()}
    balancers = []
    for name, plugin, config in template.balancers:
        settings = {**config.settings, **setting} if config.needs_access_logs else config.settings
        balancers.append((name, plugin, msgspec.structs.replace(config, settings=settings)))
    return replace(template, balancers=balancers)
