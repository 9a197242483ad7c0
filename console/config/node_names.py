"""Completes the name of a node that a person has typed."""

from console.base.system.error import OperatorError
from console.base.values.text import join_names
from console.cluster.identity.typed_names import list_named_nodes
from console.cluster.layout import Layout


class AmbiguousNameError(OperatorError):
    """A name stands for several nodes; the message lists them."""


def complete_node_name(layout: Layout, typed: str, *, new_role: str = "", role: str = "") -> str:
    """Return the name in the cluster file that a typed name means, or an unknown name as it is.

    Raises AmbiguousNameError.
    """
    names = list_named_nodes(layout, typed, new_role=new_role, role=role)
    if len(names) > 1:
        raise AmbiguousNameError(f"'{typed}' is ambiguous: type {join_names(names, 'or')}")
    return names[0] if names else typed
