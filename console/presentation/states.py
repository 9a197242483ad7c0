"""The states of servers, members and the service, and the findings."""

from console.base.values.duration import format_duration, format_rounded_duration
from console.cluster.snapshot import (
    Admin,
    Balancer,
    Finding,
    Health,
    Member,
    MemberState,
    PoolMember,
    ServiceAvailability,
    Severity,
)
from console.presentation.rows import Row, Status, StatusLevel, format_number

STATUS_BY_HEALTH = {
    Health.UP: Status("up", StatusLevel.OK),
    Health.DOWN: Status("down", StatusLevel.FAILED),
    Health.UNKNOWN: Status("unknown", StatusLevel.UNKNOWN),
}
UNMANAGED_STATUS = Status("not managed", StatusLevel.QUIET)
SPARE_NODE_STATUS = Status("spare", StatusLevel.OFF)
SEVERITY_BY_MEMBER_STATE = {
    **dict.fromkeys((MemberState.PRIMARY, MemberState.SECONDARY, MemberState.ARBITER), StatusLevel.OK),
    **dict.fromkeys((MemberState.DOWN, MemberState.REMOVED), StatusLevel.FAILED),
    MemberState.UNKNOWN: StatusLevel.UNKNOWN,
}
FINDING_SEVERITY_LEVELS = {
    Severity.CRITICAL: StatusLevel.FAILED,
    Severity.WARNING: StatusLevel.WARNING,
    Severity.INFO: StatusLevel.INFO,
}
STATUS_LEVEL_BY_SUCCESS = {True: StatusLevel.OK, False: StatusLevel.FAILED, None: StatusLevel.UNKNOWN}


def describe_special_purpose(member: Member) -> str:
    """Return `hidden`, `delayed 2 h` or both; empty for a member that clients can use as usual."""
    delay = f"delayed {format_duration(member.delay_s)}" if member.delay_s else ""
    return ", ".join(filter(None, ("hidden" if member.hidden else "", delay)))


def classify_member(state: MemberState, health: Health) -> Status:
    """The state of a member; a transitional state such as RECOVERING is neither up nor down."""
    if health is Health.DOWN and state is not MemberState.REMOVED:
        state = MemberState.DOWN
    return Status(str(state), SEVERITY_BY_MEMBER_STATE.get(state, StatusLevel.CHANGING))


def classify_pool_member(admin: Admin, check: Health) -> StatusLevel:
    """The severity of a server's state on a load balancer; a failed check is expected in maintenance."""
    if admin is Admin.MAINT:
        return StatusLevel.OFF
    if admin is Admin.DRAIN and check is not Health.DOWN:
        return StatusLevel.CHANGING
    return STATUS_BY_HEALTH[check].severity


def get_shown_check(entry: PoolMember) -> Health:
    """Return the result of the load balancer's check to show for a server.

    Where the load balancer can give no result, this is UP and not UNKNOWN: the server's own health is shown beside it.
    """
    return entry.check if entry.can_be_checked and not entry.is_assumed else Health.UP


def present_balancer_health(balancer: Balancer) -> Status:
    """Return the health of a load balancer. One that is not managed is never called up, because nothing has read it."""
    is_assumed = not balancer.is_managed and balancer.health is Health.UP
    return UNMANAGED_STATUS if is_assumed else STATUS_BY_HEALTH[balancer.health]


def present_pool_member(entry: PoolMember, prefix: str = "") -> Row:
    """The state of a server in one backend, and the result of its health check there."""
    level = classify_pool_member(entry.admin, get_shown_check(entry))
    if not entry.known:
        level = StatusLevel.UNKNOWN
    elif entry.fault:
        level = StatusLevel.FAILED
    elif entry.saturated:
        level = StatusLevel.WARNING
    check = f"{prefix}{entry.check_says or 'no result'}{'' if entry.known else ' (last reported value)'}"
    return Row(f"{entry.balancer}/{entry.backend}", check, Status(entry.state, level))


def present_peers(member: Member) -> list[Row]:
    """What each other member reports about this one."""
    rows = []
    for peer, view in member.seen_by:
        heartbeat = (
            "" if view.heartbeat_age_s is None else f"heartbeat {format_rounded_duration(view.heartbeat_age_s)} ago"
        )
        report = ": ".join(filter(None, (heartbeat, view.says)))
        rows.append(Row(f"seen by {peer}", report, classify_member(view.state, view.health)))
    return rows


def present_finding(finding: Finding) -> Row:
    message = f"Related: {finding.message}" if finding.cause else finding.message
    return Row("", message, Status(str(finding.severity), FINDING_SEVERITY_LEVELS[finding.severity]))


def present_availability(service: ServiceAvailability) -> list[Row]:
    """Whether requests and writes succeed, with the evidence and its age."""
    failing = Status(severity=StatusLevel.FAILED)
    return [
        Row(f"{name} succeed", answer.describe(), failing if answer.is_failing else Status())
        for name, answer in service.by_name.items()
    ]


def format_age(age_s: float | None) -> str:
    """Say when something was last read: `0.3 s ago`, or `never`."""
    return format_number(age_s, "{:.1f} s ago", "never")
