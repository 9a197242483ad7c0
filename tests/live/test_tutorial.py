"""The commands of the tutorial work, in their order, on a new lab."""

import json
import os
import subprocess
import sys
import time
from pathlib import Path

import pytest

from console import lab as labs
from tests.documents import DOCS, list_shell_lines

pytestmark = [pytest.mark.live, pytest.mark.alone]

ACTIVATE = ". .venv/bin/activate"
WAITS_FOR_THE_ELECTION = "watchkeeper run start"
"""Before this command, the tutorial lets its reader wait for a new Primary."""


@pytest.mark.timeout(300)
def test_every_command_of_the_tutorial_succeeds(short_dir: Path) -> None:
    state_dir = short_dir / "tutorial"
    environment = {**os.environ, "WATCHKEEPER_STATE_DIR": str(state_dir), "XDG_CONFIG_HOME": str(short_dir / "config")}

    def run(line: str) -> str:
        result = subprocess.run(line, shell=True, env=environment, input="", capture_output=True, text=True)
        assert result.returncode == 0, f"{line}\n{result.stdout}{result.stderr}"
        return result.stdout

    def has_primary() -> bool:
        return json.loads(run("watchkeeper status --json"))["replica_set"]["primary"] is not None

    outputs = {}
    labs.up("lab", state_dir, report=lambda text: None)
    try:
        for line in list_shell_lines(DOCS / "tutorial/first-steps.md"):
            if line == ACTIVATE:
                environment["PATH"] = f"{Path(sys.executable).parent}:{environment['PATH']}"
            elif line.startswith("export "):
                name, _, value = line.removeprefix("export ").partition("=")
                environment[name] = value
            else:
                while line.startswith(WAITS_FOR_THE_ELECTION) and not has_primary():
                    time.sleep(1)
                outputs[line] = run(line)
    finally:
        labs.down("lab", state_dir)
    history = outputs["watchkeeper timeline"]
    assert [words for words in ("db1 failed", "took over", "drain app2", "start db1") if words not in history] == []
