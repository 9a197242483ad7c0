"""The next step for a fault, as the planner has found it. It is recorded: new fields need defaults."""

from datetime import datetime

from console.base.values.immutable import Immutable


class Repair(Immutable, kw_only=True):
    """An action, an instruction for a person, or an instruction and the action that follows it."""

    finding: tuple[str, str]
    """The key of the finding."""
    instruction: str = ""
    hosts: tuple[str, ...] = ()
    """Where the instruction is carried out; empty if it is to wait."""
    obstacle: str = ""
    """Why the action is not offered yet: the check that refuses it, or the attempt that did not help."""
    action: str = ""
    target: str = ""
    runbook: str = ""
    """The runbook to run in place of an action."""
    parameters: tuple[tuple[str, str], ...] = ()
    grade: str = ""
    """The grade of the accepted plan; empty after an instruction, and until the hosts have answered its checks."""
    remark: str = ""
    """A text that continues the words for the action, such as `, if its data is damaged`."""
    outlook: str = ""
    """What follows the action."""
    attempts_since: datetime | None = None
    """The time from which runs count as attempts. A console that starts later takes it from the recording."""
    is_remedy: bool = False
    """Whether this step may end an outage, so its finding is shown first."""

    @property
    def is_wait(self) -> bool:
        return bool(self.instruction) and not (self.hosts or self.action)
