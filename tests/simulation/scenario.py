"""A scenario is data: a site, and what happens on it. Its `repr` can be pasted into a test."""

from dataclasses import MISSING, dataclass, field, fields

from tests.simulation.world.faults import Fault
from tests.simulation.world.site import Site

OPERATION_ID = "7-0123abcd"
"""Each member runs a query with this ID."""


@dataclass(frozen=True)
class Wait:
    duration_s: int


@dataclass(frozen=True)
class Act:
    """The operator confirms whatever the plan asks for."""

    action: str
    target: str
    parameters: dict[str, str] = field(default_factory=dict)
    only_if_safe: bool = False
    by_colleague: bool = False
    """In a second console with its own journal, while the first one stays open."""


@dataclass(frozen=True)
class FollowRunbook:
    name: str
    values: dict[str, str] = field(default_factory=dict)


@dataclass(frozen=True)
class FollowCard:
    step_count: int = 1


@dataclass(frozen=True)
class Replace:
    """The machine of this node, with the spare one."""

    node: str


@dataclass(frozen=True)
class ActCarelessly:
    """The operator tries what would be dangerous now, and runs it if it is called SAFE, or cannot become done."""


@dataclass(frozen=True)
class Interrupt:
    after_steps: int


@dataclass(frozen=True)
class Recover:
    """The newest unfinished runbook or run."""

    rolls_back: bool = False


@dataclass(frozen=True)
class Reopen:
    """A new console knows only what is stored."""

    by_colleague: bool = False
    """The other of the two operators takes over, with another journal."""


Event = Fault | Wait | Act | FollowRunbook | FollowCard | Replace | ActCarelessly | Interrupt | Recover | Reopen


@dataclass(frozen=True)
class Scenario:
    site: Site
    events: list[Event]

    def __repr__(self) -> str:
        return f"Scenario({format_call(self.site)}, [{', '.join(map(format_call, self.events))}])"


def format_call(value: Site | Event) -> str:
    """Without the defaults."""
    given = (key for key in fields(value) if getattr(value, key.name) not in (key.default, {}))
    arguments = (("" if key.default is MISSING else f"{key.name}=") + repr(getattr(value, key.name)) for key in given)
    return f"{type(value).__name__}({', '.join(arguments)})"
