"""The driver of all screen tests: it presses keys, waits, and reads the screen."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from pathlib import Path

from textual import events
from textual.pilot import Pilot
from textual.widgets import Button, Input

from console.change.engine.run import Run
from console.ports.plugins import find_bundled_dir
from console.tui.app import Console, SessionOpener
from console.tui.terminal.internals import character_to_key
from console.tui.themes import ThemeLibrary
from console.tui.widgets.common import TextBlock
from console.tui.widgets.fields import CONFIRM_DELAY_S
from console.tui.widgets.pager import Pager
from console.tui.widgets.panel import Panel
from console.tui.widgets.table import Table

TIMEOUT_S = 60.0
POLL_INTERVAL_S = 0.05


class Driver(Pilot[int]):
    """Uses a running console as a person does."""

    app: Console

    def __init__(self, pilot: Pilot[int]) -> None:
        super().__init__(pilot.app)

    async def press(self, *keys: str) -> None:
        """Press keys, with a pause before each Enter, so that it is not taken for a part of pasted text."""
        for key in keys:
            if key == "enter":
                await asyncio.sleep(CONFIRM_DELAY_S)
            await super().press(key)

    async def paste(self, *keys: str) -> None:
        """Press keys without a pause, as a terminal without bracketed paste sends pasted text."""
        await super().press(*keys)

    def send(self, *keys: str) -> None:
        """Press keys without waiting for their effect."""
        for key in keys:
            is_character = len(key) == 1
            self.app.post_message(events.Key(character_to_key(key), key) if is_character else events.Key(key, None))

    async def confirm(self, **fields: str) -> None:
        """Fill in the form on the screen, with a reason if it has such a field, and press its button."""
        await self.until(lambda: self.app.screen.query("#go"))
        for reason in self.app.screen.query("#field-reason Input").results(Input):
            reason.value = reason.value or "x"
        for name, value in fields.items():
            self.app.screen.query_one(f"#{name}", Input).value = value
        self.app.screen.query_one("#go", Button).press()

    async def until(self, holds: Callable[[], object]) -> None:
        """Wait for a state of the screens or of the cluster."""
        try:
            async with asyncio.timeout(TIMEOUT_S):
                while not holds():  # noqa: ASYNC110 - a screen sets no event
                    await asyncio.sleep(POLL_INTERVAL_S)
        except TimeoutError:
            raise AssertionError("\n".join(["still waiting on this screen:", *self.lines])) from None

    async def see(self, words: str) -> None:
        """Wait until the screen has these words, in any case."""
        await self.until(lambda: words.lower() in self.words.lower())

    async def connect(self) -> None:
        """Wait until the console has its session, and has read the cluster."""
        while not (self.app.feed.connected and self.app.feed.is_recording):
            await self.pause()
        await self.pause()

    async def run(self) -> Run:
        """The change that was confirmed, when its screen is open."""
        await self.until(lambda: getattr(self.app.screen, "key_scope", "") == "progress")
        assert self.app.feed.run is not None
        return self.app.feed.run

    def read(self, id: str) -> str:
        """The text of one part of the screen, also where it must be scrolled, after the title in its frame."""
        return "\n".join(_list_texts(self.app.screen.query_one(f"#{id}", TextBlock)))

    def read_rows(self, id: str = "records") -> list[str]:
        """The visible rows of a table; the first character of each is its mark."""
        table = self.app.screen.query_one(f"#{id}", Table)
        lines = (table.render_line(y).text for y in range(table._header_height, table.size.height))
        return [line.rstrip() for line in lines if line.strip()]

    def read_names(self, id: str) -> list[str]:
        """The first word of each visible row of a table."""
        return [row[1:].split()[0] for row in self.read_rows(id)]

    def select_row(self, id: str, key: str) -> None:
        table = self.app.screen.query_one(f"#{id}", Table)
        table.cursor = [row.key for row in table._rows].index(key)

    @property
    def lines(self) -> list[str]:
        """What the terminal shows."""
        return [strip.text for strip in self.app.screen._compositor.render_strips()]

    @property
    def words(self) -> str:
        """The text of all parts in one line, also of rows for which the screen has no room."""
        screen = self.app.screen
        lines = [text for block in screen.query(TextBlock) for text in _list_texts(block)]
        lines += [row.text for table in screen.query(Table) for row in table._data.rows]
        lines += [line.text for pager in screen.query(Pager) for line in pager._lines]
        return " ".join(" ".join(lines).split())

    @property
    def notices(self) -> list[str]:
        return [notice.message for notice in self.app._notifications]


def _list_texts(block: TextBlock) -> list[str]:
    title = [block._title] if isinstance(block, Panel) and block._title else []
    return [*title, *(line.plain for line in block._lines)]


def make_console(cluster: str, open_session: SessionOpener, folder: Path, *theme_folders: Path) -> Console:
    """A console without timers and signal handlers; its state and its configuration are in one folder."""
    themes = ThemeLibrary.from_folders([find_bundled_dir("themes"), *theme_folders])
    return Console(cluster, open_session, folder, themes, config_dir=folder, live=False)


@asynccontextmanager
async def drive(app: Console, size: tuple[int, int] = (120, 40), *, connect: bool = True) -> AsyncIterator[Driver]:
    """Run a console; with `connect`, from the moment when it has read the cluster."""
    async with app.run_test(size=size, notifications=True) as pilot:
        driver = Driver(pilot)
        if connect:
            await driver.connect()
        yield driver
