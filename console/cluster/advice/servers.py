"""Advice on application servers and load balancers: how many the peak needs when one of them is lost."""

from collections.abc import Iterator

from console.cluster.advice.advice import (
    SCALE_OUT_REASON,
    Advice,
    format_count_as_word,
    suggest_checking_unknown_nodes,
    suggest_using_spare_node,
)
from console.cluster.advice.headroom import (
    MAX_CAPACITY_USAGE,
    count_needed_servers,
    estimate_cpu_use,
    list_unmeasured_nodes,
)
from console.cluster.analysis.redundancy import count_serving_servers
from console.cluster.diagnoses.requirements import MIN_BALANCERS, MIN_SERVERS
from console.cluster.snapshot import Health, Snapshot
from console.cluster.text import inflect, join_names

ADVICE_SUBJECT = "application servers"
CPU_MEASURING_HINT = "to measure it, add a `size` table whose plugin reads the CPU use, or run the node on its own host"


def advise_on_servers(snapshot: Snapshot) -> Iterator[Advice]:
    """Enough to carry the peak with one of them lost, by their sessions and by their CPU use."""
    total = sum(bool(server.entries) for server in snapshot.app_servers)
    needed = count_needed_servers(snapshot)
    yield from _advise_on_idle_servers(snapshot, total)
    if total < MIN_SERVERS:
        reason = f"{MIN_SERVERS} are needed to tolerate the loss of one, the cluster has {total}"
        yield _advise_adding(snapshot, MIN_SERVERS - total, "", reason)
    elif needed is not None and needed > total:
        sessions = snapshot.load.peak_sessions or 0
        reason = (
            f"with one lost, {inflect(total - 1, 'the other one', f'each of {total - 1}')} would hold "
            f"{sessions / (total - 1):.0f} sessions at the peak of "
            f"{sessions}; more than {MAX_CAPACITY_USAGE:.0%} of their limit leaves no reserve"
        )
        yield _advise_adding(snapshot, needed - total, "", reason)
    else:
        yield from _advise_on_cpu(snapshot)


def advise_on_balancers(snapshot: Snapshot) -> Iterator[Advice]:
    if (total := len(snapshot.balancers)) < MIN_BALANCERS:
        reason = f"{MIN_BALANCERS} are needed to tolerate the loss of one, the cluster has {total}"
        yield Advice(
            "balancers", f"Add {format_count_as_word(MIN_BALANCERS - total, 'load balancer')}.", reasons=(reason,)
        )


def advise_on_unknown_cpu(snapshot: Snapshot) -> Iterator[Advice]:
    """How to measure application servers whose own CPU use is unknown."""
    reasons: dict[str, list[str]] = {}
    for node in list_unmeasured_nodes(snapshot) if snapshot.load.peak_requests_per_s else ():
        reasons.setdefault(node.cpu_usage_error or "its number of CPUs is unknown", []).append(node.name)
    if reasons:
        names = join_names(name for nodes in reasons.values() for name in nodes)
        yield Advice(
            subject=ADVICE_SUBJECT,
            message=f"Measure the CPU use of {names}: it is unknown, so there is no advice on CPUs.",
            reasons=(*(f"{join_names(nodes)}: {reason}" for reason, nodes in reasons.items()), CPU_MEASURING_HINT),
        )


def _advise_on_idle_servers(snapshot: Snapshot, total: int) -> Iterator[Advice]:
    idle = [s for s in snapshot.app_servers if s.entries and not s.is_serving]
    unknown = [s.name for s in idle if s.health is Health.UNKNOWN or not any(entry.known for entry in s.entries)]
    known = count_serving_servers(snapshot)
    reasons = (f"{known} of {total} {inflect(known, 'is', 'are')} known to serve in every backend",)
    if down := [s.name for s in idle if s.name not in unknown]:
        yield Advice(ADVICE_SUBJECT, f"Bring {join_names(down)} back into service.", reasons=reasons)
    if unknown:
        yield Advice(ADVICE_SUBJECT, suggest_checking_unknown_nodes(unknown), reasons=reasons)


def _advise_on_cpu(snapshot: Snapshot) -> Iterator[Advice]:
    cpu = estimate_cpu_use(snapshot)
    if cpu and cpu.is_sufficient is None:
        problem = "the CPU use at the peak cannot be estimated from the current traffic"
        yield Advice(ADVICE_SUBJECT, f"Run this again at a busier time: {problem}.", reasons=(cpu.measurement_note,))
    elif cpu and not cpu.is_sufficient:
        larger = f", or give each {cpu.fraction_after_node_loss / MAX_CAPACITY_USAGE:.1f} times the CPUs"
        fraction = cpu.fraction_after_node_loss
        reason = f"with one lost, the others would use an estimated {fraction:.0%} of their CPUs at the peak"
        yield _advise_adding(snapshot, cpu.extra_servers_needed, larger, reason, cpu.measurement_note)


def _advise_adding(snapshot: Snapshot, number: int, alternative: str, *reasons: str) -> Advice:
    return Advice(
        subject=ADVICE_SUBJECT,
        message=f"Add {format_count_as_word(number, 'application server')}{alternative}.",
        reasons=(*reasons, SCALE_OUT_REASON),
        action=suggest_using_spare_node("add-server", (spare.name for spare in snapshot.spare_servers)),
    )
