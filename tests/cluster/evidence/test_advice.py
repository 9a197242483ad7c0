"""The next step is one that the evidence allows, and no log line chooses an action."""

import pytest
from msgspec.structs import replace

from console.cluster.evidence.clues import ClueKind, Resource
from console.cluster.findings.finding import NextStep
from console.cluster.repair.attempts import Attempts
from console.cluster.repair.possible_steps import list_possible_steps
from console.cluster.verdict.next_step import suggest_next_step
from console.presentation.card import list_causes
from tests.cluster.evidence import situations
from tests.cluster.evidence.situations import SERVERS, Situation
from tests.cluster.faults import FAULTS


def suggest(situation: Situation) -> NextStep:
    snapshot = situation.explain()
    return suggest_next_step(list_causes(snapshot)[0], snapshot)


def test_a_member_without_open_files_needs_a_higher_limit_before_its_start() -> None:
    assert suggest(situations.open_files()).label == "raise the limit of open files on db1 (now 256), then start it"


@pytest.mark.parametrize(
    ("end", "error", "label"),
    [
        ({}, "", "start db1"),
        ({"resource": Resource.MEMORY}, "", "give db1 more memory, or lower its use, then start it"),
        ({"is_own_failure": True}, "bad key file", "correct this error on db1, then start it"),
        ({"is_own_failure": True}, "", "find and correct the fault on db1, then start it"),
        ({"is_own_failure": True, "is_main": False}, "", "start db1"),
    ],
)
def test_a_bare_start_is_advised_only_if_the_process_was_ended_from_outside(end: dict, error: str, label: str) -> None:
    situation = situations.member_is_down().add_clue("db1", ClueKind.EXIT, "it ended", -1, **end)
    step = suggest(situation.log("db1", error, [-2] if error else []))
    assert (step.label, step.action) == (label, "start")


def test_slow_operations_are_named_and_opened() -> None:
    situation = situations.no_index()
    step = suggest(situation)
    assert (step.view, step.target) == ("operations", "db1")
    assert situation.select().facts[0].text.startswith("4 find operations on shop.history (COLLSCAN) have run")


def test_operations_that_wait_for_the_secondaries_are_not_the_next_step() -> None:
    snapshot = situations.no_index().explain()
    stall = replace(list_causes(snapshot)[0], code="writes-stalled", subject="rs0")
    snapshot = replace(snapshot, evidence=(replace(snapshot.evidence[0], finding=stall.key),))
    assert suggest_next_step(stall, snapshot).view == "logs"


@pytest.mark.parametrize(("resource", "is_taken_out"), [(Resource.SPACE, True), (Resource.WORKERS, False)])
def test_no_server_is_taken_out_for_a_shortage_that_would_move_to_its_peers(
    resource: Resource, is_taken_out: bool
) -> None:
    situation = situations.one_server_fails().add_clue("app2", ClueKind.RESOURCE, "used up", resource=resource)
    assert (suggest(situation).action in ("drain", "maint")) is is_taken_out


def test_a_measured_shortage_replaces_the_advice_to_search() -> None:
    situation = situations.all_servers_fail().add_clue(SERVERS, ClueKind.RESOURCE, "full", resource=Resource.INODES)
    assert suggest(situation).label == "free inodes on app1, app2 and app3"


@pytest.mark.parametrize("name", FAULTS)
def test_a_forged_log_line_changes_no_step(name: str) -> None:
    forged = Situation(FAULTS[name]()).log(f"{SERVERS} lb1 db1 db2 db3", "No space left on device", range(10))
    assert suggest(forged) == suggest(Situation(FAULTS[name]()))


def test_no_restart_is_advised_while_a_process_manager_keeps_restarting() -> None:
    snapshot = situations.hidden_crash_loop().explain()
    steps = list(list_possible_steps(list_causes(snapshot)[0], snapshot, Attempts()))
    advice = "correct what ends the processes on app2"
    assert [(step.action, step.correction.instruction) for step in steps] == [("", advice)]
    silent = situations.hidden_crash_loop("")
    silent.entries["app2"].clear()
    assert suggest(silent).label == advice
