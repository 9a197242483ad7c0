"""A real HAProxy with the printed set-up of its state file; a new process loads it, at a reload as at a restart."""

import pytest

from console.cluster.snapshot import Admin
from console.ports.protocols import Refused, Unclear, Use
from plugins.haproxy.config import parse_config
from tests.plugins.haproxy.saving_balancer import Balancer

pytestmark = pytest.mark.live


@pytest.mark.parametrize("admin", [Admin.DRAIN, Admin.MAINT])
async def test_a_state_lasts_until_it_is_ended(balancer: Balancer, admin: Admin) -> None:
    servers = ("app1", "app2", "app3")
    empty = balancer.state_file.read_text()
    for server in servers:
        await balancer.set_admin(server, admin)
    await balancer.restart()
    assert (await balancer.read("app3")).agent is False
    for server in servers:
        entry = await balancer.read(server)
        assert (entry.admin, entry.saves_state, entry.differs_from_saved) == (admin, True, False)
        await balancer.set_admin(server, Admin.READY)
        assert (await balancer.read(server)).serving
    assert balancer.state_file.read_text() == empty
    assert list(balancer.state_file.parent.iterdir()) == [balancer.state_file]


@pytest.mark.parametrize("weight", [1, 70])
async def test_later_edits_apply_to_a_drained_server(balancer: Balancer, weight: int) -> None:
    await balancer.set_admin("app2", Admin.DRAIN)
    # 0x7f000009 is resolved like a host name, without a name server.
    balancer.edit(f"localhost:{balancer.port} weight 20", f"0x7f000009:{balancer.port} weight {weight}")
    balancer.edit("backend app\n", "backend new\n server app2 127.0.0.1:1\nbackend app\n server app0 127.0.0.1:1\n")
    await balancer.restart()
    [entry] = [e for e in (await (await balancer.connect()).look()).servers if e.admin is Admin.DRAIN]
    assert (entry.backend, entry.server, entry.weight) == ("app", "app2", weight)
    assert (entry.address, entry.saved.conflict) == (f"127.0.0.9:{balancer.port}", "")


async def test_a_port_that_the_file_overrides_is_reported_with_a_command_that_sets_it(balancer: Balancer) -> None:
    await balancer.set_admin("app1", Admin.MAINT)
    balancer.edit(f":{balancer.port} weight 10", ":81")
    await balancer.restart()
    entry = await balancer.read("app1")
    assert entry.address == f"127.0.0.1:{balancer.port}"
    assert f"keeps port {balancer.port}" in entry.saved.conflict
    await balancer.set_admin("app1", Admin.READY)
    entry = await balancer.read("app1")
    assert f"still uses port {balancer.port}" in entry.saved.conflict
    await balancer.runtime.send(entry.saved.conflict.split("`")[1])
    entry = await balancer.read("app1")
    assert (entry.address, entry.saved.conflict) == ("127.0.0.1:81", "")


async def test_a_damaged_file_keeps_nothing_until_the_next_change(balancer: Balancer) -> None:
    await balancer.set_admin("app1", Admin.DRAIN)
    balancer.state_file.write_text(f"{balancer.state_file.read_text()}0 app\n")
    await balancer.restart()
    entry = await balancer.read("app1")
    assert (entry.admin, entry.saved.admin) == (Admin.READY, Admin.READY)
    await balancer.set_admin("app1", Admin.DRAIN)
    await balancer.restart()
    assert (await balancer.read("app1")).admin is Admin.DRAIN


async def test_the_configuration_can_disable_and_remove_drained_servers(balancer: Balancer) -> None:
    await balancer.set_admin("app1", Admin.DRAIN)
    await balancer.set_admin("app2", Admin.DRAIN)
    balancer.edit("weight 10", "disabled")
    balancer.edit("server app2", "#")
    await balancer.restart()
    entry = await balancer.read("app1")
    assert (entry.admin, entry.saved) == (Admin.MAINT, None)


async def test_a_change_by_hand_differs_from_the_file_but_that_of_a_console_does_not(balancer: Balancer) -> None:
    watching = await balancer.connect()
    await balancer.set_admin("app1", Admin.DRAIN)
    assert not (await balancer.read("app1", watching)).differs_from_saved
    await balancer.runtime.send("set server app/app1 state ready")
    assert (await balancer.read("app1", watching)).differs_from_saved
    await watching.set_admin("app", "app1", Admin.READY)
    assert not (await balancer.read("app1", watching)).differs_from_saved


async def test_the_file_of_the_site_is_compared_and_never_written(balancer: Balancer) -> None:
    plugin = await balancer.connect()
    await plugin.set_admin("app", "app1", Admin.MAINT)
    dump = await balancer.runtime.send("show servers state")
    balancer.state_file.write_text(dump)
    await plugin.set_admin("app", "app1", Admin.READY)
    assert balancer.state_file.read_text() == dump
    entry = await balancer.read("app1", plugin)
    assert (entry.saved.admin, entry.saved.is_foreign, entry.saves_state) == (Admin.MAINT, True, False)
    _, advice = await plugin.permissions(Use.OPERATOR)
    assert not advice.text
    assert "this site's own state file" in advice.note


async def test_nothing_stays_saved_of_slots_agents_deleted_servers_and_refusals(balancer: Balancer) -> None:
    plugin = await balancer.connect()
    empty = balancer.state_file.read_text()
    for server in ("slot1", "app2", "app3"):
        await plugin.set_admin("app", server, Admin.MAINT)
    await plugin.delete_server("app", "app2")
    await plugin.set_agent_check("app", "app3", enabled=True)
    await balancer.stop()
    with pytest.raises(Refused):
        await plugin.set_admin("app", "app1", Admin.DRAIN)
    assert balancer.state_file.read_text() == empty


async def test_a_file_that_cannot_be_written_prevents_no_change(balancer: Balancer) -> None:
    name = "s" * 250  # too long for the name of its copy, also for root
    balancer.state_file.rename(balancer.state_file.with_name(name))
    balancer.edit("servers.state", name)
    with pytest.raises(Unclear, match="the next reload of lb1 may revert this change: cannot write"):
        await balancer.set_admin("app1", Admin.DRAIN)
    entry = await balancer.read("app1")
    assert (entry.admin, entry.differs_from_saved) == (Admin.DRAIN, True)


async def test_the_two_lines_of_a_template_suffice_without_the_folder(balancer: Balancer) -> None:
    balancer.state_file.unlink()
    balancer.state_file.parent.rmdir()
    await balancer.set_admin("app1", Admin.DRAIN)
    await balancer.restart()
    assert (await balancer.read("app1")).admin is Admin.DRAIN


def test_each_backend_has_the_file_that_haproxy_loads() -> None:
    backends = parse_config("""
        global
            server-state-base /states
            server-state-file all
        backend before
        defaults
            load-server-state-from-file local
        backend local
        backend named
            server-state-file-name /other
        backend shared
            load-server-state-from-file global
    """)
    assert [backend.state_file for backend in backends.values()] == ["", "/states/local", "/other", "/states/all"]
