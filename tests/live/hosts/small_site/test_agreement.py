"""Real clients confirm the outcomes that the simulation must give, in `tests/agreement`. No console runs."""

import json
import socket
import ssl
import time
import uuid
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from http.client import HTTPConnection, HTTPException
from pathlib import Path

import pytest

from tests.agreement.outcome import OBSERVATION_S, Answer, judge_answers, measure_longest_pause
from tests.agreement.scenarios import PRIMARY, SCENARIOS, Fault
from tests.live.hosts.site.web_servers import HOST_NAME
from tests.live.hosts.small_site.fixtures import boot_for_fixture
from tests.live.hosts.small_site.site import SmallSite
from tests.live.hosts.waiting import describe_load, wait_until

pytestmark = [pytest.mark.hosts, pytest.mark.timeout(1800)]

REQUEST_INTERVAL_S = 0.3
REQUEST_TIMEOUT_S = 4.0
SCRIPTS = {
    Fault.STOPPED_MEMBER: ("systemctl stop --no-block mongod", "systemctl start mongod"),
    Fault.HANGING_BALANCER: ("systemctl kill --signal STOP haproxy", "systemctl kill --signal CONT haproxy"),
    Fault.STOPPED_BALANCER: ("systemctl stop --no-block haproxy", "systemctl start haproxy"),
    Fault.HANGING_SERVER: ("systemctl kill --signal STOP php8.4-fpm", "systemctl kill --signal CONT php8.4-fpm"),
    Fault.STOPPED_SERVER: ("systemctl stop --no-block apache2", "systemctl start apache2"),
    Fault.BAD_CERTIFICATE: (
        "cp --backup /etc/apache2/ssl/server.pem /etc/haproxy/front.pem; systemctl reload haproxy",
        "mv /etc/haproxy/front.pem~ /etc/haproxy/front.pem; systemctl reload haproxy",
    ),
    Fault.LOST_CONSOLE_LINK: ("iptables -A INPUT -s bastion -j DROP", "iptables -D INPUT -s bastion -j DROP"),
}
"""The first script causes the fault, and the second ends it."""


class Client:
    """Writes through the virtual address, each time on a new connection, and verifies the certificate."""

    def __init__(self, site: SmallSite) -> None:
        self._address = site.virtual_address
        self._tls = ssl.create_default_context(cafile=site.layout.path("ca.pem"))

    def write(self) -> bool:
        try:
            with closing(HTTPConnection(HOST_NAME)) as connection:
                connection.sock = socket.create_connection((self._address, 443), REQUEST_TIMEOUT_S)
                connection.sock = self._tls.wrap_socket(connection.sock, server_hostname=HOST_NAME)
                connection.request("POST", "/write", json.dumps({"id": uuid.uuid4().hex}))
                with connection.getresponse() as response:
                    return response.status == 200
        except OSError, HTTPException:
            return False

    def collect_answers(self) -> list[Answer]:
        """No request waits for another one, so that one hanging server does not look like a stop of the service."""

        def send_request() -> Answer:
            is_success = self.write()
            return Answer(time.monotonic() - start_s, is_success)

        start_s = time.monotonic()
        requests = []
        with ThreadPoolExecutor(max_workers=50) as threads:
            while time.monotonic() < start_s + OBSERVATION_S:
                requests.append(threads.submit(send_request))
                time.sleep(REQUEST_INTERVAL_S)
        return [request.result() for request in requests]


@pytest.fixture(scope="module")
def site(request: pytest.FixtureRequest, small_sites_dir: Path) -> SmallSite:
    """One boot for all scenarios."""
    site = boot_for_fixture(request, small_sites_dir / "packages")
    config = site.database.run("replSetGetConfig")["config"]
    config["settings"]["chainingAllowed"] = False
    for member in config["members"]:
        member["priority"] = 2 if member["host"].startswith(PRIMARY) else 1
    site.database.run({"replSetReconfig": config | {"version": config["version"] + 1}})
    return site


@contextmanager
def cause_fault(site: SmallSite, fault: Fault, machines: tuple[str, ...]) -> Iterator[None]:
    with ExitStack() as repairs:
        for name in machines:
            if fault is Fault.POWER_LOSS:
                site.cut_power(name)
                repairs.callback(site.power_on, name)
            else:
                start_script, end_script = SCRIPTS[fault]
                site.run(name, start_script)
                repairs.callback(site.run, name, end_script)
        yield


@pytest.mark.parametrize("name", SCENARIOS)
def test_real_clients_get_the_outcome(site: SmallSite, name: str) -> None:
    scenario = SCENARIOS[name]
    client = Client(site)
    site.wait_until_healthy(PRIMARY)
    wait_until("all writes succeed", lambda: all(client.write() for _ in range(10)))
    with cause_fault(site, scenario.fault, scenario.machines):
        answers = client.collect_answers()
        marks = "".join("." if answer.is_success else "x" for answer in answers)
        print(f"{name}: longest pause {measure_longest_pause(answers):.1f} s; {describe_load()}\n{marks}")  # noqa: T201
        assert judge_answers(answers) is scenario.outcome
