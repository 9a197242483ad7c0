"""The next step for a fault, as the planner has found it. It is recorded: new fields need defaults."""

from console.values.immutable import Immutable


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
    parameters: tuple[tuple[str, str], ...] = ()
    grade: str = ""
    """Of the accepted plan; empty after an instruction, and until the hosts have answered its checks."""
    remark: str = ""
    """Continues the words for the action: `, if its data is damaged`."""
    outlook: str = ""
    """What follows the action."""
