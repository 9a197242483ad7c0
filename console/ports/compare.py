"""The comparison before a replica set's configuration is set, the same for every plugin."""

from collections.abc import Sequence

from console.cluster.configuration import MemberConfigs, difference, reapply_config_change
from console.cluster.views import MemberConfig
from console.ports.protocols import Refused


def to_do(
    before: Sequence[MemberConfig],
    after: Sequence[MemberConfig],
    found: Sequence[MemberConfig],
    *,
    thorough: bool = False,
) -> MemberConfigs:
    """The members to configure; empty if no change is needed. Raises Refused if `found` is not as planned."""
    wanted = reapply_config_change(before, after, found) if thorough else tuple(after)
    if not difference(wanted, found):
        return ()
    if not thorough and (mismatch := difference(before, found)):
        raise Refused(f"the configuration has changed since the plan was made: {mismatch}")
    return wanted
