"""Output for different terminals: only characters and colours that they support."""

import re
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pyte
import pytest

from console.base.values.outcome import Outcome
from console.tui.terminal.glyphs import ASCII_CHARSET, ASCII_FALLBACKS, LINUX_CONSOLE_GLYPHS, CharacterSet
from console.tui.widgets.symbols import (
    CELL_BY_EVENT_KIND,
    CELL_BY_HEALTH,
    CELL_BY_JOURNAL_OUTCOME,
    CELL_BY_OUTCOME,
    CELL_BY_SEVERITY,
    MEMBER_STATE_SYMBOLS,
    SYMBOL_BY_STATUS_LEVEL,
)
from tests.bench.terminal import Terminal
from tests.memory import cluster_file

pytestmark = pytest.mark.thorough

Opens = Callable[..., Terminal]
COLOUR = re.compile(rb"\x1b\[(?:[0-9;]*;)?(?:3[0-8]|4[0-8]|9[0-7]|10[0-7])[;m]")
MODERN = {"TERM": "xterm-256color", "LC_ALL": "C.UTF-8"}
BARE = {"LC_ALL": "", "LC_CTYPE": "", "LANG": "", "COLORTERM": "", "NO_COLOR": ""}
"""Removed from the environment of the tests."""


@pytest.fixture
def opens(tmp_path: Path) -> Iterator[Opens]:
    """Opens the console on a terminal of a given kind."""
    (tmp_path / "memory.toml").write_text(cluster_file("w"))
    console = ["-m", "console", "--cluster", str(tmp_path / "memory.toml"), "--state-dir", str(tmp_path / "state")]
    terminals = []

    def opened(*options: str, size: tuple[int, int] = (80, 24), **environment: str) -> Terminal:
        terminals.append(Terminal([sys.executable, *console, *options], size, **{**BARE, **environment}))
        return terminals[-1]

    yield opened
    for terminal in terminals:
        terminal.close()


def screen_of(terminal: Terminal, shows: str, size: tuple[int, int] = (80, 24)) -> list[str]:
    """The lines of the screen, once they contain a text."""
    screen = pyte.Screen(*size)
    stream, ends_s = pyte.ByteStream(screen), time.monotonic() + 30
    stream.feed(re.sub(rb"\x1b\[[<>=][\d;]*[a-z]", b"", terminal.seen))  # pyte would print parts of these
    while shows not in "\n".join(screen.display):
        assert time.monotonic() < ends_s, "\n".join(screen.display)
        stream.feed(re.sub(rb"\x1b\[[<>=][\d;]*[a-z]", b"", terminal.read(0.2)))
    return list(screen.display)


@pytest.mark.parametrize(
    ("environment", "up", "primary"),
    [
        ({"TERM": "xterm-256color", "LANG": "de_DE.UTF-8"}, "● up", "◆ PRIMARY"),
        ({"TERM": "screen", "LC_ALL": "C.UTF-8"}, "● up", "◆ PRIMARY"),
        ({"TERM": "linux", "LC_ALL": "C.UTF-8"}, "+ up", "@ PRIMARY"),
        ({"TERM": "xterm", "LC_ALL": "en_US.ISO-8859-1"}, "+ up", "@ PRIMARY"),
        ({"TERM": "vt220", "LC_ALL": "C"}, "+ up", "@ PRIMARY"),
        ({"TERM": "xterm-256color"}, "+ up", "@ PRIMARY"),
    ],
)
def test_a_terminal_gets_only_characters_that_it_can_show(
    opens: Opens, environment: dict[str, str], up: str, primary: str
) -> None:
    terminal = opens(**environment)
    lines = screen_of(terminal, f"{up[0]} SECONDARY")
    assert up in lines[4]
    assert any(primary in line for line in lines)
    if environment.get("LC_ALL") != "C.UTF-8" and up == "+ up":
        assert terminal.seen.isascii()


def test_no_color_removes_all_colours_and_the_cursor_stays_visible(opens: Opens) -> None:
    terminal = opens(**MODERN, NO_COLOR="1")
    screen_of(terminal, "● SECONDARY")
    assert not COLOUR.search(terminal.seen)
    assert re.search(rb"\x1b\[(?:0;)?1;7m\S*app1", terminal.seen)


def test_a_terminal_with_16_colours_gets_no_others(opens: Opens) -> None:
    terminal = opens(TERM="screen", LC_ALL="C.UTF-8")
    screen_of(terminal, "● SECONDARY")
    assert COLOUR.search(terminal.seen)
    assert b"38;5;" not in terminal.seen
    assert b"38;2;" not in terminal.seen


@pytest.mark.parametrize(("term", "why"), [("dumb", b"TERM=dumb"), ("", b"TERM is not set")])
def test_an_unsupported_terminal_is_referred_to_plain_mode(opens: Opens, term: str, why: bytes) -> None:
    terminal = opens(TERM=term)
    terminal.until(b"Use `watchkeeper --plain`")
    assert terminal.process.wait(20) == 2
    assert why in terminal.seen
    assert b"watchkeeper --plain" in terminal.seen
    assert b"\x1b" not in terminal.seen


def test_a_window_that_is_too_small_shows_a_notice_until_it_has_grown(opens: Opens) -> None:
    terminal = opens(**MODERN, size=(20, 5))
    screen_of(terminal, "too small", (20, 5))
    terminal.resize((80, 24))
    terminal.seen = b""
    assert "[1] 2 what if  3 history  4 findings  5 runbooks" in screen_of(terminal, "● SECONDARY")[0]
    terminal.resize((60, 20))
    terminal.seen = b""
    assert "quit" in screen_of(terminal, "quit", (60, 20))[-1]


def test_input_that_is_not_utf_8_is_ignored(opens: Opens) -> None:
    terminal = opens(**MODERN)
    screen_of(terminal, "● SECONDARY")
    assert b"Help" not in terminal.seen
    terminal.press(b"\xe9\xff")
    for _ in range(10):  # keys that are read together with invalid input are lost
        terminal.press(b"?")
        if b"Help" in terminal.read(1, b"Help: every key"):
            break
    assert b"Help" in terminal.seen


def test_in_gnu_screen_the_mouse_stays_off_because_it_would_delay_esc(opens: Opens) -> None:
    terminal = opens(**MODERN, STY="1.pts-0.host")
    terminal.until(b"Watchkeeper")
    assert b"\x1b[?1000h" not in terminal.seen


def test_the_symbols_of_states_also_differ_in_ascii() -> None:
    cells = [
        c
        for each in (
            CELL_BY_HEALTH,
            MEMBER_STATE_SYMBOLS,
            CELL_BY_SEVERITY,
            SYMBOL_BY_STATUS_LEVEL,
            CELL_BY_EVENT_KIND,
            CELL_BY_OUTCOME,
            CELL_BY_JOURNAL_OUTCOME,
        )
        for c in each.values()
    ]
    signs = {cell.text[0] for cell in cells}
    assert len({ASCII_CHARSET.replace_unsupported(sign) for sign in signs}) == len(signs)


def test_every_outcome_has_a_symbol() -> None:
    assert set(CELL_BY_JOURNAL_OUTCOME) == set(Outcome)


def test_every_symbol_of_the_screens_has_an_ascii_replacement() -> None:
    folder = Path(sys.modules["console.tui"].__file__ or "").parent
    paths = (*folder.rglob("*.py"), *folder.rglob("*.tcss"), *folder.with_name("presentation").rglob("*.py"))
    drawn = {c for path in paths for c in path.read_text("utf-8") if c > "\x7f"}
    assert drawn - ASCII_FALLBACKS.keys() == set()
    assert all(twin.isascii() for twin in ASCII_FALLBACKS.values())
    assert ASCII_FALLBACKS.keys() >= LINUX_CONSOLE_GLYPHS


def test_a_change_of_a_number_is_no_comparison_in_ascii() -> None:
    assert ASCII_CHARSET.replace_unsupported("votes up 2 → 3") == "votes up 2-->3"


def test_other_characters_keep_their_width_in_ascii_and_are_unchanged_elsewhere() -> None:
    assert ASCII_CHARSET.replace_unsupported("München 世界 ● up") == "M?nchen ???? + up"
    assert CharacterSet().replace_unsupported("München 世界 ● up") == "München 世界 ● up"


@pytest.mark.parametrize(
    ("environment", "coerced", "wanted"),
    [
        ({}, False, ASCII_CHARSET),
        ({"LC_CTYPE": "C.UTF-8"}, True, ASCII_CHARSET),
        ({"LC_CTYPE": "C.UTF-8"}, False, CharacterSet()),
        ({"LANG": "de_DE.utf8", "LC_CTYPE": "C.UTF-8"}, True, CharacterSet()),
        ({"LANG": "de_DE.UTF-8", "LC_ALL": "POSIX"}, False, ASCII_CHARSET),
    ],
)
def test_the_locale_determines_whether_utf_8_is_used(
    environment: dict[str, str], coerced: bool, wanted: CharacterSet
) -> None:
    assert CharacterSet.from_environment(environment, coerced) == wanted
