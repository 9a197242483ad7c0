"""`readiness` raises no false alarm, only reads, and foretells what a real reboot then does."""

import asyncio
import os
import re
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.live.hosts.site.readiness import read_results
from tests.live.hosts.small_site.machines import BALANCERS, HOSTS, SERVING
from tests.live.hosts.small_site.site import SmallSite
from tests.live.hosts.waiting import wait_until

pytestmark = [pytest.mark.hosts, pytest.mark.timeout(1200)]

RUN_COUNT = int(os.environ.get("WATCHKEEPER_READINESS_RUNS", "2"))
LIST_STATE = """
find /etc /var/log /run/*.pid /opt/passwork/conf /opt/passwork/log -path /var/log/journal -prune -o \
    -printf '%p %u %g %m %i\\n' 2>/dev/null | sort
for name in haproxy keepalived mongod nginx apache2 php-fpm8.4; do pgrep --oldest -x $name || true; done
"""
DATA_PATH_BY_VARIANT = {"packages": "/var/lib/mongodb", "docker": "/opt/passwork/data/mongo"}
NEW_LOG_BY_VARIANT = {
    "packages": "sed -i 's|^error_log.*|error_log = /var/log/new.log|' /etc/php/8.4/fpm/php-fpm.conf",
    "docker": "echo 'access_log /var/log/nginx/new.log;' >/opt/passwork/conf/nginx/new.conf",
}
BALANCER_FAULTS = """
sed -i '/BEGIN.*PRIVATE/,/END.*PRIVATE/d' /etc/haproxy/front.pem
sed -i -E 's/^( *interface) .*/\\1 eth9/' /etc/keepalived/keepalived.conf
"""
FAULTS_BY_VARIANT = {
    "packages": "systemctl disable php8.4-fpm; echo Lisen >/etc/apache2/conf-enabled/typo.conf;"
    "chown root /etc/mongod.key",
    "docker": "docker update --restart no passwork_mongodb; echo 'lisen 1;' >/opt/passwork/conf/nginx/typo.conf",
}
EXPECTED = ("front.pem", "eth9", "ip_nonlocal_bind", "more than one ExecStart")
EXPECTED_BY_VARIANT = {
    "packages": ("php8.4-fpm.service is not enabled", "typo.conf", "mongod.key"),
    "docker": ("passwork_mongodb has the restart policy `no`", "typo.conf"),
}
STOPPED_BY_VARIANT = {"packages": ("php-fpm8.4", "apache2", "mongod"), "docker": ("mongod",)}
OTHER_FAULTS = r"""
sysctl net.ipv4.ip_nonlocal_bind=1
printf 'frontend other\n bind 192.0.2.1:81\n' >>/etc/haproxy/haproxy.cfg
mkdir -p /etc/systemd/system/keepalived.service.d
printf '[Service]\nExecStart=/usr/sbin/keepalived -n\n' >/etc/systemd/system/keepalived.service.d/override.conf
"""
OTHER_FAULT_BY_VARIANT = {
    "packages": ("echo Listen 22 >>/etc/apache2/ports.conf", "also uses port 22", "systemctl is-failed apache2 ssh"),
    "docker": (
        "chown root /opt/passwork/conf/mongo/mongod.key",
        "mongod.key",
        "docker inspect -f {{.RestartCount}} passwork_mongodb | grep -vx 0",
    ),
}


def limit_to_printed_rules(site: SmallSite) -> None:
    """alice then has no other right in sudo."""
    for name in SERVING:
        site.run(name, "gpasswd -d alice sudo; echo 'alice ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/alice")
    [document] = asyncio.run(site.alice.read_json("config", "roles", "--use", "operator"))
    for name in SERVING:
        place = rf"sudoers on ({name}|{site.layout.service(HOSTS[name])})\b"
        rules = [each["text"] for each in document["permissions"] if re.match(place, each["where"])]
        site.run(name, 'printf "%s\\n" "$@" >/etc/sudoers.d/alice; visudo -cqf /etc/sudoers.d/alice', *rules)
    for name in BALANCERS:
        site.run(name, "usermod --append --groups haproxy alice")


def test_waiting_faults_are_foretold_without_false_alarms_or_changes(site: SmallSite) -> None:
    limit_to_printed_rules(site)
    healthy = [asyncio.run(read_results(operator)) for operator in (site.alice, site.bob)]

    site.run("pw3", NEW_LOG_BY_VARIANT[site.variant])
    before = [site.run(name, LIST_STATE).splitlines() for name in SERVING]
    for _ in range(RUN_COUNT):
        unchecked = asyncio.run(read_results(site.bob))["not_checked"]
    after = [site.run(name, LIST_STATE).splitlines() for name in SERVING]

    data_path = DATA_PATH_BY_VARIANT[site.variant]
    script, other_text, proof = OTHER_FAULT_BY_VARIANT[site.variant]
    site.run("pw1", OTHER_FAULTS + script)
    site.run("pw2", f"{BALANCER_FAULTS}{FAULTS_BY_VARIANT[site.variant]}; mount --bind {data_path} {data_path}")
    failed = asyncio.run(read_results(site.alice))["failed"]

    site.run("pw1", "sysctl net.ipv4.ip_nonlocal_bind=0")  # the network of these machines outlasts a reboot
    with ThreadPoolExecutor() as threads:
        list(threads.map(site.reboot, BALANCERS))
    stopped = set(STOPPED_BY_VARIANT[site.variant])
    wait_until("the services on pw2 have ended", lambda: stopped.isdisjoint(site.run("pw2", "ps -e -o comm=").split()))
    wait_until("a service on pw1 fails", lambda: site.run("pw1", f"if {proof} >&2; then echo yes; fi"))
    for name in BALANCERS:
        assert site.read_server_states(name) == {}
        assert site.lab.says(name, "systemctl", "is-active", "keepalived") != "active"
    assert data_path not in site.run("pw2", "findmnt --list --output TARGET").split()
    assert after == before
    assert any("would create" in detail for detail in unchecked)
    assert all(detail.startswith(BALANCERS) for detail in failed)
    for text in (*EXPECTED_BY_VARIANT[site.variant], *EXPECTED, other_text, f"{data_path} is not mounted by"):
        assert any(text in detail for detail in failed), text
    assert [results["failed"] + results["not_checked"] for results in healthy] == [[], []]
