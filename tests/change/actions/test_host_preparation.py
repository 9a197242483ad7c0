"""`add-secondary` and `add-server` prepare their host, and check it before it joins."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from console.api import Health, Instruction, Refused
from console.base.values.outcome import Outcome
from console.change.engine.run import Confirmation
from console.change.operations.members.operations import Reconfigure
from console.change.planning.plan_storage import decode_plan, encode_plan
from console.change.sharing.content import PlanInput, compress_json, decompress_json
from console.change.takeover.replanning import check_node_identities, rebuild_plan
from console.change.values.plan import Plan
from console.cluster.fault_tolerance.impact import SafetyGrade
from console.presentation.preparation import list_instructions
from console.session import Session
from tests.change.action_cases import complete, start_confirmed
from tests.change.actions.new_hosts import CLUSTER, CONFIG_PATH, KEY, KEY_PATH, ORIGINAL_FILES, NewHosts
from tests.change.engine.interrupted_runs import written
from tests.change.engine.runs import YES, finish, start_as_person, stop_after_step

pytestmark = pytest.mark.virtual_time(step_s=0.5)

TARGETS = {"add-secondary": "db4", "add-server": "app4"}


@pytest.fixture
def hosts(monkeypatch: pytest.MonkeyPatch) -> NewHosts:
    hosts = NewHosts()
    hosts.install(monkeypatch)
    return hosts


async def read_plan(session: Session, action: str = "add-secondary", **parameters: str) -> Plan:
    await session.refresh_for_plan(action, TARGETS[action])
    return await session.wait_for_plan(action, TARGETS[action], parameters)


def list_texts(plan: Plan) -> str:
    return "\n".join(line for each in list_instructions(plan) for line in (each.text, *each.lines))


def change_spare(hosts: NewHosts, **values: object) -> None:
    hosts.world.spares["db4"] = replace(hosts.world.spares["db4"], **values)


@pytest.mark.basic
async def test_one_confirmation_prepares_and_adds_a_member(hosts: NewHosts, tmp_path: Path) -> None:
    hosts.world.health["db4"] = Health.DOWN
    async with hosts.open_session(tmp_path) as session:
        plan = await read_plan(session)
        assert [step.description for step in plan.steps[:6]] == [
            "stop the service of db4",
            "copy /etc/key from db1 to db4",
            "write /etc/db.conf on db4; keep the old file as /var/backups/watchkeeper/etc/db.conf.watchkeeper-1",
            "enable db4.service on db4 at boot",
            "start the service of db4",
            "wait until db4 answers, then check its data, version and connections",
        ]
        assert (plan.impact.grade, plan.text_to_type) == (SafetyGrade.SAFE, None)
        assert [check.name for check in plan.checks if not check.ok] == []
        assert "  joined" in plan.steps[2].command.splitlines()
        assert decode_plan(encode_plan(plan)).steps == plan.steps
        assert (await complete(session, plan)).find_member("db4").configured
        assert KEY.decode() not in repr((session.run.events, list(session.journal.read_records()), session.snapshot))
    assert (hosts.files["db4", KEY_PATH], hosts.files["db4", CONFIG_PATH]) == (KEY, b"joined\n")
    assert hosts.disabled == {"app4"}


async def test_a_server_gets_the_key_and_a_restart_before_any_client(hosts: NewHosts, tmp_path: Path) -> None:
    async with hosts.open_session(tmp_path) as session:
        plan = await read_plan(session, "add-server")
        assert plan.text_to_type == "app4"  # it has a key of its own
        assert (await complete(session, plan)).find_app_server("app4").is_serving
    assert hosts.world.command_log[:2] == ["app4: systemctl stop app4", "app4: systemctl start app4"]
    assert (hosts.files["app4", KEY_PATH], hosts.files["app4", "/var/backups/watchkeeper/etc/key.watchkeeper-1"]) == (
        KEY,
        b"its own key",
    )
    assert hosts.disabled == {"db4"}


async def test_a_key_is_not_replaced_if_the_restart_would_miss_the_application(hosts: NewHosts, tmp_path: Path) -> None:
    hosts.world.node_by_service["app4"] = "app3"
    async with hosts.open_session(tmp_path) as session:
        plan = await read_plan(session, "add-server")
    assert [check.name for check in plan.blocking_checks] == ["process of app4"]


@pytest.mark.parametrize("action", TARGETS)
async def test_a_colleague_can_take_a_prepared_node_over(hosts: NewHosts, tmp_path: Path, action: str) -> None:
    async with hosts.open_session(tmp_path) as session:
        plan, before = await read_plan(session, action), session.snapshot
        await stop_after_step(session, plan.preparation_length + 1, action, plan.target)
        shared = decompress_json(compress_json(PlanInput.from_plan(plan, before)), PlanInput)
        assert rebuild_plan(session.plugins, CLUSTER, action, plan.target, shared).steps == plan.steps
        check_node_identities(plan, before, await session.refresh(plan.target))


async def test_a_unit_is_enabled_without_a_restart(hosts: NewHosts, tmp_path: Path) -> None:
    hosts.files["app4", KEY_PATH] = KEY
    async with hosts.open_session(tmp_path) as session:
        await complete(session, await read_plan(session, "add-server"))
    assert hosts.disabled == {"db4"}
    assert not any("systemctl" in line for line in hosts.world.command_log)


@pytest.mark.parametrize(
    ("found", "reason"),
    [
        ({"databases": (("shop", 2**30),)}, "deletes the data on db4: shop"),
        ({"databases": None}, "deletes any databases"),
        ({"version": "4.4.0"}, "version of db4: 4.4.0"),
        ({"empty": False}, "previous replica set of db4"),
        ({"reached_by": (("db1", False),)}, "db1 cannot connect"),
    ],
)
async def test_what_only_the_running_member_shows_keeps_it_out(
    hosts: NewHosts, tmp_path: Path, found: dict[str, object], reason: str
) -> None:
    """Not even the name of the cluster confirms what the plan has not shown."""
    async with hosts.open_session(tmp_path) as session:
        run = session.start(await read_plan(session), Confirmation("a test", typed_text=CLUSTER))
        async for event in run.follow():
            if event.step == 1:
                change_spare(hosts, **found)
        message = await finish(run, Outcome.FAILED)
    assert reason in message
    assert "--prepare no" in message
    assert "db4" not in hosts.world.members
    assert (hosts.files, hosts.disabled, hosts.world.stopped_nodes) == (ORIGINAL_FILES, {"db4", "app4"}, set())


async def test_a_service_that_does_not_start_gets_its_former_files(hosts: NewHosts, tmp_path: Path) -> None:
    hosts.world.stopped_nodes.add("db4")
    hosts.world.unstartable_nodes.add("db4")
    hosts.world.health["db4"] = Health.DOWN
    async with hosts.open_session(tmp_path) as session:
        assert "job failed" in await finish(start_confirmed(session, await read_plan(session)), Outcome.FAILED)
    assert (hosts.files, hosts.world.stopped_nodes) == (ORIGINAL_FILES, {"db4"})


async def test_a_member_that_has_begun_to_join_keeps_its_protection(hosts: NewHosts, tmp_path: Path) -> None:
    async with hosts.open_session(tmp_path) as session:
        run_id = await stop_after_step(session, 7, "add-secondary", "db4")
        shown = await session.read_recovery_plan(run_id, roll_back=True)
        assert [type(step.op) for step in shown.steps] == [Reconfigure]
        message = await finish(session.undo(run_id, Confirmation("a test", CLUSTER, skip_cooldown=True), shown))
    assert "db4 stays prepared" in message
    assert "keeps the data that it has copied" in message
    assert ("db4" in hosts.world.members, hosts.files["db4", CONFIG_PATH]) == (False, b"joined\n")


async def test_an_unfinished_preparation_is_rolled_back(hosts: NewHosts, tmp_path: Path) -> None:
    async with hosts.open_session(tmp_path) as session:
        run_id = await stop_after_step(session, 4, "add-secondary", "db4")
        await finish(session.undo(run_id, YES))
    assert (hosts.files, hosts.disabled, hosts.world.stopped_nodes) == (ORIGINAL_FILES, {"db4", "app4"}, set())


async def test_a_rollback_leaves_a_host_alone_that_has_joined_since(hosts: NewHosts, tmp_path: Path) -> None:
    async with hosts.open_session(tmp_path / "ann") as session, hosts.open_session(tmp_path / "bob") as other:
        run_id = await stop_after_step(session, 5, "add-secondary", "db4")
        await (await read_plan(other)).steps[0].op.apply(other.plugins)
        assert "db4 may be in use" in await finish(session.undo(run_id, YES), Outcome.REFUSED)
    assert hosts.files["db4", CONFIG_PATH] == b"joined\n"


async def test_a_confirmation_covers_only_the_file_that_was_shown(hosts: NewHosts, tmp_path: Path) -> None:
    async with hosts.open_session(tmp_path) as session:
        plan = await read_plan(session)
        hosts.config_line = "another"
        assert "the host of db4 has changed" in await finish(start_confirmed(session, plan), Outcome.REFUSED)
    assert hosts.files == ORIGINAL_FILES


async def test_a_resumed_run_places_no_file_that_the_host_does_not_need(hosts: NewHosts, tmp_path: Path) -> None:
    async with hosts.open_session(tmp_path) as session:
        run_id = await stop_after_step(session, 2, "add-secondary", "db4")
        hosts.config_line = "another"
        assert "has changed since this plan was made" in await finish(session.resume(run_id, YES), Outcome.FAILED)
    assert hosts.files == ORIGINAL_FILES


async def test_only_a_unit_of_the_node_is_enabled(hosts: NewHosts, tmp_path: Path) -> None:
    async with hosts.open_session(tmp_path) as session:
        enable = (await read_plan(session)).steps[3].op
        with pytest.raises(Refused, match="no unit of db4"):
            await replace(enable, unit="other.service").apply(session.plugins)


@pytest.mark.parametrize("host", ["db1", "db4"])
async def test_without_the_rights_the_commands_are_printed(hosts: NewHosts, tmp_path: Path, host: str) -> None:
    hosts.hosts_without_rights.add(host)
    async with hosts.open_session(tmp_path) as session:
        plan = await read_plan(session)
    assert (len(plan.blocking_checks), plan.preparation_length) == (1, 0)
    assert "edit /etc/db.conf\nenable it\nrestart it" in list_texts(plan)
    assert f"itself: sudo does not let you run every command on {host}." in list_texts(plan)


async def test_the_commands_are_printed_on_request(hosts: NewHosts, tmp_path: Path) -> None:
    async with hosts.open_session(tmp_path) as session:
        assert list_texts(await read_plan(session, prepare="no")).endswith("enable it\nrestart it")


async def test_a_person_is_asked_only_for_what_no_plan_can_do(hosts: NewHosts, tmp_path: Path) -> None:
    hosts.manual = (Instruction("Sign it."),)
    async with hosts.open_session(tmp_path) as session:
        plan = await read_plan(session)
    assert plan.blocking_checks
    assert list_texts(plan) == "Sign it.\nThe plan then corrects the other differences."


async def test_another_version_is_installed_by_a_person_first(hosts: NewHosts, tmp_path: Path) -> None:
    hosts.installed_version = "5.0.1"
    hosts.world.health["db4"] = Health.DOWN
    change_spare(hosts, version="")
    async with hosts.open_session(tmp_path) as session:
        plan = await read_plan(session)
    assert plan.blocking_checks
    install, rest = list_texts(plan).splitlines()
    assert (install.startswith("Install version"), rest) == (True, "The plan then corrects the other differences.")


async def test_a_member_with_data_is_not_restarted(hosts: NewHosts, tmp_path: Path) -> None:
    change_spare(hosts, databases=(("shop", 2**30),))
    async with hosts.open_session(tmp_path) as session:
        plan = await read_plan(session)
    assert plan.blocking_checks
    assert "itself: db4 has data" in list_texts(plan)


async def test_a_stop_on_purpose_is_not_ended(hosts: NewHosts, tmp_path: Path) -> None:
    async with hosts.open_session(tmp_path) as session:
        await finish(await start_as_person(session, "stop", "db4"))
        plan = await read_plan(session)
    assert plan.blocking_checks
    assert "itself: db4 was stopped on purpose" in list_texts(plan)


async def test_a_key_is_not_placed_where_more_users_could_read_it(hosts: NewHosts, tmp_path: Path) -> None:
    hosts.public_hosts.add("app4")
    async with hosts.open_session(tmp_path) as session:
        plan = await read_plan(session, "add-server")
    assert plan.blocking_checks
    assert "every user of app4 can read /etc/key" in list_texts(plan)


async def test_no_key_is_copied_while_the_other_servers_disagree(hosts: NewHosts, tmp_path: Path) -> None:
    hosts.files["app1", KEY_PATH] = b"a third key"
    async with hosts.open_session(tmp_path) as session:
        plan = await read_plan(session, "add-server")
    assert (len(plan.blocking_checks), plan.preparation_length) == (1, 0)


@pytest.mark.thorough
@pytest.mark.parametrize("action", TARGETS)
async def test_a_kill_during_the_preparation_is_resumed(
    hosts: NewHosts, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, action: str
) -> None:
    """Each operation is cut off once before it has taken effect, and once afterwards."""
    monkeypatch.setattr("console.change.journal.run_state.is_writer_alive", lambda body: False)
    async with hosts.open_session(tmp_path / "complete") as session:
        plan = await read_plan(session, action)
        await complete(session, plan)
        records = [record for record in session.journal.read_records() if record.run_id == session.run.id]
    expected = hosts.files, hosts.disabled
    intents = [count for count, record in enumerate(records, 1) if record.kind == "step.intent"]
    for number, count in enumerate(intents[: plan.preparation_length + 1], 1):
        for applied in (number - 1, number):
            vars(hosts).update(vars(NewHosts()))
            folder = tmp_path / f"{number}-{applied}"
            async with hosts.open_session(folder / "before") as session:
                for step in plan.steps[:applied]:
                    await step.op.apply(session.plugins)
            written(folder / "after" / "state", CLUSTER, records[:count])
            async with hosts.open_session(folder / "after") as session:
                await finish(session.resume(records[0].run_id, replace(YES, typed_text=plan.text_to_type)))
            assert (hosts.files, hosts.disabled) == expected
