"""The lab: a real cluster on the loopback interface, started without root."""

from console.lab.error import LabError
from console.lab.faults import close, fail, heal, kill, lock, partition, pause, resume, slow_query
from console.lab.ledger import read_traffic_report, reset_write_gaps
from console.lab.lifecycle import down, up
from console.lab.status import LabStatus, NodeStatus, status, wait_until_healthy

__all__ = [
    "LabError",
    "LabStatus",
    "NodeStatus",
    "close",
    "down",
    "fail",
    "heal",
    "kill",
    "lock",
    "partition",
    "pause",
    "read_traffic_report",
    "reset_write_gaps",
    "resume",
    "slow_query",
    "status",
    "up",
    "wait_until_healthy",
]
