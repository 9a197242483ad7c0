"""The shell on a node, with OpenSSH's own client and a machine that reboots."""

import asyncio
import json
import time

import pytest

from tests.live.hosts.site.administrator import FOUND_FILE, SUDO_PASSWORD
from tests.live.hosts.site.web_servers import HOST_NAME
from tests.live.hosts.small_site.site import REFUSED, SmallSite
from tests.live.working_day import DASHBOARD, ENTER, ESCAPE

pytestmark = [pytest.mark.hosts, pytest.mark.timeout(1800), pytest.mark.parametrize("variant", ["packages"])]

SLOW_UPLOADS_SCRIPT = f"""head -c 1000000 /dev/zero >/run/upload
for number in $(seq 9); do
    systemd-run --unit upload$number curl --limit-rate 1k --data-binary @/run/upload https://{HOST_NAME}/
done"""
"""They keep a session open on each server, for which a drain waits."""
LEASE_TTL_S = 60.0
DOWN = "\x1b[B"


def test_a_change_and_its_lease_continue_while_the_node_of_the_shell_reboots(site: SmallSite) -> None:
    site.alice.write(FOUND_FILE, site.alice.read(FOUND_FILE).replace("[shell]\n", "[shell]\ninteractive = true\n"))
    with site.open_console() as console:
        console.type(DOWN + DOWN)
        console.wait_for("▌pw3-app ")
        console.read_during(site.run, "pw2", SLOW_UPLOADS_SCRIPT)
        console.start_action("drain pw3-app --deadline 10m")
        console.wait_for("● +1 +Drain pw3-app")
        console.type(ESCAPE)
        console.wait_for(DASHBOARD)
        console.type("S")
        console.wait_for("alice@pw3:")

        console.read_during(time.sleep, LEASE_TTL_S)
        other = asyncio.run(site.bob.call("run", "drain", "pw2-app", "--reason=test", "--confirm=pw2-app"))
        assert (other.code, "lease" in other.text, "alice" in other.text) == (REFUSED, True, True), other.text

        console.type("sudo systemctl reboot\n")
        console.wait_for("password for alice")
        with site.expect_reboot("pw3"):
            console.type(f"{SUDO_PASSWORD}\n")
            console.wait_for("Press Enter to return")
            site.run("pw2", "systemctl stop 'upload*'")  # the shutdown of Apache would wait for them
        console.type(ENTER)
        console.wait_for(rf"(?s){DASHBOARD}.*▌pw3-app ")
        print(console.screen)  # noqa: T201
        console.wait_for("3 of 3 votes")

        console.type("S")
        console.wait_for(r"alice@pw3:~\$\Z")
        console.type("exit\n")
        console.wait_for(DASHBOARD)

    records = map(json.loads, asyncio.run(site.alice.succeed("journal", "export")).stdout.splitlines())
    kinds = [record["event.kind"] for record in records if record["event.kind"].startswith(("shell", "plan.finished"))]
    assert kinds[:4] == ["shell.opened", "plan.finished", "shell.closed", "shell.opened"]
