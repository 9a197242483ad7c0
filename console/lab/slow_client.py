"""Child process: runs one slow query on a member, until it is ended or has read all of its documents."""

import sys
from pathlib import Path

from console.lab import replica_set
from console.lab.error import LabError
from console.lab.nodes import find_node
from console.lab.record import load_record_in

if __name__ == "__main__":
    try:
        replica_set.run_slow_query(load_record_in(Path(sys.argv[1])).layout, find_node(sys.argv[2]))
    except LabError as error:
        sys.exit(str(error))
