"""Child process: stops the lab when its owner process has ended for any reason."""

import sys
import time
from pathlib import Path

from console.lab import processes
from console.lab.lifecycle import down

POLL_INTERVAL_S = 0.5


def _guard(home: Path, owner: processes.LabProcess) -> None:
    while processes.read_state(owner) != "dead":
        time.sleep(POLL_INTERVAL_S)
    down(home.name, home.parent.parent)


if __name__ == "__main__":
    _guard(Path(sys.argv[1]), processes.LabProcess(int(sys.argv[2]), int(sys.argv[3])))
