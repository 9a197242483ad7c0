"""The text output of the lab's test traffic."""

from collections.abc import Iterator, Mapping
from typing import Any

FAILURE_LABELS = {
    "failed_by_balancer": "failed requests by load balancer",
    "last_failures": "last failed requests",
    "lost_ids": "lost writes",
}


def summarize_traffic(report: Mapping[str, Any]) -> str:
    """Requests, writes and the longest time without a write, in one line."""
    return (
        f"{report['requests']} requests, {report['failed']} failed; {report['acknowledged']} writes acknowledged, "
        f"{report['lost']} lost; longest time without a write: {report['write_gap_max_since_reset_s']:.1f} s"
    )


def describe_failures(report: Mapping[str, Any]) -> Iterator[str]:
    """One line for each kind of failure that occurred."""
    for key, label in FAILURE_LABELS.items():
        if failures := report.get(key):
            parts = [f"{name} {count}" for name, count in failures.items()] if isinstance(failures, dict) else failures
            yield f"{label}: {', '.join(map(_describe_failure, parts))}"


def _describe_failure(failure: object) -> str:
    return f"{failure['says']} (through {failure['balancer']})" if isinstance(failure, dict) else str(failure)
