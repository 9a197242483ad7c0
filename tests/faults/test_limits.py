"""Input that is much too large or too deeply nested is refused with little memory, with the limit and the fix."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.thorough

ROOT = Path(__file__).parent.parent.parent
SHORTEN = "check that this is the right file, or shorten it"
SAID = {
    "record": "record 1 was changed",
    "cluster file": f"larger than 4096 KiB: {SHORTEN}",
    "nested lists": "tables and lists are nested more than 20 deep: remove brackets or dots",
    "dotted key": "line 1: tables and lists are nested more than 20 deep",
    "many long keys": "line 1: tables and lists are nested more than 20 deep",
    "many short keys": "more than 100,000 opening brackets and dots",
    "runbook": f"larger than 32 KiB: {SHORTEN}",
    "keys": f"larger than 1024 KiB: {SHORTEN}; the default keys are used",
    "theme": f"larger than 1024 KiB: {SHORTEN}",
    "secret": f"larger than 64 KiB: {SHORTEN}",
    "SSH key": f"larger than 64 KiB: {SHORTEN}",
    "known_hosts": f"larger than 16384 KiB: {SHORTEN}",
    "configuration of a load balancer": f"larger than 4096 KiB: {SHORTEN}",
    "output of a command": "the output is larger than 256 KiB",
}


@pytest.mark.timeout(600)  # for a busy machine: it needs 5 s of CPU time
def test_huge_input_is_refused_with_little_memory(tmp_path: Path) -> None:
    done = subprocess.run(
        [sys.executable, "-m", "tests.faults.limited", str(tmp_path)],
        capture_output=True,
        text=True,
        check=False,
        cwd=ROOT,
        env={**os.environ, "HOME": str(tmp_path)},
    )
    answers = dict(line.split("\t", 1) for line in done.stdout.splitlines() if "\t" in line)
    assert answers.keys() == SAID.keys(), done.stderr
    assert {name: says for name, says in answers.items() if SAID[name] not in says} == {}
