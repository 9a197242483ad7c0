"""The command `readiness`, and accepted risks in the cluster file."""

import json
from datetime import UTC, datetime
from pathlib import Path

import pytest

from console.change.drills.results import DrillHistory, DrillResult, ProbeResult
from tests.cli.conftest import watchkeeper
from tests.memory import cluster_file

pytestmark = [pytest.mark.thorough, pytest.mark.virtual_time]

HEALTHY = cluster_file(failover=True)
TWO_RACKS = HEALTHY.replace("rack-c", "rack-b")
RISK = '[[accepted_risks]]\ncode = "takeover-fails"\nsubject = "rack-b"\nreason = "two racks"\nuntil = 2999-03-01\n'


def run_readiness(folder: Path, text: str, *options: str) -> tuple[int, str, str]:
    path = folder / "shop.toml"
    path.write_text(text)
    return watchkeeper(folder, "--cluster", str(path), "readiness", *options)


def test_every_test_is_printed_with_its_result(tmp_path: Path) -> None:
    code, text, _ = run_readiness(tmp_path, HEALTHY)
    counts = json.loads(run_readiness(tmp_path, HEALTHY, "--json")[1])["counts"]
    assert (code, counts["failed"]) == (0, 0)
    assert text.count(": passed: ") == counts["passed"] > 40
    assert text.count(": not checked: ") == counts["not_checked"]
    assert "unsaved state: not checked: firewall rules" in text


@pytest.mark.parametrize(
    ("risk", "exit_code", "message"),
    [
        ("", 3, "takeover: failed: 1 of 3 votes, 2 needed"),
        (RISK, 0, "accepted: until 2999-03-01: two racks"),
        (RISK.replace("2999-03-01", '"2999-03-01"'), 0, "takeover: accepted"),
        (RISK.replace("2999", "2020"), 3, "takeover-fails of rack-b: expired"),
        (RISK.replace("rack-b", "rackb"), 3, "'rackb', but nothing has that name; did you mean 'rack-b'?"),
        (RISK.replace("fails", "fail"), 2, "no finding has the code 'takeover-fail'; did you mean 'takeover-fails'?"),
        (RISK.replace("takeover-fails", "member-down"), 2, "'member-down' cannot be accepted"),
        (RISK.replace("2999-03-01", '"March"'), 2, "until: expected a date such as 2027-03-01, got 'March'"),
        (RISK.replace("two racks", " "), 2, "reason: empty"),
    ],
)
def test_a_failed_test_sets_the_exit_code_unless_it_is_accepted(
    tmp_path: Path, risk: str, exit_code: int, message: str
) -> None:
    code, text, errors = run_readiness(tmp_path, TWO_RACKS + risk)
    assert message in text + errors
    assert code == exit_code


def test_a_drill_is_shown_beside_the_expected_pause(tmp_path: Path) -> None:
    cluster = json.loads(run_readiness(tmp_path, HEALTHY, "--json")[1])["cluster"]
    (tmp_path / "state").mkdir(exist_ok=True)
    probe = ProbeResult(sent_count=9, failed_count=1, longest_outage_s=1.5)
    result = DrillResult(at=datetime.now(UTC), action="step-down", target="db2", write_probe=probe)
    DrillHistory(tmp_path / "state", cluster).add(result)
    text = run_readiness(tmp_path, HEALTHY)[1]
    assert "(expected)\n    last drill: writes paused 1.5 s in a planned step-down of db2 (measured " in text
