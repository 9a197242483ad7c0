"""`init HOST` with a load balancer that also serves other applications."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from types import SimpleNamespace

import click
import pytest

from console.api import HostCommand, Machine, Secret, SudoPasswords, WrittenBalancer, WrittenServer
from console.cli.common import password_prompt
from console.cli.setup.survey import servers as survey_servers
from console.cli.setup.survey.host import Host
from console.cli.setup.survey.site import Site
from console.config.init_template import InitTemplate
from plugins.ssh.sudo_password import SudoAccess
from tests.plugins.support.sick_sudo import PASSWORD, SimulatedSudoHost


@pytest.mark.parametrize("is_entered", [True, False])
def test_init_gives_the_sudo_password_only_to_hosts_of_the_cluster(
    monkeypatch: pytest.MonkeyPatch, is_entered: bool
) -> None:
    """The load balancer also serves a blog, whose host key is in known_hosts. No connection is opened."""
    ips = {"lb1": "192.0.2.1", "app1": "192.0.2.2", "blog": "192.0.2.3"}
    hosts = {name: SimulatedSudoHost() for name in ips}
    passwords = SudoPasswords(latest=Secret(PASSWORD) if is_entered else None)

    class Shells:
        def __init__(self, site: Site) -> None:
            self.sudo = SudoAccess(site.passwords, hosts.__getitem__)
            self.needs_sudo_password = self.sudo.needs_password
            self.verify_sudo_password = self.sudo.verify

        def on(self, host: str) -> object:
            return SimpleNamespace(
                run=lambda argv, **options: self.sudo.run(host, HostCommand(argv=tuple(argv), **options), hosts[host])
            )

        async def route(self, host: str) -> object:
            return SimpleNamespace(address=ips[host], jumps=(), user="ann", port=22)

        async def read_machine(self, host: str, names: object) -> Machine:
            return Machine(hostname=host, instance_id=host, ips=frozenset([ips[host]]))

    @asynccontextmanager
    async def open_shells(site: Site) -> AsyncIterator[Shells]:
        yield Shells(site)

    monkeypatch.setattr(password_prompt, "_can_ask", lambda: True)
    monkeypatch.setattr(click, "prompt", lambda *_, **__: PASSWORD)
    monkeypatch.setattr(Site, "open_shells", open_shells)
    monkeypatch.setattr("plugins._discovery.Survey.list_aliases", staticmethod(lambda _: []))
    servers = tuple(WrittenServer(name=name, address=ips[name], port=80, backends=(name,)) for name in ("app1", "blog"))
    balancer = WrittenBalancer(settings={"backends": ["app1", "blog"]}, servers=servers)
    template = InitTemplate(name="a", environment="", balancers=[("lb1", "haproxy", balancer)], replica_set=None)
    machine = Machine(hostname="lb1", instance_id="lb1", ips=frozenset([ips["lb1"]]))
    with click.Context(click.Command("init")):
        site = Site(passwords=passwords)
        site.hosts["lb1"] = Host(name="lb1", address=ips["lb1"], role="balancer", destination="lb1", machine=machine)
        with pytest.raises(click.ClickException, match="--backend"):
            survey_servers.find_servers(site, template, survey_servers.Answers(asks=False))
    assert not hosts["blog"].has_got_password
