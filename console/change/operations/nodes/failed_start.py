"""Notices that a service has exited during its start, and reads why from its log."""

import time
from collections.abc import Collection

from console.base.values.text import clean
from console.cluster.snapshot import ServiceState, Snapshot
from console.watch.inspection import logs
from console.watch.instances.plugin_instances import PluginInstances

STARTUP_GRACE_S = 3.0
"""The time that a service gets if it was never seen running: a script may return before it writes a PID file."""
UNEXPLAINED_STARTUP_GRACE_S = 15.0
"""That time if it is only reported as stopped: after a crash, mongod writes its lock file when it has recovered."""
TAIL_LINES = 5
MAX_ERROR_LINES = 2
MAX_LINE_LENGTH = 400


class ServiceExitDetector:
    """Follows one service from the answer to its start command."""

    def __init__(self, node: str, *, confirmed: bool) -> None:
        """Begin to follow the service.

        Without `confirmed`, the answer was lost, and the start may still be on its way.
        """
        self._node = node
        self._confirmed = confirmed
        self._answered_s = time.monotonic()
        self._has_run = False

    def describe_exit(self, snapshot: Snapshot) -> str | None:
        """The failure, if the service has exited; otherwise None."""
        node = snapshot.find_node(self._node)
        if node is None or node.service_state_age_s is None:
            return None
        read_after_s = time.monotonic() - node.service_state_age_s - self._answered_s
        if read_after_s < 0:
            return None
        self._has_run |= node.service_state is ServiceState.RUNNING
        is_unexplained = node.service_state is ServiceState.STOPPED and node.service_state_reason in ("", "stopped")
        grace_s = UNEXPLAINED_STARTUP_GRACE_S if is_unexplained else STARTUP_GRACE_S
        should_run = self._has_run or (self._confirmed and read_after_s >= grace_s)
        has_exited = node.service_state in (ServiceState.STOPPED, ServiceState.PARTIAL) or node.service_restarting
        if should_run and has_exited:
            reason = node.service_state_reason or node.service_state
            return f"the service of {node.name} exited during its start ({reason})"
        return None


async def read_log_tail(plugins: PluginInstances, node: str, secrets: Collection[str]) -> list[str]:
    """The end of the log without secrets, or why it cannot be read.

    The last errors before it are included: mongod logs dozens of lines about its shutdown after the cause.
    """
    log = await logs.read_log(plugins, node, secrets=secrets, is_service_only=True)
    if log.problem:
        return [f"cannot read the log of {node}: {log.problem}"]
    entries = [(line, record) for line, record in zip(log.lines, log.records, strict=True) if line.strip()]
    errors = [(line, record) for line, record in entries[:-TAIL_LINES] if record and record.level in ("error", "fatal")]
    return [
        f"log of {node}: {clean(logs.format_record(record) if record else line, MAX_LINE_LENGTH)}"
        for line, record in (*errors[-MAX_ERROR_LINES:], *entries[-TAIL_LINES:])
    ] or [f"the log of {node} is empty"]
