"""A read that follows another gives the same servers as a first one, and interprets only what has changed."""

from unittest.mock import patch

import pytest

from plugins.haproxy import pool_reader
from plugins.haproxy.answers import parse_server_states, parse_stat
from plugins.haproxy.config import parse_config
from plugins.haproxy.dynamic_servers import make_backend
from plugins.haproxy.pool_reader import PoolReader
from plugins.haproxy.servers import parse_pool_members
from tests.plugins.haproxy.test_answers import CONFIG, STAT, STATES

VERSION = "2.8.25"
OTHER_BACKEND = "db,d1,2,UP,1,0,0,,0,0,0,0,0,5,,,,10.0.0.9:80,,,,\ndb,BACKEND,1,UP,1,0,0,,0,0,0,0,0,5,,,,,,,,\n"
FIRST_STAT = STAT + OTHER_BACKEND


@pytest.mark.parametrize(
    ("old", "new", "interpreted"),
    [
        ("app1,2,UP,1,3,0,50,1,2,4,9,0,60,L7OK,200,3", "app1,2,UP,1,7,2,50,2,3,5,20,0,61,* L7OK,200,9", []),
        ("app1,2,UP,1", "app1,2,DOWN,1", ["app", "ws"]),
        ("app1,2,UP,1", "app1,2,UP,5", ["app", "ws"]),
        ("3 app 1 app1 0 6", "3 app 1 app1 1 6", ["app", "ws"]),
        ("d1,2,UP", "d1,2,MAINT", ["ws", "db"]),
        (",app/app1,", ",app/app2,", ["app", "ws", "db"]),
        (OTHER_BACKEND, "", []),
    ],
)
def test_a_later_read_equals_a_first_one(old: str, new: str, interpreted: list[str]) -> None:
    config = parse_config(CONFIG)
    reader = PoolReader("lb1")
    reader.read_servers(parse_stat(FIRST_STAT), parse_server_states(STATES), config, VERSION)
    rows = parse_stat(FIRST_STAT.replace(old, new))
    states = parse_server_states(STATES.replace(old, new))
    with patch.object(pool_reader, "make_backend", wraps=make_backend) as interpret:
        servers = reader.read_servers(rows, states, config, VERSION)
    assert repr(servers) == repr(parse_pool_members("lb1", rows, states, config, VERSION))
    assert all(pool.backend == make_backend(name, rows, config, VERSION) for name, pool in reader.pools.items())
    assert [call.args[0] for call in interpret.call_args_list] == interpreted
