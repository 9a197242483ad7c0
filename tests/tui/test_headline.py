"""The end of an outage passes through no state of its own."""

from datetime import timedelta

import pytest
from msgspec.structs import replace

from console.cluster.snapshot import Snapshot
from tests.cluster.pictures import calm, failing
from tests.tui.fakes import StillSession, opened

pytestmark = pytest.mark.virtual_time


async def test_only_a_brief_partial_failure_after_an_outage_is_not_shown() -> None:
    async with opened(StillSession(calm())) as pilot:
        feed = pilot.app.feed

        def show(snapshot: Snapshot, at_s: int) -> str:
            feed.show(replace(snapshot, at=calm().at + timedelta(seconds=at_s)))
            return feed.verdict.label

        outage = failing("app1", "app2", "app3")
        assert show(failing("app1"), 1) == "CRITICAL"
        assert show(outage, 2) == "NOT SERVING"
        assert show(failing("app1"), 3) == "NOT SERVING"
        assert show(failing("app1"), 7) == "CRITICAL"
        assert show(outage, 8) == "NOT SERVING"
        assert show(calm(), 9) == "HEALTHY"
