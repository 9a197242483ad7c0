"""A command line of an operator at a terminal, and what the terminal shows."""

import os
import pty
import re
import select
import signal
import subprocess
import termios
import time
from collections.abc import Mapping
from contextlib import suppress
from typing import Self

import pyte

from tests.live.hosts.site.operators import COMMAND_TIMEOUT_S, Operator

COLUMNS, ROWS = 120, 40
QUESTION_PAUSE_S = 1.0
"""A line that ends with a colon, and is followed by nothing for this long, is a question."""


class Terminal:
    """Runs a line in the operator's shell during a `with` block."""

    def __init__(self, operator: Operator, line: str) -> None:
        self.output = ""
        self._screen = pyte.Screen(COLUMNS, ROWS)
        self._stream = pyte.ByteStream(self._screen)
        self._keyboard, terminal = pty.openpty()
        termios.tcsetwinsize(terminal, (ROWS, COLUMNS))
        argv = ["setsid", "--ctty", *operator.make_command("sh", "-c", line)]
        self._process = subprocess.Popen(argv, stdin=terminal, stdout=terminal, stderr=terminal)
        os.close(terminal)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        if self._process.poll() is None:
            os.killpg(self._process.pid, signal.SIGKILL)
        self._process.wait()
        os.close(self._keyboard)

    @property
    def screen(self) -> str:
        return "\n".join(map(str.rstrip, self._screen.display)).rstrip()

    def type(self, text: str) -> None:
        os.write(self._keyboard, text.encode())

    def wait_for(self, pattern: str) -> None:
        ends_s = time.monotonic() + COMMAND_TIMEOUT_S / 3
        while not re.search(pattern, self.screen):
            assert time.monotonic() < ends_s, f"{pattern!r} is not shown:\n{self.screen}"
            self._read()

    def finish(self, answers: Mapping[str, str]) -> None:
        """Answer each question by the pattern of its start. Any other question fails, as does an exit code but 0."""
        ends_s = time.monotonic() + COMMAND_TIMEOUT_S
        while (has_read := self._read()) or self._process.poll() is None:
            assert time.monotonic() < ends_s, self.output
            if not has_read and self.output.endswith(": "):
                matching = [text for start, text in answers.items() if re.search(rf"(?m)^({start}).*\Z", self.output)]
                assert matching, f"an unplanned question:\n{self.output}"
                self.type(f"{matching[0]}\n")
                self.output += "\n"
        assert self._process.returncode == 0, f"{self.output[:3000]}\n…\n{self.screen}"

    def _read(self) -> bool:
        with suppress(OSError):  # the command has ended
            if select.select([self._keyboard], [], [], QUESTION_PAUSE_S)[0]:
                data = os.read(self._keyboard, 65536)
                self._stream.feed(data)
                self.output += data.decode(errors="replace").replace("\r", "")
                return bool(data)
        return False


def type_line(operator: Operator, line: str, answers: Mapping[str, str] | None = None) -> Terminal:
    """Run a line to its successful end."""
    with Terminal(operator, line) as terminal:
        terminal.finish(answers or {})
    assert "Traceback" not in terminal.output, terminal.output
    print(f"{operator.name}$ {line}\n{terminal.screen}")  # noqa: T201
    return terminal
