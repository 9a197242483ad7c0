"""Forced reconfiguration: two of three members are lost, and the third takes writes again."""

import pytest

from tests.live.hosts.site.maintenance_runs import REASON
from tests.live.hosts.site.operators import CLUSTER
from tests.live.hosts.site.site import Site
from tests.live.hosts.waiting import wait_until

pytestmark = [pytest.mark.hosts, pytest.mark.timeout(600)]


async def test_the_last_member_takes_writes_after_a_forced_reconfiguration(site: Site) -> None:
    await site.prepare()
    for name in ("db1", "db2"):
        site.lab.run(name, "systemctl", "stop", "mongod", patience_s=90)
    wait_until("there is no Primary", lambda: "primary" not in site.database.run("hello", member="db3"))
    await site.alice.succeed("run", "force-reconfigure", "db3", *REASON, "--confirm", CLUSTER, "--without-lease")
    assert site.database.find_primary() == "db3"
    status = await site.alice.read_json("status")
    assert (status["replica_set"]["primary"], status["tolerates"]["members"]) == ("db3", 0)
    site.wait_until_served()
