"""A load balancer and its unit test the same program; the unit knows its files and has its rights."""

import subprocess
from collections.abc import Iterator
from types import SimpleNamespace

import pytest

from console import api
from console.watch.inspection.balancer_reload import BalancerReloader
from console.watch.inspection.configuration_checks import verify_node_configuration
from plugins.haproxy import HAProxy
from plugins.haproxy.config_file import ConfigurationFile
from plugins.haproxy.configuration_check import list_process_files
from tests.plugins.nodes.real_units import SITE_FILE, UnitHost, open_host
from tests.plugins.support.sudo_rules import needs_root, needs_visudo

pytestmark = [needs_visudo, needs_root, pytest.mark.live]


@pytest.fixture
def host(monkeypatch: pytest.MonkeyPatch) -> Iterator[UnitHost]:
    """HAProxy is down. Its key is only for root, and its backend is in conf.d."""

    async def refuse(_: HAProxy) -> None:
        raise api.Refused("connection refused")

    monkeypatch.setattr(HAProxy, "_read_info", refuse)
    with open_host("haproxy-rhel") as host:
        yield host


def make_settings(host: UnitHost, **settings: object) -> HAProxy.Settings:
    return HAProxy.Settings(socket=f"ssh://node1{host.folder}/sock", config=f"{host.folder}/haproxy.cfg", **settings)


async def test_a_reload_is_refused_only_for_an_invalid_file(host: UnitHost) -> None:
    balancer = HAProxy(make_settings(host), host.context)
    reloader = BalancerReloader(SimpleNamespace(get_balancer=lambda _: balancer, services={"node1": host.service}))
    unchecked = await reloader.check_configuration("node1")
    assert (unchecked.is_passed, "config roles" in unchecked.fix) == (None, True)
    await host.grant()
    assert await reloader.check_configuration("node1") is None
    host.append(SITE_FILE, host.unit.fault)
    with pytest.raises(api.Refused, match=host.unit.error):
        await reloader.check_configuration("node1")


async def test_an_older_rule_for_one_of_the_files_does_not_refuse_a_start(host: UnitHost) -> None:
    balancer = HAProxy(make_settings(host, sudo=True), host.context)
    host.install(f"nobody ALL=(root) NOPASSWD: /usr/sbin/haproxy -c -f {host.folder}/haproxy.cfg")
    assert (await verify_node_configuration("node1", [balancer], host.service)).is_passed is None


@pytest.mark.parametrize(("output", "is_passed"), [("[ALERT] (1) : not approved", False), ("container stopped", None)])
async def test_a_checker_of_the_site_counts_too(host: UnitHost, output: str, is_passed: bool | None) -> None:
    balancer = HAProxy(make_settings(host, checker=("sh", "-c", f"echo '{output}'; exit 1")), host.context)
    await host.grant()
    assert (await verify_node_configuration("node1", [balancer], host.service)).is_passed is is_passed


async def test_a_new_file_is_tested_with_the_other_files_of_the_process(host: UnitHost) -> None:
    line = "server app1 192.0.2.11:80"
    host.append("haproxy.cfg", f"backend other\n  {line}\n")
    settings = make_settings(host, sudo=True)
    argv = ["/usr/sbin/haproxy", "-db", "-f", settings.config, "-f", host.folder / "conf.d"]
    with subprocess.Popen(argv) as process:  # noqa: ASYNC220
        try:
            file = ConfigurationFile("node1", host.shell, settings, lambda: list_process_files(host.shell, process.pid))
            host.install(
                "\n".join(permission.text for permission in await file.list_permissions(api.Use.ADMINISTRATOR))
            )
            with pytest.raises(api.Refused, match="unknown keyword 'bogus'"):
                await file.write([api.LineChange(backend="other", server="app1", before=line, after=f"{line} bogus")])
            await file.write([api.LineChange(backend="other", server="app1", before=line, after=f"{line} disabled")])
        finally:
            process.kill()
    assert f"{line} disabled" in (host.folder / "haproxy.cfg").read_text()
