"""A console that was not open learns from systemd that a service was restarted."""

import json
from datetime import UTC, datetime, timedelta

import pytest

from tests.live.hosts.site.site import Site
from tests.live.sites.processes import until

pytestmark = [pytest.mark.hosts, pytest.mark.timeout(600)]


async def test_an_automatic_restart_is_an_incident(site: Site) -> None:
    await site.prepare()
    killed_at = datetime.now(UTC)
    site.lab.run("lb2", "systemctl", "kill", "--signal=KILL", "haproxy")
    show = "systemctl", "show", "--value", "--property=NRestarts,ActiveState", "haproxy"
    until(lambda: set(site.lab.run("lb2", *show).split()), lambda values: values == {"1", "active"}, "the restart")
    rows = map(json.loads, (await site.alice.succeed("timeline", "--json")).stdout.splitlines())
    [row] = [row for row in rows if row["title"] == "lb2 exited and restarted automatically"]
    assert abs(datetime.fromisoformat(row["begin"]) - killed_at) < timedelta(seconds=2)
