"""A standby with real keepalived and HAProxy, tested from a bastion with only port 22 and the printed permissions."""

# ruff: noqa: T201 - the output explains a failure, and has the figures of the manual
import json
import ssl
from datetime import timedelta
from pathlib import Path

import pytest

from tests.live.hosts.layout import APPS, BALANCERS, HAPROXY_CONFIG
from tests.live.hosts.site.arrivals import Arrivals
from tests.live.hosts.site.clients import send_request
from tests.live.hosts.site.failover import configure, list_holders, make_file
from tests.live.hosts.site.files import open_authority
from tests.live.hosts.site.site import Site
from tests.live.hosts.site.web_servers import CERTIFICATE_PATH, HOST_NAME
from tests.live.hosts.waiting import wait_until
from tests.live.sites.certificates import Authority

pytestmark = [pytest.mark.hosts, pytest.mark.timeout(900)]

MAX_OUTAGE_S = 10


def make_client(site: Site) -> Arrivals:
    tls = ssl.create_default_context(cadata=site.layout.secret("ca.pem"))
    tls.verify_flags &= ~ssl.VERIFY_X509_STRICT  # like curl, accept the site's authority, which has no key usage
    return Arrivals(site, interval_s=0.25, tls=tls)


def make_expired_certificate(site: Site, folder: Path) -> str:
    return open_authority(site.layout, folder).server("old", HOST_NAME, lifetime=-timedelta(hours=1)).read_text()


def install(site: Site, name: str, path: str, text: str) -> None:
    site.lab.write(name, path, text)
    site.lab.run(name, "sh", "-ec", "systemctl reset-failed haproxy; systemctl restart haproxy")


def add_firewall_rule(site: Site, name: str, rule: str) -> None:
    site.lab.run(name, "nft", f"table ip test {{ chain input {{ type filter hook input priority 0; {rule}; }}; }}")


async def run(site: Site, action: str) -> tuple[int, str]:
    output = await site.alice.call("run", action, "lb1", "--reason=a test", "--confirm=lb1", "--again")
    print(output.text)
    return output.code, " ".join(output.text.split())


async def read_status(site: Site) -> tuple[str, int, dict[str, str]]:
    """The verdict, how many load balancers can be lost, and the findings."""
    status = json.loads((await site.alice.call("status", "--json")).stdout)
    findings = {found["code"]: found["says"] for found in status["findings"]}
    print(status["verdict"], findings)
    return status["verdict"], status["tolerates"]["balancers"], findings


async def test_faults_are_found_before_the_address_moves(site: Site, tmp_path: Path) -> None:
    config = site.lab.run("lb2", "cat", HAPROXY_CONFIG)
    other_name = open_authority(site.layout, tmp_path).server("other", "other.example")
    faults = {
        "certificate has expired": (CERTIFICATE_PATH, make_expired_certificate(site, tmp_path)),
        "local issuer": (CERTIFICATE_PATH, Authority(tmp_path).server("alone", HOST_NAME).read_text()),
        "Hostname mismatch": (CERTIFICATE_PATH, other_name.read_text()),
        "HTTP 503": (HAPROXY_CONFIG, f"{config}    http-request deny deny_status 503\n"),
        "nothing listens on port 443": (HAPROXY_CONFIG, config.replace("bind :443", "bind :8443")),
    }
    configure(site, "")
    await site.prepare(make_file(site), use="operator")
    for expected, (path, text) in faults.items():
        original = site.lab.run("lb2", "cat", path)
        install(site, "lb2", path, text)
        verdict, can_lose, findings = await read_status(site)
        assert (verdict, can_lose, expected in findings["standby-failing"]) == ("DEGRADED", 0, True)
        code, output = await run(site, "stop")
        assert (code != 0, expected in output, list_holders(site)) == (True, True, ["lb1"])
        site.lab.write("lb2", path, original)
    await site.alice.run_action("reload", "lb2")
    code, output = await run(site, "restart")
    assert (code, "not checked" in output) == (0, False)


@pytest.mark.parametrize("setting", ["", "nopreempt"])
async def test_the_address_returns_after_a_fault_that_no_test_shows(site: Site, setting: str) -> None:
    configure(site, setting)
    await site.prepare(make_file(site), use="operator")
    add_firewall_rule(site, "lb2", f"ip daddr {site.virtual_address} tcp dport 443 drop")
    with make_client(site) as client:
        code, output = await run(site, "stop")
    print(f"clients failed for {client.longest_gap_s:.1f} s")
    assert (code != 0, list_holders(site)) == (True, ["lb1"])
    assert "clients failed" in output
    assert "test requests to the site failed" in output
    assert site.lab.says("lb2", "systemctl", "is-active", "keepalived") == "active"
    assert client.longest_gap_s <= MAX_OUTAGE_S


async def test_a_standby_that_listens_only_on_the_virtual_address(site: Site, tmp_path: Path) -> None:
    configure(site, "")
    await site.prepare(make_file(site), use="operator")
    config = site.lab.run("lb2", "cat", HAPROXY_CONFIG)
    install(site, "lb2", HAPROXY_CONFIG, config.replace("bind :443", f"bind {site.virtual_address}:443 transparent"))
    assert (await read_status(site))[:2] == ("HEALTHY", 0)  # keepalived has no check here
    code, output = await run(site, "restart")
    assert (code, "only on the virtual address" in output) == (0, True)

    install(site, "lb2", CERTIFICATE_PATH, make_expired_certificate(site, tmp_path))
    with make_client(site) as client:
        code, output = await run(site, "move-address")
    print(f"clients failed for {client.longest_gap_s:.1f} s")
    assert (code != 0, "certificate has expired" in output, list_holders(site)) == (True, True, ["lb1"])
    assert client.longest_gap_s <= MAX_OUTAGE_S


@pytest.mark.parametrize("fault", ["issuer", "ban"])
async def test_the_address_leaves_a_faulty_holder(site: Site, tmp_path: Path, fault: str) -> None:
    configure(site, "")
    await site.prepare(make_file(site), use="operator")
    if fault == "issuer":
        install(site, "lb1", CERTIFICATE_PATH, Authority(tmp_path).server("alone", HOST_NAME).read_text())
    else:
        for app in APPS:
            add_firewall_rule(site, app.name, f"ip saddr {site.layout.service(BALANCERS[0])} tcp dport 443 reject")
        wait_until(
            "lb1 has no server", lambda: "no server available" in site.lab.run("lb1", "journalctl", "-uhaproxy", "-n5")
        )
    with make_client(site):
        assert "works on lb2" in (await read_status(site))[2]["address-holder-failing"]
        assert (await run(site, "move-address"))[0] == 0
        assert (await read_status(site))[0] == "DEGRADED"
        code, output = await run(site, "start")
    assert (code != 0, "test request to lb1" in output, list_holders(site)) == (True, True, ["lb2"])
    assert send_request(site.virtual_address, "GET", "/read") == ""
