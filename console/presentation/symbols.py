"""The symbol of each state, for screens and commands: no state is shown by colour alone."""

from console.cluster.snapshot import MemberState
from console.presentation.rows import Status, StatusLevel

SYMBOL_BY_LEVEL = {
    StatusLevel.PLAIN: " ",
    StatusLevel.PROMINENT: " ",
    StatusLevel.QUIET: "·",
    StatusLevel.INFO: "·",
    StatusLevel.OK: "●",
    StatusLevel.CHANGING: "◎",
    StatusLevel.OFF: "○",
    StatusLevel.WARNING: "▲",
    StatusLevel.FAILED: "■",
    StatusLevel.UNKNOWN: "?",
}
SYMBOL_BY_MEMBER_STATE: dict[str, str] = {MemberState.PRIMARY: "◆", MemberState.ARBITER: "○"}


def get_symbol(status: Status) -> str:
    return SYMBOL_BY_MEMBER_STATE.get(status.label, SYMBOL_BY_LEVEL[status.severity])
