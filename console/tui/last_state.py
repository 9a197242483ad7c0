"""The last known state of a cluster, shown in grey until the first read; nothing else uses it.

It is a small file in the state directory. A file that is damaged, old, or of another cluster or format is ignored.
"""

import hashlib
import time
from collections.abc import Iterable
from contextlib import suppress
from itertools import islice
from pathlib import Path
from typing import Literal

import msgspec
from textual.content import Content

from console.base.system.files import read_limited, write_atomically
from console.base.values.text import clean
from console.tui.widgets import styles
from console.tui.widgets.styled_text import Cell, draw_paragraph, format_duration
lazy from console.cluster.snapshot import Snapshot

LAST_STATE_DIR = "last-state"
SIZE_LIMIT_BYTES = 256 * 1024
MAX_AGE_S = 24 * 3600.0
MAX_NODES_PER_TIER = 100

NodeStates = dict[str, str]
"""The state of each node, by name."""


class LastState(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
    """What the console showed last."""

    version: Literal[1] = 1
    cluster: str
    at_s: float
    """The time of the state, in seconds since 1970."""
    balancers: NodeStates
    app_servers: NodeStates
    members: NodeStates

    @property
    def age_s(self) -> float:
        return time.time() - self.at_s

    @property
    def tiers(self) -> tuple[tuple[str, NodeStates], ...]:
        """Title and nodes of each tier that has nodes."""
        titled = (("BALANCERS", self.balancers), ("SERVERS", self.app_servers), ("REPLICA SET", self.members))
        return tuple((title, tier) for title, tier in titled if tier)


def read(state_dir: Path, cluster: str) -> LastState | None:
    """The last known state of this cluster, if there is a valid file."""
    try:
        state = msgspec.json.decode(read_limited(_get_path(state_dir, cluster), SIZE_LIMIT_BYTES), type=LastState)
    except OSError, ValueError, RecursionError:
        return None
    return state if state.cluster == cluster and 0 <= state.age_s <= MAX_AGE_S else None


def write(state_dir: Path, snapshot: Snapshot) -> None:
    """Replace the file; a directory that cannot be written to is not a problem here."""
    state = LastState(
        cluster=snapshot.cluster,
        at_s=snapshot.at.timestamp(),
        balancers=_limit_states((node.name, str(node.health)) for node in snapshot.balancers),
        app_servers=_limit_states((node.name, str(node.health)) for node in snapshot.app_servers),
        members=_limit_states((node.name, str(node.state)) for node in snapshot.replica_set.members),
    )
    path = _get_path(state_dir, snapshot.cluster)
    with suppress(OSError):
        path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        write_atomically(path, msgspec.json.encode(state), sync=False)


def _limit_states(states: Iterable[tuple[str, str]]) -> NodeStates:
    return {clean(name): state for name, state in islice(states, MAX_NODES_PER_TIER)}


def _get_path(state_dir: Path, cluster: str) -> Path:
    """Return the file of a cluster. It is named by a hash, because a name may have characters that no file name can."""
    return state_dir / LAST_STATE_DIR / f"{hashlib.sha256(cluster.encode()).hexdigest()[:16]}.json"


def draw_last_state(state: LastState, width: int) -> list[Content]:
    """The state with its age, all in grey: it may have changed since."""
    message = f"Last known state, {format_duration(state.age_s)} old; it may have changed. The cluster is being read."
    rows = [(title, ", ".join(f"{name} {status}" for name, status in tier.items())) for title, tier in state.tiers]
    return [
        draw_paragraph(" ", message, width, styles.MUTED),
        *(draw_paragraph(Cell(f" {title:<13}", styles.MUTED), row, width, styles.MUTED) for title, row in rows),
    ]
