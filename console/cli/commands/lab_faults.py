"""The faults of the lab as commands, for `lab` and for the console of the demo; each is recorded in the journal."""

from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from typing import NamedTuple

from console import lab
from console.change.journal import Journal, JournalError
from console.change.journal.events import LabFaultChanged
from console.config.locations import select_state_dir
from console.lab.layout import get_lab_dir
from console.lab.nodes import find_node


class Fault(NamedTuple):
    """One command that breaks or repairs a node."""

    apply: Callable[[str, Path, str], None]
    description: str
    result: str
    """What is true afterwards; `{}` is the node."""
    balancer_result: str = ""
    """The result for a load balancer, if it differs from `result`."""


FAULTS = {
    "kill": Fault(lab.kill, "Kill the process of a node (SIGKILL).", "The process of {} was killed"),
    "pause": Fault(lab.pause, "Pause the process of a node (SIGSTOP).", "The process of {} was paused"),
    "resume": Fault(lab.resume, "Resume a paused node (SIGCONT).", "The process of {} was resumed"),
    "partition": Fault(
        lab.partition, "Block all traffic to a node; connections hang without a reset.", "Traffic to {} is blocked"
    ),
    "fail": Fault(
        lab.fail,
        "Make a server answer 500, or put a mistake into a load balancer's file.",
        "{} answers requests with status 500",
        "The configuration file of {} has a mistake",
    ),
    "lock": Fault(lab.lock, "Lock a member for a backup (fsyncLock).", "{} is locked for a backup"),
    "slow-query": Fault(
        lab.slow_query, "Start a query on a member that runs for ten minutes.", "A slow query is running on {}"
    ),
    "close": Fault(lab.close, "Disable the frontends of a load balancer.", "The frontends of {} are disabled"),
    "heal": Fault(lab.heal, "Repair a node: start or resume its process, and end its other faults.", "{} was repaired"),
}


def apply_fault(verb: str, lab_name: str, state_dir: Path, node: str) -> str:
    """Break or repair a node, record that, and return the result as a sentence. Raises LabError."""
    fault = FAULTS[verb]
    cluster_file = get_lab_dir(lab_name, state_dir) / "cluster.toml"
    fault.apply(lab_name, state_dir, node)
    is_balancer = find_node(node).role == "balancer"
    result = (fault.balancer_result if is_balancer and fault.balancer_result else fault.result).format(node)
    try:
        with closing(Journal.open(select_state_dir(state_dir, cluster_file), lab_name)) as journal:
            journal.write_blocking(LabFaultChanged(message=result), action=f"lab {verb}", target=node)
    except JournalError as error:
        return f"{result}, but this is missing from the history. {error}"
    return result
