"""Each action under traffic, with HAProxy and nginx at once: no request fails, and no write is lost."""

from collections.abc import Iterator

import pytest

from console.cluster.sizing import MIB
from tests.live.hosts.layout import SPARE
from tests.live.hosts.site.maintenance_runs import expect_unharmed_clients, read_places
from tests.live.hosts.site.site import Site
from tests.live.hosts.site.web_servers import PHP_UNIT

pytestmark = [pytest.mark.hosts, pytest.mark.timeout(900)]

REFUSED = 3


@pytest.fixture(autouse=True)
def clients(mixed_site: Site) -> Iterator[None]:
    """All members have one priority, so that none calls an election by itself."""
    config = mixed_site.database.run("replSetGetConfig")["config"]
    members = [member | {"priority": 1} for member in config["members"]]
    mixed_site.database.run({"replSetReconfig": config | {"version": config["version"] + 1, "members": members}})
    with expect_unharmed_clients(mixed_site):
        yield


def read_setting(site: Site, name: str, setting: str) -> float:
    members = site.database.run("replSetGetConfig")["config"]["members"]
    return next(member[setting] for member in members if member["host"].startswith(name))


async def test_a_new_member_joins_and_leaves(site: Site) -> None:
    await site.alice.run_action("add-secondary", SPARE.name)
    assert (site.database.read_states()[SPARE.name], read_setting(site, SPARE.name, "votes")) == ("SECONDARY", 1)
    await site.alice.run_action("remove-member", SPARE.name)
    assert SPARE.name not in site.database.read_states()


async def test_a_rolling_resize_changes_the_limits_in_systemd(site: Site) -> None:
    primary_last = ("db3", "db2", "db1")
    for name in primary_last:
        await site.alice.run_action("resize", name, "--memory", "1536MiB", "--cpus", "1.5")
        assert site.read_property(name, "mongod", "MemoryMax") == str(1536 * MIB)
        assert site.read_property(name, "mongod", "CPUQuotaPerSecUSec") == "1.500000s"
        assert "system.control/mongod.service.d/50-MemoryMax.conf" in site.read_property(name, "mongod", "DropInPaths")
    for name in primary_last:
        await site.alice.run_action("resize", name, "--memory", "2GiB", "--cpus", "2")


async def test_a_restarted_application_server_is_a_new_process(site: Site) -> None:
    before = site.read_property("app2", PHP_UNIT, "MainPID")
    await site.alice.run_action("restart", "app2")
    assert site.read_property("app2", PHP_UNIT, "MainPID") != before


async def test_a_server_changes_its_weight_leaves_and_joins(site: Site) -> None:
    before = await read_places(site, "app2", "weight")
    await site.alice.run_action("set-weight", "app2", "--weight", "3")
    assert await read_places(site, "app2", "weight") == {"lb1": 3, "lb2": 3}
    await site.alice.run_action("set-weight", "app2")
    assert await read_places(site, "app2", "weight") == before
    await site.alice.run_action("remove-server", "app2")
    assert await read_places(site, "app2", "weight") == {}
    await site.alice.run_action("add-server", "app2", "--hold", "1")
    assert await read_places(site, "app2", "weight") == before


async def test_the_actions_for_elections_work_and_nothing_is_forced_with_a_majority(site: Site) -> None:
    await site.alice.run_action("set-priority", "db2", "--priority", "0.5")
    assert read_setting(site, "db2", "priority") == 0.5
    await site.alice.run_action("set-priority", "db2", "--priority", "1")
    await site.alice.run_action("freeze", "db2", "--seconds", "60")
    await site.alice.run_action("unfreeze", "db2")
    await site.alice.run_action("step-down", "db1")
    assert site.database.find_primary() != "db1"
    output = await site.alice.try_action("force-reconfigure", "db2")
    assert output.code == REFUSED, output.text
