"""Real processes of a site, each with its own control script, which the console uses too."""

import json
import shlex
import socket
import subprocess
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

PATIENCE_S = 60.0

SCRIPT = """#!/bin/sh
# {name} state|start|stop|kill
pid=$(cat {pid} 2>/dev/null)
runs() {{ case "$(cut -d' ' -f3 "/proc/${{pid:-none}}/stat" 2>/dev/null)" in ''|Z) return 1;; esac; }}
end() {{ runs && kill "$@" "$pid" && kill -CONT "$pid" 2>/dev/null; while runs; do sleep 0.05; done; rm -f {pid}; }}
case $1 in
state) runs && echo running || echo stopped;;
start) runs || {{ setsid {command} >>{log} 2>&1 </dev/null & echo $! >{pid}; }};;
stop) end;;
kill) end -9;;
esac
"""


@dataclass(frozen=True)
class Service:
    """One process, identified by the pid file of its script."""

    name: str
    script: Path

    def __call__(self, verb: str) -> str:
        """Start, stop or kill it and wait for the result, or return its state."""
        done = subprocess.run(["sh", str(self.script), verb], capture_output=True, text=True, timeout=60, check=True)
        return done.stdout.strip()

    @property
    def table(self) -> str:
        """Its `service` table in a cluster file."""
        verbs = (f"{verb} = {json.dumps(['sh', str(self.script), verb])}" for verb in ("state", "start", "stop"))
        return f'service = {{ plugin = "command", {", ".join(verbs)} }}'


@contextmanager
def running(folder: Path, name: str, command: Sequence[str]) -> Iterator[Service]:
    """Run a process until the end of the block."""
    script = folder / f"{name}.sh"
    paths = {"pid": shlex.quote(str(folder / f"{name}.pid")), "log": shlex.quote(str(folder / f"{name}.log"))}
    script.write_text(SCRIPT.format(name=name, command=shlex.join(command), **paths))
    service = Service(name, script)
    service("start")
    try:
        yield service
    finally:
        service("kill")  # a regular stop of mongod takes longer


def free_port(address: str = "127.0.0.1") -> int:
    """A free port."""
    with socket.socket() as listener:
        listener.bind((address, 0))
        return int(listener.getsockname()[1])


def until[T](ask: Callable[[], T], met: Callable[[T], object], what: str) -> T:
    """The first result that meets a condition."""
    ends_s = time.monotonic() + PATIENCE_S
    while not met(found := ask()):
        assert time.monotonic() < ends_s, f"{what}: not within {PATIENCE_S:g} s, the last answer was {found}"
        time.sleep(0.05)
    return found
