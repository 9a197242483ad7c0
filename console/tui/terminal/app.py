"""Terminal output that never blocks the event loop, and can be restored from any thread."""

import asyncio
import base64
import codecs
import errno
import gc
import os
import select
import signal
import termios
import time
import tty
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from functools import partial
from typing import Any

from rich.console import COLOR_SYSTEMS, Console, RenderableType
from textual.app import App
from textual.drivers.linux_driver import LinuxDriver
from textual.events import CursorPosition, InputEvent, Key, Paste
from textual.filter import LineFilter, Monochrome, NoColor
from textual.geometry import Size
from textual.message import Message
from textual.screen import Screen
from textual.timer import Timer

from console.base.system.key_priority import KEY_PRIORITY
from console.base.system.tasks import TaskOwner
from console.tui.terminal.foreground import run_in_foreground, wait_for_enter
from console.tui.terminal.framebuffer import FrameBuffer
from console.tui.terminal.glyphs import CharacterSet
from console.tui.terminal.internals import CompositorUpdate, forget_removed_widgets
from console.tui.terminal.keys import InputQueue, KeyParser
from console.tui.terminal.safety import HIGHLIGHT_THEME_VARIABLES, CharacterFilter, NoColourFilter

MAX_PENDING_WRITES = 6
"""Writes that may be pending before frames are skipped: two frames of three writes each."""
FRAME_RETRY_DELAY_S = 0.2
"""How long to wait before the next frame for a slow terminal."""
COLLECTION_DELAY_S = 30.0
"""The time from the closing of a screen to a full garbage collection, which Python itself starts about once an hour."""
GNU_SCREEN_CHUNK_SIZE = 250
"""The longest sequence that GNU screen passes on, in characters."""
INPUT_TIMEOUT_S = 0.1
INPUT_CHUNK_BYTES = 4096
CURSOR_POSITION_QUERY = "\x1b[6n"
CLEAR_SCREEN = "\x1b[m\x1b[2J\x1b[H"
RESET_SEQUENCE = (
    CLEAR_SCREEN.encode()
    + b"\x1b[?2004l\x1b[?7h\x1b[?1000l\x1b[?1003l\x1b[?1015l\x1b[?1006l\x1b[<u\x1b[?1049l\x1b[?25h\x1b[?1004l"
)
"""Resets all modes that textual's driver sets: paste, mouse, keys, alternate screen and hidden cursor."""
RESET_DRAWING = "\x1b[m\x1b[r\x1b(B"
"""Resets what a program whose connection was cut may have left: colours, scroll region and character set."""
CONNECTION_FAILED_STATUS = 255
"""The exit status of ssh for its own errors."""
RETURN_PROMPT = "\r\nPress Enter to return to Watchkeeper.\r\n"


class NonBlockingDriver(LinuxDriver):
    """A driver that does not block when the terminal stalls; textual's own would also block a running change."""

    _app: TerminalApp
    _framebuffer: FrameBuffer | None = None
    """What the terminal shows; None if unknown."""
    _terminal_settings: list[Any] | None = None
    """The settings of the terminal while the console uses it, as termios has them."""
    is_lent = False
    """Whether another program has the terminal. The console then neither reads it nor writes to it."""

    def write(self, data: str) -> None:
        if not self.is_lent:
            super().write(data)

    @asynccontextmanager
    async def lend_terminal(self, greeting: str) -> AsyncIterator[list[Any]]:
        """Hand the terminal to this block in raw mode, and yield its original settings.

        Textual's own `suspend` waits for its threads in the event loop, and so for a terminal that stalls.
        """
        original = self.attrs_before or termios.tcgetattr(self.fileno)
        with self.no_automatic_restart():
            self.exit_event.set()
            if self._key_thread is not None:
                await asyncio.to_thread(self._key_thread.join)
            self.exit_event.clear()
            self.stop_application_mode()
            self.write(f"{greeting}\r\n")
            self.is_lent = True
            try:
                tty.setraw(self.fileno, termios.TCSANOW)  # Ctrl+C must not end the console
                await asyncio.to_thread(self.close)
                yield original
            finally:
                with suppress(termios.error):
                    termios.tcsetattr(self.fileno, termios.TCSANOW, original)
                if not self._app._exit:
                    self.is_lent = False
                    self.start_application_mode()
                    self.write(RESET_DRAWING)

    def start_application_mode(self) -> None:
        """Take over the terminal."""
        self.reset_framebuffer()
        super().start_application_mode()  # type: ignore[no-untyped-call]
        if self._writer_thread is not None:
            self._writer_thread._queue.maxsize = 0
        with suppress(termios.error):
            self._terminal_settings = termios.tcgetattr(self.fileno)
        self.write(CURSOR_POSITION_QUERY)  # to learn whether this terminal answers

    def _sigtstp_application(self, *_: object) -> None:
        """Suspend the console between two turns of the event loop.

        A signal can interrupt the console while it holds the lock of its output. Textual would write to the terminal at
        once, and wait for that lock forever.
        """
        if not self._loop.is_closed():
            self._loop.call_soon_threadsafe(super()._sigtstp_application)

    def _sigcont_application(self, *_: object) -> None:
        """Start new threads for input and output only if the former ones have ended, as after SIGTSTP.

        After SIGSTOP they still run. Textual would start a second pair, and the first would keep the console from
        quitting. Only the terminal needs to be restored then, because a shell may have used it meanwhile.
        """
        if self._key_thread is None or not self._key_thread.is_alive():
            super()._sigcont_application()
            return
        if self._terminal_settings:
            with suppress(termios.error):
                termios.tcsetattr(self.fileno, termios.TCSANOW, self._terminal_settings)
        signal.raise_signal(signal.SIGWINCH)  # its size may have changed
        self._loop.call_soon_threadsafe(self._app.call_later, self._app.run_action, "redraw")

    def reset_framebuffer(self) -> None:
        """Send the next frame in full: another program may have written to the terminal."""
        self._framebuffer = None

    def get_framebuffer(self, size: Size, console: Console) -> FrameBuffer:
        """The contents of the terminal; unknown after a change of its size."""
        if self._framebuffer is None or self._framebuffer.size != size:
            self._framebuffer = FrameBuffer(size, COLOR_SYSTEMS[console.color_system or "standard"])
        return self._framebuffer

    def stop_application_mode(self) -> None:
        """Clear and release the terminal: without an alternate screen, the last frame would stay visible."""
        if not self.is_lent:
            self.write(CLEAR_SCREEN)
            super().stop_application_mode()

    def run_input_thread(self) -> None:
        """Read keys, and ignore input that is not valid UTF-8."""
        parser = KeyParser()
        decoder = codecs.getincrementaldecoder("utf-8")(errors="ignore")
        while not self.exit_event.is_set():
            is_readable = select.select([self.fileno], [], [], INPUT_TIMEOUT_S)[0]
            text = decoder.decode(os.read(self.fileno, INPUT_CHUNK_BYTES)) if is_readable else ""
            for message in (*parser.feed(text), *parser.tick()):
                self.process_message(message)

    def send_message(self, message: Message) -> None:
        """Pass input on to the event loop. This runs in the thread that reads the input."""
        if isinstance(message, Key):
            KEY_PRIORITY.record_arrival()
        if isinstance(message, InputEvent | Paste | CursorPosition):
            self._loop.call_soon_threadsafe(self._app.input_queue.put, message, time.monotonic())
        else:
            super().send_message(message)

    @property
    def is_lagging(self) -> bool:
        """Whether the terminal has not yet accepted earlier frames."""
        return self._writer_thread is not None and self._writer_thread._queue.qsize() > MAX_PENDING_WRITES


class DiffUpdate(CompositorUpdate):
    """An update that contains only the changed cells."""

    def __init__(self, codes: str) -> None:
        self._codes = codes

    def render_segments(self, console: Console) -> str:
        """Return the prepared control sequences."""
        return self._codes


class TerminalApp(App[int]):
    """An app that skips frames while its terminal is slow, and then draws the newest one."""

    def __init__(self) -> None:
        super().__init__(driver_class=NonBlockingDriver)
        self.charset = CharacterSet()
        """The characters that the terminal can show; set before the first frame."""
        self.input_queue = InputQueue(self)
        self._skipped_frame = False
        self._collection_timer: Timer | None = None
        self._cached_filters: dict[tuple[str, CharacterSet], list[LineFilter]] = {}

    async def _process_messages(self, *arguments: Any, **options: Any) -> None:
        """Schedule tasks as commands and tests do: a new task starts when its creator waits.

        Textual would start each task at once, so that a worker ran before the one that it
        replaces has ended.
        """
        asyncio.get_running_loop().set_task_factory(None)
        async with TaskOwner() as tasks:
            if not options.get("headless"):  # only the driver of a terminal fills the queue
                with self._context():
                    tasks.keep_running("delivering keys", self.input_queue.deliver_forever)
            await super()._process_messages(*arguments, **options)

    @property
    def key_arrival_s(self) -> float:
        """When the key that is being handled arrived; on a busy machine, that can be long ago."""
        return self.input_queue.key_arrival_s if isinstance(self._driver, NonBlockingDriver) else time.monotonic()

    def call_when_shown(self, callback: Callable[[], None]) -> None:
        """Call back when the terminal shows the screen as it is now.

        A terminal answers a query after it has drawn all earlier output, so keys before the answer were typed without
        seeing this screen. For a terminal that answers no query, it is enough that the screen was sent.
        """
        if isinstance(self._driver, NonBlockingDriver):
            self.call_after_refresh(self._ask_terminal, self._driver, callback)
        else:
            callback()

    def _ask_terminal(self, driver: NonBlockingDriver, callback: Callable[[], None]) -> None:
        if self._skipped_frame:
            self.set_timer(FRAME_RETRY_DELAY_S, partial(self.call_when_shown, callback))
        elif self.input_queue.has_position_reports:
            self.input_queue.report_callbacks.append(callback)
            driver.write(CURSOR_POSITION_QUERY)
        else:
            callback()

    def get_line_filters(self) -> Sequence[LineFilter]:
        """The filters for all output; cached for each theme."""
        key = self.theme, self.charset
        if key not in self._cached_filters:
            filters = [f for f in super().get_line_filters() if not isinstance(f, (Monochrome, NoColor))]
            if os.environ.get("NO_COLOR"):
                colours = self.get_css_variables()
                filters.append(NoColourFilter(colours[name] for name in HIGHLIGHT_THEME_VARIABLES))
            self._cached_filters[key] = [*filters, CharacterFilter(self.charset)]
        return self._cached_filters[key]

    def set_timer(self, *arguments: Any, **options: Any) -> Timer:
        """Set a timer that fires even if it is overdue at its start.

        Textual would drop it; if it was for a resize, all later resizes would be ignored.
        """
        timer = super().set_timer(*arguments, **options)
        timer._skip = False
        return timer

    @property
    def _background_screens(self) -> list[Screen[Any]]:
        """The screens that show through the top one.

        An opaque screen has none: Textual would draw all of it again for each change of a hidden one.
        """
        is_opaque = self._screen_stack and self._screen_stack[-1].styles.background.a == 1
        return [] if is_opaque else super()._background_screens

    async def _replace_screen(self, screen: Screen[Any]) -> Screen[Any]:
        """Remove a closed screen, and free its memory soon."""
        await super()._replace_screen(screen)
        forget_removed_widgets()
        if self._collection_timer is None and not self.is_headless:
            self._collection_timer = self.set_timer(COLLECTION_DELAY_S, self._collect_garbage)
        return screen

    def _collect_garbage(self) -> None:
        self._collection_timer = None
        gc.collect()

    def action_redraw(self) -> None:
        """Redraw the whole screen."""
        if isinstance(self._driver, NonBlockingDriver):
            self._driver.reset_framebuffer()
        self.screen.refresh()

    @property
    def is_terminal_lent(self) -> bool:
        return isinstance(self._driver, NonBlockingDriver) and self._driver.is_lent

    async def run_login(self, greeting: str, argv: Sequence[str]) -> int:
        """Give the terminal to a program that logs in to a host, and return its exit status. Raises OSError.

        After a failed or lost connection it waits for Enter, so that the error can be read, and keys that were meant
        for the shell do not reach the console.
        """
        driver = self._driver
        if not isinstance(driver, NonBlockingDriver) or not driver.input_tty:
            raise OSError(errno.ENOTTY, "this console has no terminal")
        try:
            async with driver.lend_terminal(greeting) as settings:
                status = await run_in_foreground(argv, settings)
                if status == CONNECTION_FAILED_STATUS:
                    await asyncio.to_thread(os.write, 2, RETURN_PROMPT.encode())
                    await wait_for_enter()
                return status
        finally:
            self.refresh(layout=True)

    def _display(self, screen: Screen[Any], renderable: RenderableType | CompositorUpdate | None) -> None:
        driver = self._driver
        if isinstance(driver, NonBlockingDriver) and isinstance(renderable, CompositorUpdate) and not self._batch_count:
            if driver.is_lagging:
                if not self._skipped_frame:
                    self._skipped_frame = True
                    self.set_timer(FRAME_RETRY_DELAY_S, self._catch_up)
                return
            codes = driver.get_framebuffer(self.size, self.console).draw(renderable)
            renderable = DiffUpdate(codes) if codes else None
        super()._display(screen, renderable)  # type: ignore[arg-type]  # Textual itself passes such updates

    def copy_to_clipboard(self, text: str) -> None:
        """Copy through the terminal (OSC 52), which needs no program on this host."""
        self._clipboard = text
        if self._driver is not None:
            self._driver.write(make_clipboard_sequence(text, os.environ))

    def _catch_up(self) -> None:
        self._skipped_frame = False
        self.screen.refresh()


def make_clipboard_sequence(text: str, environ: Mapping[str, str]) -> str:
    """The control sequence that copies a text to the clipboard of the user's terminal, also through tmux and screen.

    tmux accepts it with `set-clipboard on`, and passes on a wrapped copy with `allow-passthrough on`; GNU screen passes
    on wrapped pieces.
    """
    encoded = base64.b64encode(text.encode()).decode()
    codes = f"\x1b]52;c;{encoded}\a"
    if "TMUX" in environ:
        doubled = codes.replace("\x1b", "\x1b\x1b")
        return f"{codes}\x1bPtmux;{doubled}\x1b\\"
    if "STY" in environ:
        pieces = [codes[start : start + GNU_SCREEN_CHUNK_SIZE] for start in range(0, len(codes), GNU_SCREEN_CHUNK_SIZE)]
        return "".join(f"\x1bP{piece}\x1b\\" for piece in pieces)
    return codes


def restore_terminal(attributes: list[Any]) -> None:
    """Restore the terminal when the driver no longer can; a terminal that accepts no output keeps its modes."""
    with suppress(termios.error, OSError):
        termios.tcsetattr(0, termios.TCSANOW, attributes)
        terminal = os.open(os.ttyname(2), os.O_WRONLY | os.O_NONBLOCK | os.O_NOCTTY)
        disconnect_terminal()  # output that the driver still holds must not follow
        os.write(terminal, RESET_SEQUENCE)


def disconnect_terminal() -> None:
    """Disconnect the process from the terminal: discard further output, and read no more input."""
    devnull = os.open(os.devnull, os.O_WRONLY)
    for stream in (1, 2):
        os.dup2(devnull, stream)
    idle_pipe, _ = os.pipe()  # the other end stays open: a closed one would return end of file all the time
    os.dup2(idle_pipe, 0)
