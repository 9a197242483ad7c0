"""Names of wide, combining and joined characters in a real terminal."""

import sys
from pathlib import Path

import pyte
import pytest

from tests.bench.terminal import Terminal

NAMES = ("plain", "應用程式", "cafe\u0301", "\U0001f5a5 one", "\U0001f469\u200d\U0001f4bb")
"""ASCII, wide, with a combining accent, with an emoji, and two emojis with a joiner."""


@pytest.mark.thorough
def test_the_columns_are_aligned_whatever_the_names(tmp_path: Path) -> None:
    nodes = [
        f'[[nodes]]\nname = "{name}"\naddress = "127.0.0.1"\nport = {9 + n}\nroles = ["app"]'
        for n, name in enumerate(NAMES)
    ]
    (tmp_path / "wide.toml").write_text("\n".join(['name = "wide"', '[health]\nplugin = "tcp"\nport = 9', *nodes]))
    place = ("--cluster", str(tmp_path / "wide.toml"), "--state-dir", str(tmp_path / "state"))
    terminal = Terminal([sys.executable, "-m", "console", *place])
    terminal.until(b"is in service")
    terminal.read(3)
    screen = pyte.Screen(120, 40)
    pyte.ByteStream(screen).feed(terminal.seen)
    terminal.close()
    rows = [[line[column].data for column in range(120)] for line in screen.buffer.values()]
    columns = [row.index("■") for row in rows[: 5 + len(NAMES)] if "■ down" in "".join(row)]
    assert len(columns) == len(NAMES)
    assert len(set(columns)) == 1, "\n".join(screen.display)
