"""Runs every parser on damaged input: only its documented errors may be raised.

python -m tests.faults --seed 7 parsers
"""

import asyncio
import inspect
import signal
import traceback
import warnings
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from hypothesis import HealthCheck, Phase, given, seed, settings

from tests.faults.figure import Figure
from tests.faults.parsed import PARSERS, Parser

INPUTS, INPUTS_IN_FILES = 500, 200
"""Inputs for each parser, and for one that reads files."""
SHOWN_CHARACTERS = 300
CPU_TIMEOUT_S = 30
ROOT = Path(__file__).parent.parent.parent


class HangError(Exception):
    """A parser did not finish one input."""


@contextmanager
def limit_cpu_time() -> Iterator[None]:
    """Raises HangError in the code that runs, so that a hang is reported with its line, like a crash."""

    def interrupt(*_: object) -> None:
        raise HangError

    signal.signal(signal.SIGVTALRM, interrupt)
    signal.setitimer(signal.ITIMER_VIRTUAL, CPU_TIMEOUT_S)
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_VIRTUAL, 0)


@dataclass
class Tried:
    """The inputs that one parser got."""

    parser: Parser
    count: int = 0
    crashes: dict[str, str] = field(default_factory=dict)
    """The shortest input of each crash, by error and line."""

    def take(self, runner: asyncio.Runner, given: Any) -> None:
        """Run the parser on one input."""
        self.count += 1
        try:
            with limit_cpu_time():
                found = self.parser.parse(given)
                if inspect.iscoroutine(found):
                    runner.run(found)
        except self.parser.refuses:
            return
        except Exception as crash:  # noqa: BLE001 - this is what is looked for
            where, shown = place(crash), repr(given)
            if len(shown) < len(self.crashes.get(where, shown + " ")):
                self.crashes[where] = shown

    @property
    def wrong(self) -> Iterator[str]:
        """One sentence for each crash."""
        for where, shown in self.crashes.items():
            cut = shown if len(shown) <= SHOWN_CHARACTERS else f"{shown[:SHOWN_CHARACTERS]}… ({len(shown)} characters)"
            yield f"{self.parser.name}: {where}: {cut}"


def place(crash: BaseException) -> str:
    """The error, and the last line of this project that it passed."""
    frames = traceback.extract_tb(crash.__traceback__)
    own = [frame for frame in frames if "/console/" in frame.filename or "/plugins/" in frame.filename]
    last = (own or frames)[-1]
    path = Path(last.filename)
    file = path.relative_to(ROOT) if path.is_relative_to(ROOT) else path
    return f"{type(crash).__name__} in {file}:{last.lineno}"


def tried(parser: Parser, count: int, start: int | None = None) -> Tried:
    """Run one parser on this many inputs; without a seed, always on the same ones."""
    found = Tried(parser)
    with asyncio.Runner() as runner, warnings.catch_warnings():
        warnings.simplefilter("ignore")

        @settings(
            max_examples=count,
            derandomize=start is None,
            database=None,
            deadline=None,
            phases=[Phase.generate],
            suppress_health_check=list(HealthCheck),
        )
        @given(parser.inputs)
        def take(text: Any) -> None:
            found.take(runner, text)

        (take if start is None else seed(start)(take))()
    return found


def measure(seed: int) -> Sequence[Figure]:
    """Every parser on INPUTS inputs."""
    found = [tried(parser, INPUTS_IN_FILES if parser.slow else INPUTS, seed) for parser in PARSERS]
    crashes = tuple(says for one in found for says in one.wrong)
    return (Figure("inputs parsed", sum(one.count for one in found), "crashes", crashes),)
