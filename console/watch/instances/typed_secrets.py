"""Which of the secrets `{ ask = … }` must be asked for again, because the cluster refuses them.

A secret counts as refused if a node refuses it and no other accepts it. A new member, for example, refuses every login
until it has copied the users.
"""

from collections.abc import Iterable

from console.base.values.reason import Reason, ReasonCode
from console.cluster.snapshot import Health, Snapshot
from console.config.clusterfile import ClusterFile

REFUSAL_CODES = (ReasonCode.LOGIN_REFUSED, ReasonCode.TOKEN_REFUSED)


def find_refused_questions(file: ClusterFile, snapshot: Snapshot) -> dict[str, str]:
    """Return the reason for each question whose answer is refused."""
    members = [member for member in snapshot.replica_set.members if not member.arbiter]  # an arbiter needs no login
    results_by_table = {
        "$.replica_set": [(member.health, member.reason) for member in members],
        "$.replica_set.operator": [(Health.UNKNOWN, snapshot.lease_error)],
        "$.health": [(server.health, server.reason) for server in snapshot.app_servers],
    }
    for index, table in enumerate(file.table.balancers):
        balancers = (balancer for balancer in snapshot.balancers if balancer.name == table["name"])
        results_by_table[f"$.balancers[{index}]"] = [(balancer.health, balancer.reason) for balancer in balancers]
    return {
        question: refusal
        for key, question in file.questions_by_key.items()
        if (refusal := _find_refusal(results_by_table.get(key.rpartition(".")[0], ())))
    }


def list_questions(file: ClusterFile, snapshot: Snapshot) -> dict[str, str]:
    """All questions, the refused ones first and with their reasons."""
    refused = find_refused_questions(file, snapshot)
    return {question: refused.get(question, "") for question in (*refused, *file.questions_by_key.values())}


def _find_refusal(results: Iterable[tuple[Health, Reason]]) -> Reason | None:
    refusal = None
    for health, reason in results:
        if health is Health.UP:
            return None
        if reason.code in REFUSAL_CODES:
            refusal = reason
    return refusal
