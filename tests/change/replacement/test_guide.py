"""The steps of a replacement, from the first edit of the cluster file to the last."""

import asyncio
import re
from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from console.api import Preparation, Refused, ShellError, describe_timeout
from console.base.system.error import OperatorError
from console.change.journal.past_changes import read_newest_records
from console.change.planning.registry import find_action
from console.cluster.snapshot import Admin
from console.presentation.card import list_causes
from console.presentation.replacement import describe_enter, present_next_step, present_steps
from console.session import Session
from tests.change.new_nodes import open_without_spares
from tests.change.replacement.site import NEW_HOST, cut_power_of_pw1, do_step, make_guide, open_site
from tests.change.runbook.shared_machines import NODES_BY_MACHINE
from tests.memory import PROVIDES, MemoryBalancer, world

pytestmark = pytest.mark.virtual_time(step_s=0.5)


async def follow(session: Session, until: str = "the end") -> list[str]:
    """After each action, a new guide continues, as it would in another console."""
    guide = make_guide(session)
    done: list[str] = []
    while until not in done and (step := (progress := await guide.read_progress()).next_step):
        done.append(await do_step(session, guide, progress))
        assert done.count(done[-1]) == 1, done
        if step.action and step.target != "lb1":  # the operator's word for unchecked work is not stored
            guide = make_guide(session)
    return done


async def test_the_member_of_a_dead_machine_leaves_before_its_successor_joins(tmp_path: Path) -> None:
    async with open_site(tmp_path) as session:
        comment_count = session.file.text.count("#")
        await cut_power_of_pw1()
        assert await follow(session) == [
            "Add pw4 to the cluster file, as a spare",
            "remove-member db1",
            "add-secondary pw4-db",
            "add-server pw4-app",
            "remove-server app1",
            "Configure the load balancer pw4",
            "Configure the virtual address on pw4",
            "Add the load balancer pw4 to the cluster file",
            "start pw4",
            "Update the connection strings",
            "Remove pw1 from the cluster file",
        ]
        snapshot = await session.refresh()
    assert (list_causes(snapshot), snapshot.fault_tolerance.machines) == ([], 1)
    assert {node.name for node in snapshot.nodes if node.machine == "pw4"} == {"pw4", "pw4-app", "pw4-db"}
    text = (tmp_path / "shop.toml").read_text()
    assert (text.count("#"), "1" in text, "spare" in text) == (comment_count, False, False)
    assert sum(record.kind == "file.edit" for record in read_newest_records(None, tmp_path / "state")) == 3


@pytest.mark.thorough
async def test_the_nodes_of_a_living_machine_leave_after_their_successors_work(tmp_path: Path) -> None:
    async with open_site(tmp_path) as session:
        assert [step for step in await follow(session) if step.islower()] == [
            "add-secondary pw4-db",
            "add-server pw4-app",
            "stop lb1",
            "start pw4",
            "step-down db1",
            "remove-member db1",
            "stop db1",
            "remove-server app1",
        ]
        snapshot = await session.refresh()
    assert (list_causes(snapshot), snapshot.holds) == ([], ())
    assert [member.votes for member in world("shop").config] == [1, 1, 1]


@pytest.mark.thorough
async def test_a_machine_without_sshd_is_not_treated_as_dead(tmp_path: Path) -> None:
    async with open_site(tmp_path) as session:
        world("shop").silent_hosts |= {"lb1", "app1", "db1"}
        world("shop").pause("lb1")
        steps = (await make_guide(session).read_progress()).steps
    assert steps[1].action == "add-secondary"
    assert [step.is_done for step in steps if step.target == "lb1"] == [False]


@pytest.mark.thorough
async def test_nothing_is_removed_while_the_new_host_cannot_be_read(tmp_path: Path) -> None:
    async with open_site(tmp_path) as session:
        await cut_power_of_pw1()
        world("shop").silent_hosts.add("pw4")
        await follow(session, until="Add pw4 to the cluster file, as a spare")
        step = (await make_guide(session).read_progress()).next_step
        assert step
        assert "Cannot read the host pw4" in step.obstacle
        await session.save_file_update(session.draft_file_update("pw4"))
    assert "pw4" not in (tmp_path / "shop.toml").read_text()


@pytest.mark.thorough
async def test_a_new_server_that_is_out_of_service_is_not_done(tmp_path: Path) -> None:
    async with open_site(tmp_path) as session:
        await follow(session, until="add-server pw4-app")
        for balancer in world("shop").balancers.values():
            balancer.admin_states |= {entry: Admin.MAINT for entry in balancer.admin_states if entry[1] == "pw4-app"}
        assert await follow(session, until="ready pw4-app") == ["ready pw4-app"]


@pytest.mark.thorough
@pytest.mark.parametrize(
    ("old", "new", "error"),
    [
        ("pw11", NEW_HOST, "no machine 'pw11'.*'pw1'"),
        ("pw1", "db1", "cannot replace itself"),
        ("pw1", "pw2", "pw2 already has a load balancer"),
        ("pw1", "pw3", "pw3 already has a server"),
        ("pw1", "pw2=192.0.2.4", "give another name"),
        ("pw1", "pw4:8443", "without a port"),
        ("pw1", "pw 4", "expected"),
        ("pw1", "", "expected"),
    ],
)
async def test_a_wrong_name_is_refused(tmp_path: Path, old: str, new: str, error: str) -> None:
    async with open_site(tmp_path) as session:
        with pytest.raises(OperatorError, match=error):
            make_guide(session, old, new)


async def test_a_machine_gets_a_further_role_under_its_own_name(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def resolve_to_another_host(host: str) -> str:
        return "192.0.2.99" if host == "pw4" else host

    monkeypatch.setattr("console.watch.inspection.name_lookup.resolve_here", resolve_to_another_host)
    async with open_site(tmp_path) as session:
        await session.reloader.propose_node("member", "pw4=192.0.2.4")
        assert session.is_new_host("add-server", "pw4")
        assert await session.resolve_and_refresh_target(find_action("add-server"), "pw4") == "pw4-app"
        node = session.file.layout.nodes[-1]
        assert (node.machine, node.address, node.service) == ("pw4", "192.0.2.4", True)


@pytest.mark.thorough
async def test_neither_a_timeout_nor_a_difference_can_be_skipped(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    lacking = Preparation(differences=("it lacks a backend",))
    answers = [ShellError(describe_timeout(10)), Refused("permission denied"), lacking, lacking]

    class ComparingBalancer(MemoryBalancer):
        compare_new_balancer = AsyncMock(side_effect=answers)

    monkeypatch.setitem(PROVIDES, "balancer", ComparingBalancer)
    async with open_without_spares(tmp_path) as session:
        guide = make_guide(session, "lb1", "lb3=lb3")
        await do_step(session, guide, await guide.read_progress())
        for purpose in ("check again", "continue", "check it", "check it"):
            assert describe_enter(await guide.read_progress()).endswith(f"{purpose}.")
            guide.accept_host_work()


def name_machines_by_address(text: str) -> str:
    return re.sub(r'ssh = "pw(.)"', r'also = ["192.0.2.\1"]', text)


async def test_the_roles_that_the_hosts_show_on_one_machine_are_replaced_together(tmp_path: Path) -> None:
    def hide_machines(text: str) -> str:
        world("shop").boot_ids |= dict.fromkeys(machine_by_node, "")
        return name_machines_by_address(text)

    machine_by_node = {node: machine for machine, nodes in NODES_BY_MACHINE.items() for node in nodes}
    async with open_site(tmp_path, hide_machines) as session:
        early_guide = make_guide(session, "app1")
        world("shop").boot_ids |= machine_by_node
        await session.refresh(*machine_by_node)
        assert "also runs db1 (member) and lb1" in (await early_guide.read_progress()).steps[0].obstacle
        guide = make_guide(session, "app1")
        assert set(guide.replacement.old_nodes) == {"lb1", "app1", "db1"}
        (stop,) = (step for step in (await guide.read_progress()).steps if step.target == "lb1")
    assert "That also stops app1 and db1" in stop.note


@pytest.mark.thorough
@pytest.mark.parametrize("unread", ["pw4-app", "lb2"])
async def test_a_step_stays_done_while_its_node_cannot_be_read(tmp_path: Path, unread: str) -> None:
    async with open_site(tmp_path) as session:
        await cut_power_of_pw1()
        await follow(session, until="remove-server app1")
        guide = make_guide(session)
        before = (await guide.read_progress()).next_step
        world("shop").pause(unread)
        await asyncio.sleep(15)
        step = (await guide.read_progress()).next_step
    assert before
    assert step
    assert step.title == before.title
    assert f"Cannot read {unread}" in step.obstacle


@pytest.mark.thorough
async def test_work_that_was_not_verified_is_not_shown_as_done(tmp_path: Path) -> None:
    application = '[application]\nplugin = "linux"\ntask_servers = ["app3"]\n'
    async with open_site(tmp_path, lambda text: f"{text}\n{application}".replace('ssh = "pw3"', "")) as session:
        guide = make_guide(session, "app3")
        while (progress := await guide.read_progress()).next_step:
            await do_step(session, guide, progress)
    lines = (*present_next_step(guide.replacement, progress, 80), *present_steps(progress, 80))
    text = "".join(span.text for line in lines for span in line)
    assert "open  4  Move the background tasks (not verified)" in text
    assert "Not verified: Move the background tasks" in text


async def test_a_silent_load_balancer_is_replaced_only_after_its_address_has_moved(tmp_path: Path) -> None:
    """A firewall drops only the packets from the console to lb1, so lb2 is still the standby."""
    async with open_site(tmp_path, lambda text: text.replace('ssh = "pw1"', "")) as session:
        world("shop").silent_hosts.add("lb1")
        await asyncio.sleep(30)
        guide = make_guide(session, "lb1")
        await do_step(session, guide, await guide.read_progress())
        progress = await guide.read_progress()
        assert "may still serve clients" in progress.steps[1].obstacle
        assert progress.host_work is None
        world("shop").vrrp_election.stopped_hosts.add("lb1")
        await asyncio.sleep(15)
        assert not any(step.obstacle for step in (await guide.read_progress()).steps)


@pytest.mark.thorough
async def test_the_last_edit_names_the_nodes_that_may_share_the_old_machine(tmp_path: Path) -> None:
    def remove_shells(text: str) -> str:
        return re.sub(r'ssh = "pw."|\[(shell|facts)]\n.*\n.*', "", text)

    async with open_site(tmp_path, remove_shells) as session:
        guide = make_guide(session, "app1")
        for _ in range(3):
            await do_step(session, guide, await guide.read_progress())
        update = (await guide.read_progress()).file_update
    assert update
    assert re.match("Switch app1 off.* cannot tell whether it also runs", " ".join(update.notes))
