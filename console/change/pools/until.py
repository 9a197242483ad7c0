"""--until: how long a server will be out of service."""

from console.change.model.action import Parameter
from console.change.model.plan import PlanError
from console.cluster.base.duration import Duration, spelled

OPEN = "open"
MOST_S = 90 * 86400

PARAMETER = Parameter(
    name="until",
    kind=str,
    default=OPEN,
    says="How long the server will be out of service, such as 30min, 2h or 1d; shown to other operators",
)


def seconds(text: str) -> float | None:
    """`2h30m` in seconds; None for `open`. Raises PlanError."""
    if text.strip().lower() == OPEN:
        return None
    try:
        read = Duration(text)
    except ValueError:
        read = Duration(0)
    if not 0 < read <= MOST_S:
        problem = f"expected a duration of at most 90d such as 30min, 2h or 1d, or {OPEN}, got '{text}'"
        raise PlanError(problem, parameter="until")
    return float(read)


def notes(text: str) -> tuple[str, ...]:
    """The duration as it was understood; none for `open`."""
    for_s = seconds(text)
    return () if for_s is None else (f"Out of service for {spelled(for_s)}; other operators see this.",)
