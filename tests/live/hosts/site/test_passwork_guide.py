"""The actions of the Passwork guide, by two operators without full sudo who begin with the configuration files."""

import re
import time
from collections.abc import Callable, Iterator

import pytest

from tests.documents import list_shell_lines
from tests.live.hosts.layout import HAPROXY_CONFIG, MEMBERS
from tests.live.hosts.site.bastion import restrict_bastion
from tests.live.hosts.site.clients import Clients
from tests.live.hosts.site.files import CHECKOUT, GROUP
from tests.live.hosts.site.operators import SEED_URI, Operator
from tests.live.hosts.site.site import Site
from tests.live.hosts.site.terminal import CommandLine, type_line

pytestmark = [pytest.mark.hosts, pytest.mark.timeout(1500)]

GUIDE = list(list_shell_lines(CHECKOUT / "docs/how-to/connect-a-cluster.md"))
SITE_FILE = "/etc/watchkeeper/clusters/prod.toml"
DATABASE_BACKEND = "listen database\n    mode tcp\n    bind :27017\n" + "".join(
    f"    server {host.name} {host.name}:27017 check\n" for host in MEMBERS
)
EXPECTED_NOTES = {
    "packages": ["grant the permissions", "left out the backend database", "MongoDB refused"],
    "containers": [
        "grant the permissions",
        "left out the backend database",
        "certificates of servers",
        "app2: `size` is left out",
        "the probe https",
        "MongoDB refused",
        "no probe is active",
    ],
}


def find_line(lines: list[str], start: str) -> str:
    [line] = [line for line in lines if line.startswith(start)]
    return line


@pytest.fixture(params=["packages", "containers"])
def variant(request: pytest.FixtureRequest, site: Site) -> str:
    if request.param == "containers":
        site.move_to_containers()
    for name in ("lb1", "lb2"):
        site.lab.write(name, HAPROXY_CONFIG, site.lab.run(name, "cat", HAPROXY_CONFIG) + DATABASE_BACKEND)
        site.lab.run(name, "systemctl", "restart", "haproxy")
    site.wait_until_served()
    return request.param


@pytest.fixture
def operators(site: Site) -> Iterator[list[Operator]]:
    with restrict_bastion(site) as found:
        yield found


async def set_up(site: Site, variant: str, alice: Operator, bob: Operator) -> None:
    monitor, operator, token = map(site.layout.secret, ("monitor.password", "operator.password", "health.token"))
    site.lab.run("bastion", "install", "-d", "-g", GROUP, "-m", "2775", "/etc/watchkeeper/clusters")
    for name in ("monitor.password", "operator.password", "health.token"):
        alice.write(name, site.layout.secret(name))
        bob.run_script(f"rm -f {name}")
    domains = "--domain=lb1,app1,db1=rack-a --domain=lb2,app2,db2=rack-b --domain=db3=rack-c"
    line = find_line(GUIDE, "watchkeeper init --name").replace("mongodb://db1/", f"'{SEED_URI}'")
    init = type_line(alice, f"{line} {domains} --health-token health.token --out {SITE_FILE}")
    notes = re.findall("^to do: (.*)", init.output, re.M)
    assert len(notes) == len(EXPECTED_NOTES[variant])
    assert all(map(str.startswith, notes, EXPECTED_NOTES[variant], strict=True))

    roles = f"watchkeeper config roles --use administrator --group {GROUP}"
    type_line(alice, roles)
    await site.grant(alice, *roles.split()[3:])

    test = find_line(GUIDE, "watchkeeper config test")
    type_line(alice, test)
    secrets = {"replica_set.password": monitor, "replica_set.operator.password": operator, "health.token": token}
    type_line(bob, test, {f"The secret for {key} .*\nSecret": secret for key, secret in secrets.items()})


def run_action(operator: Operator, clients: Clients, start: str) -> str:
    """Type a line of the guide, and compare its result with what the clients got meanwhile. Returns the figures."""
    requests, failures, started_s = clients.request_count, len(clients.failures), time.monotonic()
    output = type_line(operator, find_line(GUIDE, f"watchkeeper run {start}")).output
    sent, failed = clients.request_count - requests, len(clients.failures) - failures
    elapsed_s = time.monotonic() - started_s
    reported_failures, reported_requests = re.findall(r"Done in .* ([Nn]one|\d+) of ([\d,]+) requests failed", output)[
        -1
    ]
    assert reported_failures.lower() == str(failed or "none")
    # The result leaves out the time in which the plan was made, and includes the probes: less than one a second.
    assert 0 < int(reported_requests.replace(",", "")) <= sent + elapsed_s
    return f"{start}: {elapsed_s:.0f} s, {reported_requests} requests in the result, clients: {failed} of {sent} failed"


async def test_from_the_archive_to_the_main_actions(
    site: Site, variant: str, operators: list[Operator], record_property: Callable[..., None]
) -> None:
    alice, bob = operators
    await set_up(site, variant, alice, bob)
    with site.make_clients() as clients:
        type_line(alice, find_line(GUIDE, "watchkeeper plan drain"))
        figures = [run_action(alice, clients, "drain")]
        assert {site.read_server_name() for _ in range(10)} == {"app1"}
        with CommandLine(bob, "watchkeeper") as console:
            console.wait_for("app2 .* maint +maint")
        figures.append(run_action(alice, clients, "ready"))
        assert {site.read_server_name() for _ in range(20)} == {"app1", "app2"}
        figures.append(run_action(bob, clients, "step-down"))
        assert site.database.find_primary() != "db1"
        site.database.wait_for_preferred_primary()
        figures.append(run_action(bob, clients, "add-secondary"))
        assert site.database.read_states()["db4"] == "SECONDARY"
        figures.append(run_action(alice, clients, "resize"))
        assert int(site.lab.run("db1", "systemctl", "show", "mongod", "--property=MemoryMax", "--value")) == 3 * 2**30
    record_property("figures", figures)
    assert clients.acknowledged_writes
    assert (clients.failures, clients.count_lost_writes()) == ([], 0)
    assert 'name = "db4"' in site.lab.run("bastion", "cat", SITE_FILE)
    type_line(bob, "watchkeeper check")
