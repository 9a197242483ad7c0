"""`init` keeps the TLS and the host name of the servers, and finds out how their certificates can be verified."""

import socketserver
import ssl
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import pytest

from console.cli.setup.survey.host import Host
from tests.cli.init_inputs import begun, written
from tests.live.sites.certificates import Authority

NAME = "passwork.example.com"


def run_init(folder: Path, plugin: str, text: str, *options: str) -> tuple[dict[str, Any], str]:
    (folder / "config").write_text(text)
    (folder / "token").write_text("s3cret")
    (folder / "token").chmod(0o600)
    table, result = written(folder, f"--{plugin}={folder}/config", f"--health-token={folder}/token", *options)
    return table["health"], result.output


def format_haproxy(lines: str) -> str:
    return f"global\n stats socket /run/admin.sock level admin\nbackend passwork\n {lines}\n"


def format_nginx(location: str, server: str = "") -> str:
    upstream = "upstream passwork { server 10.0.0.1:8443; }"
    return f"http {{ {upstream} server {{ location / {{ {location} }} {server} }} }}"


@pytest.mark.parametrize(
    ("lines", "scheme", "host"),
    [
        ("server a 10.0.0.1:8443 ssl verify none check", "https", None),
        ("default-server ssl verify none\n server a 10.0.0.1:8443", "https", None),
        (f"server a 10.0.0.1:8443 ssl check verifyhost {NAME}", "https", NAME),
        (f"option httpchk GET /\n server a 10.0.0.1:8443 ssl check sni str({NAME})", "https", NAME),
        ("server a 10.0.0.1:8443 ssl check sni req.hdr(host)", "https", None),
        (f"server a 10.0.0.1:8443 ssl check\n http-request set-header Host {NAME}", "https", NAME),
        (f"server a 10.0.0.1:80 check\n http-request set-header Host {NAME} if old", None, None),
        ("mode tcp\n server a 10.0.0.1:443 check", "https", None),
        ("option ssl-hello-chk\n server a 10.0.0.1:8443 check", "https", None),
        ("server a 10.0.0.1:80 check\nbackend tls\n server a 10.0.0.1:443 check", "https", None),
        ("server a 10.0.0.1:8443 ssl check port 8080", None, None),
        (f"option httpchk GET /health HTTP/1.1 {NAME}\n server a 10.0.0.1:80 check", None, NAME),
    ],
)
def test_tls_and_host_of_haproxy_are_kept(tmp_path: Path, lines: str, scheme: str | None, host: str | None) -> None:
    health, output = run_init(tmp_path, "haproxy", format_haproxy(lines))
    assert (health.get("scheme"), health.get("host"), "add `ca_file`" in output) == (scheme, host, bool(scheme))


@pytest.mark.parametrize(
    ("location", "server", "scheme", "host"),
    [
        ("proxy_pass https://passwork;", f"server_name {NAME};", "https", None),
        ("proxy_pass https://passwork$request_uri;", f"proxy_ssl_name {NAME};", "https", NAME),
        ("proxy_pass https://passwork/;", f"server_name _ {NAME}; proxy_set_header Host $host;", "https", NAME),
        (f"proxy_pass http://passwork; proxy_set_header Host {NAME};", "proxy_set_header Host other;", None, NAME),
        ("proxy_pass http://passwork; proxy_set_header A b;", f"proxy_set_header Host {NAME};", None, None),
    ],
)
def test_tls_and_host_of_nginx_are_kept(
    tmp_path: Path, location: str, server: str, scheme: str | None, host: str | None
) -> None:
    health, output = run_init(tmp_path, "nginx", format_nginx(location, server))
    assert (health.get("scheme"), health.get("host"), "add `ca_file`" in output) == (scheme, host, bool(scheme))


@pytest.mark.parametrize("plugin", ["haproxy", "nginx"])
def test_the_authority_of_a_load_balancer_is_copied_without_a_key(tmp_path: Path, plugin: str) -> None:
    authority = Authority(tmp_path)
    (tmp_path / "both.pem").write_text(authority.server("lb", "lb").read_text() + authority.ca_file.read_text())
    texts = {
        "haproxy": f"global\n ca-base {tmp_path}\n" + format_haproxy("server a 10.0.0.1:443 ssl ca-file both.pem"),
        "nginx": format_nginx("proxy_pass https://passwork;", "proxy_ssl_trusted_certificate both.pem;"),
    }
    health, _ = run_init(tmp_path, plugin, texts[plugin])
    copy = Path(health["ca_file"]).expanduser().read_text()
    assert authority.ca_file.read_text() in copy
    assert "PRIVATE" not in copy


def test_a_ca_file_without_a_certificate_is_refused(tmp_path: Path) -> None:
    (tmp_path / "ca.pem").write_text("-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n")
    result = begun(f"--ca-file={tmp_path}/ca.pem", folder=tmp_path)
    assert (result.exit_code, "has no certificate in PEM format" in result.output) == (2, True)


@contextmanager
def serve_tls(pem: Path, received: list[bytes]) -> Iterator[int]:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(pem)

    class Handler(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            with suppress(OSError), context.wrap_socket(self.request, server_side=True) as connection:
                received.append(connection.recv(4096))

    with socketserver.TCPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        yield server.server_address[1]
        server.shutdown()


@pytest.mark.parametrize(
    ("names", "options", "has_authority", "expected"),
    [
        (["127.0.0.1", NAME], "", True, {"ca_file"}),
        (["*.example.com", NAME], "", True, {"ca_file", "host"}),
        ([NAME], "ssl verifyhost other.example.com", True, {"certificate_sha256", "host"}),
        (["127.0.0.1"], "", False, {"certificate_sha256"}),
    ],
)
def test_discovery_finds_tls_and_proposes_the_authority_or_a_pin(
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    names: list[str],
    options: str,
    has_authority: bool,
    expected: set[str],
) -> None:
    async def fail_to_log_in(shells: object, host: Host, *_: object) -> Host:
        return host

    monkeypatch.setattr("console.cli.setup.survey.site.find_login", fail_to_log_in)
    authority = Authority(tmp_path)
    received: list[bytes] = []
    with serve_tls(authority.server("a", *names), received) as port:
        text = format_haproxy(f"server a 127.0.0.1:{port} check {options}")
        ca_options = [f"--ca-file={authority.ca_file}"] if has_authority else []
        health, output = run_init(tmp_path, "haproxy", text, "--discover", *ca_options)
    assert (health["scheme"], health.keys() - {"plugin", "path", "token", "scheme"}) == ("https", expected)
    assert all(fingerprint in output for fingerprint in health.get("certificate_sha256", ()))
    assert ("are pinned" in output, "add `ca_file`" in output) == ("certificate_sha256" in expected, False)
    assert not any(received)
