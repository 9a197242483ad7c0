"""Draws which member copies from which, beside the rows of the members, without changing their order.

While all members copy from one source, a line leads from it to each of them. Lines from several sources would cross, so
each member then has the name of its source instead. Both forms have the same width, so that no column moves.
"""

import re
from collections.abc import Mapping, Sequence

from rich.cells import cell_len, set_cell_size

from console.cluster.snapshot import Member, ReplicaSet

MAX_LABEL_WIDTH = 8
"""The longest name of a source. A longer one is shortened to the words in which it differs from the others."""
SOURCE_MARK = "◄"
JUNCTIONS = {(False, True): "╭", (True, True): "├", (True, False): "╰"}
"""The character for a row, by whether the line leads up, and whether it leads down."""


def draw_replication_tree(replica_set: ReplicaSet) -> dict[str, str]:
    """The line or the source of each member, all of one width."""
    members = replica_set.members
    labels = _shorten_names([member.name for member in members])
    width = 1 + max([3, *map(cell_len, labels.values())])
    sources = list_sync_sources(replica_set)
    if len(set(sources.values())) > 1:
        texts = {name: SOURCE_MARK + labels[source] for name, source in sources.items()}
    else:
        texts = _draw_lines([member.name for member in members], sources, width)
    return {member.name: set_cell_size(texts.get(member.name, ""), width) for member in members}


def list_sync_sources(replica_set: ReplicaSet) -> dict[str, str]:
    """The name of the source of each member that is copying."""
    name_by_address = {member.address: member.name for member in replica_set.members}
    return {
        member.name: name_by_address[member.sync_source]
        for member in replica_set.members
        if _is_copying(member) and member.sync_source in name_by_address
    }


def _is_copying(member: Member) -> bool:
    return member.up and not member.writable and member.sync_source != member.address


def _draw_lines(names: Sequence[str], sources: Mapping[str, str], width: int) -> dict[str, str]:
    """Draw the line from the one source to the members that copy. It runs past the members that do not."""
    rows = [row for row, name in enumerate(names) if name in sources or name in sources.values()]
    if not rows:
        return {}
    texts = dict.fromkeys(names[rows[0] : rows[-1]], "│")
    for row in rows:
        junction = JUNCTIONS[row > rows[0], row < rows[-1]]
        texts[names[row]] = junction.ljust(width - 1, "─") + ("►" if names[row] in sources else "─")
    return texts


def _shorten_names(names: Sequence[str]) -> dict[str, str]:
    """Shorten long names: `mongo-replica-a` becomes `…a` beside `mongo-replica-b`.

    All stay whole if some would then be equal.
    """
    whole = {name: name for name in names}
    if all(cell_len(name) <= MAX_LABEL_WIDTH for name in names):
        return whole
    words = {name: re.findall(r"\d+|[^\W\d_]+", name) for name in names}
    common = set.intersection(*map(set, words.values()))
    short = {name: "…" + "-".join(word for word in own if word not in common) for name, own in words.items()}
    return short if len(set(short.values())) == len(names) else whole
