"""Whether writes succeed."""

from console.cluster.snapshot import Answer, Result, Snapshot


def judge_writes(snapshot: Snapshot) -> Answer:
    """The answer from the states of the members."""
    if snapshot.replica_set.has_primary is False:
        return Answer(result=Result.NO, evidence="there is no Primary")
    return Answer(evidence="no write was observed")
