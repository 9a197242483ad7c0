"""A plan that stops a service covers all nodes that it runs, or is refused."""

import asyncio
import re
from collections.abc import Sequence
from functools import partial
from pathlib import Path

import pytest
from msgspec.structs import replace

from console import api
from console.base.values.outcome import Outcome
from console.change.runbook.execution import RunbookRun
from console.change.runbook.library import adapt_to_machines, load_runbook
from console.change.values.plan import Plan
from console.session import Session
from plugins._discovery.inventory import InventoryReader
from tests.change.engine.runs import finish, recover_as_person, start_as_person, stop_after_step
from tests.change.operations.nodes.shared_services import CONTAINER, NGINX, VIRTUAL_MACHINE, share_service
from tests.change.runbook.operator import Says, followed
from tests.change.runbook.shared_machines import Rebooter, identify_machines, list_leftovers, open_site, start_patch
from tests.change.sharing.colleagues import CLUSTER, NO_CONFIG, open_console
from tests.contract.fake_vendors import systemd
from tests.contract.fake_vendors.host import said
from tests.memory import MemoryShells, world
from tests.plugins.shared.scripted_shell import ScriptedShell

pytestmark = pytest.mark.virtual_time(step_s=0.5)

VARIANTS = ((NGINX, "lb1"), (VIRTUAL_MACHINE, "app1"), (VIRTUAL_MACHINE, "lb1"), (VIRTUAL_MACHINE, "db1"))
for_each_target = pytest.mark.parametrize(
    ("kinds", "target"), [(NGINX, "app1"), *(pytest.param(*each, marks=pytest.mark.thorough) for each in VARIANTS)]
)


async def read_plan(session: Session, action: str, target: str, **parameters: str) -> Plan:
    await session.refresh_for_plan(action, target)
    return await session.wait_for_plan(action, target, parameters)


@for_each_target
async def test_stop_and_start_cover_all_roles(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, kinds: str, target: str
) -> None:
    harmed = share_service(monkeypatch, kinds)
    async with open_site(tmp_path) as session:
        await finish(await start_as_person(session, "stop", target))
        assert all(session.snapshot.find_planned_stop(f"{kind}1") for kind in kinds.split())
    async with open_site(tmp_path) as session:
        await finish(await start_as_person(session, "start", target))
    assert (harmed, list_leftovers()) == ([], set())


@for_each_target
@pytest.mark.parametrize("action", ["restart", pytest.param("resize", marks=pytest.mark.thorough)])
async def test_a_restart_covers_all_roles(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, kinds: str, target: str, action: str
) -> None:
    harmed = share_service(monkeypatch, kinds)
    first, *others = world(CLUSTER).config
    world(CLUSTER).configure([replace(first, priority=2), *others])
    async with open_site(tmp_path) as session:
        await finish(await start_as_person(session, action, target, **({"cpus": 3} if action == "resize" else {})))
    assert "lb1: systemctl stop lb1" in world(CLUSTER).command_log
    assert (harmed, list_leftovers()) == ([], set())


@pytest.mark.thorough
@pytest.mark.parametrize("kinds", [NGINX, VIRTUAL_MACHINE])
@pytest.mark.parametrize("target", ["app1", "lb1"])
@pytest.mark.parametrize("verb", ["resume", "undo"])
@pytest.mark.parametrize("is_stopped", [False, True])
async def test_an_interrupted_restart_is_recovered(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, kinds: str, target: str, verb: str, is_stopped: bool
) -> None:
    harmed = share_service(monkeypatch, kinds)
    async with open_site(tmp_path) as session:
        stops = [step.op.stopped_service for step in (await read_plan(session, "restart", target)).steps]
        run_id = await stop_after_step(session, stops.index(target) + 1 if is_stopped else 1, "restart", target)
    await asyncio.sleep(60)
    async with open_site(tmp_path) as session:
        await finish(await recover_as_person(session, verb, run_id))
    assert (harmed, list_leftovers()) == ([], set())


@pytest.mark.thorough
@pytest.mark.parametrize("kinds", [NGINX, VIRTUAL_MACHINE])
async def test_all_machines_are_patched(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, kinds: str) -> None:
    harmed = share_service(monkeypatch, kinds)
    async with open_site(tmp_path) as session:
        operator = Rebooter()
        _, events = await followed(await start_patch(session, operator))
    assert [event.message for event in events if event.kind in ("problem", "changed")] == []
    assert sorted(operator.rebooted) == ["pw1", "pw2", "pw3"]
    assert (harmed, operator.warnings, list_leftovers()) == ([], [], set())
    # A rebooted load balancer has lost the state of its server, which the run may restore while it asks.
    assert [notice for notice in operator.notices if not notice.startswith("keeping app")] == []


@pytest.mark.thorough
async def test_all_servers_are_restarted(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    harmed = share_service(monkeypatch, NGINX)
    book = load_runbook("rolling-restart", NO_CONFIG)
    async with open_site(tmp_path) as session:
        values = book.resolve_values({"only": "app1,app2"})
        await followed(await RunbookRun.start(session, Says(), book, values, "a test"))
    assert {"lb1: systemctl stop lb1", "lb2: systemctl stop lb2"} <= set(world(CLUSTER).command_log)
    assert (harmed, list_leftovers()) == ([], set())


async def test_an_older_plan_for_one_role_is_not_resumed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async with open_site(tmp_path) as session:
        run_id = await stop_after_step(session, 1, "stop", "app1")
    harmed = share_service(monkeypatch, NGINX)
    async with open_site(tmp_path) as session:
        assert "`stop app1`" in await finish(await recover_as_person(session, "resume", run_id), Outcome.REFUSED)
        await session.close_run(run_id, "a test")
        await finish(await start_as_person(session, "stop", "app1"))
    assert not harmed


async def test_the_rollback_of_a_start_leaves_the_service(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """PHP-FPM of app1 does not start, while its nginx is the active load balancer."""
    harmed = share_service(monkeypatch, NGINX)
    shop = world(CLUSTER)
    shop.stopped_nodes.add("app1")
    shop.unstartable_nodes.add("app1")
    shop.kill("app1")
    async with open_site(tmp_path) as session:
        await finish(await start_as_person(session, "start", "app1"), Outcome.FAILED)
    assert (harmed, shop.stopped_nodes) == ([], {"app1"})


async def test_a_drained_server_stays_out_after_the_start(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    share_service(monkeypatch, NGINX)
    async with open_site(tmp_path) as session:
        for action, target in (("drain", "app1"), ("stop", "lb1"), ("start", "lb1")):
            await finish(await start_as_person(session, action, target))
    assert list_leftovers() == {"app1"}


async def test_a_resync_needs_a_stop_first(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    harmed = share_service(monkeypatch, CONTAINER)
    async with open_site(tmp_path) as session:
        [check] = (await read_plan(session, "resync", "db3")).blocking_checks
        assert "`stop db3`" in check.fix
        for action, target in (("stop", "db3"), ("resync", "db3"), ("start", "app3")):
            await finish(await start_as_person(session, action, target))
    assert (harmed, list_leftovers()) == ([], set())


async def test_less_memory_is_planned_for_the_member(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    share_service(monkeypatch, VIRTUAL_MACHINE)
    async with open_site(tmp_path) as session:
        [check] = (await read_plan(session, "resize", "app3", memory="3GiB")).blocking_checks
        assert "`resize db3`" in check.fix
        assert not (await read_plan(session, "resize", "db3", memory="3GiB")).blocking_checks


async def test_the_checks_of_each_role_apply(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    share_service(monkeypatch, VIRTUAL_MACHINE)
    world(CLUSTER).balancers["lb2"].config_error = "unknown keyword"
    world(CLUSTER).kill("db3")
    async with open_site(tmp_path) as session:
        refusal = " ".join(check.describe() for check in (await read_plan(session, "stop", "app2")).blocking_checks)
    assert "unknown keyword" in refusal
    assert "db3" in refusal


class NginxHost(systemd.Systemd):
    """One nginx: the load balancer on port 443, and the web server on port 8080."""

    async def run(self, argv: Sequence[str], **_: object) -> api.Completed:
        if "ss -Hltnep" in argv[-1]:
            return said("".join(f"LISTEN 0 511 *:{port} *:* cgroup:{systemd.GROUP}\n" for port in (443, 8080)))
        if "/cgroup | xargs" in " ".join(argv):
            return said("4711\n")
        return await super().run(argv)


async def test_init_gives_both_roles_the_same_unit() -> None:
    shell = ScriptedShell(
        {"systemctl show": "Id=nginx.service\nActiveState=active\nExecStart=argv[]=/usr/sbin/nginx ; \n"}
    )
    for role, program in (("balancer", "nginx"), ("app", "")):
        found = await InventoryReader.read(api.NodeLine(name="pw1", address="pw1", roles=(role,)), program, shell)
        assert found.settings["service"] == {"plugin": "systemd", "unit": "nginx.service"}


async def test_the_stop_of_a_shared_unit_moves_the_address(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Only SSH shows that app1 and lb1 are on one machine."""
    identify_machines(monkeypatch)
    monkeypatch.setattr(systemd, "UNIT", "nginx.service")
    monkeypatch.setattr(systemd, "GROUP", "/system.slice/nginx.service")
    monkeypatch.setattr(MemoryShells, "on", lambda *_: NginxHost())
    nginx = r'\1service = { plugin = "systemd", unit = "nginx.service", sudo = false }'
    use_nginx = partial(re.sub, r'(roles = \["(?:app|balancer)"\]\n)service = .*', nginx)
    async with open_console(tmp_path, "ann", use_nginx, failover=True) as session:
        plan = await read_plan(session, "stop", "app1")
    assert any(step.op.moves_virtual_address for step in plan.steps)
    assert (plan.blocking_checks, plan.text_to_type) == ((), "app1")
    assert "This does not stop db1 on the same machine: do not reboot it yet." in plan.notes


@pytest.mark.thorough
@pytest.mark.parametrize("kinds", [NGINX, VIRTUAL_MACHINE])
async def test_the_dry_run_of_a_patch_passes(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, kinds: str) -> None:
    share_service(monkeypatch, kinds)
    async with open_site(tmp_path) as session:
        book = adapt_to_machines(load_runbook("rolling-patch", NO_CONFIG), session.snapshot.nodes)
        stages = await session.read_and_dry_run(book, book.resolve_values({}))
    assert [stage.message for stage in stages if stage.status == "refused"] == []
