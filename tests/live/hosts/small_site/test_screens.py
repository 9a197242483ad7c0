"""Texts that depend on real hosts: their sizes, their reloads, and the members that they had before."""

# ruff: noqa: T201 - the screens explain a failure
import re
import time

import pytest

from tests.live.hosts.small_site.files import STATE_FILE_SCRIPT
from tests.live.hosts.small_site.machines import BALANCERS
from tests.live.hosts.small_site.site import REFUSED, SmallSite
from tests.live.hosts.waiting import wait_until
from tests.live.working_day import DASHBOARD, ENTER, ESCAPE, Console

pytestmark = [pytest.mark.hosts, pytest.mark.timeout(900), pytest.mark.parametrize("variant", ["packages"])]


def expect_finding(console: Console, pattern: str, search: str = "") -> None:
    console.type(f"f/{search}{ENTER}" if search else "f")
    console.wait_for(pattern)
    print(console.screen)
    console.type(ESCAPE)
    if search:
        console.read_during(time.sleep, 1)
        console.type(ESCAPE)
    console.wait_for(DASHBOARD)


def test_the_screens_during_the_maintenance_of_a_server(site: SmallSite) -> None:
    for name in BALANCERS:
        site.run(name, f"{STATE_FILE_SCRIPT}\nsystemctl reload haproxy")
    with site.open_console() as console:
        console.wait_until_healthy("pw1-db")
        assert "findings (" not in console.screen
        expect_finding(console, r"(?s)0 findings, 2 unmet requirements.*status \(\+2 more\) +add http-check expect")

        form = console.read_form("resize pw1-db")
        assert "GiB" in form
        assert not re.search(r"\d{9}", form)

        console.read_during(site.run_action, "stop pw3-app")
        console.wait_for("nothing, until the work on pw3-app is done")
        console.read_during(site.run, "pw1", "systemctl reload haproxy")
        expect_finding(console, r"state\s+file\s+has\s+kept", search="reloaded")
        console.run_action("start pw3-app")
        console.wait_until_healthy("pw1-db")
    assert not re.search(r"maint \?|until alice@", console.output)


def test_a_removed_member_leaves_nothing_in_later_plans(site: SmallSite) -> None:
    site.power_on("pw4")
    answers = {".*Send your sudo password": "y"}
    site.enter_shown_lines(site.type_line("watchkeeper plan add-secondary pw4", answers, REFUSED))
    site.type_line("watchkeeper run add-secondary pw4 --votes 0 --reason test --confirm pw4", answers)
    site.run_action("stop pw4")
    site.run_action("remove-member pw4")
    site.run("pw4", "systemctl start mongod")
    wait_until("pw4 knows of its removal", lambda: "REMOVED" in site.type_line("watchkeeper status || true"))
    assert "candidate pw4" not in site.type_line("watchkeeper plan resize pw1-db --memory 2GiB --details")

    site.run("pw4", "systemctl stop mongod")
    site.type_line("watchkeeper config update pw4 --yes")
    site.run("pw4", "rm -r /var/lib/mongodb/*; systemctl start mongod")
    wait_until("mongod listens on pw4", lambda: site.run("pw4", "ss -Hltn sport 27017"))
    assert "out of service" not in site.type_line("watchkeeper plan add-secondary pw4 --details", answers)
