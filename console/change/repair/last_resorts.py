"""The runbooks that give up lost members.

Only a person can know that a member will not return. So such a runbook is never the first step: it follows the
instruction to bring the member back, and only if its dry run reaches the end.
"""

from collections.abc import Iterator
from functools import cache

from console.change.runbook.format import Runbook
from console.cluster.snapshot import Snapshot
from console.config.locations import BUNDLED_RUNBOOKS_DIR


def list_last_resorts(lost: tuple[str, ...], snapshot: Snapshot) -> Iterator[tuple[Runbook, dict[str, str]]]:
    """Yield each runbook that can give up these lost members, with the values of its parameters."""
    if not all(map(snapshot.find_member, lost)):
        return
    if snapshot.replica_set.primary:
        for spare in snapshot.spare_members:
            yield _read_bundled_runbook("replace-member"), {"failed": lost[0], "prepared": spare.name}
        return
    for member in snapshot.replica_set.members:
        if member.up:
            yield _read_bundled_runbook("recover-majority"), {"survivor": member.name}


@cache
def _read_bundled_runbook(name: str) -> Runbook:
    return Runbook.read(BUNDLED_RUNBOOKS_DIR / f"{name}.toml")
