"""Reading and changing server lines in the text of haproxy.cfg."""

import pytest

from console.cluster.snapshot import WrittenLine
from console.ports.protocols import LineChange, Refused
from plugins.haproxy.server_lines import apply_changes, parse_server_lines

CONFIG = """\
# server ghost 10.9.9.9:80
global
    log stdout local0
defaults
    default-server inter 1s
frontend front
    default_backend app
backend app
\t# server old 10.0.0.9:80
\tserver app1 10.0.0.1:80 check weight 100 # rack a
\tserver app2 10.0.0.2:80 check disabled

\thttp-request set-header X "server app9 10.0.0.9:80"
backend web
    server 'app1' 10.0.0.1:81
"""


def line(text: str, server: str = "app1", backend: str = "app") -> WrittenLine:
    [found] = [one for one in parse_server_lines(text)[backend].servers if one.server == server]
    return found


def change(before: str | None, after: str | None, server: str = "app1", backend: str = "app") -> LineChange:
    return LineChange(backend, server, before, after)


def test_only_server_lines_of_a_backend_are_read_and_as_they_are_written() -> None:
    found = parse_server_lines(CONFIG)
    assert {name: [one.line for one in lines.servers] for name, lines in found.items()} == {
        "app": ["server app1 10.0.0.1:80 check weight 100 # rack a", "server app2 10.0.0.2:80 check disabled"],
        "web": ["server 'app1' 10.0.0.1:81"],
    }
    assert [one.server for one in found["web"].servers] == ["app1"], "as HAProxy calls it"
    assert {lines.read_only_reason for lines in found.values()} == {""}


def test_what_a_line_would_read_in_another_state_stands_before_its_comment() -> None:
    app1, app2 = line(CONFIG), line(CONFIG, "app2")
    assert app1.ready == app1.line
    assert app1.maint == "server app1 10.0.0.1:80 check weight 100 disabled # rack a # disabled by Watchkeeper"
    assert app1.weighed == "server app1 10.0.0.1:80 check weight {weight} # rack a"
    assert (app2.ready, app2.maint) == ("server app2 10.0.0.2:80 check", app2.line)
    assert app2.weighed == "server app2 10.0.0.2:80 check disabled weight {weight}"


def test_only_a_line_with_the_mark_counts_as_disabled_by_a_console() -> None:
    enabled = line(CONFIG)
    disabled = line(CONFIG.replace(enabled.line, enabled.maint))
    assert (disabled.is_disabled_by_console, disabled.ready) == (True, enabled.line)
    assert line(CONFIG, "app2").is_disabled_by_hand
    assert not enabled.is_disabled_by_hand


def test_a_line_is_replaced_and_all_else_stays_to_the_byte() -> None:
    app1 = line(CONFIG)
    assert apply_changes(CONFIG, [change(app1.line, app1.maint)]) == CONFIG.replace(app1.line, app1.maint)


def test_a_new_line_stands_behind_the_last_server_and_is_indented_like_it() -> None:
    new = "server app3 10.0.0.3:80 check weight 100"
    after = apply_changes(CONFIG, [change(None, new, "app3")])
    assert after == CONFIG.replace("check disabled\n", f"check disabled\n\t{new}\n")
    assert apply_changes(after, [change(new, None, "app3")]) == CONFIG


def test_the_first_server_of_a_backend_stands_at_its_end() -> None:
    text = "backend app\n    balance roundrobin\n\n# the other\nbackend web\n    server a 10.0.0.1:80\n"
    after = apply_changes(text, [change(None, "server app1 10.0.0.1:80")])
    assert after.startswith("backend app\n    balance roundrobin\n    server app1 10.0.0.1:80\n\n# the other\n")


@pytest.mark.parametrize("section", ["acme ca1\n  directory https://ca.example/directory", "healthcheck deep"])
def test_the_first_server_does_not_stand_in_the_section_below(section: str) -> None:
    text = f"backend shop\n  balance roundrobin\n\n{section}\n"
    after = apply_changes(text, [change(None, "server web1 10.0.0.1:80", "web1", "shop")])
    assert after == f"backend shop\n  balance roundrobin\n  server web1 10.0.0.1:80\n\n{section}\n"


def test_carriage_returns_and_a_missing_last_newline_are_kept() -> None:
    text = "backend app\r\n  server app1 10.0.0.1:80 # ü\r\n  server app2 10.0.0.2:80"
    new = "server app3 10.0.0.3:80"
    assert apply_changes(text, [change(None, new, "app3")]) == f"{text}\r\n  {new}\r\n"
    after = apply_changes(text, [change("server app1 10.0.0.1:80 # ü", "server app1 10.0.0.1:80 disabled # ü")])
    assert after == text.replace("80 # ü", "80 disabled # ü")
    assert apply_changes(text, [change("server app1 10.0.0.1:80 # ü", None)]) == (
        "backend app\r\n  server app2 10.0.0.2:80"
    )


def test_a_change_that_is_there_already_is_none() -> None:
    app1 = line(CONFIG)
    assert apply_changes(CONFIG, [change("what was", app1.line)]) == CONFIG
    assert apply_changes(CONFIG, [change("what was", None, "app7")]) == CONFIG


@pytest.mark.parametrize("before", [None, "server app1 10.0.0.1:80 check weight 50"])
def test_a_line_that_another_wrote_meanwhile_is_told_and_left(before: str | None) -> None:
    with pytest.raises(
        Refused, match=r"changed in the meantime: expected .*, found server app1 .* weight 100 # rack a"
    ):
        apply_changes(CONFIG, [change(before, None)])


@pytest.mark.parametrize("line", ["server app7 10.0.0.1:80", "bind *:80", "server app1 10.0.0.1:80\n  bind *:80", ""])
def test_what_is_not_a_line_for_that_server_is_not_written(line: str) -> None:
    with pytest.raises(Refused, match="not a line for server app1"):
        apply_changes(CONFIG, [change("server app1 10.0.0.1:80 check weight 100 # rack a", line)])


@pytest.mark.parametrize(
    ("section", "why"),
    [
        ("server-template app 3 10.0.0.1:80\n", "server-template"),
        ("server a 10.0.0.1:80\nserver a 10.0.0.2:80\n", "server a is defined twice"),
        (".if defined(X)\nserver a 10.0.0.1:80\n.endif\n", "`.if`"),
        (f"server a 10.0.0.1:80 ca-file /{'x' * 200}\n", "too long or contains a tab"),
        ("server a 10.0.0.1:80\tcheck\n", "too long or contains a tab"),
    ],
)
def test_what_cannot_be_written_line_by_line_is_refused_beforehand(section: str, why: str) -> None:
    found = parse_server_lines(f"backend app\n{section}")["app"]
    assert why in found.read_only_reason
    assert found.servers == ()


def test_a_backend_that_is_not_there_is_told() -> None:
    with pytest.raises(Refused, match="no backend nothing"):
        apply_changes(CONFIG, [change(None, "server app1 10.0.0.1:80", backend="nothing")])


def test_lines_of_several_backends_change_in_one_go() -> None:
    text = "backend a\n server x 10.0.0.1:80\nlisten b\n server x 10.0.0.1:81 weight 5\n"
    changes = [
        change("server x 10.0.0.1:80", None, "x", "a"),
        change("server x 10.0.0.1:81 weight 5", "server x 10.0.0.1:81 weight 7", "x", "b"),
    ]
    assert apply_changes(text, changes) == "backend a\nlisten b\n server x 10.0.0.1:81 weight 7\n"
