"""The only place that decides of which finding another one is a consequence.

Invariant: no finding is removed. A consequence only gets the key of its first cause, so that the operator sees one
problem with one next step.

1. Rules propose direct links. Of several for one finding, the latest one is tried first.
2. A link holds only if every finding on the way to the first cause can explain the finding.

Example: app3 has exited, so it is a part of its failing backend, and that backend waits for a backup lock. Each link
is plausible, but a lock ends no process. So app3 stays a cause, with a next step of its own.
"""

from collections.abc import Callable, Iterable, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from console.cluster.snapshot import Finding

FindingKey = tuple[str, str]


class Explanation(NamedTuple):
    """The link that a rule proposes, from one cause to its effects."""

    cause: Finding
    effects: Sequence[Finding]
    is_new: bool = False
    """Whether the rule has made the cause itself.

    It then replaces a finding with the same key, and has no cause so far.
    """


class CauseGraph:
    """The findings of one snapshot, and the links that were proposed between them."""

    def __init__(self, findings: Iterable[Finding], can_explain: Callable[[Finding, Finding], bool]) -> None:
        self.findings = list(findings)
        """All findings. Each consequence has the key of its first cause."""
        self._can_explain = can_explain
        self._links: dict[FindingKey, list[FindingKey]] = {}

    def add(self, explanations: Sequence[Explanation]) -> None:
        for cause, effects, is_new in explanations:
            if is_new:
                self.findings = [cause, *(finding for finding in self.findings if finding.key != cause.key)]
                self._links.pop(cause.key, None)
            for effect in effects:
                self._links.setdefault(effect.key, []).append(cause.key)
        if explanations:
            self._set_causes()

    def _set_causes(self) -> None:
        by_key = {finding.key: finding for finding in self.findings}
        chains: dict[FindingKey, list[FindingKey]] = {}

        def follow(key: FindingKey) -> list[FindingKey]:
            """The causes of a finding, the first cause first."""
            if key not in chains:
                chains[key] = []  # ends a circle of links
                proposed = ([*follow(cause), cause] for cause in reversed(self._links.get(key, ())))
                chains[key] = next((chain for chain in proposed if holds(chain, key)), [])
            return chains[key]

        def holds(chain: list[FindingKey], key: FindingKey) -> bool:
            return key not in chain and all(self._can_explain(by_key[cause], by_key[key]) for cause in chain)

        self.findings = [replace(finding, cause=next(iter(follow(finding.key)), None)) for finding in self.findings]
