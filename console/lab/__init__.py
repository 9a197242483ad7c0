"""The lab: a real cluster on the loopback interface, started without root."""

from console.lab.error import LabError
from console.lab.faults import close, fail, heal, kill, lock, partition, pause, resume
from console.lab.health import await_green
from console.lab.lifecycle import down, up
from console.lab.report import reset_gap, traffic_report
from console.lab.status import LabStatus, NodeStatus, status

__all__ = [
    "LabError",
    "LabStatus",
    "NodeStatus",
    "await_green",
    "close",
    "down",
    "fail",
    "heal",
    "kill",
    "lock",
    "partition",
    "pause",
    "reset_gap",
    "resume",
    "status",
    "traffic_report",
    "up",
]
