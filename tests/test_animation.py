"""The animation of the README shows what the terminal showed, and is small."""

import re
from xml.etree import ElementTree

import pyte

from tests.animated_svg import CELL_WIDTH, Frame, read_rows, render_animation
from tests.documents import ANIMATION

SVG = "{http://www.w3.org/2000/svg}"


def make_frame(output: str, duration_s: float) -> Frame:
    screen = pyte.Screen(20, 2)
    pyte.Stream(screen).feed(output)
    return Frame(read_rows(screen), "caption", duration_s)


def test_text_keeps_its_column_and_colour() -> None:
    image = ElementTree.fromstring(render_animation([make_frame("a  \x1b[38;2;255;0;0m <b>", 1)]))
    texts = [(text.text, text.get("x"), text.get("fill")) for text in image.find(f"{SVG}defs").iter(f"{SVG}text")]
    assert texts == [("a", "0", "#d0d0d0"), ("<b>", str(4 * CELL_WIDTH), "#ff0000")]


def test_each_screen_stays_for_as_long_as_it_was_shown() -> None:
    image = render_animation([make_frame("one", 1), make_frame("one", 2), make_frame("two", 1)])
    assert "play 4.0s" in image
    assert re.findall(r"([\d.]+)%\{", image) == ["0.000", "75.000", "100"]


def test_the_recorded_animation_is_small_and_has_a_plan_and_a_failover() -> None:
    assert ANIMATION.stat().st_size < 500_000
    text = " ".join(ElementTree.parse(ANIMATION).getroot().itertext())
    assert [words for words in ("HEALTHY", "Drain app2", "NO PRIMARY") if words not in text] == []
    assert "too little CPU time" not in text, "run `make animation` again on a quiet machine"
