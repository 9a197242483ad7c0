"""The kinds of changes.

Kinds are fixed words. Of any row: `added`, `removed`, `health` (up, down, unknown). Of a server's entry in a pool,
whose subject is `balancer/backend/server`: `admin` (ready, drain, maint), `check` (up, down, unknown) and `weight`.
Of a balancer: `reload`, and `address` (after: the virtual address that it has taken).
Of a member: `state`. Of the set: `primary`, `term`, `config`. Of another console's run:
`lease` (before and after: what it does). Of a server: `hold` (before and after: drain or maint). Of the cluster:
`tolerates` (its subject is `app_servers` or `members`) and `finding` (before or after is its code).
"""

KINDS_GROUPED_AT_ANY_AGE = ("hold", "finding", "lease")
"""Kinds that may belong to an event of any age."""
KINDS_BY_PRIORITY = (
    "added",
    "removed",
    "hold",
    "primary",
    "health",
    "state",
    "check",
    "admin",
    "weight",
    "lease",
    "finding",
    "config",
    "term",
)
"""The kinds in the order in which they describe an event best."""
SIDE_EFFECT_EVENT_KINDS = ("finding", "tolerates", "term", "config")
"""The kinds that follow from another change in the same snapshot, if there is one."""
SERVING_STATES = ("PRIMARY", "SECONDARY", "ARBITER")
"""The states in which a member is in service. A starting member passes through several others."""
FAILURE_STATES_BY_EVENT_KIND = {
    "health": ("down", "unknown"),
    "check": ("down", "unknown"),
    "state": ("DOWN", "UNKNOWN", "REMOVED"),
}
"""Kinds of change that report a loss, and their values for it."""
