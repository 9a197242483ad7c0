"""The causes that the evidence proves, each with what a person must do about it.

Only measured facts choose an action. Clients can write into logs, so a quote can only change the words, or hold an
action back.
"""

import errno
import os
from collections.abc import Collection
from http import HTTPStatus
from typing import NamedTuple

from console.base.values.text import abbreviate_names, join_names
from console.cluster.evidence.clues import ClueKind, Resource
from console.cluster.snapshot import Health, Snapshot
from console.cluster.snapshot.evidence import Evidence, HostFact, Quote

REPAIR_BY_RESOURCE: dict[str, str] = {
    Resource.SPACE: "free disk space on {nodes}",
    Resource.INODES: "free inodes on {nodes}",
    Resource.MEMORY: "give {nodes} more memory, or lower its use",
    Resource.OPEN_FILES: "raise the limit of open files on {nodes}",
    Resource.TASKS: "raise the limit of tasks on {nodes}",
}
RESOURCE_BY_ERROR_NUMBER = {
    errno.EMFILE: Resource.OPEN_FILES,
    errno.ENOSPC: Resource.SPACE,
    errno.EDQUOT: Resource.SPACE,
    errno.ENOMEM: Resource.MEMORY,
}
"""The resource that each error of the operating system is about.

A process that has ended cannot be measured, but every program reports these errors in the same words.
"""


class Correction(NamedTuple):
    """What a person must do, and where."""

    instruction: str
    hosts: tuple[str, ...]


def find_program_error(evidence: Evidence, suspects: Collection[str], snapshot: Snapshot) -> Quote | None:
    """The first quote, if the failing program wrote it about this failure. Only that is ever called "this error".

    If all servers seem to fail, the failing program may be their load balancer, as with a limit of a proxy.
    """
    quote = next(iter(evidence.quotes), None)
    if quote is None or quote.is_doubtful or quote.is_routine:
        return None
    is_from_proxy = len(suspects) > 1 and all(map(snapshot.find_balancer, quote.nodes))
    return quote if is_from_proxy or not set(quote.nodes).isdisjoint(suspects) else None


def find_outside_cause(evidence: Evidence, suspects: tuple[str, ...], snapshot: Snapshot) -> Correction | None:
    """Return the correction for a cause that no restart of these servers can end; None if there is none.

    Such a cause is another service, their clients, or an intended answer.
    """
    servers = list(filter(None, map(snapshot.find_app_server, suspects)))
    if not servers:
        return None
    error = find_program_error(evidence, suspects, snapshot)
    if error and (service := evidence.named_service):
        task = f"start {service.failed_unit}" if service.failed_unit else f"check the service at port {service.port}"
        return Correction(f"{task} on {abbreviate_names(service.nodes)}", service.nodes)
    if (load := evidence.heavy_requests) and load.client and lacks_workers(evidence):
        return Correction(f"limit the requests of {load.client} on {abbreviate_names(load.nodes)}", load.nodes)
    pages = [
        probe.page for probe in snapshot.probes if probe.page and probe.page.status == HTTPStatus.SERVICE_UNAVAILABLE
    ]
    # Without a server in service, the page is that of the load balancer.
    are_asked = all(server.health is Health.UP and any(e.serving for e in server.entries) for server in servers)
    is_intended = any(page.retry_after or not error for page in pages)
    if is_intended and are_asked and not lacks_workers(evidence):
        return Correction(f"the application sends this answer; check it on {abbreviate_names(suspects)}", suspects)
    return None


def find_wrong_listener(evidence: Evidence, nodes: Collection[str]) -> Correction | None:
    """Return the correction if a program listens where the other nodes cannot reach it, or another one has its port."""
    for fact in evidence.facts:
        if fact.kind == ClueKind.LISTENER and (hosts := tuple(node for node in fact.nodes if node in nodes)):
            if fact.unit_to_stop:
                return Correction(f"stop {fact.unit_to_stop} on {abbreviate_names(hosts)}, or change its port", hosts)
            return Correction(f"correct where this program listens on {abbreviate_names(hosts)}", hosts)
    return None


def lacks_workers(evidence: Evidence) -> bool:
    return any(fact.resource == Resource.WORKERS for fact in evidence.facts)


def find_shortage(evidence: Evidence, nodes: Collection[str]) -> Correction | None:
    """What to do about a resource that some of these nodes lack, and on which of them."""
    facts = [fact for fact in evidence.facts if not set(fact.nodes).isdisjoint(nodes)]
    measured = ((fact, fact.resource) for fact in facts if fact.resource in REPAIR_BY_RESOURCE)
    reported = ((fact, name) for fact in facts if fact.is_own_failure for name in _list_reported(evidence, fact))
    for fact, resource in (*measured, *reported):
        hosts = tuple(node for node in fact.nodes if node in nodes)
        limit = f" (now {fact.open_files_limit})" if resource == Resource.OPEN_FILES and fact.open_files_limit else ""
        return Correction(REPAIR_BY_RESOURCE[resource].format(nodes=join_names(hosts)) + limit, hosts)
    return None


def _list_reported(evidence: Evidence, end: HostFact) -> list[Resource]:
    errors = " ".join(quote.text for quote in evidence.quotes if not set(quote.nodes).isdisjoint(end.nodes))
    return [name for code, name in RESOURCE_BY_ERROR_NUMBER.items() if os.strerror(code) in errors]
