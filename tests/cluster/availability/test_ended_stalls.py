"""Requests that have piled up end long after their fault. They are no fault of the servers that answer meanwhile."""

import pytest

from tests.cluster.availability.site import QUICK, Site, summarize


@pytest.mark.parametrize("slow_s", [6, 10, 20])
def test_the_late_answers_of_a_drained_server_blame_no_other_one(slow_s: int) -> None:
    site = Site()
    site.users_per_s = 20
    site.run(30)
    site.answers["app2"] = 200, 8.0
    site.run(slow_s)
    site.drained.add("app2")
    for verdict, _, causes in map(summarize, site.run(20)):
        assert (verdict, causes) == ("DEGRADED", ["server-not-repaired app2"])
    [incident] = site.tracker.incidents
    assert incident.interruptions[0].duration_s == pytest.approx(slow_s, abs=4)


@pytest.mark.parametrize("hang_s", [25, 45])
def test_requests_that_time_out_after_the_repair_are_no_new_outage(hang_s: int) -> None:
    site = Site()
    site.users_per_s = 20
    site.run(30)
    site.answers = dict.fromkeys(site.answers, (504, 30.0))
    site.run(hang_s)
    site.answers = dict.fromkeys(site.answers, QUICK)
    site.run(12)
    assert {summarize(snapshot)[0] for snapshot in site.run(40)} == {"HEALTHY"}
    [incident] = site.tracker.incidents
    assert incident.interruptions[0].duration_s == pytest.approx(hang_s, abs=4)


def test_new_errors_count_while_old_requests_time_out() -> None:
    site = Site()
    site.run(30)
    site.answers = dict.fromkeys(site.answers, (504, 60.0))
    site.run(50)
    site.answers = dict.fromkeys(site.answers, QUICK)
    site.run(15)
    site.answers["app2"] = 500, 0.005
    assert summarize(site.run(8)[-1])[2] == ["server-failing app2"]
