"""The command line in its own process, on a cluster in memory that writes down every command that it receives."""

import os
import subprocess
import sys
from dataclasses import dataclass, field
from pathlib import Path

from console.change.journal import JOURNAL_FILE, Journal, Record, verify_chain
from tests.memory import cluster_file

NAME = "shop"
PROGRAM = """
import sys
from tests.memory import world
from console.cli import main

sent = open(sys.argv.pop(1), "a", buffering=1)
for name, balancer in world("shop").balancers.items():
    balancer.before_command_hook = lambda command, name=name: print(name, command, file=sent)
{before}
main()
"""


@dataclass
class ConsoleProcess:
    """Runs commands with one state directory; `before` is more Python code for the process."""

    folder: Path
    before: str = ""
    environment: dict[str, str] = field(default_factory=dict)
    cluster_text: str = cluster_file(NAME)

    @property
    def state(self) -> Path:
        """The state directory."""
        return self.folder / "state"

    def start(self, *words: str, through: tuple[str, ...] = ()) -> subprocess.Popen[str]:
        """Start a command, by another program if one is given."""
        cluster = self.folder / "cluster.toml"
        cluster.write_text(self.cluster_text)
        program = (sys.executable, "-c", PROGRAM.format(before=self.before), str(self.folder / "sent"))
        return subprocess.Popen(
            [*through, *program, *words, "--cluster", str(cluster), "--state-dir", str(self.state)],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
            env={**os.environ, **self.environment},
        )

    def run(self, *words: str, through: tuple[str, ...] = ()) -> tuple[int, str]:
        """Exit code and output."""
        process = self.start(*words, through=through)
        out, err = process.communicate(timeout=100)
        assert "Traceback" not in err, err
        return process.returncode, out + err

    def change(self, action: str, target: str, *, through: tuple[str, ...] = ()) -> tuple[int, str]:
        """Run an action."""
        return self.run("run", action, target, "--yes", "--reason", "a test", through=through)

    @property
    def sent(self) -> list[str]:
        """The commands that the load balancers have received, also from former processes."""
        path = self.folder / "sent"
        return path.read_text().splitlines() if path.exists() else []

    def records(self) -> list[Record]:
        """The journal, whose chain must be whole."""
        assert verify_chain(self.state / JOURNAL_FILE).ok
        journal = Journal.open(self.state, NAME, read_only=True)
        try:
            return list(journal.read_records())
        finally:
            journal.close()
