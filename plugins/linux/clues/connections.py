"""Requests that wait for a worker, and connections that wait for another host."""

import re
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence

from console.api import Clue, ClueKind, Immutable, Resource, parse_digits
from console.internal_api import pluralize
from plugins.linux.clues.report import NUMBER, Report
from plugins.linux.clues.units import Unit

APACHE_UNITS = ("apache2", "httpd")
MAX_SILENT_PEERS = 4


class Pool(Immutable):
    """The workers that accept the connections of some sockets."""

    name: str
    sockets: tuple[str, ...]
    """The ports and paths on which it listens."""
    limit: int | None
    has_all_workers: bool
    is_reported_busy: bool
    """Whether the status text of the unit says that no worker is idle."""


def list_connection_clues(report: Report, units: Sequence[Unit]) -> Iterator[Clue]:
    before = _parse_queues(report, "before")
    queues = {socket: count for socket, count in _parse_queues(report, "after").items() if socket in before}
    for unit in units:
        if not any(process.is_suspended for process in unit.processes):
            yield from _list_queue_clues(report, unit, queues)
    yield from _list_silent_peers(report, units)


def _normalize_socket(address: str) -> str:
    return address.replace("/var/run/", "/run/") if address.startswith("/") else address.rpartition(":")[2]


def _parse_queues(report: Report, sample: str) -> Counter[str]:
    queues: Counter[str] = Counter()
    for count, address in report.find_rows(f"listeners-{sample}", rf"\w+ +LISTEN +(?!0){NUMBER} +\d+ +(\S+) .*"):
        queues[_normalize_socket(address)] += int(count)
    return queues


def _list_queue_clues(report: Report, unit: Unit, queues: Mapping[str, int]) -> Iterator[Clue]:
    """Yield the clues about a unit's busy workers and waiting connections.

    A queue alone does not prove that all workers are busy: the program may still be starting more.
    """
    pools = [_parse_apache_pool(report, unit)] if unit.name in APACHE_UNITS else _parse_php_pools(report, unit)
    rows = report.find_rows(
        "listeners-after", rf"tcp +LISTEN +\d+ +\d+ +(\S+) .*cgroup:\S*{re.escape(unit.group)}(?: .*)?"
    )
    sockets = {_normalize_socket(row[0]) for row in rows} | {socket for pool in pools for socket in pool.sockets}
    for pool in pools:
        waiting = sum(queues.get(socket, 0) for socket in set(pool.sockets))
        if pool.has_all_workers and (waiting or pool.is_reported_busy):
            sockets -= set(pool.sockets)
            text = _describe_busy_pool(pool, waiting)
            yield Clue(
                kind=ClueKind.RESOURCE,
                source="ss" if waiting else "systemd",
                subject=pool.name,
                text=text,
                resource=Resource.WORKERS,
            )
    if waiting := sum(queues.get(socket, 0) for socket in sockets):
        text = f"{pluralize(waiting, 'connection waits', 'connections wait')} to be accepted by {unit.name}"
        yield Clue(kind=ClueKind.RESOURCE, source="ss", subject=unit.name, text=text)


def _describe_busy_pool(pool: Pool, waiting: int) -> str:
    workers = f"all {pool.limit} workers" if pool.limit else "all workers"
    text = f"the only worker of {pool.name} is busy" if pool.limit == 1 else f"{workers} of {pool.name} are busy"
    return f"{text}, {pluralize(waiting, 'request waits', 'requests wait')}" if waiting else text


def _parse_php_settings(report: Report, unit: Unit) -> dict[str, dict[str, str]]:
    """Return the settings of a PHP-FPM unit, by pool. Each version of PHP has its own unit and folder."""
    folder = "/etc/php-fpm.d/"
    if debian := re.fullmatch(r"php([\d.]+)-fpm", unit.name):
        folder = f"/etc/php/{debian[1]}/"
    elif remi := re.fullmatch(r"(php\d+)-php-fpm", unit.name):
        folder = f"/etc/opt/remi/{remi[1]}/"
    pattern = rf"""{re.escape(folder)}[^:]+:\s*(?:\[([^]]+)\]|([\w.]+)\s*=\s*["']?([^\s;"']+)).*"""
    settings: dict[str, dict[str, str]] = defaultdict(dict)
    pool = ""
    for heading, key, value in report.find_rows("worker-settings", pattern):
        if heading:
            pool = heading
        else:
            settings[pool][key] = value.replace("$pool", pool)
    return settings


def _parse_php_pools(report: Report, unit: Unit) -> list[Pool]:
    pool_by_pid = dict(report.find_pairs("workers", r"/proc/(\d+)/cmdline:php-fpm: pool (\S+)"))
    workers = Counter(pool_by_pid[process.pid] for process in unit.processes if process.pid in pool_by_pid)
    settings = _parse_php_settings(report, unit)
    is_busy = f"active: {workers.total()}, idle: 0," in unit.get("StatusText")
    pools = []
    for name, count in workers.items():
        values = settings.get(name, {})
        limit = parse_digits(values.get("pm.max_children", ""))
        label = f"{unit.name} ({name})" if len(settings) > 1 else unit.name
        pools.append(Pool(label, (_normalize_socket(values.get("listen", "")),), limit, count == limit, is_busy))
    return pools


def _parse_apache_pool(report: Report, unit: Unit) -> Pool:
    """Return the workers of Apache as one pool.

    A worker is a process or a thread. RHEL sets no limit in its files, but has a status text in percent.
    """
    prefix = rf"(?i)/etc/{unit.name}/[^:]+:\s*"
    sockets = tuple(
        _normalize_socket(row[0]) for row in report.find_rows("worker-settings", rf"{prefix}Listen\s+(\S+).*")
    )
    limits = report.find_rows("worker-settings", rf"{prefix}MaxRequestWorkers\s+{NUMBER}.*")
    limit = int(limits[-1][0]) if limits else None
    is_busy = "Idle/Busy workers 0/100" in unit.get("StatusText")
    has_all_workers = sum(process.threads for process in unit.processes) > limit if limit else is_busy
    return Pool(unit.name, sockets, limit, has_all_workers, is_busy)


def _list_silent_peers(report: Report, units: Sequence[Unit]) -> Iterator[Clue]:
    """Yield a clue for each peer that does not answer connections.

    A connection counts as the node's own unless `ss` shows that it belongs to another unit.
    """
    own_groups = tuple(unit.group for unit in units)
    own: Counter[str] = Counter()
    others: Counter[str] = Counter()
    for count, group, address, port, name in report.find_rows(
        "connections", rf"silent {NUMBER} (\S+) (\S+):(\d+) (\S*)"
    ):
        is_other = own_groups and group.endswith((".service", ".scope")) and not group.endswith(own_groups)
        host = report.names_by_address.get(address.strip("[]")) or name or address
        counts = others if is_other else own
        counts[f"{host}:{port}"] += int(count)
    for counts in (own, others):
        for peer, total in counts.most_common(MAX_SILENT_PEERS):
            text = pluralize(total, f"connection to {peer} gets no answer", f"connections to {peer} get no answer")
            yield Clue(kind=ClueKind.RESOURCE, source="ss", subject=peer, text=text, is_main=counts is own)
