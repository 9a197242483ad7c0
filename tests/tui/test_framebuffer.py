"""The terminal shows every frame correctly, and unchanged cells are not sent again."""

import sys
from collections.abc import Sequence
from pathlib import Path

import pyte
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from rich.color import ColorSystem
from rich.console import Console
from rich.segment import Segment
from rich.style import Style
from textual._compositor import LayoutUpdate
from textual.geometry import Region
from textual.strip import Strip

from console.tui.terminal.framebuffer import FrameBuffer
from tests.bench.terminal import Terminal
from tests.memory import cluster_file

COLUMNS, LINES = 12, 3
BRUSHES = ["", "bold", "reverse", "underline red", "green on blue", "bold #ffaf00 on #121212", "on #121212"]

pieces = st.lists(
    st.tuples(st.text("ab ●─é世", min_size=1, max_size=6), st.sampled_from(BRUSHES)), min_size=1, max_size=4
)
frames = st.lists(st.lists(pieces, min_size=LINES, max_size=LINES), min_size=1, max_size=4)


def frame(lines: Sequence[Sequence[tuple[str, str]]], top: int = 0) -> LayoutUpdate:
    strips = [Strip([Segment(text, Style.parse(brush)) for text, brush in line]) for line in lines]
    return LayoutUpdate([[s.adjust_cell_length(COLUMNS)] for s in strips], Region(0, top, COLUMNS, len(lines)))


def shown(*words: str) -> list[list[object]]:
    """The cells of a terminal after this output; of a blank, only its visible attributes."""
    screen = pyte.Screen(COLUMNS, LINES)
    stream = pyte.Stream(screen)
    screen.reset_mode(pyte.modes.DECAWM)
    for told in words:
        stream.feed(told)
    cells = [[screen.buffer[y][x] for x in range(COLUMNS)] for y in range(LINES)]
    blank = screen.default_char
    return [
        [blank._replace(bg=c.bg) if c.data == " " and not (c.reverse or c.underscore) else c for c in line]
        for line in cells
    ]


def test_a_frame_for_a_larger_terminal_is_cut() -> None:
    strips = [[Strip([Segment(letter * (COLUMNS + 1))]) for letter in "ab"]] * (LINES + 1)
    update = LayoutUpdate(strips, Region(0, 0, 2 * (COLUMNS + 1), LINES + 1))
    output = FrameBuffer((COLUMNS, LINES), ColorSystem.EIGHT_BIT).draw(update)
    assert (output.count("a"), output.count("b")) == (COLUMNS * LINES, 0)


@given(frames)
@settings(max_examples=50, deadline=None)
def test_after_any_frames_the_terminal_shows_the_same_as_with_textual_s_own_output(
    told: list[list[list[tuple[str, str]]]],
) -> None:
    buffer = FrameBuffer((COLUMNS, LINES), ColorSystem.EIGHT_BIT)
    words = [buffer.draw(frame(lines)) for lines in told]
    assert shown(*words) == shown(frame(told[-1]).render_segments(Console(color_system="256", force_terminal=True)))


@given(frames)
@settings(max_examples=50, deadline=None)
def test_an_unchanged_frame_sends_no_bytes(told: list[list[list[tuple[str, str]]]]) -> None:
    buffer = FrameBuffer((COLUMNS, LINES), ColorSystem.EIGHT_BIT)
    for lines in told:
        buffer.draw(frame(lines))
        assert buffer.draw(frame(lines)) == ""


def test_one_changed_character_sends_a_cursor_movement_and_the_character() -> None:
    buffer = FrameBuffer((COLUMNS, LINES), ColorSystem.EIGHT_BIT)
    buffer.draw(frame([[("08:59:59 UTC", "")]]))
    assert buffer.draw(frame([[("08:59:58 UTC", "")]])) == "\x1b[1;8H8"


def test_a_colour_is_sent_once_for_adjacent_cells_and_reset_after_the_frame() -> None:
    buffer = FrameBuffer((COLUMNS, LINES), ColorSystem.EIGHT_BIT)
    words = buffer.draw(frame([[("up", "green"), (" ", "red"), ("up", "green"), ("now", "bold green")]]))
    assert words == "\x1b[1;1H\x1b[32mup up\x1b[0;1;32mnow    \x1b[m"


@pytest.mark.thorough
def test_redraw_replaces_the_output_of_other_programs(tmp_path: Path) -> None:
    (tmp_path / "memory.toml").write_text(cluster_file("w"))
    options = ["--cluster", str(tmp_path / "memory.toml"), "--state-dir", str(tmp_path / "state")]
    terminal = Terminal([sys.executable, "-m", "console", *options])
    try:
        terminal.until(b"3 of 3 serving")
        terminal.press(b"\x0c")
        assert b"3 of 3 serving" in terminal.read(20, b"3 of 3 serving")
    finally:
        terminal.close()
