"""--until: how long a server will be out of service."""

from console.change.model.action import Parameter
from console.change.model.plan import PlanError
from console.cluster.base.duration import Duration, format_duration

NO_END_TIME = "open"
MAX_DURATION_S = 90 * 86400

UNTIL_PARAMETER = Parameter(
    name="until",
    value_type=str,
    default=NO_END_TIME,
    description="How long the server will be out of service, such as 30min, 2h or 1d; shown to other operators",
)


def parse_duration_s(text: str) -> float | None:
    """`2h30m` in seconds; None for `open`. Raises PlanError."""
    if text.strip().lower() == NO_END_TIME:
        return None
    try:
        duration = Duration(text)
    except ValueError:
        duration = Duration(0)
    if not 0 < duration <= MAX_DURATION_S:
        problem = f"expected a duration of at most 90d such as 30min, 2h or 1d, or {NO_END_TIME}, got '{text}'"
        raise PlanError(problem, parameter="until")
    return float(duration)


def list_duration_notes(text: str) -> tuple[str, ...]:
    """The duration as it was understood; none for `open`."""
    seconds = parse_duration_s(text)
    return () if seconds is None else (f"Out of service for {format_duration(seconds)}; other operators see this.",)
