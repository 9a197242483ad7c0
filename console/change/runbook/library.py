"""Finds runbooks: bundled ones, and those of the site and of the operator."""

from collections.abc import Iterable
from pathlib import Path

from console.base.values.text import format_name_suggestion
from console.change.runbook.error import RunbookError
from console.change.runbook.format import Runbook
from console.change.runbook.own_machine import find_own_machine
from console.cluster.layout import NodeLine
from console.cluster.snapshot import Node, Snapshot
from console.config.locations import BUNDLED_RUNBOOKS_DIR, RUNBOOK_SUFFIXES, find_runbooks

BY_MACHINE_DIR = BUNDLED_RUNBOOKS_DIR / "by-machine"
UNMANAGED_DIR = BUNDLED_RUNBOOKS_DIR / "unmanaged"


def load_runbook(name: str, config_dir: Path) -> Runbook:
    """Read a runbook by name or path. Raises RunbookError with the nearest name."""
    paths = find_runbooks(config_dir)
    if name in paths:
        return Runbook.read(paths[name])
    if name.endswith(RUNBOOK_SUFFIXES) or "/" in name:
        return Runbook.read(Path(name))
    raise RunbookError(f"no runbook '{name}'; {format_name_suggestion(name, paths)}there are: {', '.join(paths)}")


def adapt_to_machines(runbook: Runbook, nodes: Iterable[Node | NodeLine]) -> Runbook:
    """Return the form for machines of a bundled runbook that reboots hosts, if a machine has several roles."""
    return _find_form(runbook, BY_MACHINE_DIR) if any(node.machine for node in nodes) else runbook


def adapt_to_unmanaged_balancer(runbook: Runbook) -> Runbook:
    """Return the form of a bundled runbook in which the operator closes the site, if it takes all servers out."""
    return _find_form(runbook, UNMANAGED_DIR)


def adapt_to_site(runbook: Runbook, snapshot: Snapshot) -> Runbook:
    """The form of a runbook for this cluster."""
    runbook = adapt_to_machines(runbook, snapshot.nodes)
    if find_own_machine(snapshot):  # only this form can leave one machine to the end, whatever its role
        runbook = _find_form(runbook, BY_MACHINE_DIR)
    return adapt_to_unmanaged_balancer(runbook) if snapshot.unmanaged_balancer else runbook


def _find_form(runbook: Runbook, folder: Path) -> Runbook:
    path = folder / runbook.path.name
    return Runbook.read(path) if runbook.path.parent == BUNDLED_RUNBOOKS_DIR and path.exists() else runbook
