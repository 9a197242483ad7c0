"""rolling-update returns no server whose application has run since before its update."""

import re
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from console.cluster.snapshot import Admin
from console.cluster.snapshot.inspection import ApplicationStart
from console.ports.protocols import Refused
from tests.change.runbook.commands import simulate_hosts
from tests.change.runbook.operator import Says, followed
from tests.change.runbook.test_patch_night import confirm_once
from tests.change.sharing.colleagues import CLUSTER, open_console
from tests.memory import world

pytestmark = pytest.mark.virtual_time(step_s=0.5)


def remove_services(text: str) -> str:
    return re.sub(r"(?m)^service = .*\n", "", text)


async def test_the_application_is_restarted_after_the_command(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    log = world(CLUSTER).command_log
    simulate_hosts(monkeypatch).work = lambda command: log.append("app2: update") or 0
    async with open_console(tmp_path, "ann") as session:
        run = await confirm_once(session, operator := Says(), "rolling-update", command="update", only="app2")
        await followed(run)
    own = [line for line in log if line.startswith("app2:")]
    assert own == ["app2: update", "app2: systemctl stop app2", "app2: systemctl start app2"]
    assert (run.progress.outcome, len(operator.asked), run.progress.warned_stages) == ("done", 1, set())


@pytest.mark.parametrize(("is_restarted", "admin"), [(True, Admin.READY), (False, Admin.MAINT)])
async def test_without_a_service_a_person_restarts_it_and_the_host_must_show_that(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, is_restarted: bool, admin: Admin
) -> None:
    async def read_start(*_: object) -> ApplicationStart:
        is_new = is_restarted and "Restart the application on app2" in operator.asked[-1]
        return ApplicationStart("php-fpm.service", datetime.now(UTC) - timedelta(hours=0 if is_new else 1))

    monkeypatch.setattr("console.watch.inspection.stop_inspection.read_application_start", read_start)
    async with open_console(tmp_path, "ann", remove_services) as session:
        await followed(await confirm_once(session, operator := Says(), "rolling-update", only="app2"))
    assert world(CLUSTER).get_admin_states("app2") == {admin}
    assert is_restarted or "php-fpm.service has run since" in operator.problems[0].problem


@pytest.mark.parametrize("was_readable", [True, False])
async def test_an_unreadable_start_is_unproved_unless_it_could_never_be_read(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, was_readable: bool
) -> None:
    async def read_start(*_: object) -> ApplicationStart:
        if not was_readable or any("Update app2 now" in asked for asked in operator.asked):
            raise Refused("no answer")
        return ApplicationStart("php-fpm.service", datetime.now(UTC) - timedelta(hours=1))

    monkeypatch.setattr("console.watch.inspection.stop_inspection.read_application_start", read_start)
    async with open_console(tmp_path, "ann", remove_services) as session:
        run, _ = await followed(await confirm_once(session, operator := Says(), "rolling-update", only="app2"))
    if was_readable:
        assert (run.progress.outcome, world(CLUSTER).get_admin_states("app2")) == ("stopped", {Admin.MAINT})
        assert "unknown: no answer" in operator.problems[0].problem
    else:
        assert run.progress.outcome == "done"
        assert "Not checked: 'the new code runs (app2)'" in run.progress.result_notes
