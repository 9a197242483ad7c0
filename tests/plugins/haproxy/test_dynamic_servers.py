"""Adding servers to HAProxy backends at run time: the parameters, and the reasons for a refusal."""

import pytest

from console.cluster.snapshot import Backend
from console.ports.plugins import Context
from console.ports.protocols import Refused
from plugins.haproxy import HAProxy
from plugins.haproxy.answers import StatsRow, parse_server_states, parse_stat
from plugins.haproxy.config import parse_config
from plugins.haproxy.dynamic_servers import make_backend, needs_experimental_mode
from plugins.haproxy.options import supports_cookie
from plugins.haproxy.servers import parse_pool_members

STAT = (
    "# pxname,svname,type,status,weight,uweight,bck,addr,cookie,algo,\n"
    "web,old,2,UP,1,1,1,10.0.0.9:80,,,\n"
    "web,app1,2,UP,30,100,0,10.0.0.1:80,app1,,\n"
    "web,app2,2,UP,50,50,0,10.0.0.2:80,app2,,\n"
    "web,app4,2,UP,10,10,0,10.0.0.4:80,app4,,\n"
    "web,BACKEND,1,UP,3,3,0,,SRV,roundrobin,\n"
)
STATES = "1\n# be_name srv_name srv_admin_state srv_check_state\n\n"
CONFIG = """\
defaults
    default-server inter 1s
backend web
    balance roundrobin
    cookie SRV insert indirect
    default-server check fall 2 weight 100
    server old 10.0.0.9:80 backup
    server app1 10.0.0.1:80 cookie app1 maxconn 50 id 7 init-addr last,libc
    server app2 10.0.0.2:80 cookie app2 weight 100
    server app3 10.0.0.3:80 cookie app3 disabled
"""
NEW = "2.8.25-5cf5d06"


def rows(stat: str = STAT) -> list[StatsRow]:
    return parse_stat(stat)


def web(config: str = CONFIG, version: str = NEW, stat: str = STAT) -> Backend:
    return make_backend("web", rows(stat), parse_config(config), version)


def balancing(algorithm: str, config: str = CONFIG, version: str = NEW) -> Backend:
    return web(config, version, STAT.replace("roundrobin", algorithm))


def haproxy() -> HAProxy:
    return HAProxy(HAProxy.Settings(socket="unix:///s"), Context(name="lb1"))


def test_a_new_server_is_given_what_the_others_have_because_default_server_does_not_hold_for_it() -> None:
    """Not `id`, `weight`, `backup`, `init-addr` or `disabled`: they belong to one server, or to the configuration."""
    assert web().options_of("app4") == "inter 1s check fall 2 maxconn 50 cookie app4"


def test_the_line_for_the_configuration_leaves_the_defaults_to_it() -> None:
    line = web().line_of("app4", "10.0.0.4:80", 100)
    assert line == "server app4 10.0.0.4:80 maxconn 50 init-addr last,libc cookie app4 weight 100"


def test_servers_that_only_the_configuration_has_are_missing() -> None:
    assert web().missing == ("app3",)


def test_a_server_is_dynamic_when_the_configuration_does_not_have_it() -> None:
    found = {
        m.server: m for m in parse_pool_members("lb1", rows(), parse_server_states(STATES), parse_config(CONFIG), NEW)
    }
    assert {name: member.dynamic for name, member in found.items()} == {
        "old": False,
        "app1": False,
        "app2": False,
        "app4": True,
    }
    assert {name: (m.weight, m.written_weight) for name, m in found.items()} == {
        "old": (1, 100),
        "app1": (100, 100),
        "app2": (50, 100),
        "app4": (10, None),
    }


def test_a_server_that_stands_there_tells_with_what_it_would_come_back() -> None:
    found = {
        m.server: m for m in parse_pool_members("lb1", rows(), parse_server_states(STATES), parse_config(CONFIG), NEW)
    }
    assert found["app1"].options == "inter 1s check fall 2 maxconn 50 cookie app1"
    assert found["old"].options == "inter 1s check fall 2 backup"
    assert found["app4"].options == "inter 1s check fall 2 maxconn 50 cookie app4", "as the first one written"


def test_where_the_configuration_cannot_be_read_that_is_said_and_nothing_is_claimed() -> None:
    backend = web(config="")
    assert backend.options_of("app4") == "check inter 2s fall 3 rise 2 cookie app4"
    assert backend.notes == ("cannot read haproxy.cfg: this server gets check inter 2s fall 3 rise 2.",)
    [member, *_] = parse_pool_members("lb1", rows(), parse_server_states(STATES), {}, NEW)
    assert (member.dynamic, member.written_weight) == (None, None)


def test_a_backend_without_checks_gives_one_to_a_server_that_joins_and_says_so() -> None:
    backend = web(config=CONFIG.replace("check fall 2", "fall 2"))
    assert backend.options.startswith("check inter 2s fall 3 rise 2 ")
    assert backend.notes[0] == "the servers have no health check; this one gets check inter 2s fall 3 rise 2."


TRACKING = """\
backend shop
  server web1 127.0.0.1:28101 check inter 1s
  server web2 127.0.0.1:28102 check inter 1s
backend chat
  server web1 127.0.0.1:28101 track shop/web1
  server web2 127.0.0.1:28102 track shop/web2
"""
CHAT = (
    "# pxname,svname,type,status,weight,bck,algo,tracked,\n"
    "chat,web1,2,UP,1,0,,shop/web1,\n"
    "chat,web2,2,UP,1,0,,shop/web2,\n"
    "chat,BACKEND,1,UP,2,0,roundrobin,,\n"
)


def test_a_server_never_tracks_the_one_that_another_server_tracks() -> None:
    chat = make_backend("chat", rows(CHAT), parse_config(TRACKING), NEW)
    assert chat.options_of("web3") == "check inter 2s fall 3 rise 2"
    assert chat.line_of("web3", "127.0.0.1:28103", 1) == "server web3 127.0.0.1:28103 track shop/web3 weight 1"
    assert chat.notes == (
        "the servers track the health checks of others (`track`); until the next reload this one gets "
        "check inter 2s fall 3 rise 2.",
    )
    found = parse_pool_members("lb1", rows(CHAT), parse_server_states(STATES), parse_config(TRACKING), NEW)
    assert {member.options for member in found} == {"check inter 2s fall 3 rise 2"}


@pytest.mark.parametrize("tracked", ["shop/main", "web2"])
def test_where_the_tracked_server_has_another_name_a_new_one_gets_a_check_of_its_own(tracked: str) -> None:
    config = TRACKING.replace("track shop/web1", f"track {tracked}")
    line = make_backend("chat", rows(CHAT), parse_config(config), NEW).line_of("web3", "127.0.0.1:28103", 1)
    assert line == "server web3 127.0.0.1:28103 check weight 1"


@pytest.mark.parametrize(
    ("words", "sent"),
    [
        ("no-check", "check inter 2s fall 3 rise 2 inter 1s fall 2"),
        ("ssl verify none no-ssl", "inter 1s check fall 2 verify none"),
        ("stick", "inter 1s check fall 2"),
        ("guid shop-web1 enabled redir http://a", "inter 1s check fall 2"),
        ("no-agent-check healthcheck deep", "inter 1s check fall 2 healthcheck deep"),
    ],
)
def test_what_haproxy_refuses_at_run_time_is_not_sent(words: str, sent: str) -> None:
    found = web(config=CONFIG.replace("cookie app1 maxconn 50", f"cookie app1 {words}"))
    assert found.options_of("app4") == f"{sent} cookie app4"
    assert found.refuses_servers == ""


def test_what_a_server_gets_only_with_a_reload_is_said() -> None:
    found = web(config=CONFIG.replace("maxconn 50", "max-reuse 3 non-stick tcp-ut 5s"))
    assert found.options_of("app4") == "inter 1s check fall 2 cookie app4"
    assert found.notes == (
        "the next reload adds `max-reuse 3`, `non-stick` and `tcp-ut 5s`, which HAProxy accepts in haproxy.cfg only.",
    )
    assert "max-reuse 3 non-stick tcp-ut 5s" in found.line


@pytest.mark.parametrize("needed", ["socks4 10.0.0.9:1080", "namespace blue"])
def test_a_server_that_could_not_be_reached_is_not_added(needed: str) -> None:
    found = web(config=CONFIG.replace("maxconn 50", needed))
    assert found.refuses_servers == (
        f"its servers need `{needed}`, which HAProxy {NEW} does not accept at run time: "
        "add the server to haproxy.cfg and reload"
    )
    assert found.refuses_weights == ""


@pytest.mark.parametrize(
    ("version", "takes"),
    [("2.6.12", False), ("2.6.18", True), ("2.8.5", False), ("2.8.25-5c", True), ("2.9.1", False), ("3.0-dev5", True)],
)
def test_a_cookie_is_given_only_where_haproxy_takes_it_and_otherwise_it_is_said(version: str, takes: bool) -> None:
    assert supports_cookie(version) is takes
    assert ("cookie app4" in web(version=version).options_of("app4")) is takes
    assert bool(web(version=version).notes) is not takes
    assert "cookie app4" in web(version=version).line_of("app4", "10.0.0.4:80", 1), "the configuration takes it always"


@pytest.mark.parametrize("algorithm", ["roundrobin", "leastconn", "first", "unknown"])
def test_a_dynamic_algorithm_takes_servers_and_weights(algorithm: str) -> None:
    assert (balancing(algorithm).refuses_servers, balancing(algorithm).refuses_weights) == ("", "")


def test_a_static_algorithm_takes_none_and_says_which_do() -> None:
    says = "`balance static-rr` does not allow this; roundrobin, leastconn and random do"
    assert balancing("static-rr").refuses_servers == balancing("static-rr").refuses_weights == says


def test_a_hash_has_to_be_consistent_and_has_to_be_seen_to_be() -> None:
    assert balancing("source").refuses_servers == "`balance source` allows this only with `hash-type consistent`"
    consistent = CONFIG.replace("balance roundrobin", "balance source\n    hash-type consistent")
    assert balancing("source", consistent).refuses_servers == ""
    assert "is unknown: set `config` to the path of haproxy.cfg" in balancing("source", "").refuses_servers


@pytest.mark.parametrize("version", ["2.2.9", "2.4.22", ""])
def test_an_old_haproxy_takes_weights_and_no_servers(version: str) -> None:
    assert "2.5 and newer can" in web(version=version).refuses_servers
    assert web(version=version).refuses_weights == ""


def test_a_template_stands_for_the_servers_that_it_makes() -> None:
    facts = parse_config("backend a\n server-template s 2-3 10.0.0.1:80 check\n server-template t 2 h:80")["a"]
    assert sorted(facts.options_by_server) == ["s2", "s3", "t1", "t2"]


@pytest.mark.parametrize("numbers", ["x", "", "1-", "-", "9-1", "1-99999999999"])
def test_a_template_of_anything_is_bounded(numbers: str) -> None:
    facts = parse_config(f"backend a\n server-template s '{numbers}' 10.0.0.1:80")["a"]
    assert len(facts.options_by_server) <= 10_000


def test_a_weight_that_is_no_number_is_not_told() -> None:
    assert parse_config("backend app\n server a 10.0.0.1:80 weight $W")["app"].get_configured_weight("a") is None


def test_two_versions_want_to_be_told_that_it_is_an_experiment() -> None:
    assert [needs_experimental_mode(v) for v in ("2.3.1", "2.4.0", "2.5.14", "2.6.0", "3.0.1")] == [
        False,
        True,
        True,
        False,
        False,
    ]


@pytest.mark.parametrize("name", ["", "a b", "a;shutdown", "a\nshow", "a/b"])
def test_a_name_that_could_carry_a_command_is_refused(name: str) -> None:
    for command in (haproxy().enable_check_command, haproxy().delete_server_command):
        with pytest.raises(Refused, match="not a valid name"):
            command("app", name)
    with pytest.raises(Refused, match="not a valid name"):
        haproxy().weight_command("app", name, 1)
    with pytest.raises(Refused, match="not a valid name"):
        haproxy().add_server_command("app", name, address="10.0.0.4:80", weight=1, options="check")


@pytest.mark.parametrize("options", ["check;del", "check \\;", 'check "a b"', "check $TOKEN", "check…"])
def test_a_parameter_that_could_carry_a_command_is_refused(options: str) -> None:
    with pytest.raises(Refused, match="contains characters that cannot be sent to HAProxy"):
        haproxy().add_server_command("app", "app4", address="10.0.0.4:80", weight=1, options=options)


@pytest.mark.parametrize(
    ("address", "says"),
    [
        ("app4:80", "does not resolve host names of servers"),
        ("10.0.0.4", "is not an IP address with a port"),
        ("10.0.0.4:0", "expected a port from 1 to 65535"),
        ("10.0.0.4:http", "expected a port from 1 to 65535"),
        ("10.0.0.4:80;del", "is not an IP address with a port"),
        ("10.0.0.4:\uff18\uff10", "is not an IP address with a port"),
        ("[fe80::1%e;del]:80", "is not an IP address with a port"),
        ("[fe80::1%e\ndel]:80", "is not an IP address with a port"),
    ],
)
def test_an_address_that_haproxy_would_not_reach_is_refused_with_the_mend(address: str, says: str) -> None:
    with pytest.raises(Refused, match=says):
        haproxy().add_server_command("app", "app4", address=address, weight=1, options="check")


def test_an_ipv6_address_is_sent_in_brackets() -> None:
    command = haproxy().add_server_command("app", "app4", address="[fd00::4]:80", weight=1, options="check")
    assert command == "add server app/app4 [fd00::4]:80 check weight 1"


def make_https_config(line: str, servers: tuple[str, ...] = ("app1", "app2")) -> str:
    lines = "".join(f"    server {name} {line.replace('@', name).replace('#', name[-1])}\n" for name in servers)
    return f"backend web\n    default-server check ssl\n{lines}"


@pytest.mark.parametrize("servers", [("app1",), ("app1", "app2")])
@pytest.mark.parametrize(
    ("line", "host", "expected"),
    [
        ("@.corp.test:443 verifyhost @.corp.test", "new.corp.test", "verifyhost new.corp.test check-ssl"),
        ("@.corp.test:443 verifyhost @.corp.test", "", "verifyhost app3.corp.test check-ssl"),
        ("@.corp.test:443 verifyhost @.corp.test", "app3", "verifyhost app3.corp.test check-ssl"),
        (
            "10.0.0.#:443 sni str(@.lan) check-sni @.lan",
            "app3.corp.test",
            "sni str(app3.lan) check-sni app3.lan check-ssl",
        ),
        ("vm#.corp.test:443 verifyhost vm#.corp.test", "vm9.corp.test", "verifyhost vm9.corp.test check-ssl"),
        ("@:443 verifyhost vault.test sni req.hdr(host)", "app3", "verifyhost vault.test sni req.hdr(host) check-ssl"),
        ("10.0.0.#:443 addr 10.0.0.# port 81", "", "port 81"),
        ("@:443 no-check-ssl send-proxy", "", "send-proxy check-send-proxy"),
    ],
)
def test_an_https_server_is_checked_like_its_peers_under_its_own_name(
    servers: tuple[str, ...], line: str, host: str, expected: str
) -> None:
    backend = web(make_https_config(line, servers))
    assert backend.options_of("app3", host) == f"check ssl {expected} cookie app3"
    assert "app1" not in backend.line_of("app3", "10.0.0.3:443", 1, host)


def test_a_rollback_adds_an_https_server_again_under_its_own_name() -> None:
    config = parse_config(make_https_config("@.corp.test:443 verifyhost @.corp.test"))
    for server in parse_pool_members("lb1", rows(), parse_server_states(STATES), config, NEW):
        assert f"verifyhost {server.server}.corp.test check-ssl" in server.options
