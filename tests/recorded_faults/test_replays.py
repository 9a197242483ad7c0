"""The recorded faults and normal situations, judged by what their clients got, and compared with approved texts."""

import math
import re
from copy import replace
from itertools import pairwise

import pytest

from console.cluster.availability.slowdown import HARMLESS_WAIT_S
from console.cluster.incidents.incident import Incident
from console.cluster.verdict.next_step import list_faults, suggest_next_step
from console.cluster.verdict.verdict import assess_cluster
from console.presentation.card import list_causes
from tests.outages.cases import FAULTS
from tests.outages.fault import Fault
from tests.outages.follower import describe
from tests.outages.judgement import list_alarms, select_overdue
from tests.outages.product import Reading
from tests.recorded_faults.player import Frame, play
from tests.recorded_faults.recording import FOLDER, Recording, decode, list_names, read_document
from tests.recorded_faults.story import write_story

pytestmark = pytest.mark.thorough

APPROVED_FOLDER = FOLDER.with_name("approved")
LOST_MACHINES = {
    "cut-power-of-primary": "mon1",
    "cut-power-of-primary-with-probe": "mon2",
    "cut-power-of-primary-and-boot": "mon1",
    "cut-power-of-primary-with-late-election": "mon1",
}
"""By recording. Each of three machines runs a server and a member, and the lost one has the Primary."""
MAX_TIME_ERROR_S = 3.0


@pytest.mark.parametrize("name", list_names())
async def test_the_console_agrees_with_the_clients(name: str, pytestconfig: pytest.Config) -> None:
    recording = decode(read_document(name))
    frames = await play(recording)
    story = write_story(recording, frames)
    approved = APPROVED_FOLDER / f"{name}.txt"
    if pytestconfig.getoption("--snapshot-update"):
        approved.write_text(story, encoding="utf-8")

    readings = [replace(Reading.parse(describe(frame.snapshot)), at_s=frame.at_s) for frame in frames]
    assert [frame.at_s for frame in frames if is_failing_without_cause(frame)] == []
    if name in FAULTS:
        first_run_s = next((frame.at_s for frame in frames if frame.activity), math.inf)
        check_fault(FAULTS[name], recording, readings, first_run_s)
    elif name in LOST_MACHINES:
        check_lost_machine(LOST_MACHINES[name], recording, frames)
    else:
        assert [alarm for reading in readings for alarm in list_alarms(reading)] == []
        assert [incident.title for incident in frames[-1].incidents if incident.is_failure] == []
        assert "HEALTHY" in {reading.verdict for reading in readings}
    assert story == approved.read_text("utf-8"), "to approve it, run `pytest tests/recorded_faults --snapshot-update`"


def is_failing_without_cause(frame: Frame) -> bool:
    is_critical = assess_cluster(frame.snapshot).label == "CRITICAL"
    return is_critical and not list_causes(frame.snapshot)


def check_fault(fault: Fault, recording: Recording, readings: list[Reading], first_run_s: float) -> None:
    """No approval switches this off. An attempt that times out after a repair says nothing about that repair."""
    attempts = recording.attempts[fault.question]
    last_failure_s = max(attempt.started_s for attempt in attempts if attempt.failed)
    overdue = [reading for reading in select_overdue(readings, attempts) if reading.at_s < last_failure_s]
    misses_s = [r.at_s for r in overdue if r.verdict == "HEALTHY" or r.answers[fault.question] == "yes"]
    assert misses_s == []

    repair_s = min([first_run_s, *(at_s for at_s, _ in recording.hand_work)])
    before_repair = [reading for reading in readings if recording.fault_s < reading.at_s < repair_s]
    assert any(map(fault.cause.is_first_in, before_repair)), f"{fault.cause} was never the first finding"


def check_lost_machine(machine: str, recording: Recording, frames: list[Frame]) -> None:
    """No approval switches this off: there is one incident from the first affected request, and no wrong advice."""
    [incident] = (each for each in frames[-1].incidents if each.is_failure and not each.is_reconstructed)
    assert incident.cause.subjects == (machine,)
    first_s = min(attempt.started_s for attempt in recording.attempts["requests"] if attempt.failed)
    outage = next(part for part in incident.interruptions if part.service == "requests")
    for started_at in (incident.started_at, outage.started_at):
        assert abs((started_at - recording.opened_at).total_seconds() - first_s) <= MAX_TIME_ERROR_S
    check_later_periods(incident, recording)

    steps = {
        suggest_next_step(cause, frame.snapshot).label for frame in frames for cause in list_faults(frame.snapshot)
    }
    assert [step for step in steps if set(re.findall(r"mon\d|edge", step)) - {machine}] == []


def check_later_periods(incident: Incident, recording: Recording) -> None:
    """Each begins with the first request that waits or fails after the previous one, if that time was observed."""
    harmed = [each for each in recording.attempts["requests"] if each.failed or each.duration_s > HARMLESS_WAIT_S]
    periods = (part for part in incident.interruptions if part.service == "requests")
    for earlier, later in pairwise(periods):
        if not later.is_duration_lower_bound:
            end_s, start_s = ((at - recording.opened_at).total_seconds() for at in (earlier.ended_at, later.started_at))
            first_s = min(attempt.started_s for attempt in harmed if attempt.started_s > end_s)
            assert abs(start_s - first_s) <= MAX_TIME_ERROR_S


@pytest.mark.parametrize(("name", "has_backlog"), [("freeze-disk-of-primary", True), ("lock-primary", False)])
async def test_a_backlog_has_a_card_only_if_clients_still_wait(name: str, has_backlog: bool) -> None:
    frames = await play(decode(read_document(name)))
    codes = {cause.code for frame in frames for cause in list_causes(frame.snapshot)}
    assert ("writes-recovering" in codes) is has_backlog
