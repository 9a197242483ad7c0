"""Refuses a new application server that would write to another database.

Its connection string must name a member of the replica set. A name that stands for no member, such as that of a proxy,
is accepted if a server with clients uses it too. A loopback address means another machine on each server, so it counts
only beside a member.

Example: app4 was installed by itself, and names the mongod on its own host. It passes its health check, but the writes
of its clients would never reach the replica set.
"""

from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from console.base.values.address import is_loopback, split
from console.base.values.text import join_names
from console.change.planning.draft import Draft, Lead, Remark
from console.change.planning.host_checks import make_new_server_question
from console.change.values.plan import Check
from console.cluster.replication.database_access import names_member
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.database_access import ConnectionString, DatabaseAccess
from console.cluster.snapshot.machines import list_neighbours


def check_database_of_new_server(draft: Draft) -> Iterator[Remark]:
    """Check that a new server's connection string names the replica set.

    There is no check if no server can be asked, or if none has a connection string in the files of [application].
    """
    snapshot = draft.snapshot
    name = draft.plan.target
    question = make_new_server_question(draft.plan)
    answers = (question and snapshot.get_inspection(question).answer) or ()
    own = next((access for access in answers if access.server == name), None)
    if own is None:
        return
    peers = [access for access in answers if access is not own]
    fix = f"write the members into the application's settings on {name}, and restart it there"
    check = Check(name=f"connection string of {name}", ok=False, actual="", expected="names a member", fix=fix)
    do_peers_name_hosts = any(string.addresses for peer in peers for string in peer.strings)
    if any(_leads_to_replica_set(snapshot, own, string, peers) for string in own.strings):
        yield replace(check, ok=True, actual="names the replica set", fix="")
    elif addresses := [address for string in own.strings for address in string.addresses]:
        actual = f"names only {join_names(addresses)}, so its writes would not reach the replica set"
        yield Lead(replace(check, actual=actual))
    elif own.strings_problem or do_peers_name_hosts:
        problem = own.strings_problem or own.paths_problem or "no hosts were found in its files"
        actual = f"not checked, so {name} may write to another database: {problem}"
        fix = f"compare it with that of the other servers on {name}"
        yield replace(check, actual=actual, fix=fix, is_warning_only=True, is_harm=True)


def _leads_to_replica_set(
    snapshot: Snapshot, own: DatabaseAccess, string: ConnectionString, peers: Sequence[DatabaseAccess]
) -> bool:
    if names_member(own, string, snapshot.replica_set):
        return True
    local = [address for address in string.addresses if is_loopback(split(address)[0])]
    if local:
        members = filter(None, map(snapshot.find_member, (own.server, *list_neighbours(snapshot.nodes, own.server))))
        return any(split(member.address)[1] == split(address)[1] for member in members for address in local)
    # A peer that names members may have a second string for another database.
    unnamed = (peer for peer in peers if not any(names_member(peer, s, snapshot.replica_set) for s in peer.strings))
    used = {address.lower() for peer in unnamed for other in peer.strings for address in other.addresses}
    return any(address.lower() in used for address in string.addresses)
