"""One piece of advice, and the texts that several rules share."""

from collections.abc import Iterable

from console.cluster.base.immutable import Immutable
from console.cluster.snapshot import Node
from console.cluster.text import join_names

SCALE_OUT_REASON = "a larger node remains a single point of failure; only more nodes tolerate the loss of one"
WRITE_SCALING_NOTE = "every member applies all writes: more members add redundancy, not write throughput"


class Advice(Immutable):
    """One recommendation or note, and what it was computed from."""

    subject: str
    message: str
    reasons: tuple[str, ...] = ()
    action: str = ""
    """The action and its target, where a prepared node makes it possible now: `add-server app4`."""


def suggest_using_spare_node(action: str, names: Iterable[str]) -> str:
    """The action on the first of the prepared nodes; empty when none is prepared."""
    return next((f"{action} {name}" for name in names), "")


def suggest_checking_unknown_nodes(names: Iterable[str]) -> str:
    """Nothing is recommended for a node that may be up."""
    return f"Check {join_names(names)} first: the state is unknown."


def suggest_resize(node: Node) -> str:
    """The action that changes a node's size; empty when nothing can."""
    return f"resize {node.name}" if node.size is not None else ""


def format_count_as_word(number: int, noun: str) -> str:
    """`one member`, `2 members`."""
    return f"one {noun}" if number == 1 else f"{number} {noun}s"
