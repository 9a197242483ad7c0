"""The last known state of a cluster, shown in grey until the first read; nothing else uses it.

It is a small file in the state directory. A file that is damaged, old, or of another cluster or format is ignored.
"""

import hashlib
import time
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Literal

import msgspec
from textual.content import Content

from console.cluster.text import clean
from console.ports.system.files import read_limited
from console.tui.widgets.styled_text import QUIET, Cell, paragraph, span

if TYPE_CHECKING:
    from console.cluster.snapshot import Snapshot

FOLDER = "last-state"
SIZE_LIMIT_BYTES = 256 * 1024
AGE_LIMIT_S = 24 * 3600.0
MOST = 100
"""Nodes per tier in the file."""

Tier = dict[str, str]
"""The state of each node, by name."""


class LastState(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
    """What the console showed last."""

    version: Literal[1] = 1
    cluster: str
    at_s: float
    """Seconds since 1970."""
    balancers: Tier
    app_servers: Tier
    members: Tier

    @property
    def age_s(self) -> float:
        """Its age now."""
        return time.time() - self.at_s

    @property
    def tiers(self) -> tuple[tuple[str, Tier], ...]:
        """Title and nodes of each tier that has nodes."""
        named = (("BALANCERS", self.balancers), ("APP SERVERS", self.app_servers), ("REPLICA SET", self.members))
        return tuple((title, tier) for title, tier in named if tier)


def read(state_dir: Path, cluster: str) -> LastState | None:
    """The last known state of this cluster, if there is a valid file."""
    try:
        found = msgspec.json.decode(read_limited(_path(state_dir, cluster), SIZE_LIMIT_BYTES), type=LastState)
    except (OSError, ValueError, RecursionError):
        return None
    return found if found.cluster == cluster and 0 <= found.age_s <= AGE_LIMIT_S else None


def write(state_dir: Path, snapshot: "Snapshot") -> None:
    """Replace the file; a directory that cannot be written to is not a problem here."""
    state = LastState(
        cluster=snapshot.cluster,
        at_s=snapshot.at.timestamp(),
        balancers=_tier((one.name, str(one.health)) for one in snapshot.balancers),
        app_servers=_tier((one.name, str(one.health)) for one in snapshot.app_servers),
        members=_tier((one.name, str(one.state)) for one in snapshot.replica_set.members),
    )
    path = _path(state_dir, snapshot.cluster)
    with suppress(OSError):
        path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        fresh = path.with_suffix(".new")
        fresh.touch(mode=0o600)
        fresh.write_bytes(msgspec.json.encode(state))
        fresh.replace(path)


def _tier(states: Iterable[tuple[str, str]]) -> Tier:
    return {clean(name): state for (name, state), _ in zip(states, range(MOST), strict=False)}


def _path(state_dir: Path, cluster: str) -> Path:
    """A name of a cluster may have characters that no file name can have."""
    return state_dir / FOLDER / f"{hashlib.sha256(cluster.encode()).hexdigest()[:16]}.json"


def lines(state: LastState, width: int) -> list[Content]:
    """The state with its age, all in grey: it may have changed since."""
    says = f"Last known state, {span(state.age_s)} old; it may have changed. The cluster is being read."
    rows = [(title, ", ".join(f"{name} {word}" for name, word in tier.items())) for title, tier in state.tiers]
    return [
        paragraph((Cell(" "),), says, width, QUIET),
        *(paragraph((Cell(f" {title:<13}", QUIET),), row, width, QUIET) for title, row in rows),
    ]
