"""What the finder offers, and how it is found: by name, description, and the words that operators use."""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from datetime import datetime
from functools import lru_cache
from pathlib import Path
from typing import NamedTuple

from console.base.values.times import format_time
from console.change.actions.members.promote import PROMOTE_ACTION_NAME
from console.change.actions.members.step_down_to import list_successors
from console.change.planning.registry import ACTIONS
from console.change.runbook import Runbook
from console.change.runbook.error import RunbookError
from console.cluster.incidents.incident import Incident
from console.cluster.snapshot import Health, Snapshot
from console.cluster.snapshot.machines import list_machines
from console.config.locations import find_runbooks

SYNONYMS = {
    "dashboard": "pool pools backend backends membership weights votes voters",
    "operations": "running slow long query queries currentop killop lock",
    "journal": "who did changed changes audit verify",
    "history": "what happened timeline events incidents outage report postmortem",
    "findings": "problems alerts warnings errors tips wrong",
    "logs": "errors exceptions why cause tail",
    "unfinished": "interrupted left stopped resume continue",
    "what if": "topology readiness audit survive risk domains racks",
    "headroom": "capacity scale sizing",
    "roll back": "undo reverse revert rollback",
    "drain": "maintenance disable offline take out",
    "ready": "enable undrain return online",
    "maint": "maintenance disable",
    "add-server": "scale out new node",
    "remove-server": "scale in decommission",
    "step-down": "failover switchover stepdown election",
    "promote": "failover switchover",
    "add-secondary": "scale out new node replica",
    "remove-member": "scale in decommission secondary",
    "move-address": "failover vip",
    "restart": "reboot bounce",
    "resize": "scale up vertical ram grow",
    "rotate-certificates": "tls ssl renew",
    "end-operation": "kill cancel killop",
    "rolling-patch": "reboot maintenance kernel os",
    "rolling-update": "deploy release",
    "update-with-downtime": "deploy release migration",
    "renew-site-certificate": "tls ssl https",
    "add-capacity": "scale out",
}
"""Other words under which something is found, by the name of a view, a command, an action or a bundled runbook."""
IGNORED_WORDS = frozenset({"a", "an", "the", "of", "to", "how", "do", "i", "my", "more"})
MIN_STEM_LENGTH = 5
"""The length from which a word also matches a query that continues it: `drain` matches `draining`."""


class Entry(NamedTuple):
    """One row of the finder."""

    name: str
    description: str
    tag: str
    """The key of a command, or else the kind of the entry."""
    command: str = ""
    """The typed command or the id of the command that it runs, if that is not its name."""
    verb: str = ""
    """The verb that it shares with other entries. Until that is typed, only the first match among them is listed."""


def find_entries(query: str, entries: Sequence[Entry]) -> list[Entry]:
    """The matching entries, the best first."""
    ranks = ((rank_match(query, e.name, f"{e.description} {e.tag}", e.verb), e) for e in entries)
    matches = sorted(((rank, entry) for rank, entry in ranks if rank is not None), key=lambda match: match[0])
    best: dict[object, Entry] = {}
    for _, entry in matches:
        is_verb_typed = set(split_words(entry.verb)) <= set(split_words(query))
        best.setdefault(entry if is_verb_typed else entry.verb, entry)
    return list(best.values()) or _find_views_about_node(query, entries)


def _find_views_about_node(query: str, entries: Sequence[Entry]) -> list[Entry]:
    """Search the views again without the node names: `who changed app3` finds what `who changed` finds."""
    nodes = {entry.name.lower() for entry in entries if entry.tag == "node"}
    words = [word for word in query.lower().split() if word.rstrip("?") not in nodes]
    if len(words) == len(query.split()):
        return []
    return find_entries(" ".join(words), [entry for entry in entries if entry.command.startswith("view.")])


def list_node_entries(snapshot: Snapshot) -> Iterator[Entry]:
    for name, role in _list_nodes(snapshot):
        yield Entry(name, f"Show this {role}", "node", f"show {name}")


def list_page_entries(snapshot: Snapshot) -> Iterator[Entry]:
    """The pages that are read from one node."""
    for name, _ in _list_nodes(snapshot):
        yield Entry(f"logs {name}", "Show its service log", "page", verb="logs")
        yield Entry(f"raw {name}", "Show its raw output", "page", verb="raw")
    for member in snapshot.replica_set.members:
        yield Entry(f"operations {member.name}", "Show its running operations", "page", verb="operations")


def _list_nodes(snapshot: Snapshot) -> list[tuple[str, str]]:
    """Return the name and role of each node, the members first."""
    return [
        *((member.name, "member of the replica set") for member in snapshot.replica_set.members),
        *((server.name, "application server") for server in snapshot.app_servers),
        *((balancer.name, "load balancer") for balancer in snapshot.balancers),
    ]


def list_fault_entries(snapshot: Snapshot, faults: Mapping[str, object]) -> Iterator[Entry]:
    """The faults of the lab; each is described by its docstring."""
    for verb, fault in faults.items():
        yield from (Entry(f"{verb} {name}", fault.__doc__ or "", "lab", verb=verb) for name, _ in _list_nodes(snapshot))


def list_action_entries(snapshot: Snapshot, selected: tuple[str, str] | None) -> Iterator[Entry]:
    """Yield an entry for each action and target, and for each machine that can be replaced.

    The likely target of an action comes first: one that it repairs, else the selected one.
    """
    for action in ACTIONS:
        targets = action.list_targets(snapshot)
        likely = {name: (action.would_repair_target(snapshot, name), name in (selected or ())) for name in targets}
        for target in sorted(targets, key=likely.__getitem__, reverse=True):
            yield Entry(f"{action.name} {target}", action.description, "action", verb=action.name)
        if action.new_node_role:
            yield Entry(action.name, f"{action.description}; asks for a new host", "action", verb=action.name)
    for name in list_successors(snapshot):
        description = f"Make {name} Primary: step down in its favour"
        yield Entry(f"{PROMOTE_ACTION_NAME} {name}", description, "action", verb=PROMOTE_ACTION_NAME)
    for machine in sorted(list_machines(snapshot.nodes), key=lambda machine: machine.main_node.health is Health.UP):
        if not machine.is_spare:
            yield Entry(f"replace {machine.name}", "Replace this machine with a new host", "guide", verb="replace")


def list_incident_entries(incidents: Iterable[Incident], now: datetime) -> Iterator[Entry]:
    """Yield an entry for the report of each incident, the newest first."""
    for incident in sorted((one for one in incidents if one.is_failure), key=lambda one: one.started_at, reverse=True):
        name = f"{format_time(incident.started_at, 'minutes', now, zone=False)} {incident.cause.text}"
        yield Entry(name, f"Show the report: {incident.summary}", "incident", f"report {incident.id}")


def list_runbook_entries(config_dir: Path) -> Iterator[Entry]:
    for name, path in find_runbooks(config_dir).items():
        with suppress(RunbookError):  # the list of runbooks shows the error
            yield Entry(name, Runbook.read(path).table.title, "runbook", f"runbook {name}")


def rank_match(query: str, name: str, description: str, subject: str = "") -> int | None:
    """Return how well a query matches, or None unless every word does.

    The rank is 0 for the exact name or subject, 1 for its words and synonyms, and 2 for its description. The synonyms
    are those of the subject, by default those of the name.
    """
    if split_words(query) in (split_words(name), split_words(subject or name)):
        return 0
    synonyms = SYNONYMS.get(subject or name, "")
    rank = 1
    for typed in [word for word in split_words(query) if word not in IGNORED_WORDS] or split_words(query):
        if not (_has_word(name, typed) or _has_word(synonyms, typed)):
            rank = 2
            if not _has_word(description, typed):
                return None
    return rank


@lru_cache(maxsize=8192)
def split_words(text: str) -> tuple[str, ...]:
    """Return the words of a text in lower case. A time of day or an IP address is one word."""
    return tuple(re.findall(r"\d+(?:[:.]\d+)+|\w+", text.lower()))


@lru_cache(maxsize=8192)
def _has_word(text: str, typed: str) -> bool:
    words = split_words(text)
    if not typed.isalpha():
        return typed in words  # app1 must not find app10
    return any(word.startswith(typed) or (len(word) >= MIN_STEM_LENGTH and typed.startswith(word)) for word in words)
