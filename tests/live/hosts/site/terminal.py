"""A command line of an operator at a terminal, and what the terminal shows."""

import re
import time
from collections.abc import Mapping

from tests.live.hosts.site.operators import COMMAND_TIMEOUT_S, Operator
from tests.live.terminal import Terminal

QUESTION_PAUSE_S = 1.0
"""A line that ends with a colon, and is followed by nothing for this long, is a question."""


class CommandLine(Terminal):
    """Runs a line in the operator's shell during a `with` block."""

    def __init__(self, operator: Operator, line: str) -> None:
        super().__init__(operator.make_command("sh", "-c", line))

    def finish(self, answers: Mapping[str, str], exit_code: int = 0, timeout_s: float = COMMAND_TIMEOUT_S) -> None:
        """Answer each question by the pattern of its start. Any other question fails, as does another exit code."""
        ends_s = time.monotonic() + timeout_s
        while (has_read := self.read(QUESTION_PAUSE_S)) or self.process.poll() is None:
            assert time.monotonic() < ends_s, self.output
            if not has_read and self.output.endswith(": "):
                matching = [text for start, text in answers.items() if re.search(rf"(?m)^({start}).*\Z", self.output)]
                assert matching, f"an unplanned question:\n{self.output}"
                self.type(f"{matching[0]}\n")
                self.output += "\n"
        assert self.process.returncode == exit_code, f"{self.output[:3000]}\n…\n{self.screen}"


def type_line(operator: Operator, line: str, answers: Mapping[str, str] | None = None, exit_code: int = 0) -> Terminal:
    """Run a line to its end."""
    with CommandLine(operator, line) as terminal:
        terminal.finish(answers or {}, exit_code)
    assert "Traceback" not in terminal.output, terminal.output
    print(f"{operator.name}$ {line}\n{terminal.screen}")  # noqa: T201
    return terminal
