"""Which frontends belong to a cluster, and what the counters of HAProxy mean."""

import pytest

from console.api import AnswerCounters
from console.cluster.availability.counters import ZERO_COUNTERS, count_between
from plugins.haproxy.answers import parse_stat
from plugins.haproxy.config import parse_config
from plugins.haproxy.traffic import read_balancer_traffic, read_counters

ROWS = parse_stat("""\
# pxname,svname,type,status,scur,slim,stot,wretr,econ,hrsp_2xx,hrsp_5xx
www,FRONTEND,0,OPEN,5,100,13,,,10,3
shop,app1,2,UP,0,,22,9,3,10,0
shop,BACKEND,1,UP,0,10,13,9,3,10,3
intranet,FRONTEND,0,PAUSED,0,100,0,,,,
wiki,wiki1,2,UP,0,,7,0,0,,
wiki,BACKEND,1,UP,0,10,7,0,0,,
stats,FRONTEND,0,OPEN,0,100,4,,,4,0
stats,BACKEND,1,UP,0,10,0,0,0,0,0
""")
CONFIG = "backend shop\nbackend wiki\nfrontend intranet\n default_backend wiki\nfrontend www\n default_backend shop\n"


def test_a_refused_request_counts_once_for_the_server_and_for_the_backend() -> None:
    for row, retries in ((ROWS[1], 9), (ROWS[2], 0)):
        answers = AnswerCounters(retries=retries, breaks=3, response_sample_count=10 if retries else 13)
        assert read_counters(row) == {"requests": 13, "errors": 3, "arrivals": 13, "answers": answers}


@pytest.mark.parametrize(
    ("managed", "config", "errors"),
    [
        (["shop"], CONFIG, {"www": 3}),
        (["shop"], CONFIG + " use_backend wiki if { path_beg /wiki }", {"www": None}),
        (["shop"], CONFIG + " use_backend %[req.hdr(host)]", {"www": None}),
        (["shop"], "", {}),
        (["shop", "wiki"], "", {"www": 3, "intranet": 0}),
    ],
)
def test_other_applications_are_not_counted(managed: list[str], config: str, errors: dict[str, int | None]) -> None:
    frontends = read_balancer_traffic(ROWS, managed, parse_config(config), None).frontends
    assert {frontend.name: frontend.errors for frontend in frontends} == errors


def test_a_backend_has_its_highest_sessions() -> None:
    rows = parse_stat("# pxname,svname,type,status,scur,smax\nshop,BACKEND,1,UP,0,10\n")
    assert [route.highest_sessions for route in read_balancer_traffic(rows, ["shop"], {}, None).backends] == [10]


def test_the_global_limit_applies_and_tcp_mode_counts_no_answers() -> None:
    facts = read_balancer_traffic(ROWS, ["shop", "wiki"], {}, free_connections=2)
    assert [(route.limit, route.closed) for route in facts.frontends] == [(7, False), (2, True)]
    assert [route.has_response_counters for route in facts.backends] == [True, False]


@pytest.mark.parametrize(
    ("server_4xx", "backend_4xx", "other", "aborts", "refused"),
    [(0, 0, 5, 5, 0), (0, 5, 0, 5, 0), (0, 5, 0, 10, 0), (5, 5, 0, 5, 5), (0, 5, 0, 0, 5)],
    ids=["2.6, HTTP/2", "3.2, abortonclose", "3.2, HTTP/2", "aborts after a server's 404", "a rule that denies"],
)
def test_a_cancelled_request_is_no_answer(
    server_4xx: int, backend_4xx: int, other: int, aborts: int, refused: int
) -> None:
    rows = parse_stat(
        "# pxname,svname,type,status,stot,hrsp_5xx,hrsp_4xx,hrsp_other,cli_abrt\n"
        f"www,FRONTEND,0,OPEN,5,0,{backend_4xx},{other},\n"
        f"shop,app1,2,UP,5,0,{server_4xx},0,{aborts}\n"
        f"shop,BACKEND,1,UP,5,0,{backend_4xx},{other},{aborts}\n"
    )
    facts = read_balancer_traffic(rows, ["shop"], {}, None)
    frontend, backend = (count_between(ZERO_COUNTERS, route, 1.0) for route in (*facts.frontends, *facts.backends))
    assert frontend.answered == backend.answered == backend.refused == refused
    assert (backend.unanswered_requests, backend.abandoned) == (5 - refused, min(5, aborts))
