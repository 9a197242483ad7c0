"""A check that is set up wrongly is no outage, and does not hide one. Each `check` has just started."""

import asyncio
import http.client
import ipaddress
import os
import subprocess
import sys
import threading
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

import pytest
from cryptography import x509

from console.cli.setup.certificates import CertificateTester
from tests.live.haproxy import run_haproxy
from tests.live.sites.processes import free_ports, short_folder
from tests.plugins.health.test_http import certificate

pytestmark = pytest.mark.live

HAPROXY_CFG = """\
global
    stats socket {folder}/admin level admin
defaults
    mode http
    timeout connect 1s
    timeout client 5s
    timeout server 5s
frontend site
    bind 127.0.0.1:{ports[0]}
    bind 127.0.0.1:{ports[1]} ssl crt {folder}/app1.pem
    default_backend app
backend app
    option httpchk GET /health
    default-server check inter 1h {server_options}
    server app1 127.0.0.1:{ports[2]}
    server app2 127.0.0.1:{ports[3]}
frontend applications
    bind 127.0.0.1:{ports[2]},127.0.0.1:{ports[3]} {bind_options}
    http-request return status {status}
"""
CLUSTER_FILE = """
name = "shop"
[health]
plugin = "http"
path = "/health"
[[balancers]]
name = "lb1"
plugin = "haproxy"
socket = "unix://{folder}/admin"
backends = ["app"]
[[nodes]]
name = "app1"
address = "127.0.0.1"
port = {ports[2]}
roles = ["app"]
[[nodes]]
name = "app2"
address = "127.0.0.1"
port = {ports[3]}
roles = ["app"]
"""
LOOPBACK = x509.IPAddress(ipaddress.ip_address("127.0.0.1"))


class Site:
    """A real HAProxy, which also plays two servers."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.ports = free_ports(4)
        self.pem = certificate(folder, LOOPBACK)
        self.file = folder / "shop.toml"
        self.file.write_text(CLUSTER_FILE.format(folder=folder, ports=self.ports))

    def add_probe(self, url: str) -> None:
        self.file.write_text(f'{self.file.read_text()}[[probes]]\nurl = "{url}"\n')

    @contextmanager
    def run(self, server_options: str = "", bind_options: str = "", status: int = 200) -> Iterator[None]:
        options = {"server_options": server_options, "bind_options": bind_options, "status": status}
        (self.folder / "haproxy.cfg").write_text(HAPROXY_CFG.format(folder=self.folder, ports=self.ports, **options))
        (self.folder / "admin").unlink(missing_ok=True)
        with run_haproxy(self.folder / "haproxy.cfg", wait_for=self.folder / "admin"):
            yield

    @contextmanager
    def send_requests(self) -> Iterator[None]:
        has_ended = threading.Event()

        def send() -> None:
            while not has_ended.wait(0.05):
                with closing(http.client.HTTPConnection("127.0.0.1", self.ports[0], timeout=10)) as connection:
                    connection.request("GET", "/")
                    connection.getresponse()

        client = threading.Thread(target=send)
        client.start()
        try:
            yield
        finally:
            has_ended.set()
            client.join()

    def run_command(self, *words: str, **variables: str) -> tuple[int, str]:
        folders = {"XDG_CONFIG_HOME": str(self.folder), "WATCHKEEPER_STATE_DIR": str(self.folder / "state")}
        command = [sys.executable, "-m", "console", *words]
        done = subprocess.run(command, env=os.environ | folders | variables, capture_output=True, text=True, input="")
        return done.returncode, " ".join((done.stdout + done.stderr).split())

    def check(self, **variables: str) -> str:
        return self.run_command("--cluster", str(self.file), "check", **variables)[1]


@pytest.fixture
def site() -> Iterator[Site]:
    with short_folder() as folder:
        yield Site(folder)


@pytest.mark.parametrize(("option", "has_tls"), [("send-proxy", False), ("send-proxy-v2", True)])
def test_init_writes_a_check_with_the_proxy_protocol(site: Site, option: str, has_tls: bool) -> None:
    server_tls, bind_tls = ("ssl verify none", f"ssl crt {site.pem}") if has_tls else ("", "")
    with site.run(f"{option} {server_tls}", f"accept-proxy {bind_tls}"):
        _, text = site.run_command(
            "init",
            "--haproxy",
            str(site.folder / "haproxy.cfg"),
            "--ca-file",
            str(site.pem),
            "--name",
            "shop",
            "--environment",
            "test",
        )
        assert "PROXY" not in text
        code, text = site.run_command("check")
    assert code == 0, text


@pytest.mark.parametrize("has_clients", [True, False], ids=["clients", "only a probe"])
def test_a_check_that_never_worked_is_no_outage_while_clients_are_served(site: Site, has_clients: bool) -> None:
    with site.run("send-proxy", "accept-proxy"):
        if has_clients:
            with site.send_requests():
                text = site.check()
        else:
            site.add_probe(f"http://127.0.0.1:{site.ports[0]}/")
            text = site.check()
    assert "critical" not in text
    assert "this check has never worked" in text
    assert "[check-never-worked] next: correct [health]" in text


@pytest.mark.parametrize("status", [404, 503])
def test_servers_that_fail_from_the_start_are_an_outage(site: Site, status: int) -> None:
    with site.run(status=status), site.send_requests():
        text = site.check()
    assert text.startswith("critical")
    assert "never worked" not in text


def test_a_probe_without_the_ca_is_reported_as_that(site: Site) -> None:
    site.add_probe(f"https://127.0.0.1:{site.ports[1]}/")
    with site.run():
        text = site.check()
    assert "critical" not in text
    assert "has never worked" in text
    assert "[probe-never-worked] next: set `ca_file`" in text


def test_a_probe_without_the_ca_hides_no_outage(site: Site) -> None:
    site.add_probe(f"https://127.0.0.1:{site.ports[1]}/")
    with site.run(status=503):
        assert site.check().startswith("critical")


def test_a_certificate_that_an_earlier_command_has_trusted_is_missed(site: Site) -> None:
    site.add_probe(f"https://127.0.0.1:{site.ports[1]}/")
    system_authorities = site.folder / "authorities.pem"
    system_authorities.write_bytes(site.pem.read_bytes())
    with site.run():
        text = site.check(SSL_CERT_FILE=str(system_authorities))
        assert "critical" not in text
        assert "never worked" not in text
    certificate(site.folder, LOOPBACK)
    with site.run():
        text = site.check(SSL_CERT_FILE=str(system_authorities))
    assert text.startswith("critical")


def test_init_can_pin_a_certificate_behind_the_proxy_protocol(site: Site) -> None:
    with site.run("send-proxy ssl verify none", f"accept-proxy ssl crt {site.pem}"):
        result = asyncio.run(CertificateTester("", "", None).test("127.0.0.1", site.ports[2], "", "v1"))
    assert result is not None
    assert result.fingerprint
