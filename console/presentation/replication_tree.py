"""Who copies from whom, as lines beside rows that keep their order."""

from console.cluster.snapshot import Member, ReplicaSet

MAX_LANES = 3
"""Each member from which others copy needs a vertical line. The lines of further sources are left out."""
JUNCTIONS = {
    # By whether a line leads up, down and left; all of them lead right.
    (False, False, False): " ",
    (False, False, True): "─",
    (False, True, False): "╭",
    (False, True, True): "┬",
    (True, False, False): "╰",
    (True, False, True): "┴",
    (True, True, False): "├",
    (True, True, True): "┼",
}


def draw_replication_tree(replica_set: ReplicaSet) -> dict[str, str]:
    """The lines of each member, all of one width: an arrow leads from each source to those that copy from it."""
    members = replica_set.members
    row_by_address = {member.address: row for row, member in enumerate(members)}
    sources = [row_by_address.get(member.sync_source or "") if _is_copying(member) else None for member in members]
    lane_count = min(MAX_LANES, len(members) - 1)
    origins = sorted({row for row in sources if row is not None}, key=lambda row: (not members[row].writable, row))
    lanes = [{origin, *(row for row, source in enumerate(sources) if source == origin)} for origin in origins]
    lanes = [*lanes, *[set[int]()] * lane_count][:lane_count]
    return {member.name: _draw_row(row, lanes, sources[row] is not None) for row, member in enumerate(members)}


def _is_copying(member: Member) -> bool:
    return member.up and not member.writable and member.sync_source != member.address


def _draw_row(row: int, lanes: list[set[int]], is_copying: bool) -> str:
    text = ""
    has_begun = False
    for lane in lanes:
        leads_up = any(other < row for other in lane)
        leads_down = any(other > row for other in lane)
        if row in lane:
            text += JUNCTIONS[leads_up, leads_down, has_begun]
            has_begun = True
        else:
            text += "│" if leads_up and leads_down else JUNCTIONS[False, False, has_begun]
    return text + ("►" if is_copying else JUNCTIONS[False, False, has_begun])
