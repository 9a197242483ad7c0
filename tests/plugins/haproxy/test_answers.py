from copy import replace
from pathlib import Path

import pytest

from console.cluster.snapshot import Admin, Health, PoolMember
from console.ports.plugins import Context
from console.ports.protocols import Refused
from plugins._shared.host.output import TRUNCATION_MARK
from plugins.haproxy import HAProxy
from plugins.haproxy.answers import ParseError, parse_info, parse_server_states, parse_stat, require_complete_response
from plugins.haproxy.config import parse_config, read_config
from plugins.haproxy.runtime import RuntimeApi
from plugins.haproxy.servers import parse_pool_members
from tests.contract.fake_vendors.host import ReplayHost, said

pytestmark = pytest.mark.virtual_time(real_waits=True)

HEADER = (
    "# pxname,svname,type,status,weight,scur,qcur,slim,econ,eresp,hrsp_5xx,stot,bck,lastchg,"
    "check_status,check_code,check_duration,addr,cookie,tracked,last_chk,\n"
)
STAT = (
    HEADER + "fe,FRONTEND,0,OPEN,,3,,100,,,,9,,,,,,,,,,\n"
    "app,app1,2,UP,1,3,0,50,1,2,4,9,0,60,L7OK,200,3,10.0.0.1:80,a1,,ok,\n"
    'app,app2,2,DOWN,1,0,0,,0,0,0,0,0,5,* L7STS,503,1,10.0.0.2:80,a2,,"it said ""no"",\nand left",\n'
    "app,app3,2,DRAIN,1,0,0,,0,0,0,0,1,5,,,,10.0.0.3:80,,,,\n"
    "app,app4,2,MAINT (via web/w1),1,0,0,,0,0,0,0,0,5,,,,10.0.0.4:80,a4,,,\n"
    "app,app5,2,no check,1,0,0,,0,0,0,0,0,5,,,,10.0.0.5:80,a5,,,\n"
    "app,app6,2,UP,1,0,0,,0,0,0,0,0,5,INI,,,10.0.0.6:80,a6,,,\n"
    "app,BACKEND,1,UP,3,3,0,100,1,2,4,9,0,60,,,,,SRV,,,\n"
    "ws,w1,2,UP,1,0,0,,0,0,0,0,0,5,,,,10.0.0.1:80,,app/app1,,\n"
    "ws,BACKEND,1,UP,1,0,0,,0,0,0,0,0,5,,,,,,,,\n\n"
)
STATES = """\
1
# be_id be_name srv_id srv_name srv_admin_state srv_check_state
3 app 1 app1 0 6
3 app 2 app2 8 6
3 app 3 app3 8 0
3 app 4 app4 2 14
3 app 5 app5 0 0
3 app 6 app6 0 6
4 ws 1 w1 0 0

"""
CONFIG = """\
defaults
    mode http
    option httpchk
    http-check expect status 200
backend app
    http-check send meth POST uri /health
    http-check expect status 200
    http-check expect ! min-recv 4 rstring '"mongodb":"(fail|down)"'   # the body
backend ws
    stick on src
backend plain
    http-check send meth GET uri /
backend db
    option mysql-check user x
defaults tcp
backend connects
backend again from tcp
"""


def members(stat: str = STAT, states: str = STATES, config: str = CONFIG) -> dict[str, PoolMember]:
    found = parse_pool_members("lb1", parse_stat(stat), parse_server_states(states), parse_config(config), "2.8.25")
    return {member.server: member for member in found}


def test_a_server_is_told_in_the_consoles_words() -> None:
    assert members()["app1"] == PoolMember(
        balancer="lb1",
        backend="app",
        server="app1",
        admin=Admin.READY,
        check=Health.UP,
        check_says="L7OK/200 in 3 ms",
        weight=1,
        sessions=3,
        queue=0,
        address="10.0.0.1:80",
        sticky=True,
        checked=True,
        check_reads_body=True,
        limit=50,
        dynamic=True,
        options="cookie a1",
        refuses_deletion="ws/w1 tracks its health check (`track`)",
    )
    assert members()["app1"].errors == 7
    assert members()["app1"].arrivals == 9
    assert members()["app1"].changed_s == 60


def test_a_drained_server_that_is_down_still_says_drain() -> None:
    drained = members()["app2"]
    assert (drained.admin, drained.check, drained.check_says) == (Admin.DRAIN, Health.DOWN, "L7STS/503 in 1 ms")


def test_a_drained_server_without_a_check_is_not_called_up() -> None:
    drained = members()["app3"]
    assert (drained.admin, drained.check, drained.checked, drained.backup) == (Admin.DRAIN, Health.UNKNOWN, False, True)


@pytest.mark.parametrize(
    ("bits", "admin"),
    [
        *((bits, Admin.MAINT) for bits in (0x01, 0x03, 0x05, 0x09, 0x21)),
        *((bits, Admin.DRAIN) for bits in (0x08, 0x0A, 0x18, 0x28)),
        *((bits, Admin.READY) for bits in (0x02, 0x10, 0x20)),
    ],
)
def test_only_a_forced_state_is_an_operators(bits: int, admin: Admin) -> None:
    found = members(states=STATES.replace("app1 0 6", f"app1 {bits} 6"))["app1"]
    assert (found.admin, found.unresolved, found.serving) == (admin, bool(bits & 0x20), False)


def test_a_server_that_the_configuration_disables_and_an_operator_made_ready_is_ready() -> None:
    states = STATES.replace("app1 0 6", "app1 4 6")
    assert members(states=states)["app1"].admin is Admin.READY


def test_no_check_and_a_check_that_never_came_back_are_unknown() -> None:
    assert (members()["app5"].check, members()["app5"].checked) == (Health.UNKNOWN, False)
    assert (members()["app6"].check, members()["app6"].checked) == (Health.UNKNOWN, True)


OLD = (  # HAProxy 1.4: 33 columns, without check_status, addr and cookie
    "# pxname,svname,qcur,qmax,scur,smax,slim,stot,bin,bout,dreq,dresp,ereq,econ,eresp,wretr,wredis,status,weight,act,"
    "bck,chkfail,chkdown,lastchg,downtime,qlimit,pid,iid,sid,throttle,lbtot,tracked,type,\n"
)


@pytest.mark.parametrize(
    ("status", "state", "says"),
    [
        ("UP", "ready/up", ""),
        ("UP 1/3", "ready/up", "UP 1/3"),
        ("DOWN", "ready/down", ""),
        ("DOWN 1/2", "ready/down", "DOWN 1/2"),
        ("DOWN (agent)", "ready/down", "DOWN (agent)"),
        ("NOLB 1/2", "ready/stopping", "NOLB 1/2"),
        ("DRAIN", "drain/up", ""),
        ("DRAIN 2/3", "drain/up", "DRAIN 2/3"),
        ("DRAIN (agent)", "drain/up", "DRAIN (agent)"),
        ("MAINT", "maint/unknown", ""),
        ("MAINT (via app/app1)", "ready/down", "MAINT (via app/app1)"),
        ("MAINT (resolution)", "ready/down (name not resolved)", "MAINT (resolution)"),
        ("no check", "ready/unknown", ""),
        ("NO CHECK", "ready/unknown", ""),
    ],
)
def test_every_status_is_understood_by_itself(status: str, state: str, says: str) -> None:
    row = f"app,app1,0,0,2,5,,9,0,0,,0,,0,0,0,0,{status},1,1,0,0,0,60,0,,1,2,1,,9,,2,\n\n"
    found = members(stat=OLD + row, states="Unknown command. Please enter one of the following\n\n")["app1"]
    assert (found.state, found.check_says, found.sessions) == (state, says, 2)


def test_a_server_without_a_health_check_that_its_agent_took_down_is_down() -> None:
    found = members(stat=STAT.replace("app5,2,no check", "app5,2,DOWN (agent)"))["app5"]
    assert (found.checked, found.check, found.serving) == (False, Health.DOWN, False)


@pytest.mark.parametrize(
    ("state", "written", "address"),
    [
        ("10.0.0.1 - 80", "10.0.0.1:80", "10.0.0.1:80"),
        ("10.0.0.7 app1.example 80", "app1.example:80", "10.0.0.7:80"),
        ("2001:db8::12 - 8080", "2001:db8::12:8080", "[2001:db8::12]:8080"),
        ("10.0.0.1 - 0", "10.0.0.1", "10.0.0.1"),
        ("10.0.0.1 - 10", "10.0.0.1:+10", "10.0.0.1"),
        ("10.0.0.1 - 4294967286", "10.0.0.1:-10", "10.0.0.1"),
        ("- app1.example 82", "app1.example:82", "app1.example:82"),
        ("- - 0", "unix@/run/app1.sock", "unix@/run/app1.sock"),
    ],
)
def test_the_address_is_the_one_that_haproxy_connects_to(state: str, written: str, address: str) -> None:
    states = f"1\n# be_name srv_name srv_admin_state srv_addr srv_fqdn srv_port\napp app1 0 {state}\n\n"
    stat = STAT.replace("10.0.0.1:80,a1", ("unix" if "unix" in written else "") + ",a1")  # hidden from level user
    config = f"backend app\n server app1 {written}\n"
    assert members(stat=stat, states=states, config=config)["app1"].address == address


def test_a_server_whose_check_answers_404_takes_no_new_clients() -> None:
    stat = (
        "# pxname,svname,qcur,scur,status,weight,bck,type,check_status,check_code,uweight,\n"
        "shop,web1,0,0,UP,1,0,2,L7OK,200,1,\n"
        "shop,web2,0,0,NOLB,1,0,2,L7OKC,404,1,\n"
        "shop,web3,0,0,NOLB 1/2,1,0,2,L7OKC,404,1,\n"
        "shop,BACKEND,0,0,UP,1,0,1,,,1,\n\n"
    )
    found = members(stat=stat)
    assert {name: (m.check, m.serving, m.state) for name, m in found.items()} == {
        "web1": (Health.UP, True, "ready/up"),
        "web2": (Health.UP, False, "ready/stopping"),
        "web3": (Health.UP, False, "ready/stopping"),
    }


def test_a_backup_says_so_and_has_its_place_among_the_servers() -> None:
    assert members()["app3"].state == "drain/unknown (backup)"
    assert replace(members()["app3"], agent=False).state == "drain/unknown (backup, agent check off)"
    assert [members()[name].position for name in ("app1", "app3", "w1")] == [0, 2, 0]


@pytest.mark.parametrize(
    ("config", "all_of_them"),
    [
        ("backend a", False),
        ("backend a\n option allbackups", True),
        ("defaults\n option allbackups\nbackend a", True),
        ("defaults\n option allbackups\nbackend a\n no option allbackups", False),
    ],
)
def test_whether_all_backups_take_over_is_read_from_the_configuration(config: str, all_of_them: bool) -> None:
    assert parse_config(config)["a"].uses_all_backups is all_of_them


def test_a_tracking_server_has_the_check_of_the_one_it_tracks() -> None:
    tracking = members()["w1"]
    assert (tracking.check, tracking.check_says, tracking.check_reads_body) == (Health.UP, "as app/app1", True)
    assert members()["app1"].refuses_deletion == "ws/w1 tracks its health check (`track`)"
    assert tracking.refuses_deletion == ""


def test_only_a_server_with_a_cookie_of_its_own_pins_by_cookie() -> None:
    assert members()["app1"].sticky
    assert not members()["app3"].sticky
    assert members()["w1"].sticky, "by its stick table"
    assert not members(config="")["w1"].sticky


def test_a_server_that_has_no_state_yet_is_judged_by_its_status() -> None:
    assert members(states=STATES.replace("app3 8 0", "other 8 0"))["app3"].admin is Admin.DRAIN


def test_the_configuration_tells_what_a_check_looks_at() -> None:
    facts = {name: fact.is_response_body_checked for name, fact in parse_config(CONFIG).items()}
    assert facts == {"app": True, "ws": False, "plain": False, "db": None, "connects": False, "again": False}
    assert members(config="")["app1"].check_reads_body is None


def test_rules_of_the_defaults_hold_where_a_backend_has_none() -> None:
    config = (
        "defaults\n option httpchk\n http-check expect string ok\nbackend a\nbackend b\n http-check expect status 200"
    )
    assert {name: fact.is_response_body_checked for name, fact in parse_config(config).items()} == {
        "a": True,
        "b": False,
    }


def test_defaults_inherit_from_the_defaults_that_they_name() -> None:
    config = """\
defaults a
  option httpchk
  http-check expect string ok
  default-server inter 1s
defaults b from a
  default-server fall 2
defaults c
backend one from b
  default-server rise 4
backend two
backend three from a
"""
    found = parse_config(config)
    assert {name: fact.is_response_body_checked for name, fact in found.items()} == {
        "one": True,
        "two": False,
        "three": True,
    }
    assert found["one"].default_server_options == ("inter", "1s", "fall", "2", "rise", "4")


def test_a_server_may_have_a_health_check_of_its_own() -> None:
    config = """\
backend shop
  option httpchk GET /alive
  server web1 10.0.0.11:8080 check
  server web2 10.0.0.12:8080 check healthcheck deep
  server web3 10.0.0.13:8080 check healthcheck sql
healthcheck deep
  type httpchk GET /deep
  http-check expect string ready
healthcheck sql
  type mysql-check
"""
    shop = parse_config(config)["shop"]
    assert [shop.is_body_checked_for_server(name) for name in ("web1", "web2", "web3")] == [False, True, None]


@pytest.mark.parametrize("section", ["healthcheck deep", "acme ca1", "namespace_list", "traces", "crt-store web"])
def test_another_section_ends_the_one_above_it(section: str) -> None:
    config = (
        "backend shop\n option httpchk GET /alive\n http-check expect status 200\n"
        f"{section}\n type httpchk GET /deep\n http-check expect string ready\n"
    )
    assert parse_config(config)["shop"].is_response_body_checked is False


@pytest.mark.parametrize("text", ["", "backend", "defaults from", 'backend a\n http-check expect string "open', "\0"])
def test_any_text_is_some_configuration(text: str) -> None:
    assert all(fact.is_response_body_checked in (False, None) for fact in parse_config(text).values())


@pytest.mark.real_time
def test_the_process_is_known_by_its_id() -> None:
    process = parse_info("Name: HAProxy\nVersion: 2.8.25-5cf5d06\nPid: 18\nUptime_sec: 61\n\n")
    assert (process.version, process.process_id, process.uptime_s) == ("2.8.25-5cf5d06", 18, 61)


@pytest.mark.parametrize("cut", [1, 2, 40, len(STAT) // 2])
def test_half_an_answer_is_no_answer(cut: int) -> None:
    with pytest.raises(ParseError):
        parse_stat(require_complete_response(STAT[:-cut]))


@pytest.mark.parametrize(
    "answer",
    [
        "",
        "Permission denied\n\n",
        "# pxname,svname\napp,app1\n\n",
        HEADER + "app,app1\n\n",
        STAT.replace("app1,2,UP,1", "app1,2,UP,many"),
        STAT.replace("app1,2,UP,1", "app1,2,UP,--"),
        HEADER + 'app,"app1\n\n',
    ],
)
def test_an_answer_that_is_no_statistics_is_said_to_be_none(answer: str) -> None:
    with pytest.raises(ParseError):
        members(stat=answer)


@pytest.mark.parametrize(("kind", "has"), [("", "no type"), ("7", "the type '7'")])
def test_a_row_without_a_type_is_not_left_out(kind: str, has: str) -> None:
    stat = f"# pxname,svname,scur,status,type,\nshop,web1,3,UP,2,\nshop,web2,,DOWN,{kind},\n\n"
    with pytest.raises(ParseError, match=f"^the row shop/web2 has {has}$"):
        members(stat=stat)


@pytest.mark.parametrize(
    "answer", ["", "2\n# be_name\n", "1\nbe_name\n", "1\n# be_name srv_name srv_admin_state\napp a\n"]
)
def test_an_answer_that_is_no_state_is_said_to_be_none(answer: str) -> None:
    with pytest.raises(ParseError):
        parse_server_states(answer)


@pytest.mark.parametrize("name", ["", "a b", "a;shutdown", "a\nshow", "a\n", "a/b", "#1 ", "é"])
def test_a_name_that_could_carry_a_command_is_refused(name: str) -> None:
    haproxy = HAProxy(HAProxy.Settings(socket="unix:///s"), Context(name="lb1"))
    with pytest.raises(Refused, match="not a valid name"):
        haproxy.admin_command("app", name, Admin.READY)
    with pytest.raises(Refused, match="not a valid name"):
        haproxy.end_sessions_command(name, "app1")


@pytest.mark.parametrize(
    "socket", ["", "/run/s", "unix://run/s", "unix://", "tcp://host", "tcp://h:0", "tcp://h:x", "ssh:///s", "ssh://n/s"]
)
def test_a_socket_that_cannot_be_one_is_told_at_the_start(socket: str) -> None:
    with pytest.raises(ValueError, match=r"socket|Port"):
        HAProxy(HAProxy.Settings(socket=socket), Context(name="lb1"))


async def test_a_truncated_configuration_is_not_used() -> None:
    host = ReplayHost({"cat": lambda _: said(CONFIG + TRUNCATION_MARK + CONFIG)})
    with pytest.raises(Refused, match="is larger than"):
        await read_config("/etc/haproxy/haproxy.cfg", RuntimeApi("ssh://lb1/admin.sock", host, 1.0), 1.0)


@pytest.mark.parametrize(
    ("frontend", "state"),
    [("www,2", "ready/up (backend unpublished)"), ("shop,2", "ready/up (backend unpublished)"), ("shop,3", "ready/up")],
    ids=["backend", "frontend of the same name", "listen"],
)
def test_an_unpublished_backend_serves_only_its_own_frontend(frontend: str, state: str) -> None:
    rows = f"{frontend},FRONTEND,OPEN,0,,\nshop,3,app1,UP,2,1,\nshop,3,BACKEND,UP (UNPUB),1,1,\n"
    [server] = parse_pool_members(
        "lb1", parse_stat(f"# pxname,iid,svname,status,type,weight,\n{rows}"), {}, {}, "3.4.7"
    )
    assert (server.state, server.serving) == (state, state == "ready/up")


async def test_a_local_configuration_with_latin_1_is_read_as_haproxy_reads_it(tmp_path: Path) -> None:
    path = tmp_path / "haproxy.cfg"
    path.write_text("backend app\n  description Zürich\n  server app1 127.0.0.1:81\n", "latin-1")
    [file] = await read_config([str(path)], RuntimeApi(f"unix://{tmp_path}/admin.sock", None, 1.0), 1.0)
    assert list(parse_config(file.text)) == ["app"]
