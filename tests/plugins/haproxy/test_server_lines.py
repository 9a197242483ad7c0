"""Reading and changing server lines in the text of haproxy.cfg."""

from unittest.mock import patch

import pytest

from console.base.values.text import sanitize
from console.cluster.snapshot import WrittenLine
from console.ports.protocols import LineChange, Refused
from plugins.haproxy import server_lines
from plugins.haproxy.sections import SourceFile
from plugins.haproxy.server_lines import BackendServerLines, unescape_line
from plugins.haproxy.tokenizer import ProcessFacts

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


def parse_server_lines(text: str, **environment: str | None) -> dict[str, BackendServerLines]:
    return server_lines.parse_server_lines([SourceFile("haproxy.cfg", text)], ProcessFacts("2.8.3", environment))


def apply_changes(text: str, changes: list[LineChange]) -> str:
    return server_lines.apply_changes([SourceFile("haproxy.cfg", text)], changes)[0].text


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
    assert {lines.uneditable for lines in found.values()} == {()}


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
    ("section", "why", "is_disabled"),
    [
        ("server-template a 1 10.0.0.1:80\n", "server-template", False),
        ("server-template a 1 10.0.0.1:80 disabled\n", "server-template", True),
        (".if feature(X)\nserver a1 10.0.0.1:80 disabled\n.else\nserver a1 10.0.0.2:80\n.endif\n", "twice", None),
        (".if feature(X)\ndefault-server disabled\n.endif\nserver a1 10.0.0.1:80\n", "`.if feature(X)`", None),
        ('server a1 10.0.0.1:80 "${OPTIONS[*]}"\n', "${OPTIONS[*]}", None),
        ("server a1 10.0.0.1:80 # password=hunter2\n", "has a password", False),
    ],
)
def test_a_line_that_is_not_understood_has_a_cause_and_leaves_the_others_alone(
    section: str, why: str, is_disabled: bool | None
) -> None:
    found = parse_server_lines(f"backend app\nserver b 10.0.0.9:80\n{section}")["app"]
    [uneditable] = found.uneditable
    assert (uneditable.server, uneditable.is_disabled) == ("a1", is_disabled)
    assert why in uneditable.reason
    assert [one.server for one in found.servers] == ["b"]


@pytest.mark.parametrize(
    "written",
    [
        "server\tapp1 10.0.0.1:80\tcheck\t# rack a",
        f"server app1 10.0.0.1:80 ca-file /{'x' * 400}",
        "server app1 10.0.0.1:80 cookie disabled # gr\udcfcn \x0c ␉ ⟦41⟧",
        "server app1 10.0.0.1:80 disabled enabled",
    ],
    ids=["tabs", "long", "strange characters", "both words"],
)
def test_a_line_passes_through_a_snapshot_and_returns_to_the_byte(written: str) -> None:
    text = f"backend app\n\t{written}  \n"
    before = sanitize(line(text))
    assert (unescape_line(before.line), before.is_disabled) == (written, False)
    closed = apply_changes(text, [change(before.line, before.maint)])
    after = sanitize(line(closed))
    assert after.is_disabled_by_console
    assert apply_changes(closed, [change(after.line, after.ready)]) == text


@pytest.mark.parametrize(
    "head",
    [
        "backend app\ndefault-server disabled",
        "defaults\ndefault-server disabled\nbackend app",
        "defaults closed\ndefault-server disabled\ndefaults\nbackend app from closed",
    ],
)
def test_an_inherited_disabled_is_one_by_hand_that_only_enabled_ends(head: str) -> None:
    found = line(f"{head}\nserver app1 10.0.0.1:80\n")
    assert (found.is_disabled, found.is_disabled_by_hand) == (True, True)
    assert found.ready == "server app1 10.0.0.1:80 enabled"


@pytest.mark.parametrize(
    ("condition", "applies"),
    [
        ("defined(STAGE)", True),
        ("defined(UNSET)", False),
        ('streq("$STAGE",test) && !version_before(2.6)', True),
        ('strneq("${STAGE}",test) || version_atleast(3.0)', False),
        ("feature(QUIC) || (1 && defined(STAGE))", True),
        ("feature(QUIC) && 0", False),
    ],
)
def test_a_condition_is_decided_by_the_version_and_the_variables_of_the_process(condition: str, applies: bool) -> None:
    text = f"backend app\n.if {condition}\ndefault-server disabled\n.endif\nserver app1 10.0.0.1:80\n"
    [found] = parse_server_lines(text, STAGE="test", UNSET=None)["app"].servers
    assert found.is_disabled is applies


def test_a_new_line_stands_outside_of_a_condition() -> None:
    text = "backend app\n server a 10.0.0.1:80\n.if defined(X)\n server b 10.0.0.2:80\n.endif\n"
    after = apply_changes(text, [change(None, "server app1 10.0.0.3:80")])
    assert after == text.replace(".if", " server app1 10.0.0.3:80\n.if")


def test_only_the_file_with_the_line_changes() -> None:
    files = [SourceFile("haproxy.cfg", "defaults\n"), SourceFile("conf.d/a.cfg", "backend app\nserver app1 a:80\n")]
    after = server_lines.apply_changes(files, [change("server app1 a:80", None)])
    assert after == [files[0], SourceFile("conf.d/a.cfg", "backend app\n")]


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


def test_the_lines_of_many_backends_are_changed_after_one_parse() -> None:
    def make_files(state: str) -> list[SourceFile]:
        return [SourceFile("haproxy.cfg", "".join(f"backend b{n}\n server a 10.0.0.1:80{state}\n" for n in range(50)))]

    changes = [LineChange(f"b{n}", "a", "server a 10.0.0.1:80", "server a 10.0.0.1:80 disabled") for n in range(50)]
    with patch.object(server_lines, "parse_backends", wraps=server_lines.parse_backends) as parse:
        assert server_lines.apply_changes(make_files(""), changes) == make_files(" disabled")
    assert parse.call_count == 1
