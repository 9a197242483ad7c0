"""Who copies from whom can be read in every replica set, and no line crosses another."""

from collections.abc import Iterator
from itertools import product

import pytest
from msgspec.structs import replace
from rich.cells import cell_len

from console.cluster.snapshot import ReplicaSet
from console.presentation.replication_tree import SOURCE_MARK, draw_replication_tree
from tests.cluster.faults import electing, taken_over
from tests.cluster.pictures import calm

HEALTHY_SET = calm().replica_set
Sources = tuple[int | None, ...]
"""The row of each member's source; None for the Primary."""


def make_replica_set(sources: Sources, names: list[str] | None = None) -> ReplicaSet:
    primary, secondary, _ = HEALTHY_SET.members
    members = (
        replace(
            primary if source is None else secondary,
            name=names[row] if names else f"db{row}",
            address=f"host{row}",
            sync_source=None if source is None else f"host{source}",
        )
        for row, source in enumerate(sources)
    )
    return replace(HEALTHY_SET, members=tuple(members))


def list_trees(size: int) -> Iterator[Sources]:
    """Every way in which so many members can copy from one Primary, directly or through others."""

    def reaches_primary(sources: Sources, row: int | None) -> bool:
        for _ in range(size):
            row = None if row is None else sources[row]
        return row is None

    for primary, others in product(range(size), product(range(size), repeat=size - 1)):
        sources = (*others[:primary], None, *others[primary:])
        if all(reaches_primary(sources, row) for row in range(size)):
            yield sources


def read_sources(cells: list[str]) -> Sources:
    """What a person reads: a name, or else the row at which the one line begins."""
    origin = next((row for row, cell in enumerate(cells) if cell.endswith("─")), None)
    return tuple(
        int(cell.removeprefix(f"{SOURCE_MARK}db")) if SOURCE_MARK in cell else origin if "►" in cell else None
        for cell in cells
    )


@pytest.mark.parametrize("size", [2, 3, 4, 5, *(pytest.param(size, marks=pytest.mark.thorough) for size in (6, 7))])
def test_every_tree_can_be_read_and_has_at_most_one_line(size: int) -> None:
    count = 0
    for sources in list_trees(size):
        cells = list(draw_replication_tree(make_replica_set(sources)).values())
        assert read_sources(cells) == sources
        assert {len(cell) for cell in cells} == {4}
        assert not any(set(cell[1:]) & set("│╭├╰┬┴┼") for cell in cells)
        count += 1
    assert count == size ** (size - 1)  # Cayley's formula


def test_the_line_leads_from_the_source_to_its_copies() -> None:
    trees = [[*draw_replication_tree(s.replica_set).values()] for s in (calm(), electing(), taken_over())]
    assert trees == [["╭───", "├──►", "╰──►"], ["    "] * 3, ["    ", "╭───", "╰──►"]]


@pytest.mark.parametrize(
    ("names", "sources"),
    [
        (["mongo-replica-1", "mongo-replica-2", "mongo-replica-3"], ["", "◄…1", "◄…2"]),
        (["a.db.example.com", "b.db.example.com", "c.db.example.com"], ["", "◄…a", "◄…b"]),
        (["long-name-a-b", "long-name-b-a", "c"], ["", "◄…long-name-a-b", "◄…long-name-b-a"]),
        (["資料庫", "b", "c"], ["", "◄資料庫", "◄b"]),
    ],
)
def test_long_names_of_sources_keep_what_tells_them_apart(names: list[str], sources: list[str]) -> None:
    cells = draw_replication_tree(make_replica_set((None, 0, 1), names)).values()
    assert [cell.rstrip() for cell in cells] == sources
    assert len(set(map(cell_len, cells))) == 1
