"""The capabilities that plugins provide; a class may provide several, and is asked with `isinstance`.

A read never raises: errors are in the view. A change raises `Refused` if the target refused
it and nothing changed, and `Unclear` if its answer was lost: the result is unknown until the next read.
"""

from console.ports.protocols.balancer import (
    AddsServers,
    BalancerPort,
    EndsSessions,
    FindsOldWorkers,
    LineChange,
    LooksAtConfiguration,
    OldWorkers,
    Persists,
    SetsAdmin,
    SetsWeight,
)
from console.ports.protocols.errors import MALFORMED, Refused, ShellError, Unclear
from console.ports.protocols.health import HealthCheck, ProbePort, ProbeReply, TellsSizing
from console.ports.protocols.host import Completed, HostFacts, HostKey, Route, Shell, Shells, TrustsHosts
from console.ports.protocols.inspection import ExplainsLog, Level, LogRecord, RawDocument, TellsLog, TellsRaw
from console.ports.protocols.journal import CopiedRecord, Forked, JournalCopy, NotKept, ReadsBack
from console.ports.protocols.lease import Claim, Holder, KeepsLease, LeaseState, LeaseStore
from console.ports.protocols.node import Closes, ServicePort, SizePort, Verb
from console.ports.protocols.permissions import Permission, TellsPermissions, Use
from console.ports.protocols.replica_set import (
    Freezes,
    LooksAtSpares,
    ProbesWrites,
    Reconfigures,
    ReplicaSetPort,
    Right,
    StepsDown,
    TellsRights,
)

__all__ = [
    "MALFORMED",
    "AddsServers",
    "BalancerPort",
    "Claim",
    "Closes",
    "Completed",
    "CopiedRecord",
    "EndsSessions",
    "ExplainsLog",
    "FindsOldWorkers",
    "Forked",
    "Freezes",
    "HealthCheck",
    "Holder",
    "HostFacts",
    "HostKey",
    "JournalCopy",
    "KeepsLease",
    "LeaseState",
    "LeaseStore",
    "Level",
    "LineChange",
    "LogRecord",
    "LooksAtConfiguration",
    "LooksAtSpares",
    "NotKept",
    "OldWorkers",
    "Permission",
    "Persists",
    "ProbePort",
    "ProbeReply",
    "ProbesWrites",
    "RawDocument",
    "ReadsBack",
    "Reconfigures",
    "Refused",
    "ReplicaSetPort",
    "Right",
    "Route",
    "ServicePort",
    "SetsAdmin",
    "SetsWeight",
    "Shell",
    "ShellError",
    "Shells",
    "SizePort",
    "StepsDown",
    "TellsLog",
    "TellsPermissions",
    "TellsRaw",
    "TellsRights",
    "TellsSizing",
    "TrustsHosts",
    "Unclear",
    "Use",
    "Verb",
]
