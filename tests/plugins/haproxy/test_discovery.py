"""Creating a cluster file from haproxy.cfg on another host."""

import re
import time
from typing import Any

import pytest

from console.config.init_template import InitTemplate
from console.config.init_text import render_template
from console.ports.protocols.written import Files, WrittenBalancer, WrittenCheck
from plugins.haproxy.discovery import ConfigReader
from tests.plugins.haproxy.single_file import OneFile

pytestmark = pytest.mark.virtual_time(real_waits=True)

SOCKET = "global\n stats socket /run/lb.sock level admin\n"


@pytest.mark.parametrize(
    ("socket", "lines"),
    [
        ("ssh://lb1/run/admin.sock", ["/run/admin.sock level admin"]),
        ("ssh://lb1/run/admin.sock", ["/run/look.sock level operator", "unix@/run/admin.sock level admin"]),
        ("ssh://lb1/run/admin.sock", ["127.0.0.1:9999 level admin", "/run/admin.sock level admin"]),
        ("ssh://lb1/run/admin.sock", ["*:9999 level admin", "/run/admin.sock level admin"]),
        ("tcp://10.0.1.1:9999", ["*:9999 level admin"]),
        ("tcp://10.0.1.1:9999", ["ipv4@0.0.0.0:9999 level admin"]),
        ("tcp://10.0.2.1:9999", ["ipv4@10.0.2.1:9999 level admin"]),
    ],
)
async def test_the_socket_that_is_reached_from_here_is_taken(socket: str, lines: list[str]) -> None:
    text = "global\n" + "".join(f" stats socket {line}\n" for line in lines)
    found = await ConfigReader.read("/etc/haproxy/haproxy.cfg", OneFile(text, "lb1", "10.0.1.1"))
    assert found.settings["socket"] == socket
    assert not found.notes


async def test_every_address_of_a_host_by_ipv6_is_written_as_an_address_is() -> None:
    files: Files = OneFile("global\n stats socket :::9999 level admin\n", "lb1", "fd00::1")
    assert (await ConfigReader.read("haproxy.cfg", files)).settings["socket"] == "tcp://[fd00::1]:9999"


async def test_a_socket_that_only_its_own_host_reaches_is_told_with_what_is_reached() -> None:
    files = OneFile("global\n stats socket 127.0.0.1:9999 level admin\n", "lb1", "10.0.1.1")
    [note] = (await ConfigReader.read("haproxy.cfg", files)).notes
    assert note == "tcp://127.0.0.1:9999 is reachable only on lb1: add a unix socket, which is reached through SSH"


async def read(text: str) -> WrittenBalancer:
    return await ConfigReader.read("haproxy.cfg", OneFile(f"{SOCKET}{text}", "", "127.0.0.1"))


async def test_servers_of_one_name_in_two_backends_are_two_servers() -> None:
    found = await read("backend a\n server web1 10.0.1.1:80\nbackend b\n server web1 10.0.2.1:80\n")
    assert [(server.name, server.address) for server in found.servers] == [("web1", "10.0.1.1"), ("web1", "10.0.2.1")]
    assert not found.notes


@pytest.mark.parametrize(
    ("where", "address", "port"),
    [
        ("2001:db8::11:8080", "2001:db8::11", 8080),
        ("[2001:db8::11]:8080", "2001:db8::11", 8080),
        ("[2001:db8::11]", "2001:db8::11", None),
        ("ipv4@10.0.0.1:80", "10.0.0.1", 80),
        ("10.0.0.1:+10", "10.0.0.1", None),
        ("10.0.0.1", "10.0.0.1", None),
    ],
)
async def test_an_address_is_split_as_haproxy_does(where: str, address: str, port: int | None) -> None:
    [server] = (await read(f"backend a\n server web1 {where} check\n")).servers
    assert (server.address, server.port) == (address, port)


@pytest.mark.parametrize(
    ("text", "note"),
    [
        (
            "backend a\n server-template web 5 _http._tcp.vault.example resolvers dns check\n",
            "the servers of a come from `server-template`: add a [[nodes]] table for each",
        ),
        (
            'backend a\n server web1 "${HOST}:${PORT}" check\n',
            "the address of web1 in a depends on ${HOST} and ${PORT}: add a [[nodes]] table with it",
        ),
        (
            "backend a\n server web1 unix@/run/web1.sock check\n",
            "web1 in a uses a Unix socket, unix@/run/web1.sock: add a [[nodes]] table for it",
        ),
    ],
)
async def test_a_server_without_an_address_is_no_node_and_is_said(text: str, note: str) -> None:
    found = await read(text)
    assert (found.servers, found.settings["backends"], found.notes) == ((), ("a",), (note,))


@pytest.mark.parametrize(
    ("text", "check"),
    [
        (" option httpchk GET /health\n server a h:1 check\n", {"path": "/health"}),
        (" option httpchk\n server a h:1 check\n", {"path": "/"}),
        (" option httpchk GET /\n http-check send uri /health\n server a h:1 check\n", {"path": "/health"}),
        (
            " option httpchk\n http-check send uri /health ver HTTP/1.1 hdr Host shop.example\n server a h:1 check\n",
            {"path": "/health", "host": "shop.example"},
        ),
        (
            ' option httpchk HEAD /health "HTTP/1.1\\r\\nHost: shop.example"\n server a h:1 check\n',
            {"path": "/health", "host": "shop.example"},
        ),
        (" option httpchk GET /health\n server a h:1 check port 8081\n", {"path": "/health", "port": 8081}),
        (" option httpchk GET /\n default-server ssl verify none\n server a h:1 check\n", {"path": "/", "tls": True}),
        (" option httpchk GET /\n server a h:1 ssl no-check-ssl check\n", {"path": "/"}),
        (
            " option httpchk GET /\n http-check connect port 8443 ssl sni shop.example\n server a h:1 check\n",
            {"path": "/", "tls": True, "port": 8443, "host": "shop.example"},
        ),
        (
            " option httpchk GET /\n http-check expect status 200,204-206\n server a h:1 check\n",
            {"path": "/", "statuses": (200, "204-206")},
        ),
        (
            " option httpchk GET /\n http-check expect string ok\n server a h:1 check\n",
            {"path": "/", "text": "ok", "statuses": ("100-599",)},
        ),
        (
            " option httpchk GET /\n http-check expect ! status 500\n server a h:1 check\n",
            {"path": "/", "statuses": ("100-499", "501-599")},
        ),
        (" option tcp-check\n server a h:1 check port 25\n", {"port": 25}),
        (" server a h:1 check\n", {}),
    ],
)
@pytest.mark.parametrize("sections", ["backend shop\n{}{}", "defaults\n{}backend shop\n{}"])
async def test_a_server_is_checked_as_haproxy_does(text: str, check: dict[str, Any], sections: str) -> None:
    if "path" in check:
        check = {"statuses": ("200-399",)} | check
    settings, server, parameters = text.rpartition(" server ")
    found = await read(sections.format(settings, server + parameters))
    assert found.servers[0].check == WrittenCheck(**check)


@pytest.mark.parametrize(
    ("text", "says"),
    [
        ("option httpchk POST /health", "sends POST"),
        ("http-check send meth GET uri / hdr Authorization secret", "sends the header Authorization"),
        ("http-check send meth GET uri / body ping", "sends a body"),
        ("http-check send meth GET uri-lf /%[srv_name]", "computes the path"),
        (
            "http-check expect status 200",
            "sends no request, because `http-check` rules replace the request of `defaults`,",
        ),
        ("option httpchk GET /\n http-check expect rstring ^OK", "expects `rstring ^OK`"),
        ("option httpchk GET /\n http-check expect ! string down", "expects `! string down`"),
        ("option mysql-check user haproxy", "uses `option mysql-check`"),
        ("option tcp-check\n tcp-check connect\n tcp-check expect string OK", "compares answers (`tcp-check`)"),
        ("default-server addr 10.0.0.9", "connects to 10.0.0.9"),
        ("default-server proto fcgi", "uses the protocol fcgi"),
        ("default-server ssl check-sni a.example", "uses the name a.example for TLS"),
    ],
)
async def test_a_check_that_watchkeeper_cannot_repeat_is_reported(text: str, says: str) -> None:
    defaults = "defaults\n option httpchk GET /\n http-check send hdr Host shop.example\n"
    found = await read(f"{defaults}backend shop\n {text}\n server a h:1 check\n")
    assert f"HAProxy {says} to check shop, which Watchkeeper does not: adapt `health`" in found.notes


@pytest.mark.parametrize(
    ("rule", "options", "version"),
    [
        ("", "send-proxy", "v1"),
        ("", "send-proxy-v2-ssl", "v2"),
        ("", "send-proxy port 81", ""),
        ("", "send-proxy-v2 port 81 check-send-proxy", "v2"),
        ("", "check-send-proxy", "v1"),
        ("default-server send-proxy", "no-send-proxy", ""),
        ("default-server send-proxy-v2", "no-send-proxy-v2", ""),
        ("http-check connect", "send-proxy", ""),
        ("http-check connect default", "send-proxy", "v1"),
        ("http-check connect send-proxy", "send-proxy-v2", "v2"),
    ],
)
async def test_a_check_has_the_proxy_protocol_where_haproxy_sends_it(rule: str, options: str, version: str) -> None:
    found = await read(f"backend shop\n option httpchk GET /\n {rule}\n server a h:1 check {options}\n")
    assert found.servers[0].check.proxy_protocol == version
    assert not found.check_notes


@pytest.mark.parametrize(
    ("rules", "statuses"),
    [
        (["status 200-399"], ("200-399",)),
        (["rstatus ^(2|3)[0-9][0-9]$"], ("200-399",)),
        (["! rstatus ^5"], ("100-499",)),
        (["status 200-299", "! status 204,205"], ("200-203", "206-299")),
        (["comment ok min-recv 4 status 200,301"], (200, 301)),
    ],
)
async def test_the_accepted_status_codes_are_those_of_haproxy(
    rules: list[str], statuses: tuple[int | str, ...]
) -> None:
    lines = "".join(f" http-check expect {rule}\n" for rule in rules)
    found = await read(f"backend shop\n option httpchk GET /\n{lines} server a h:1 check\n")
    assert found.servers[0].check.statuses == statuses
    assert not found.notes


async def test_a_backend_replaces_the_rules_of_its_defaults() -> None:
    base = "defaults a\n option httpchk GET /a\n http-check send hdr Host a.example\n"
    found = await read(f"{base}backend b from a\n http-check send uri /b\n server s h:1 check\n")
    assert found.servers[0].check == WrittenCheck(path="/b", statuses=("200-399",))


async def test_tls_needs_the_authority_of_the_certificate() -> None:
    found = await read("backend a\n option httpchk GET /\n server s h:1 check ssl\n")
    template = InitTemplate(name="a", environment="", balancers=[("lb1", "haproxy", found)], replica_set=None)
    assert template.notes[0].startswith("health checks use TLS: add `ca_file` to [health]")


async def test_more_than_one_process_is_said() -> None:
    [note] = (await read("global\n nbproc 2\n")).notes
    assert note.startswith(
        "HAProxy runs 2 processes with separate server states, and a change reaches only one of them"
    )


async def test_a_socket_whose_path_is_not_known_is_asked_for() -> None:
    text = 'global\n stats socket "${RUNDIR}/admin.sock" level admin\n'
    found = await ConfigReader.read("haproxy.cfg", OneFile(text, "", "127.0.0.1"))
    assert found.settings["socket"] == "unix:///run/haproxy/admin.sock"
    assert found.notes == (
        "the stats socket ${RUNDIR}/admin.sock depends on ${RUNDIR}: set `socket` to its real address",
    )


async def test_the_files_of_a_directory_are_read_in_order() -> None:
    texts = {
        "/etc/haproxy/10-shop.cfg": "backend shop\n server app1 10.0.1.11:8080 check\n",
        "/etc/haproxy/00-global.cfg": SOCKET,
    }

    class Folder(OneFile):
        async def read(self, path: str) -> str:
            return texts[path]

        async def matching(self, pattern: str) -> list[str]:
            assert pattern == "/etc/haproxy/*.cfg"
            return list(texts)

    found = await ConfigReader.read("/etc/haproxy/", Folder("", "", "127.0.0.1"))
    assert found.settings == {"socket": "unix:///run/lb.sock", "config": "/etc/haproxy", "backends": ("shop",)}


@pytest.mark.thorough
async def test_the_time_grows_with_the_size_and_no_faster() -> None:
    def text(servers: int) -> str:
        return "backend a\n option httpchk GET /\n" + "".join(
            f" server app{n} 10.0.{n // 250}.{n % 250}:80 check\n" for n in range(servers)
        )

    async def cpu_s(servers: int) -> float:
        taken = []
        for _ in range(3):
            began_s = time.process_time()
            found = await read(text(servers))
            begun = InitTemplate(name="a", environment="", balancers=[("lb1", "haproxy", found)], replica_set=None)
            assert render_template(begun).count("[[nodes]]") == servers
            taken.append(time.process_time() - began_s)
        return min(taken)

    assert await cpu_s(4000) < 20 * await cpu_s(500), "8 times as much is expected"


@pytest.mark.parametrize(
    ("text", "says"),
    [
        ("backend a\n server app1 'open\n", "line 4: the quote is not closed"),
        ("backend a\n\u00a0server app1 10.0.0.1:80\n", "replace the no-break space by a space"),
        ("backend a\n server \u201capp1\u201d 10.0.0.1:80\n", 'replace the typographic quote \u201c by "'),
    ],
)
async def test_a_line_that_haproxy_refuses_is_reported(text: str, says: str) -> None:
    with pytest.raises(ValueError, match=re.escape(says)):
        await read(text)


async def test_too_many_large_files_are_refused() -> None:
    class Large(OneFile):
        async def matching(self, pattern: str) -> list[str]:
            return ["a.cfg", "b.cfg"]

    with pytest.raises(ValueError, match="larger than 4096 KiB together"):
        await ConfigReader.read("/etc/haproxy", Large("#" * 3_000_000, "", ""))


async def test_an_unchecked_server_that_gets_several_host_headers_has_a_note() -> None:
    backends = (f"backend {name}\n http-request set-header Host {name}\n server in 10.0.0.1:80\n" for name in "ab")
    found = await ConfigReader.read("/etc/haproxy/haproxy.cfg", OneFile(SOCKET + "".join(backends), "lb1", "10.0.1.1"))
    assert [server.check.host for server in found.servers] == ["a"]
    assert found.notes == ("backends send requests to in with different Host headers or TLS: this file has those of a",)


async def test_multipath_tcp_addresses_are_read() -> None:
    text = f"{SOCKET}listen shop\n mode http\n bind mptcp@10.0.0.9:81\n server app1 mptcp4@10.0.0.1:80\n"
    found = await ConfigReader.read("/etc/haproxy/haproxy.cfg", OneFile(text, "lb1", "10.0.1.1"))
    assert [(end.address, end.port) for end in (*found.frontends, *found.servers)] == [
        ("10.0.0.9", 81),
        ("10.0.0.1", 80),
    ]


async def test_two_servers_of_a_backend_with_one_address_have_a_note() -> None:
    found = await read("backend shop\n server a 10.0.0.1:443 check\n server b 10.0.0.1:443 check\n")
    assert [(server.name, server.backends) for server in found.servers] == [("a", ("shop",))]
    assert found.notes == ("b in shop has the same address as a: this file has one node for both",)


@pytest.mark.parametrize(
    ("first", "second"), [("check port 81", ""), ("", "check port 81"), ("check port 81", "check")]
)
async def test_two_servers_of_a_backend_with_one_address_keep_the_first_health_check(first: str, second: str) -> None:
    backend = "backend shop\n option httpchk GET /health\n"
    found = await read(f"{backend} server a 10.0.0.1:80 {first}\n server b 10.0.0.1:80 {second}\n")
    [server] = found.servers
    assert (server.check.path, server.check.port, server.backends) == ("/health", 81, ("shop",))
    assert found.notes == ("b in shop has the same address as a: this file has one node for both",)


@pytest.mark.parametrize("bind", [":8443", ":80 accept-proxy", "/run/shop.sock"])
@pytest.mark.parametrize(
    "sections", ["frontend in\n bind {}\n default_backend shop\nbackend shop", "listen in\n bind {}"]
)
async def test_a_frontend_for_http_without_an_address_to_probe_has_a_note(sections: str, bind: str) -> None:
    found = await read(f"{sections.format(bind)}\n option httpchk GET /\n server a 10.0.0.1:8443 check\n")
    assert not found.frontends
    assert found.notes == (
        f"cannot tell how clients reach in at {bind.split()[0]}: add a [[probes]] table with their URL",
    )


async def test_a_frontend_for_a_database_needs_no_probe() -> None:
    found = await read("listen db\n bind :27017\n server a 10.0.0.1:27017 check\n")
    assert (found.frontends, found.notes) == ((), ())


async def test_an_address_in_the_first_line_of_a_section_is_a_frontend() -> None:
    found = await read("listen shop *:5000\n mode http\n server a 10.0.0.1:80\n")
    assert [(frontend.address, frontend.port) for frontend in found.frontends] == [("*", 5000)]
