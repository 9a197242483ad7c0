"""`init` writes the probes that the operator gives, and proposes the frontends as comments."""

import re
import tomllib
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from console.config.clusterfile import ClusterFile
from console.config.init_template import BalancerHost, InitTemplate
from console.config.init_text import render_template
from console.ports.plugins import PluginLoader, find_bundled_dir
from console.ports.protocols.written import WrittenBalancer, WrittenFrontend
from tests.cli.init_inputs import begun, written

pytestmark = pytest.mark.thorough

HAPROXY = """
defaults web
    mode http
frontend www
    bind :8080,[::]:8080
    bind 10.0.0.5:8443 ssl crt /etc/shop.pem
    bind quic4@:8443 ssl
    bind :81 accept-proxy
    bind /run/front.sock
    default_backend shop
listen stats
    bind :8404
    stats enable
defaults
listen passed-through
    bind :443,:3306
    server app1 10.0.1.1
frontend internal from web
    bind [fd00::1]:82
    use_backend shop
backend shop
    server app1 10.0.1.1:80
"""
NGINX = """
http {
    upstream shop { server 10.0.1.1; }
    server { listen 81; return 301 https://shop.example; }
    server { listen 443 ssl; listen [::]:443 ssl; listen 444 quic; server_name *.x shop.example; include pass.inc; }
    server { server_name _; include pass.inc; }
    server { server_name wiki.example; include pass.inc; }
}
stream { server { listen 3306; proxy_pass shop; } }
"""
CLUSTER_FILE = "watchkeeper/clusters/prod.toml"
URI = "mongodb://127.0.0.1:9/?replicaSet=rs0"


@pytest.fixture
def haproxy(tmp_path: Path) -> tuple[str, str]:
    (tmp_path / "haproxy.cfg").write_text(HAPROXY)
    return "--haproxy", str(tmp_path / "haproxy.cfg")


def activate(text: str) -> list[dict[str, Any]]:
    """The proposed frontends; the file must be valid without the `#` before them."""
    assert "probes" not in tomllib.loads(text)
    text = re.sub(r"(?m)^# (?=\[\[probes|(url|name|balancer|host) =)", "", text)
    ClusterFile.decode(text, Path("prod.toml"), PluginLoader((find_bundled_dir("plugins"),)))
    return list(tomllib.loads(text)["probes"])


def test_the_http_frontends_of_haproxy_are_proposed(tmp_path: Path, haproxy: tuple[str, str]) -> None:
    _, done = written(tmp_path, *haproxy)
    urls = ("http://127.0.0.1:8080/", "https://10.0.0.5:8443/", "https://127.0.0.1:443/", "http://[fd00::1]:82/")
    assert activate((tmp_path / CLUSTER_FILE).read_text()) == [{"url": url, "balancer": "lb1"} for url in urls]
    assert "to do: no probe is active" in done.stderr


def test_the_forwarding_servers_of_nginx_are_proposed(tmp_path: Path) -> None:
    (tmp_path / "nginx.conf").write_text(NGINX)
    (tmp_path / "pass.inc").write_text("location / { proxy_pass http://shop; } include pass.inc;")
    written(tmp_path, "--nginx", str(tmp_path / "nginx.conf"))
    assert activate((tmp_path / CLUSTER_FILE).read_text()) == [
        {"url": "https://127.0.0.1:443/", "balancer": "lb1", "host": "shop.example"},
        {"url": "http://127.0.0.1:80/", "balancer": "lb1"},
        {"url": "http://127.0.0.1:80/", "balancer": "lb1", "host": "wiki.example", "name": "wiki.example"},
    ]


def test_an_address_of_several_load_balancers_belongs_to_none() -> None:
    frontends = tuple(WrittenFrontend(address=address, port=80) for address in ("10.0.0.5", "*", "127.0.0.1"))
    hosts = {name: BalancerHost(address=f"{name}.example", ssh_destination=name) for name in ("lb1", "lb2")}
    balancers = [(name, "haproxy", WrittenBalancer(settings={}, servers=(), frontends=frontends)) for name in hosts]
    template = InitTemplate(
        name="a", environment="", balancers=balancers, replica_set=None, balancer_hosts=hosts, shell_plugin="ssh"
    )
    assert activate(render_template(template)) == [
        {"url": "http://10.0.0.5:80/"},
        *({"url": f"http://{name}.example:80/", "balancer": name} for name in hosts),
    ]


def test_options_activate_both_probes(tmp_path: Path) -> None:
    table, _ = written(tmp_path, "--probe", "https://shop.example/", "--write-probe", "--mongodb", URI)
    assert table["probes"] == [{"url": "https://shop.example/"}]
    assert table["replica_set"]["write_probe"] is True


def test_a_probe_that_repeats_the_health_check_is_named(tmp_path: Path, haproxy: tuple[str, str]) -> None:
    probes = ("--probe", "https://shop.example/health", "--probe", "https://shop.example/login")
    _, done = written(tmp_path, *haproxy, "--health-path", "/health", *probes)
    assert re.findall(r"the probe (\S+) only repeats", done.stderr) == ["https://shop.example/health"]


def test_a_terminal_is_asked_unless_all_options_are_given(
    tmp_path: Path, haproxy: tuple[str, str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("console.cli.commands.init.sys", SimpleNamespace(stdin=SimpleNamespace(isatty=lambda: True)))
    options = ("--name", "prod", "--environment", "test", *haproxy, "--mongodb", URI, "--force")
    done = begun(*options, folder=tmp_path, typed="n\nprobes\nshop\nhttps://shop.example/\ny\n\nn\n")
    assert "expected a URL" in done.stderr
    table = tomllib.loads((tmp_path / CLUSTER_FILE).read_text())
    assert (table["probes"], table["replica_set"]["write_probe"]) == ([{"url": "https://shop.example/"}], True)
    assert begun(*options, "--no-test", folder=tmp_path).exit_code == 0
    assert "# write_probe = true" in (tmp_path / CLUSTER_FILE).read_text()


@pytest.mark.parametrize("url", ["ftp://a/", "http://[", "http://a:x/", "http://u:s3cret@a/", "http://a/?token=s3cret"])
def test_an_unusable_url_is_refused(tmp_path: Path, haproxy: tuple[str, str], url: str) -> None:
    done = begun(*haproxy, "--probe", url, folder=tmp_path)
    assert done.exit_code == 2
    assert "--probe: " in done.stderr
    assert "s3cret" not in done.output
