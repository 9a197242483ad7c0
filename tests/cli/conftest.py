"""Fixtures: plain mode in a pseudo-terminal, and a C library with faults."""

import os
import pty
import select
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path

import pytest
from click.testing import CliRunner

from console.cli.common.exit_codes import run_for_exit_code
from console.cli.root import root
from tests.memory import WORLDS_BY_NAME, cluster_file

LONGEST_S = 60.0
"""Timeout for a prompt on a busy machine."""


def environment(tmp_path: Path) -> dict[str, str]:
    those = {**os.environ, "HOME": str(tmp_path), "TERM": "dumb", "WATCHKEEPER_STATE_DIR": str(tmp_path / "state")}
    return {name: value for name, value in those.items() if name not in ("XDG_CONFIG_HOME", "FORCE_COLOR")}


def watchkeeper(tmp_path: Path, *words: str, typed: str = "") -> tuple[int, str, str]:
    """Exit code, stdout and stderr of a command; clusters in memory are new, as in a process of its own."""
    WORLDS_BY_NAME.clear()
    with CliRunner().isolation(input=typed, env={**dict.fromkeys(os.environ), **environment(tmp_path)}) as streams:
        code = run_for_exit_code(lambda: root.main(list(words), standalone_mode=False))
        out, err = (stream.getvalue().decode() for stream in streams[:2])
    return code, out, err


def command(tmp_path: Path, name: str, *options: str) -> list[str]:
    path = tmp_path / f"{name}.toml"
    if not path.exists():
        path.write_text(cluster_file(name))
    return [sys.executable, "-m", "console", "--plain", "--cluster", str(path), *options]


class Typist:
    """A pseudo-terminal with plain mode in it."""

    def __init__(self, argv: list[str], env: dict[str, str]) -> None:
        self.master, slave = pty.openpty()
        streams = [(os.POSIX_SPAWN_DUP2, slave, number) for number in range(3)]
        self.pid = os.posix_spawnp("setsid", ["setsid", "--ctty", *argv], env, file_actions=streams)
        os.close(slave)
        self.seen = ""

    def read_until(self, words: str) -> str:
        """The output since the last call, up to and including this text."""
        ends_s = time.monotonic() + LONGEST_S
        while words not in self.seen:
            assert time.monotonic() < ends_s, f"{words!r} was not shown: {self.seen}"
            if select.select([self.master], [], [], 0.5)[0]:
                try:
                    self.seen += os.read(self.master, 65536).decode("utf-8", "replace")
                except OSError:
                    raise AssertionError(f"it ended before {words!r} was shown: {self.seen}") from None
        end = self.seen.index(words) + len(words)
        told, self.seen = self.seen[:end], self.seen[end:]
        return told

    def type(self, words: str) -> None:
        os.write(self.master, words.encode() + b"\n")

    def control(self, key: str) -> None:
        os.write(self.master, bytes([ord(key) - 64]))

    def ended(self) -> int:
        """Wait for the exit code."""
        while True:
            try:
                if not os.read(self.master, 65536):
                    break
            except OSError:
                break
        return os.waitstatus_to_exitcode(os.waitpid(self.pid, 0)[1])


Typing = Callable[..., Typist]


@pytest.fixture
def typing(tmp_path: Path) -> Iterator[Typing]:
    typists: list[Typist] = []

    def begin(name: str, *, through: tuple[str, ...] = ()) -> Typist:
        typists.append(Typist([*through, *command(tmp_path, name)], environment(tmp_path)))
        return typists[-1]

    yield begin
    for typist in typists:
        with suppress(ProcessLookupError, ChildProcessError):
            os.kill(typist.pid, signal.SIGKILL)
            os.waitpid(typist.pid, 0)
        os.close(typist.master)


@pytest.fixture(scope="session")
def faulty_libc(tmp_path_factory: pytest.TempPathFactory) -> str:
    """The library of `faulty_libc.c`, for LD_PRELOAD."""
    compiler = shutil.which("cc")
    if not compiler:
        pytest.skip("needs a C compiler")
    library = tmp_path_factory.mktemp("libc") / "faulty.so"
    source = Path(__file__).with_name("faulty_libc.c")
    subprocess.run([compiler, "-shared", "-fPIC", "-o", library, source, "-ldl"], check=True)
    return str(library)
