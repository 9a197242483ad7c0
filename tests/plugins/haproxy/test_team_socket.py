"""A second socket beside one that only root may open, with the real sshd, sudo and HAProxy."""

import pytest

from console.api import Context, Health, Use
from console.cli.role_scripts.host_script import format_host_script
from plugins.haproxy import HAProxy
from tests.live.haproxy import run_haproxy
from tests.plugins.haproxy.test_relay import make_balancer, wait_for_health
from tests.plugins.support.haproxy_process import HEAD
from tests.plugins.support.sudo_host import FULL_SUDO, USER_ID, SudoHost

pytestmark = pytest.mark.live


@pytest.mark.parametrize(
    ("level", "rules", "is_writable"), [("admin", "", True), ("user", "", False), ("user", FULL_SUDO, True)]
)
async def test_the_way_with_the_most_rights_is_used(
    sudo_host: SudoHost, level: str, rules: str, is_writable: bool
) -> None:
    sudo_host.install(rules)
    path = f"{sudo_host.folder}/admin.watchkeeper-{level}-1"
    head = HEAD.format(folder=sudo_host.folder).replace("level admin", "mode 600 level admin")
    second = f"global\n  stats socket {path} uid {USER_ID} mode 600 level {level}\n"
    config = sudo_host.write("haproxy.cfg", f"{head}backend app\n  server app1 127.0.0.1:1\n{second}")
    balancer = make_balancer(sudo_host, sudo_host.connect())
    with run_haproxy(config):
        await wait_for_health(HAProxy(HAProxy.Settings(socket=f"unix://{path}"), Context(name="lb1")), Health.UP)
        view = await balancer.look()
        assert (view.reason, view.writable) == ("", is_writable)
    await balancer.close()


@pytest.mark.parametrize("use", [Use.OPERATOR, Use.ADMINISTRATOR])
async def test_a_script_lets_only_administrators_replace_the_configuration(sudo_host: SudoHost, use: Use) -> None:
    sudo_host.write("haproxy.cfg", HEAD.format(folder=sudo_host.folder) + "backend app\n  server app1 127.0.0.1:1\n")
    permissions = await make_balancer(sudo_host, sudo_host.connect()).permissions(use)
    lines = format_host_script("shop", use, "", permissions).splitlines()
    programs_by_rule = {line: line.partition("NOPASSWD: ")[2].split()[0] for line in lines if "NOPASSWD" in line}
    allowed = {path.rpartition("/")[2] for line, path in programs_by_rule.items() if not line.startswith("#")}
    granted = {path.rpartition("/")[2] for path in programs_by_rule.values()}
    assert allowed == (granted if use is Use.ADMINISTRATOR else {"readlink", "stat", "cat", "haproxy"})
    assert "/usr/bin/dd" in programs_by_rule.values()
