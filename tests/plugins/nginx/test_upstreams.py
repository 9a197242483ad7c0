"""Reading and changing upstreams in the text of nginx's configuration."""

import pytest

from console.cluster.snapshot import Admin
from console.ports.protocols import Refused
from plugins._shared.web_servers.nginx_blocks import list_blocks
from plugins._shared.web_servers.nginx_statements import ParseError, check_syntax
from plugins.nginx.dump import split_config_dump
from plugins.nginx.edits import (
    add_server_line,
    format_server_line,
    remove_server_line,
    set_admin_state,
    set_server_weight,
)
from plugins.nginx.pools import make_backend, make_pool_member
from plugins.nginx.routing import Routing
from plugins.nginx.upstreams import ServerLine, Upstream, explain_managed_file, parse_upstreams

MAIN = "/etc/nginx/nginx.conf"


def read(text: str, **more: str) -> dict[str, Upstream]:
    return parse_upstreams({MAIN: text, **more})


def line(text: str, number: int = 0) -> ServerLine:
    return read(text)["app"].servers[number]


def test_servers_are_read_with_their_parameters() -> None:
    text = "http { upstream app { server 10.0.0.1:8080 weight=5 max_fails=2 max_conns=40; server b.example backup; } }"
    one, other = read(text)["app"].servers
    assert (one.address, one.weight, one.max_connections, one.options) == (
        "10.0.0.1:8080",
        5,
        40,
        "max_fails=2 max_conns=40",
    )
    assert (other.address, other.weight, other.max_connections, other.is_backup) == ("b.example:80", 1, None, True)
    assert not one.is_down


def test_what_only_looks_like_a_server_is_none() -> None:
    text = """\
# upstream ghost { server 10.9.9.9:80; }
log_format odd 'upstream quoted { server 10.9.9.8:80; } $status';
map $x $y { default "}"; }
location / { content_by_lua_block { local t = { server = "{" .. "}" } } }
set $z ${a}b;
upstream app {
    server 10.0.0.1:80;  # server 10.9.9.7:80;
}
server { listen 80; }
"""
    assert [(name, [s.address for s in found.servers]) for name, found in read(text).items()] == [
        ("app", ["10.0.0.1:80"])
    ]


@pytest.mark.parametrize("directive", ["include;", "server;", ";", "hash;"])
def test_a_directive_without_its_value_is_ignored(directive: str) -> None:
    assert [found.address for found in read(f"upstream app {{ {directive} server a:1; }}")["app"].servers] == ["a:1"]


@pytest.mark.parametrize(
    ("directive", "sticky"),
    [("ip_hash;", True), ("hash $remote_addr consistent;", True), ("sticky cookie srv;", True), ("least_conn;", False)],
)
def test_what_pins_a_client_is_known(directive: str, sticky: bool) -> None:
    assert read(f"upstream app {{ {directive} server a:1; }}")["app"].sticky is sticky


def test_what_an_upstream_includes_belongs_to_it_and_is_edited_where_it_stands() -> None:
    found = parse_upstreams(
        {
            MAIN: "include conf.d/*.conf;",
            "/etc/nginx/conf.d/app.conf": "upstream app { server 10.0.0.1:80; include servers/*.conf; }",
            "/etc/nginx/servers/more.conf": "server 10.0.0.2:80;\n",
            "/etc/nginx/servers/deep/other.conf": "server 10.0.0.3:80;\n",
        }
    )["app"]
    assert [(s.address, s.file) for s in found.servers] == [
        ("10.0.0.1:80", "/etc/nginx/conf.d/app.conf"),
        ("10.0.0.2:80", "/etc/nginx/servers/more.conf"),
    ]


def test_a_file_counts_in_every_block_that_includes_it() -> None:
    files = {
        MAIN: "server { location /a { include ../common; } location /b { include ./../common; } }",
        "/etc/nginx/../common": "proxy_pass http://app;",
    }
    locations = [block for block in list_blocks(files) if block.name == "location"]
    assert [block.find_value("proxy_pass") for block in locations] == ["http://app"] * 2


@pytest.mark.parametrize(
    ("main", "included", "problem"),
    [
        ("# Ansible managed\nupstream app { server a:1; }", "", f"Ansible manages {MAIN}"),
        ("upstream app { include list; }", "# Managed by Puppet\nserver a:1;", "Puppet manages /etc/nginx/list"),
        ("# Ansible managed\nupstream app { include list; }", "server a:1;", None),
        (
            "upstream app {\n# BEGIN ANSIBLE MANAGED BLOCK\nserver a:1;\n# END ANSIBLE MANAGED BLOCK\n}",
            "",
            f"Ansible manages {MAIN}",
        ),
        ("# BEGIN ANSIBLE MANAGED BLOCK\nx;\n# END ANSIBLE MANAGED BLOCK\nupstream app { server a:1; }", "", None),
    ],
)
def test_only_the_lines_that_a_tool_writes_are_left_to_it(main: str, included: str, problem: str | None) -> None:
    files = {MAIN: main, "/etc/nginx/list": included}
    reason = explain_managed_file(files, parse_upstreams(files)["app"])
    assert (reason and reason.partition(",")[0]) == problem


def test_a_file_that_includes_itself_ends() -> None:
    assert read("upstream app { server a:1; include nginx.conf; }")["app"].servers


def test_a_dump_is_taken_apart_into_its_files() -> None:
    dump = f"# configuration file {MAIN}:\nevents {{}}\n\n# configuration file /etc/nginx/conf.d/a.conf:\nx;\n"
    assert list(split_config_dump(dump)) == [MAIN, "/etc/nginx/conf.d/a.conf"]
    assert split_config_dump(dump)["/etc/nginx/conf.d/a.conf"] == "x;\n"


def test_what_is_no_configuration_says_where() -> None:
    with pytest.raises(ParseError, match="nginx -T printed no configuration file"):
        split_config_dump("nonsense")
    with pytest.raises(ParseError, match="unclosed quote in line 2"):
        read("\nset $x 'a;")


@pytest.mark.parametrize(
    ("text", "cause"),
    [
        ("upstream app {\n server {{ host }}:80;\n}", "line 2: unexpected `{`"),
        ("upstream app {\n server a:1\n server b:1;\n}", "line 3: `;` is missing before `server`"),
        ("upstream app {\n server a:1\n}", "line 3: unexpected `}`"),
        ("events {}\n}", "line 2: unexpected `}`"),
        ("http {\n upstream app { server a:1; }\n", "line 1: the block is not closed"),
        ("events {}\ninclude a.conf\n", "line 2: the last directive has no `;`"),
    ],
)
def test_what_nginx_rejects_has_line_and_cause(text: str, cause: str) -> None:
    with pytest.raises(ParseError, match=cause):
        check_syntax(MAIN, text)


def test_a_closing_brace_inside_a_word_is_part_of_it() -> None:
    text = "upstream app { hash a}b; server a:1; } # end"
    check_syntax(MAIN, text)
    assert [line.address for line in read(text)["app"].servers] == ["a:1"]


@pytest.mark.parametrize(
    ("text", "down"),
    [
        ("upstream app {\n    server a:1;\n}\n", "upstream app {\n    server a:1 down;\n}\n"),
        ("upstream app{server a:1;server b:1;}", "upstream app{server a:1 down;server b:1;}"),
        ("upstream app {\r\n\tserver a:1; # one\r\n}\r\n", "upstream app {\r\n\tserver a:1 down; # one\r\n}\r\n"),
        ("upstream app { server 'a:1'\n  weight=3\n; }", "upstream app { server 'a:1'\n  weight=3\n down; }"),
    ],
)
def test_a_server_is_taken_down_and_put_back_and_all_else_stays(text: str, down: str) -> None:
    assert set_admin_state(text, line(text), Admin.MAINT) == down
    assert set_admin_state(text, line(text), Admin.READY) == text
    back = set_admin_state(down, line(down), Admin.READY)
    assert "".join(back.split()) == "".join(text.split())
    drained = set_admin_state(down, line(down), Admin.DRAIN)
    assert (line(drained).admin_state, line(drained).options) == (Admin.DRAIN, "")
    assert set_admin_state(drained, line(drained), Admin.MAINT).split() == down.split()


@pytest.mark.parametrize(
    ("version", "upstream", "refuses"),
    [
        ("nginx/1.22.1", "", "nginx has no drain"),
        ("nginx/1.29.5", "", "nginx has no drain"),
        ("nginx/1.29.6", "", ""),
        ("nginx/1.31.0", "sticky cookie srv;", ""),
        ("nginx/1.30.0", "ip_hash;", "`ip_hash` moves the clients of a drained server immediately"),
        ("nginx/1.27.4 (nginx-plus-r34)", "", ""),
        ("openresty/1.29.6.1", "", ""),
        ("freenginx/1.30.0", "", "nginx has no drain"),
        ("Angie/1.30.0", "", "nginx has no drain"),
        ("", "", "nginx has no drain"),
    ],
)
def test_which_nginx_drains(version: str, upstream: str, refuses: str) -> None:
    found = read(f"upstream app {{ {upstream} server a:1; }}")["app"]
    assert make_backend(found, Routing(), version).refuses_drain == refuses


def test_a_new_server_gets_no_route_of_another() -> None:
    found = read("upstream app { sticky route $cookie_r; server a:1 max_fails=2 route=a drain; }")["app"]
    joining = make_backend(found, Routing(), "nginx/1.29.6")
    assert joining.options == "max_fails=2"
    assert "`route=`" in joining.notes[-1]
    assert found.servers[0].options == "max_fails=2 route=a", "the server itself keeps it when it returns"


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ("server a:1;", "server a:1 weight=7;"),
        ("server a:1 weight=100 max_fails=2;", "server a:1 weight=7 max_fails=2;"),
        ("server a:1 max_fails=2 down;", "server a:1 weight=7 max_fails=2 down;"),
    ],
)
def test_a_weight_is_written_where_it_stands_or_behind_the_address(before: str, after: str) -> None:
    text = f"upstream app {{ {before} server b:1 weight=100; }}"
    assert set_server_weight(text, line(text), 7) == text.replace(before, after)


def test_a_deleted_server_takes_its_line_with_it_and_a_comment_stays() -> None:
    text = "upstream app {\n    server a:1;\n    server b:1; # rack b\n}\n"
    assert remove_server_line(text, line(text, 0)) == "upstream app {\n    server b:1; # rack b\n}\n"
    assert remove_server_line(text, line(text, 1)) == "upstream app {\n    server a:1;\n     # rack b\n}\n"


@pytest.mark.parametrize(
    ("text", "added"),
    [
        ("upstream app {\n\tserver a:1;\n}\n", "upstream app {\n\tserver a:1;\n\tserver c:1 down;\n}\n"),
        ("upstream app {\r\n  server a:1;\r\n}", "upstream app {\r\n  server a:1;\r\n  server c:1 down;\r\n}"),
        ("upstream app { server a:1; }", "upstream app { server a:1; server c:1 down; }"),
        ("upstream app {\n  server a:1; }\n", "upstream app {\n  server a:1; server c:1 down; }\n"),
        ("upstream app {\n  server a:1; }", "upstream app {\n  server a:1; server c:1 down; }"),
        ("upstream app {\n  server a:1; # }\n}", "upstream app {\n  server a:1; # }\n  server c:1 down;\n}"),
    ],
)
def test_a_new_server_stands_behind_the_last_as_that_is_written(text: str, added: str) -> None:
    assert add_server_line(text, line(text), "server c:1 down;") == added


def test_in_an_included_file_without_a_last_newline_it_gets_a_line_of_its_own() -> None:
    included = "server a:1;"
    last = parse_upstreams({MAIN: "upstream app { include x.conf; }", "/etc/nginx/x.conf": included})["app"].servers[-1]
    assert add_server_line(included, last, "server c:1 down;") == "server a:1;\nserver c:1 down;"


def test_a_new_server_is_in_maintenance_with_the_parameters_of_the_others() -> None:
    assert format_server_line("10.0.0.4:80", 7, "max_fails=2") == "server 10.0.0.4:80 weight=7 max_fails=2 down;"


@pytest.mark.parametrize(
    ("address", "options"),
    [("10.0.0.4", ""), ("10.0.0.4:80; }", ""), ("a b:80", ""), ("10.0.0.4:80", "max_fails=2; }"), ("$x:80", "")],
)
def test_what_could_be_more_than_a_server_is_refused(address: str, options: str) -> None:
    with pytest.raises(Refused):
        format_server_line(address, 1, options)


@pytest.mark.parametrize(
    ("servers", "interval_s"),
    [
        ("server a; server b;", 11),
        ("server a fail_timeout=5; server b;", 6),
        ("server a max_fails=3 fail_timeout=1m30s; server b backup;", 91),
        ("server a max_fails=0; server b;", None),
        ("server a;", None),
    ],
)
def test_a_failed_server_is_tried_again_after_its_fail_timeout(servers: str, interval_s: int | None) -> None:
    upstream = read(f"upstream app {{ {servers} }}")["app"]
    entry = make_pool_member("lb1", upstream, "a", upstream.servers[0], routing=Routing(), bypasses=())
    assert entry.retry_interval_s == interval_s
