"""With a real HAProxy: a plan is safe only if all that the next start reads keeps its change."""

import csv
from collections.abc import AsyncIterator
from contextlib import ExitStack, asynccontextmanager
from pathlib import Path

import pytest
from msgspec.structs import replace

from console.base.values.outcome import Outcome
from console.change.operations.balancers.pool_state import make_balancer_view
from console.change.operations.balancers.reload_checks import check_loaded_changes
from console.change.operations.pools.persist_option import LASTING_CHECK_NAME
from console.change.values.plan import Check, Plan
from console.cluster.fault_tolerance.impact import SafetyGrade
from console.session import Session
from tests.change.engine.runs import confirm_as_person, finished, recover_as_person, start_as_person, stop_after_step
from tests.change.memory_session import open_cluster_file
from tests.live.haproxy import make_haproxy_command, send_command
from tests.live.sites.processes import free_ports, run_process, short_folder, until
from tests.plugins.support.sudo_rules import needs_root
from tests.plugins.support.unix_socket import is_listening

pytestmark = pytest.mark.live

HEAD = """\
global
    maxconn 100
    stats socket {folder}/admin level admin
defaults
    mode http
    timeout connect 5s
    timeout client 5s
    timeout server 5s
    default-server check inter 200ms rise 1 fall 50
frontend applications
    bind {0},{1},{2},{3}
    http-request return status 200
"""
SERVERS = "backend app\n    server app1 {0}\n    server app2 {1}\n    server app3 {2}\n"
CLUSTER_FILE = """
name = "shop"
[replica_set]
plugin = "memory"
world = "{world}"
[health]
plugin = "http"
path = "/"
[[balancers]]
name = "lb1"
plugin = "haproxy"
socket = "unix://{folder}/admin"
config = "{folder}/haproxy.cfg"
deadline_s = 20
"""
NODE = '[[nodes]]\nname = "{}"\naddress = "{}"\nroles = ["{}"]\n'


class Site:
    """One HAProxy, which also answers for four servers. Their addresses are {0} to {3} in its file."""

    def __init__(self, folder: Path, running: ExitStack) -> None:
        self.folder = folder
        self.config = folder / "haproxy.cfg"
        self.ports = free_ports(4)
        self.command = make_haproxy_command(self.config, "-W")
        self._running = running

    def write(self, text: str) -> None:
        self.config.write_text(text.format(*(f"127.0.0.1:{port}" for port in self.ports), folder=self.folder))

    def restart(self) -> None:
        self._running.close()
        self._running.enter_context(run_process(self.command, has_workers=True))
        until(lambda: is_listening(self.folder / "admin"), bool, "HAProxy listens")

    def read_status(self, server: str) -> str:
        rows = (line.split(",") for line in send_command(self.folder / "admin", "show stat").splitlines())
        return next((row[17].split()[0] for row in rows if row[:2] == ["app", server]), "absent")

    @asynccontextmanager
    async def open_console(self, settings: str = "") -> AsyncIterator[Session]:
        text = CLUSTER_FILE.format(folder=self.folder, world=self.folder.name) + settings
        for number, port in enumerate(self.ports, 1):
            text += NODE.format(f"app{number}", "127.0.0.1", "app") + f"port = {port}\n"
        text += "spare = true\n" + "".join(NODE.format(name, name, "member") for name in ("db1", "db2", "db3"))
        async with open_cluster_file(self.folder, text) as session:
            yield session

    async def run(self, action: str, target: str, settings: str = "", **parameters: int | str) -> Plan:
        async with self.open_console(settings) as session:
            run = await start_as_person(session, action, target, **parameters)
            assert await finished(run) is Outcome.DONE
            return run.plan


@pytest.fixture
async def site(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> AsyncIterator[Site]:
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    with short_folder() as folder, ExitStack() as running:
        yield Site(folder, running)


def find_warning(plan: Plan) -> Check:
    assert plan.impact.grade is not SafetyGrade.SAFE
    [check] = (check for check in plan.checks if check.name == LASTING_CHECK_NAME)
    return check


@pytest.mark.parametrize(
    "servers",
    [
        SERVERS.replace("app1 ", "app1\t").replace("{2}", "{2} disabled"),
        SERVERS.replace("    server app3", "    default-server disabled\n    server app3"),
    ],
    ids=["a tab in another line", "inherited"],
)
async def test_ready_names_a_disabled_that_it_leaves(site: Site, servers: str) -> None:
    site.write(HEAD + servers)
    site.restart()
    assert "its configuration disables app3" in find_warning(await site.run("ready", "app3")).actual


async def test_a_file_of_another_tool_is_not_edited_and_its_template_gets_a_state_file(site: Site) -> None:
    site.write("# This file is managed by Puppet\n" + HEAD + SERVERS)
    template = site.config.read_text()
    site.restart()
    warning = find_warning(await site.run("maint", "app2"))
    assert ("Puppet manages" in warning.actual, site.config.read_text()) == (True, template)
    global_line, defaults_line = warning.fix.split("`")[1::4]
    template = template.replace("defaults\n", f"{global_line}\ndefaults\n{defaults_line}\n")
    site.config.write_text(template)
    site.restart()
    assert (await site.run("maint", "app2")).impact.grade is SafetyGrade.SAFE
    site.restart()
    assert (site.read_status("app2"), site.config.read_text()) == ("MAINT", template)


async def test_ready_names_the_state_file_of_the_site(site: Site) -> None:
    lines = "server-state-file {folder}/states\ndefaults\nload-server-state-from-file global\n"
    site.write(HEAD.replace("defaults\n", lines) + SERVERS)
    site.restart()
    assert (await site.run("maint", "app2")).impact.grade is SafetyGrade.SAFE
    (site.folder / "states").write_text(send_command(site.folder / "admin", "show servers state"))
    site.restart()
    assert f"{site.folder}/states" in find_warning(await site.run("ready", "app2")).actual
    site.restart()
    assert site.read_status("app2") == "MAINT"


def mount_singly(site: Site) -> None:
    inside = site.folder / "inside.cfg"
    inside.touch()
    script = f'mount --bind {site.config} {inside} && exec "$@"'
    site.command = ["unshare", "--mount", "sh", "-c", script, "sh", *make_haproxy_command(inside, "-W")]


@needs_root
async def test_a_file_that_is_mounted_singly_is_edited_until_it_was_replaced(site: Site) -> None:
    site.write(HEAD + SERVERS)
    mount_singly(site)
    site.restart()
    inode = site.config.stat().st_ino
    assert (await site.run("maint", "app2")).impact.grade is SafetyGrade.SAFE
    assert ("disabled" in site.config.read_text(), site.config.stat().st_ino) == (True, inode)
    copy = site.folder / "copy"
    copy.write_text(site.config.read_text())
    copy.replace(site.config)
    assert "still sees an old copy" in find_warning(await site.run("ready", "app2")).actual


async def test_a_file_that_the_process_does_not_load_is_not_edited(site: Site) -> None:
    site.write(HEAD + SERVERS)
    loaded = site.folder / "rendered.cfg"
    loaded.write_text(site.config.read_text())
    site.command = make_haproxy_command(loaded, "-W")
    site.restart()
    assert "HAProxy does not load" in find_warning(await site.run("maint", "app2")).actual


def with_setting(setting: str) -> str:
    return HEAD + SERVERS.replace("backend app\n", f"backend app\n    {setting}\n")


@pytest.mark.parametrize("setting", ["balance source", "balance static-rr"])
async def test_a_server_joins_and_leaves_by_a_reload_where_no_command_can(site: Site, setting: str) -> None:
    site.write(with_setting(setting))
    original = site.config.read_text()
    site.restart()
    await site.run("maint", "app1")
    added = await site.run("add-server", "app4", hold=1)
    assert "with a reload of lb1" in added.steps[0].description
    assert [site.read_status(name) for name in ("app1", "app4")] == ["MAINT", "UP"]
    site.restart()
    await site.run("set-weight", "app4", weight=3)
    assert "weight 3\n" in site.config.read_text()
    await site.run("remove-server", "app4")
    assert site.read_status("app4") == "absent"
    await site.run("ready", "app1")
    assert site.config.read_text() == original


async def test_a_line_that_was_not_loaded_yet_is_enabled_again_after_the_reload(site: Site) -> None:
    site.write(with_setting("balance source"))
    site.restart()
    site.write(with_setting("balance source") + "    server app4 {3} weight 1 # new\n")
    written = site.config.read_text()
    await site.run("add-server", "app4", hold=1)
    assert site.config.read_text() == written


@pytest.mark.parametrize("address", ["127.0.0.1:9", "127.0.0.9:{port}"])
async def test_a_server_is_not_added_while_its_line_has_another_address(site: Site, address: str) -> None:
    address = address.format(port=site.ports[3])
    site.write(HEAD + SERVERS)
    site.restart()
    site.write(f"{HEAD}{SERVERS}    server app4 {address}\n")
    async with site.open_console() as session:
        await session.refresh_for_plan("add-server", "app4")
        [refusal] = (await session.wait_for_plan("add-server", "app4", {})).blocking_checks
    assert (refusal.name, refusal.actual) == ("line of app/app4 on lb1", address)


async def test_the_addition_of_a_server_whose_line_has_an_unknown_host_name_is_not_safe(site: Site) -> None:
    site.write(HEAD + SERVERS)
    site.restart()
    site.write(f"{HEAD}{SERVERS}    server app4 former.invalid:{site.ports[3]} init-addr none\n")
    async with site.open_console() as session:
        await session.refresh_for_plan("add-server", "app4")
        plan = await session.wait_for_plan("add-server", "app4", {})
    [check] = [check for check in plan.checks if check.name == "line of app/app4 on lb1"]
    assert not check.ok
    assert "only the load balancer can resolve former.invalid" in check.actual


async def test_a_server_is_not_added_while_its_line_makes_it_a_backup(site: Site) -> None:
    site.write(HEAD + SERVERS)
    site.restart()
    site.write(HEAD + SERVERS + "    server app4 {3} backup\n")
    async with site.open_console() as session:
        await session.refresh_for_plan("add-server", "app4")
        [refusal] = (await session.wait_for_plan("add-server", "app4", {})).blocking_checks
    assert (refusal.name, refusal.actual) == ("line of app/app4 on lb1", "a backup")


async def test_a_server_with_a_resolver_leaves_by_a_reload(site: Site) -> None:
    resolvers = "resolvers dns\n    nameserver local 127.0.0.1:9\n"
    site.write(with_setting("default-server resolvers dns") + resolvers)
    site.restart()
    await site.run("remove-server", "app3")
    assert site.read_status("app3") == "absent"


async def test_a_new_server_has_its_cookie_and_the_settings_of_its_model_at_once(site: Site) -> None:
    text = with_setting("cookie SERVER insert").replace("{1}\n", "{1} cookie two maxconn 7 slowstart 1s\n")
    site.write(text)
    site.restart()
    await site.run("add-server", "app4", hold=1, like="app2")
    assert "maxconn 7 slowstart 1s cookie app4" in site.config.read_text()
    rows = csv.DictReader(send_command(site.folder / "admin", "show stat").splitlines())
    assert [(row["cookie"], row["slim"]) for row in rows if row["svname"] == "app4"] == [("app4", "7")]


async def test_a_reload_for_a_new_server_must_not_end_a_drain(site: Site) -> None:
    site.write(with_setting("balance source"))
    site.restart()
    send_command(site.folder / "admin", "set server app/app1 state drain")
    async with site.open_console() as session:
        await session.refresh_for_plan("add-server", "app4")
        [refusal] = (await session.wait_for_plan("add-server", "app4", {})).blocking_checks
    assert (refusal.name, refusal.actual) == ("servers that the reload of lb1 puts back into service", "app1")


async def test_the_only_server_of_a_side_backend_is_drained_with_a_typed_name(site: Site) -> None:
    site.write(HEAD + SERVERS + "backend admin\n    server app1 {0}\n")
    site.restart()
    plan = await site.run("drain", "app1")
    assert plan.impact.grade is not SafetyGrade.SAFE
    assert "none in admin, which stops serving" in [check.actual for check in plan.checks]


async def test_the_command_of_the_site_gets_the_reason_after_an_edit(site: Site) -> None:
    site.write(HEAD + SERVERS)
    site.restart()
    log = site.folder / "commits"
    safety = f'[safety]\nafter_edit = ["sh", "-c", \'echo "$0" $(grep -c disabled {site.config}) >>{log}\']\n'
    async with site.open_console(safety) as session:
        await session.refresh_for_plan("maint", "app2")
        plan = await session.wait_for_plan("maint", "app2", {})
        confirmation = replace(confirm_as_person(session, plan), reason="new kernel; $HOME")
        assert await finished(session.start(plan, confirmation)) is Outcome.DONE
    assert log.read_text() == "new kernel; $HOME 1\n"
    assert any("runs on its host" in note for note in plan.notes)


async def test_an_interrupted_addition_by_reload_is_rolled_back_from_its_journal(site: Site) -> None:
    site.write(with_setting("balance source"))
    original = site.config.read_text()
    site.restart()
    async with site.open_console() as session:
        run_id = await stop_after_step(session, 2, "add-server", "app4", hold=1)
        assert "server app4" in site.config.read_text()
        assert await finished(await recover_as_person(session, "undo", run_id)) is Outcome.DONE
    assert (site.read_status("app4"), site.config.read_text()) == ("absent", original)


async def test_a_reload_names_the_port_that_a_state_file_overrules(site: Site) -> None:
    lines = "server-state-file {folder}/states\ndefaults\nload-server-state-from-file global\n"
    text = HEAD.replace("defaults\n", lines) + SERVERS
    site.write(text)
    site.restart()
    (site.folder / "states").write_text(send_command(site.folder / "admin", "show servers state"))
    site.write(text.replace("app3 {2}", "app3 {3}"))
    async with site.open_console() as session:
        [warning] = check_loaded_changes(make_balancer_view(await session.refresh(), "lb1"))
    assert (warning.is_harm, warning.actual) == (True, f"port {site.ports[3]} of app3, by {site.folder}/states")
    site.restart()
    states = send_command(site.folder / "admin", "show servers state")
    assert f" {site.ports[2]} " in states
