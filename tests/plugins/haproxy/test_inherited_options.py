"""Named `default-server` lines and `from`, of HAProxy 3.5."""

import pytest

from console.api import LineChange
from plugins.haproxy.config import parse_config
from plugins.haproxy.dynamic_servers import make_backend
from plugins.haproxy.sections import SourceFile
from plugins.haproxy.server_lines import apply_changes

CONFIG = parse_config("""
backend base
    default-server weight 30
    server model 10.0.1.1:80 weight 31
backend app
    default-server check weight 10
    default-server name spare weight 5 disabled
    default-server name spare maxconn 7 check
    default-server name copy from be: inter 9s
    server plain 10.0.0.1:80
    server spare1 10.0.0.2:80 from srv:spare
    server bare 10.0.0.3:80 from none
    server copy1 10.0.0.4:80 from srv:copy
    server twin 10.0.0.5:80 from srv:spare1 enabled
    server foreign 10.0.0.6:80 from be:base
    server foreign2 10.0.0.7:80 from srv:base/model
    default-server from none
    server late 10.0.0.8:80
""")


@pytest.mark.parametrize(
    ("server", "weight", "is_disabled"),
    [
        ("plain", 10, False),
        ("spare1", 5, True),
        ("bare", 1, False),
        ("copy1", 10, False),
        ("twin", 5, False),
        ("foreign", 30, False),
        ("foreign2", 31, False),
        ("late", 1, False),
    ],
)
def test_a_server_inherits_only_from_its_source(server: str, weight: int, is_disabled: bool) -> None:
    app = CONFIG["app"]
    assert (app.get_configured_weight(server), app.is_server_disabled(server)) == (weight, is_disabled)


def test_a_new_server_gets_the_parameters_of_the_source_and_its_line_names_that() -> None:
    row = {"pxname": "app", "svname": "spare1", "type": "2", "status": "UP"}
    backend = make_backend("app", [row], CONFIG, "3.5.0")
    assert backend.options == "maxconn 7 check"
    assert backend.line == "server {server} {address} from srv:spare weight {weight}"


@pytest.mark.parametrize(
    "section",
    [
        "server a1 a:1\nserver a2 a:2\ndefault-server backup maxconn 1",
        "server a1 a:1\nserver a2 a:2\ndefault-server backup maxconn 1\nserver sorry a:3",
        "server sorry a:3 backup\nserver a1 a:1\ndefault-server maxconn 1\nserver a2 a:2",
        "server-template a 2 a:1\ndefault-server backup maxconn 1",
    ],
)
def test_a_new_server_does_not_inherit_what_stands_after_its_peer(section: str) -> None:
    text = f"backend app\ndefault-server check maxconn 9\n{section}\n"
    row = {"pxname": "app", "svname": "a1", "type": "2", "status": "UP"}
    backend = make_backend("app", [row], parse_config(text), "2.6.0")
    change = LineChange("app", "new", None, backend.line_of("new", "a:9", 1, ""))
    [file] = apply_changes([SourceFile("haproxy.cfg", text)], [change])
    assert backend.options == "check maxconn 9"
    assert parse_config(file.text)["app"].get_effective_server_options("new") == (
        "check",
        "maxconn",
        "9",
        "weight",
        "1",
    )


def test_a_server_like_a_later_one_gets_what_that_inherits() -> None:
    config = parse_config("backend app\nserver a1 a:1 check\ndefault-server maxconn 1\nserver a2 a:2 check\n")
    row = {"pxname": "app", "svname": "a1", "type": "2", "status": "UP"}
    [model] = make_backend("app", [row], config, "2.6.0").models
    assert (model.server, model.line) == ("a2", "server {server} {address} maxconn 1 check weight {weight}")
