"""What people and scripts read about the evidence on a finding."""

from collections.abc import Iterator, Sequence
from datetime import datetime
from typing import Any

from console.base.values.text import inflect, join_names, pluralize
from console.base.values.times import format_time
from console.cluster.snapshot.evidence import Evidence, HostFact, Quote, UnreadSource
from console.presentation.rows import Row, Status, StatusLevel

MAX_NAMED_NODES = 3


def present_evidence(evidence: Evidence | None, limit: int = 2) -> list[Row]:
    """The best pieces of each kind with their sources, or that nothing was found; no rows if no host was asked."""
    if evidence is None:
        return []
    rows = [Row("measured", f"{describe_fact(fact)} ({fact.source})") for fact in evidence.facts[:limit]]
    for quote in evidence.quotes[:limit]:
        frequency = describe_frequency(quote, evidence.onset)
        rows.append(Row("error", describe_quote(quote) + (f" ({frequency})" if frequency else "")))
    if not evidence.quotes:
        rows.append(Row("logs", describe_search(evidence), Status(severity=StatusLevel.QUIET)))
    rows += (Row("before", describe_change(change, evidence.onset)) for change in evidence.changes[:limit])
    rows += (Row("not read", describe_unread(source)) for source in evidence.unread[:limit])
    if evidence.unasked_node_count:
        rows.append(Row("not asked", pluralize(evidence.unasked_node_count, "other node")))
    return rows


def describe_quote(quote: Quote, subject: str = "") -> str:
    """Describe a quote, as in `nginx on app2: connect() failed`. The node is left out if it is the `subject`."""
    place = "" if quote.nodes == (subject,) else f" on {_name_nodes(quote.nodes)}"
    request = f", for {quote.request}" if quote.request else ""
    doubt = " (may be unrelated)" if quote.is_doubtful else ""
    return f"{quote.source}{place}{doubt}: {quote.text}{request}"


def describe_frequency(quote: Quote, now: datetime) -> str:
    """Say how often a quote occurred, as in `41 times since 03:14:02, never before, not on app1 or app3`.

    The text is empty if the quote is not from a log.
    """
    if quote.first_at is None:
        return ""
    time = format_time(quote.first_at, now=now, zone=False)
    parts = [f"once at {time}" if quote.count == 1 else f"{quote.count} times since {time}"]
    if quote.earlier_count is not None:
        parts.append(f"{quote.earlier_count} before" if quote.earlier_count else "never before")
    if quote.unaffected_peers:
        parts.append(f"not on {join_names(quote.unaffected_peers, 'or')}")
    return ", ".join(parts)


def describe_fact(fact: HostFact, subject: str = "") -> str:
    """Describe a fact, as in `db1: mongod was killed by SIGKILL`. The node is left out if it is the `subject`."""
    return fact.text if fact.nodes in ((), (subject,)) else f"{_name_nodes(fact.nodes)}: {fact.text}"


def describe_facts(facts: Sequence[HostFact], subject: str) -> str:
    """Join facts into one text, without repeating the nodes of the first one."""
    others = (fact.text if fact.nodes == facts[0].nodes else describe_fact(fact) for fact in facts[1:])
    return "; ".join((describe_fact(facts[0], subject), *others)) if facts else ""


def describe_change(change: HostFact, now: datetime, subject: str = "") -> str:
    """Describe a change on a host, as in `03:14:01 php8.2-fpm was restarted`."""
    return f"{format_time(change.at or now, now=now, zone=False)} {describe_fact(change, subject)}"


def describe_search(evidence: Evidence) -> str:
    """Why there is no quote. A log that was not read is never counted as one without errors."""
    return "; ".join(_list_search_results(evidence)) or "no log was found"


def describe_unread(unread: UnreadSource) -> str:
    fix = f"; {unread.fix}" if unread.fix else ""
    return f"{unread.source} on {_name_nodes(unread.nodes)}: {unread.problem}{fix}"


def _list_search_results(evidence: Evidence) -> Iterator[str]:
    if evidence.read_log_count:
        yield f"no related error in {pluralize(evidence.read_log_count, 'log')}"
    if awaited := evidence.awaited_nodes:
        yield f"{_name_nodes(awaited)} {inflect(len(awaited), 'has', 'have')} not answered yet"
    if evidence.unread:
        yield "others cannot be read" if evidence.read_log_count else "cannot be read"


def _name_nodes(nodes: Sequence[str]) -> str:
    return " ".join(nodes) if len(nodes) <= MAX_NAMED_NODES else f"{nodes[0]} and {len(nodes) - 1} others"


def evidence_to_json(evidence: Evidence | None) -> dict[str, Any] | None:
    if evidence is None:
        return None
    return {
        "errors": [_quote_to_json(quote) for quote in evidence.quotes],
        "measured": [_fact_to_json(fact) for fact in evidence.facts],
        "before": [_fact_to_json(change) for change in evidence.changes],
        "logs_read": evidence.read_log_count,
        "not_read": [
            {"source": unread.source, "nodes": list(unread.nodes), "problem": unread.problem, "fix": unread.fix}
            for unread in evidence.unread
        ],
        "not_answered": list(evidence.awaited_nodes),
        "not_asked": evidence.unasked_node_count,
    }


def _quote_to_json(quote: Quote) -> dict[str, Any]:
    return {
        "source": quote.source,
        "nodes": list(quote.nodes),
        "text": quote.text,
        "request": quote.request or None,
        "count": quote.count or None,
        "first": quote.first_at and quote.first_at.isoformat(),
        "count_before": quote.earlier_count,
        "not_on": list(quote.unaffected_peers),
        "may_be_unrelated": quote.is_doubtful,
    }


def _fact_to_json(fact: HostFact) -> dict[str, Any]:
    return {"source": fact.source, "nodes": list(fact.nodes), "text": fact.text, "at": fact.at and fact.at.isoformat()}
