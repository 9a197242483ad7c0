"""From the card to the plan, and from its result to the next step."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from console.base.values.outcome import Outcome
from console.base.values.reason import describe_timeout
from console.change.repair.search import RepairSearch
from console.cluster.merging.observation_store import assess_snapshot
from console.cluster.prediction import simulate_node_stopped, simulate_server_in_maint
from console.cluster.repair.attempts import Attempt, Attempts
from console.cluster.snapshot import Admin, Health, Hold, ServiceState, Snapshot
from console.cluster.snapshot.evidence import Evidence, Quote
from console.cluster.snapshot.questions import Inspection
from console.cluster.snapshot.repair import Repair
from console.cluster.verdict.next_step import list_faults
from tests.change.repair.site import CACHE_ERROR
from tests.change.repair.test_search import find_repair
from tests.cluster.evidence import situations
from tests.cluster.evidence.situations import one_server_fails
from tests.cluster.pictures import AT, calm, with_member, with_node
from tests.screens.approved import Gallery
from tests.tui.driver import Driver, drive
from tests.tui.fakes import StillSession, console_on

pytestmark = [pytest.mark.thorough, pytest.mark.usefixtures("fixed_names_and_times")]

ACTION_SCREENS = ("dashboard-two-faults", "plan-next-step", "progress-next-step", "dashboard-correction")
RUNBOOK_SCREENS = ("dashboard-last-resort", "runbook-last-resort")
MEASURED_SCREENS = {
    "dashboard-maintenance-page": situations.maintenance_page,
    "dashboard-failed-unit": situations.session_store_is_dead,
    "dashboard-crawler": situations.crawler,
}
SCREENS = (*ACTION_SCREENS, *RUNBOOK_SCREENS, *MEASURED_SCREENS)


def with_steps(snapshot: Snapshot, *attempts: Attempt) -> Snapshot:
    """app2 has new files and logs an error, and the hosts answer all checks without an objection."""
    session = StillSession(assess_snapshot(snapshot))
    snapshot = session.snapshot
    quote = Quote(source="PHP", text=CACHE_ERROR, nodes=("app2",))
    faults = list_faults(snapshot)
    evidence = tuple(
        Evidence(finding=f.key, onset=AT, quotes=(quote,), outdated_nodes=("app2",))
        for f in faults
        if f.subject == "app2"
    )
    snapshot = replace(snapshot, evidence=evidence)
    for _ in ("ask", "use the answers"):
        searches = [RepairSearch(fault, snapshot, session.plan_on_snapshot, Attempts(attempts)) for fault in faults]
        repairs = tuple(filter(None, (search.find_repair() for search in searches)))
        answers = (Inspection(request=q.request, age_s=0.5) for search in searches for q in search.questions)
        snapshot = replace(
            snapshot, repairs=repairs, inspections=(*(replace(i, age_s=0.5) for i in snapshot.inspections), *answers)
        )
    return snapshot


def make_unrepaired() -> Snapshot:
    hold = Hold(target="app2", admin=Admin.MAINT, owner="ann@bastion1", reason="fails", since=AT, until=None)
    return replace(simulate_server_in_maint(calm(), "app2"), holds=(replace(hold, fault="requests"),))


@pytest.mark.parametrize("name", ACTION_SCREENS)
async def test_the_card_leads_from_step_to_step(name: str, as_approved: Gallery, tmp_path: Path) -> None:
    stopped = simulate_node_stopped(one_server_fails().snapshot, "db3")
    session = StillSession(with_steps(with_member(stopped, "db3", reason="connection refused", seen_by=())))
    if name == "dashboard-correction":
        session.picture = with_steps(
            make_unrepaired(), Attempt(action="restart", target="app2", outcome=Outcome.DONE, at=AT)
        )

    async def before(pilot: Driver) -> None:
        if not name.startswith("dashboard"):
            await pilot.press("F")
            await pilot.see("--reason")
        if name == "progress-next-step":
            await pilot.press("enter", "enter")
            await pilot.run()
            session.end(Outcome.DONE, "app2 is out of service")
            session.picture = with_steps(make_unrepaired())
            pilot.app.feed.refresh()
            await pilot.see("restart app2")

    await as_approved(console_on(session, tmp_path), name, before)


@pytest.mark.parametrize("name", RUNBOOK_SCREENS)
async def test_the_card_leads_to_a_runbook(name: str, as_approved: Gallery, tmp_path: Path) -> None:
    snapshot = calm()
    silence = describe_timeout(5)
    for lost in ("db2", "db1"):
        snapshot = with_member(simulate_node_stopped(snapshot, lost), lost, seen_by=(), reason=silence)
        snapshot = with_node(snapshot, lost, service_state=ServiceState.UNKNOWN, health=Health.UNKNOWN, reason=silence)

    async def before(pilot: Driver) -> None:
        await pilot.see("recover-majority")
        if name == "runbook-last-resort":
            await pilot.press("F")
            await pilot.see("at worst")
            assert "survivor=db3" in pilot.app.screen.clipboard_text

    await as_approved(console_on(StillSession(with_steps(snapshot)), tmp_path), name, before)


@pytest.mark.parametrize("name", MEASURED_SCREENS)
async def test_the_card_names_what_was_measured(name: str, as_approved: Gallery, tmp_path: Path) -> None:
    snapshot = MEASURED_SCREENS[name]().explain()
    session = StillSession(replace(snapshot, repairs=(find_repair(snapshot),)))
    await as_approved(console_on(session, tmp_path), name, lambda pilot: pilot.see("Now"))


async def test_the_key_for_the_next_step_repeats_an_instruction_to_wait(tmp_path: Path) -> None:
    snapshot = with_steps(make_unrepaired())
    wait = Repair(finding=snapshot.repairs[0].finding, instruction="wait until restart app2 has ended")
    session = StillSession(replace(snapshot, repairs=(wait,)))
    async with drive(console_on(session, tmp_path), (80, 24)) as pilot:
        await pilot.see("Now wait until restart app2 has ended")
        await pilot.press("F")
        await pilot.see("► Wait until restart app2 has ended")
