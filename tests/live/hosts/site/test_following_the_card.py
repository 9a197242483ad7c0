"""From a fault to HEALTHY in a real terminal. A fault ends by hand only on a host that the card names."""

# ruff: noqa: T201 - the output explains a failure
import asyncio
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.live.card_console import CardConsole
from tests.live.hosts.layout import APPS, HAPROXY_CONFIG
from tests.live.hosts.site import failover
from tests.live.hosts.site.clients import Clients, send_request
from tests.live.hosts.site.clusterfile import add_web_servers
from tests.live.hosts.site.site import Site
from tests.live.hosts.site.web_servers import CERTIFICATE_PATH, HOST_NAME, PHP_UNIT, SOURCES
from tests.live.sites.certificates import Authority

pytestmark = [pytest.mark.hosts, pytest.mark.timeout(900)]

APPLICATION_LOG = "/var/www/var/log/prod.log"
CLIENT_PAUSE_S = 0.25
END_CRASHES = "systemctl stop crash || true"
FAULT_FILE = "/var/www/fault"
POOL_FILE = "/etc/php/8.2/fpm/pool.d/zz-faults.conf"
POOL_SETTINGS = "[www]\ncatch_workers_output = yes\nphp_value[auto_prepend_file] = /var/www/public/faults.php\n"
TRACKED_SCRIPT = """global_defs {
    script_user root
}
vrrp_script check {
    script "/bin/sh /run/check.sh"
    interval 2
}
"""


def run_script(site: Site, host: str, script: str) -> None:
    site.lab.run(host, "sh", "-ec", script, patience_s=90)


@pytest.fixture(autouse=True)
def prepare_servers(site: Site) -> Iterator[None]:
    """The reset of the site does not end these faults."""
    for app in APPS:
        site.lab.write(app.name, "/var/www/public/faults.php", (SOURCES / "faults.php").read_text())
        site.lab.write(app.name, POOL_FILE, POOL_SETTINGS)
        log = f"install -D -o www-data -m 644 /dev/null {APPLICATION_LOG}"
        run_script(site, app.name, f"chmod 644 /var/www/public/faults.php; {log}; systemctl restart {PHP_UNIT}")
    yield
    for app in APPS:
        files = f"{POOL_FILE} {FAULT_FILE} {APPLICATION_LOG} /etc/localtime"
        run_script(site, app.name, f"{END_CRASHES}; rm -f {files}; systemctl restart {PHP_UNIT}")


@contextmanager
def open_console(site: Site) -> Iterator[CardConsole]:
    """On a healthy site with clients. At the end, an independent client must succeed."""
    text = add_web_servers(failover.make_file(site))
    asyncio.run(site.prepare(f'{text}\n[roles.app]\nlog_files = ["{APPLICATION_LOG}"]\n'))
    site.wait_until_served()
    clients = Clients(site.virtual_address, site.database, CLIENT_PAUSE_S)
    with clients, CardConsole(site.alice.make_command("watchkeeper")) as console:
        console.wait_until_healthy()
        try:
            yield console
        finally:
            print(
                console.steps,
                console.shown_steps,
                [verdict for _, verdict in console.verdicts],
                *console.quotes,
                sep="\n",
            )
        assert [send_request(site.virtual_address, "GET", "/read") for _ in range(10)] == [""] * 10
    assert clients.count_lost_writes() == 0


def repair(console: CardConsole, corrections: dict[str, Callable[[], object]]) -> None:
    """Follow the card. Once the console has noticed the fault, it may say HEALTHY only at the end."""
    console.wait_for(r"(?m)^  Now  ")
    noticed_s = time.monotonic()
    console.follow_card(lambda host: corrections.get(host, lambda: None)())
    assert [verdict for at_s, verdict in console.verdicts if at_s > noticed_s].count("HEALTHY") == 1


def fail_application(site: Site, console: CardConsole, fault: str) -> None:
    run_script(site, "app1", f"umask 022; printf {fault} >{FAULT_FILE}")
    repair(console, {"app1": lambda: run_script(site, "app1", f"rm -f {FAULT_FILE}")})
    assert console.steps[0] == "drain app1"


@pytest.mark.parametrize("zone", ["Europe/Berlin", "America/New_York"])
def test_a_log_in_utc_on_a_host_with_another_zone(site: Site, zone: str) -> None:
    old_error = """echo "[$(date -u -d '3 hours ago' '+%F %T')] app.ERROR: this is three hours old [] []" """
    run_script(site, "app1", f"ln -sf /usr/share/zoneinfo/{zone} /etc/localtime; date +%Z | grep -v UTC")
    run_script(site, "app1", f"{old_error} >>{APPLICATION_LOG}; touch -d '3 hours ago' {APPLICATION_LOG}")
    with open_console(site) as console:
        fail_application(site, console, "time-without-zone")
    assert any("this happens now" in quote for quote in console.quotes)
    assert "three hours old" not in console.output


@pytest.mark.parametrize("fault", ["wrapped-exception", "long-record"])
def test_an_exception_with_its_original_cause(site: Site, fault: str) -> None:
    """PHP-FPM splits the long record."""
    with open_console(site) as console:
        fail_application(site, console, fault)
    assert any("refused" in quote and "127.0.0.1:27011" in quote for quote in console.quotes)
    assert "PLANTED" not in console.output


def test_workers_of_apache_that_crash_at_each_request(site: Site) -> None:
    with open_console(site) as console:
        run_script(site, "app2", f"umask 022; printf crash >{FAULT_FILE}")
        repair(console, {"app2": lambda: run_script(site, "app2", f"rm -f {FAULT_FILE}")})
    assert any("Segmentation fault" in quote for quote in console.quotes)


def test_workers_of_apache_that_crash_at_any_time(site: Site) -> None:
    """A request takes half of the time between two crashes, so that enough of them fail for a finding."""
    crash = "while sleep 0.2; do pkill -SEGV --uid www-data --exact apache2 || true; done"
    for app in APPS:
        run_script(site, app.name, f"umask 022; printf slow >{FAULT_FILE}")
    with open_console(site) as console:
        run_script(site, "app2", f"systemd-run --unit=crash --property=RuntimeMaxSec=300 sh -c '{crash}'")
        with Clients(site.virtual_address, site.database, CLIENT_PAUSE_S) as clients:
            console.read_during(time.sleep, 60)
        print(f"FIGURE: {len(clients.failures)} of {clients.request_count} requests failed", console.screen, sep="\n")
        assert len(clients.failures) >= max(10, 0.05 * clients.request_count), "below the limits that the manual gives"
        console.follow_card(lambda host: run_script(site, host, END_CRASHES))
        assert any("Segmentation fault" in quote for quote in console.quotes)
        run_script(site, "app2", END_CRASHES)
        console.wait_until_healthy()
    errors = asyncio.run(site.alice.read_json("logs"))["groups"]
    assert any("Segmentation fault" in group["message"] for group in errors)


def test_a_script_of_keepalived_that_times_out(site: Site) -> None:
    for name in failover.BALANCERS:
        site.lab.write(name, "/run/check.sh", "true\n")
    failover.configure(site, "track_script {\ncheck\n}", TRACKED_SCRIPT)
    with open_console(site) as console:
        site.lab.write("lb1", "/run/check.sh", "sleep 10\n")
        repair(console, {"lb1": lambda: site.lab.write("lb1", "/run/check.sh", "true\n")})
    errors = asyncio.run(site.alice.read_json("logs"))["groups"]
    assert any("timed_out" in group["message"] for group in errors)


@pytest.mark.parametrize("fault", ["missing-chain", "errors-in-a-custom-format"])
def test_a_holder_that_fails_its_clients(site: Site, tmp_path: Path, fault: str) -> None:
    if fault == "missing-chain":
        path, text = CERTIFICATE_PATH, Authority(tmp_path).server("alone", HOST_NAME).read_text()
    else:
        log_format = '    log-format "%ci:%cp [%tr] %ft %b/%s %ST %B %tsc %{+Q}r"\n    bind :80'
        path = HAPROXY_CONFIG
        text = site.lab.run("lb1", "cat", path).replace("    bind :80", log_format)
        text += "    http-request deny deny_status 503\n"
    failover.configure(site, "")
    with open_console(site) as console:
        original = site.lab.run("lb1", "cat", path)
        site.lab.write("lb1", path, text)
        run_script(site, "lb1", "systemctl reload haproxy")
        repair(console, {"lb1": lambda: site.lab.write("lb1", path, original)})
        assert console.steps[0].startswith("move the virtual address away from lb1")
        assert site.lab.run("lb1", "cat", path) == original


def test_a_folder_that_two_members_need_for_their_start(site: Site) -> None:
    """Each start is opened right after the correction of its host."""
    lost = ("db1", "db2")
    with open_console(site) as console:
        for name in lost:
            setting = "sed -i '/^processManagement/a\\  pidFilePath: /run/by-hand/mongod.pid' /etc/mongod.conf"
            run_script(site, name, f"{setting}; rm -rf /run/by-hand; systemctl kill --signal=KILL mongod")
        correction = "install -d -o mongodb /run/by-hand"
        repair(console, {name: lambda name=name: run_script(site, name, correction) for name in lost})
    assert ("/run/by-hand" in console.output, console.quotes) == (True, set())
    assert [step for step in console.steps if step.startswith("start")] == ["start db1", "start db2"]


def test_a_primary_that_is_killed_after_a_drain(site: Site) -> None:
    with open_console(site) as console:
        console.run_action("drain app2")
        console.read_during(time.sleep, 24)
        run_script(site, "db1", "systemctl kill --signal=KILL mongod")
        console.wait_for(r"Measured .*(KILL|killed)")
        console.wait_for(r"(?m)^  Now +start db1")
        assert "drain" not in console.read_row("Before")
        assert console.read_row("Error") == ""
        noticed_s = time.monotonic()
        console.follow_card(lambda host: None)
    # db1 takes its role back at some later time, so the verdict may change once more after the last step.
    assert "HEALTHY" not in [verdict for at_s, verdict in console.verdicts if noticed_s < at_s < console.last_step_s]
    assert console.steps[0] == "start db1"
    # The kill can break a health check, whose answer is shown until the end of db1 is certain. No log may be quoted.
    assert [quote for quote in console.quotes if not quote.startswith("health check on app1")] == []
