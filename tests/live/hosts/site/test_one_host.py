"""The tutorial: from the archive and one host name to the dashboard and the main actions, through port 22 only."""

import time
from collections.abc import Callable, Iterator

import pytest

from tests.documents import list_shell_lines
from tests.live.hosts.site import bastion
from tests.live.hosts.site.administrator import (
    DATABASE_PASSWORD,
    LOGIN_ANSWERS,
    SUDO_PASSWORD,
    Dialogue,
    make_administrator,
    read_host_states,
)
from tests.live.hosts.site.files import CHECKOUT
from tests.live.hosts.site.operators import Operator
from tests.live.hosts.site.site import Site
from tests.live.hosts.site.terminal import type_line

pytestmark = [pytest.mark.hosts, pytest.mark.timeout(900)]

GUIDE = list(list_shell_lines(CHECKOUT / "docs/how-to/connect-a-cluster.md"))
ANSWERS = (("Other load balancers", "lb2"), *LOGIN_ANSWERS, ("Is this right", ""))
PASSWORDS = {"sudo password": SUDO_PASSWORD, "MongoDB password": DATABASE_PASSWORD}
COMPLETE_DASHBOARD = r"(?s)HEALTHY +requests ok.*writes ok.*2 of 2 up.*◆ IP.*2 of 2 serving.*3 of 3 votes"
MAX_TIME_TO_DASHBOARD_S = 60


@pytest.fixture(params=["haproxy", "nginx", "containers"])
def variant(request: pytest.FixtureRequest, site: Site) -> Iterator[str]:
    if request.param == "containers":
        site.move_to_containers()
        site.lab.run("app2", "gpasswd", "--delete", "alice", "docker")  # there, only sudo shows them
    with_nginx = ("lb1", "lb2") if request.param == "nginx" else ()
    with site.balance_with_nginx(*with_nginx):
        yield request.param


def find_line(start: str) -> str:
    return next(line for line in GUIDE if line.startswith(f"watchkeeper {start}"))


def run_main_actions(site: Site, alice: Operator) -> int:
    """Returns the number of requests."""

    def run(action: str) -> None:
        type_line(alice, find_line(f"run {action}"), PASSWORDS)

    with site.make_clients() as clients:
        run("drain")
        assert {site.read_server_name() for _ in range(10)} == {"app1"}
        run("ready")
        run("step-down")
        assert site.database.find_primary() != "db1"
        site.database.wait_for_preferred_primary()
        run("add-secondary")
        assert site.database.read_states()["db4"] == "SECONDARY"
        run("resize")
        assert int(site.lab.run("db1", "systemctl", "show", "mongod", "--property=MemoryMax", "--value")) == 3 * 2**30
    assert clients.acknowledged_writes
    assert (clients.failures, clients.count_lost_writes()) == ([], 0)
    return clients.request_count


def test_one_command_and_four_answers_lead_to_the_dashboard(
    site: Site, variant: str, record_property: Callable[..., None]
) -> None:
    make_administrator(site, needs_password=variant == "haproxy")
    alice = bastion.install_archive(site, "alice")
    before = read_host_states(site)
    started_s = time.monotonic()
    with Dialogue(alice, find_line("init")) as terminal:
        if variant == "haproxy":
            terminal.answer(("sudo password", SUDO_PASSWORD))
        terminal.answer(*ANSWERS)
        dialogue = terminal.output
        print(dialogue)  # noqa: T201
        terminal.wait_for(COMPLETE_DASHBOARD, MAX_TIME_TO_DASHBOARD_S)
        elapsed_s = time.monotonic() - started_s
        print(f"{terminal.screen}\nafter {elapsed_s:.0f} s")  # noqa: T201
    record_property("seconds to the dashboard", round(elapsed_s))
    assert elapsed_s < MAX_TIME_TO_DASHBOARD_S
    changes = read_host_states(site) ^ before
    assert not changes, "\n".join(map(str, sorted(changes)))
    assert f"probe https://{site.virtual_address}:443/, tested" in dialogue
    assert "s3cret" not in dialogue
    for password in (*PASSWORDS.values(), site.layout.secret("app.password")):
        alice.run_script(f"! grep -rsF -e {password} .config .local/state")
    type_line(alice, "watchkeeper config test", PASSWORDS)
    if variant != "containers":
        has_no_counters = variant == "nginx"  # the servers have `access_log off`
        assert dialogue.count("to do") == dialogue.count("to do: clients are not counted") == int(has_no_counters)
        record_property("requests", run_main_actions(site, alice))
