"""Advice on application servers and load balancers: how many the peak needs when one of them is lost."""

from collections.abc import Iterator

from console.cluster.advice.advice import SAFER, Advice, check_first, count_in_words, prepared
from console.cluster.advice.headroom import FULL, cpu_use, servers_needed, unmeasured
from console.cluster.analysis.redundancy import serving
from console.cluster.diagnoses.requirements import APP_SERVERS, BALANCERS
from console.cluster.snapshot import Health, Snapshot
from console.cluster.text import form, join_names

SUBJECT = "application servers"
TO_MEASURE = "to measure it, add a `size` table whose plugin reads the CPU use, or run the node on its own host"


def more_servers(snapshot: Snapshot) -> Iterator[Advice]:
    """Enough to carry the peak with one of them lost, by their sessions and by their CPU use."""
    there = sum(bool(server.pools) for server in snapshot.app_servers)
    needed = servers_needed(snapshot)
    yield from _back_into_service(snapshot, there)
    if there < APP_SERVERS:
        because = f"{APP_SERVERS} are needed to tolerate the loss of one, the cluster has {there}"
        yield _add(snapshot, APP_SERVERS - there, "", because)
    elif needed is not None and needed > there:
        sessions = snapshot.load.peak_sessions or 0
        because = (
            f"with one lost, {form(there - 1, 'the other one', f'each of {there - 1}')} would hold "
            f"{sessions / (there - 1):.0f} sessions at the peak of "
            f"{sessions}; more than {FULL:.0%} of their limit leaves no reserve"
        )
        yield _add(snapshot, needed - there, "", because)
    else:
        yield from _by_cpu_use(snapshot)


def more_balancers(snapshot: Snapshot) -> Iterator[Advice]:
    """Two or more."""
    if (there := len(snapshot.balancers)) < BALANCERS:
        yield Advice(
            subject="balancers",
            says=f"Add {count_in_words(BALANCERS - there, 'load balancer')}.",
            because=(f"{BALANCERS} are needed to tolerate the loss of one, the cluster has {there}",),
        )


def unknown_cpu_use(snapshot: Snapshot) -> Iterator[Advice]:
    """How to measure application servers whose own CPU use is unknown."""
    reasons: dict[str, list[str]] = {}
    for node in unmeasured(snapshot) if snapshot.load.peak_requests_s else ():
        reasons.setdefault(node.cpus_used_reason or "its number of CPUs is unknown", []).append(node.name)
    if reasons:
        names = join_names(name for nodes in reasons.values() for name in nodes)
        yield Advice(
            subject=SUBJECT,
            says=f"Measure the CPU use of {names}: it is unknown, so there is no advice on CPUs.",
            because=(*(f"{join_names(nodes)}: {reason}" for reason, nodes in reasons.items()), TO_MEASURE),
        )


def _back_into_service(snapshot: Snapshot, there: int) -> Iterator[Advice]:
    idle = [s for s in snapshot.app_servers if s.pools and not s.serving]
    unseen = [s.name for s in idle if s.health is Health.UNKNOWN or not any(pool.known for pool in s.pools)]
    known = serving(snapshot)
    because = (f"{known} of {there} {form(known, 'is', 'are')} known to serve in every backend",)
    if down := [s.name for s in idle if s.name not in unseen]:
        yield Advice(subject=SUBJECT, says=f"Bring {join_names(down)} back into service.", because=because)
    if unseen:
        yield Advice(subject=SUBJECT, says=check_first(unseen), because=because)


def _by_cpu_use(snapshot: Snapshot) -> Iterator[Advice]:
    cpu = cpu_use(snapshot)
    if cpu and cpu.holds is None:
        says = "Run this again at a busier time: the CPU use at the peak cannot be estimated from the current traffic."
        yield Advice(subject=SUBJECT, says=says, because=(cpu.basis,))
    elif cpu and not cpu.holds:
        larger = f", or give each {cpu.one_less / FULL:.1f} times the CPUs"
        because = f"with one lost, the others would use an estimated {cpu.one_less:.0%} of their CPUs at the peak"
        yield _add(snapshot, cpu.missing, larger, because, cpu.basis)


def _add(snapshot: Snapshot, more: int, otherwise: str, *because: str) -> Advice:
    return Advice(
        subject=SUBJECT,
        says=f"Add {count_in_words(more, 'application server')}{otherwise}.",
        because=(*because, SAFER),
        action=prepared("add-server", (spare.name for spare in snapshot.spare_servers)),
    )
