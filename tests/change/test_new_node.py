"""A host that is not in the cluster file is added to the cluster, or adopted."""

import asyncio
from pathlib import Path

import pytest

from console.base.values.outcome import Outcome
from console.change.engine.run import Confirmation
from console.change.planning.plan_storage import decode_plan, encode_plan
from console.change.planning.registry import find_action
from console.change.values.plan import Plan
from console.config.clusterfile import ClusterFileError
from console.session import Session
from tests.change.action_cases import start_confirmed
from tests.change.engine.runs import finish, reach, read_details
from tests.change.new_nodes import TEXT, open_without_spares
from tests.memory import world

pytestmark = [pytest.mark.virtual_time(step_s=0.5), pytest.mark.thorough]


async def plan_host(session: Session, action: str = "add-secondary", host: str = "db4=db4") -> Plan:
    return session.make_plan(action, await session.resolve_and_refresh_target(find_action(action), host, "rack-d"))


async def run_plan(session: Session, plan: Plan) -> Outcome:
    return await session.start(plan, Confirmation("growth", plan.text_to_type)).wait()


@pytest.mark.parametrize(("action", "name"), [("add-secondary", "db4"), ("add-server", "app4")])
async def test_only_the_run_writes_the_lines_of_the_plan(tmp_path: Path, action: str, name: str) -> None:
    async with open_without_spares(tmp_path) as session:
        plan = await plan_host(session, action, f"{name}={name}")
        assert plan.new_node
        assert decode_plan(encode_plan(plan)).new_node == plan.new_node
        assert session.file.path.read_text() == TEXT
        assert await run_plan(session, plan) is Outcome.DONE
        assert session.file.path.read_text() == f"{TEXT}\n{plan.new_node.toml_text}"
        await session.reloader.reload()
        added = session.snapshot.find_member(name) or session.snapshot.find_app_server(name)
        assert added
        assert (added.domain, session.reloader.new_nodes, session.reloader.findings) == ("rack-d", {}, ())
        assert name in session.plugins.services


async def test_a_withdrawn_host_is_no_longer_watched(tmp_path: Path) -> None:
    async with open_without_spares(tmp_path) as session:
        await plan_host(session)
        session.reloader.discard_proposed_node("db4")
        await asyncio.sleep(10)
        assert session.snapshot.find_node("db4") is None


async def test_a_file_that_is_not_writable_stays_as_it_is(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(
        "console.watch.inspection.new_node.find_unwritable_reason", lambda _: "read-only"
    )  # root may write
    async with open_without_spares(tmp_path) as session:
        assert await run_plan(session, await plan_host(session)) is Outcome.DONE
        await session.reloader.reload()
        assert session.snapshot.find_member("db4")
        assert (session.file.path.read_text(), read_details(session, "file.edit")) == (TEXT, [])


@pytest.mark.parametrize("edit", ['[[nodes]]\nname = "db4"\naddress = "other"\n', "[broken"])
async def test_a_conflicting_edit_refuses_the_run(tmp_path: Path, edit: str) -> None:
    async with open_without_spares(tmp_path) as session:
        plan = await plan_host(session)
        session.file.path.write_text(TEXT + edit)
        assert await run_plan(session, plan) is Outcome.REFUSED
        assert (world("growing").command_log, session.file.path.read_text()) == ([], TEXT + edit)


@pytest.mark.parametrize("host", ["db 4", "-db4", "db4:0", "db4:x", "a=b=c", 'db4"', "app1=db4", "db4=db1", "db4="])
async def test_an_unusable_host_is_refused(tmp_path: Path, host: str) -> None:
    async with open_without_spares(tmp_path) as session:
        with pytest.raises(ClusterFileError, match=r"expected|already"):
            await plan_host(session, host=host)
        assert not session.reloader.new_nodes


async def test_an_added_server_that_a_reload_removes_is_reported(tmp_path: Path) -> None:
    async with open_without_spares(tmp_path) as session:
        assert await run_plan(session, await plan_host(session, "add-server", "app4=app4")) is Outcome.DONE
        await session.reloader.reload()
        for balancer in ("lb1", "lb2"):
            lines = world("growing").balancers[balancer].config_lines
            del lines["app", "app4"], lines["web", "app4"]  # as a tool does that writes the file
            world("growing").reload(balancer)
        assert ("server-not-in-pool", "app4") in [(f.code, f.subject) for f in (await session.refresh()).findings]


async def test_an_added_member_that_fails_is_reported(tmp_path: Path) -> None:
    async with open_without_spares(tmp_path) as session:
        assert await run_plan(session, await plan_host(session)) is Outcome.DONE
        world("growing").kill("db4")
        await asyncio.sleep(15)
        assert ("member-down", "db4") in [(finding.code, finding.subject) for finding in session.snapshot.findings]


async def test_a_host_stays_a_spare_until_its_run_is_done(tmp_path: Path) -> None:
    async with open_without_spares(tmp_path) as session:
        run = session.start(await plan_host(session, "add-server", "app4=app4"), Confirmation("growth"))
        async for event in run.follow():
            if event.step:
                run.stop("a test")
        assert session.file.path.read_text().endswith("spare = true\n")
        assert await session.resume(run.id, Confirmation("growth")).wait() is Outcome.DONE
        assert "spare" not in session.file.path.read_text()


@pytest.mark.parametrize("is_confirmed", [False, True])
async def test_the_team_learns_of_a_member_only_when_it_is_in_the_file(tmp_path: Path, is_confirmed: bool) -> None:
    async with open_without_spares(tmp_path) as session:
        plan = await plan_host(session)
        await session.sharing.sync()
        if is_confirmed:
            await run_plan(session, plan)
    assert ("db4" in session.team.find_entry(session.team.console_id).summary.members) == is_confirmed


async def test_a_host_stays_a_spare_after_a_rollback(tmp_path: Path) -> None:
    async with open_without_spares(tmp_path) as session:
        run = session.start(await plan_host(session, "add-server", "app4=app4"), Confirmation("growth"))
        async for event in run.follow():
            if event.step:
                run.stop("a test")
        assert await session.undo(run.id, Confirmation("growth")).wait() is Outcome.DONE
        assert session.file.path.read_text().endswith("spare = true\n")


async def test_the_edit_of_the_file_is_recorded_and_reported(tmp_path: Path) -> None:
    async with open_without_spares(tmp_path) as session:
        plan = await plan_host(session)
        assert await run_plan(session, plan) is Outcome.DONE
        assert [detail["lines"] for detail in read_details(session, "file.edit")] == [plan.new_node.toml_text]
        assert session.run.events[0].message == f"db4 was added to {session.file.path}"


async def test_a_file_that_breaks_during_the_run_only_adds_a_hint_to_its_end(tmp_path: Path) -> None:
    async with open_without_spares(tmp_path) as session:
        run = start_confirmed(session, await plan_host(session))
        await reach(run, 1)
        session.file.path.write_text("[broken")
        assert "; delete `spare = true` for db4" in await finish(run)
