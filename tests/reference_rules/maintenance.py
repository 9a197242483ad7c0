"""The reference for maintenance of members, from MongoDB's manual.

- A member without data votes, but acknowledges nothing until its initial sync ends. Acknowledged writes are safe if a
  majority has them without it. (Resync a Member of a Replica Set)
- The feature compatibility version is raised only when all members run the new version. (Upgrade a Replica Set)
- Oplog and certificate are changed on one running member with data. (replSetResizeOplog, rotateCertificates)
- Only operations of clients are ended, and no index builds. Neither that nor an unlock needs a Primary. (killOp)
"""

from tests.reference_rules import reference
from tests.reference_rules.reference import YES
from tests.reference_rules.states import State


def resync(state: State, target: int) -> str:
    member = state.members[target]
    if member.up and (not member.lately or member.locked or target in state.primaries):
        return "it is not known to be a secondary, or is locked"
    if not member.up and (not member.missed or member.stuck == "hung"):
        return "it may still use its files"
    if not _has_one_primary(state):
        return "there is no single Primary"
    if not reference.keeps_primary(state, {target}):
        return "the Primary would not reach a majority"
    if reference.is_needed_for_default(state, target):
        return "the default write concern needs it"
    return YES if reference.has_other_majority(state, target, {target}) else "no majority of others has the data"


def delete_old_data(state: State, target: int) -> str:
    if not (state.members[target].up or state.members[target].missed):
        return "its directory cannot be identified"
    return YES if reference.has_other_majority(state, target, set()) else "no majority of others has the data"


def rotate_certificates(state: State, target: int) -> str:
    member = state.members[target]
    serves = member.up and member.lately and not member.recovering
    return YES if serves and state.operable else "it does not serve, or we lack the privilege"


def enlarge_oplog(state: State, target: int) -> str:
    return "it is locked for a backup" if state.members[target].locked else rotate_certificates(state, target)


def enlarge_live(state: State, target: int) -> str:
    """More memory or disk harms nothing, and may be what a member that is down needs."""
    return "it is locked for a backup" if state.members[target].up and state.members[target].locked else YES


def shrink_live(state: State, target: int) -> str:
    """Below the size of its cache."""
    return enlarge_live(state, target) if state.members[target].up and state.operable else "its cache would stay"


def shrink_with_restart(state: State, target: int) -> str:
    return shrink_live(state, target) or reference.turn_member(state, target)


def raise_compatibility(state: State, _: int) -> str:
    if not _has_one_primary(state) or not state.operable:
        return "there is no single Primary, or we lack the privilege"
    for member in state.members:
        replicates = member.arbiter or (member.newest and not member.recovering)
        if not (member.up and member.lately and replicates and member.upgraded) or member.locked:
            return "a member is old, or could not follow"
    return YES


def end_operation(state: State, target: int) -> str:
    is_query = state.members[target].operation == "query"
    return release_backup_lock(state, target) if is_query else "it is protected, or not the chosen operation"


def release_backup_lock(state: State, target: int) -> str:
    return YES if state.members[target].up and state.operable else "it is down, or we lack the privilege"


def _has_one_primary(state: State) -> bool:
    return len(state.primaries) == 1 and state.members[state.primaries[0]].lately
