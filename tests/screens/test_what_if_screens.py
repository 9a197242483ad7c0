"""The view "what if", as approved: healthy, with faults, with checks that differ, and with nobody answering."""

from pathlib import Path

import pytest

from tests.cluster.pictures import begun, calm, empty, large, primary_lost, unknown
from tests.cluster.readiness.sites import BAD_FILE, with_access, with_reports
from tests.screens.approved import Gallery
from tests.tui.driver import Driver
from tests.tui.fakes import StillSession, console_on
from tests.tui.what_if_sites import make_differing_site, make_faulty_site, make_healthy_site, with_domain

pytestmark = pytest.mark.thorough

SCREENS = {
    "topology": (make_differing_site, "2 tab tab down"),
    "topology-calm": (calm, "2"),
    "topology-domain": (calm, "2 tab end"),
    "topology-no-domains": (lambda: with_domain(calm(), ""), "2"),
    "topology-primary-lost": (primary_lost, "2 shift+tab"),
    "topology-unreachable": (unknown, "2"),
    "topology-begun": (begun, "2"),
    "topology-empty": (empty, "2"),
    "topology-large": (large, "2"),
    "readiness-healthy": (make_healthy_site, "w"),
    "readiness-faults": (make_faulty_site, "w"),
    "readiness-tests": (make_faulty_site, "w down enter"),
    "dashboard-not-ready": (lambda: with_reports(with_access(calm(), "db3"), lb2={"configuration": BAD_FILE}), "1"),
}


@pytest.mark.parametrize("name", SCREENS)
async def test_the_screen_is_as_approved(name: str, as_approved: Gallery, tmp_path: Path) -> None:
    make_snapshot, keys = SCREENS[name]

    async def before(pilot: Driver) -> None:
        await pilot.press(*keys.split())
        await pilot.until(lambda: not any("loading…" in line or "testing…" in line for line in pilot.lines))
        await pilot.pause()

    await as_approved(console_on(StillSession(make_snapshot()), tmp_path), name, before)
