"""What the hosts report about a finding. These values are recorded: new fields need defaults."""

from datetime import datetime

from console.base.values.immutable import Immutable


class Quote(Immutable, kw_only=True):
    """An error in the words of its program, from a log or from the answer to a health check."""

    source: str
    text: str
    nodes: tuple[str, ...]
    request: str = ""
    """The request, if it was the same each time."""
    count: int = 0
    """How often it was logged since `first_at`; 0 if it is not from a log."""
    first_at: datetime | None = None
    earlier_count: int | None = None
    """How often it was logged before; None if the log was not read that far back."""
    unaffected_peers: tuple[str, ...] = ()
    """Healthy nodes of the same tier whose logs were read, and do not have it."""
    is_doubtful: bool = False
    """Whether the error is still being logged, but neither its time nor its nodes connect it with the fault."""
    is_routine: bool = False
    """Whether the text only says what has happened, such as the status of a request, but not why."""
    is_about_peer: bool = False
    """Whether the text is about another program, as when a web server rejects the answer of its application."""


class HostFact(Immutable, kw_only=True):
    """Something that was measured on hosts, or that has happened there. No client can forge it."""

    kind: str
    """A `ClueKind`, or `requests`."""
    source: str
    text: str
    nodes: tuple[str, ...] = ()
    at: datetime | None = None
    resource: str = ""
    """The `Resource` that is or was used up."""
    is_own_failure: bool = False
    """Whether a process has ended by an error of its own."""
    is_hidden_crash_loop: bool = False
    """Whether a process manager within the service has started its processes again, as in `Clue`."""
    open_files_limit: int | None = None
    """The limit of open files that a process had when it ended."""
    unit_to_stop: str = ""
    """The unit that has taken a port which these nodes need."""
    is_return: bool = False
    """Whether an operator has returned these nodes to service."""


class UnreadSource(Immutable, kw_only=True):
    """A log or a host that could not be read."""

    source: str
    nodes: tuple[str, ...]
    problem: str
    fix: str = ""


class NamedService(Immutable, kw_only=True):
    """A service that is no node, at an address of the cluster's machines that an error names."""

    nodes: tuple[str, ...]
    port: int
    failed_unit: str = ""
    """The unit there that failed when the error began, and does not run."""


class HeavyRequests(Immutable, kw_only=True):
    """What most of the slow or failing requests have in common."""

    nodes: tuple[str, ...]
    """The load balancers that have logged them."""
    percent: int
    request: str = ""
    client: str = ""


class Evidence(Immutable, kw_only=True):
    """The evidence on one cause; each list has its best piece first."""

    finding: tuple[str, str]
    """The key of the finding."""
    onset: datetime
    """What was logged from this time on counts as new."""
    quotes: tuple[Quote, ...] = ()
    facts: tuple[HostFact, ...] = ()
    changes: tuple[HostFact, ...] = ()
    """What has happened just before the fault."""
    read_log_count: int = 0
    unread: tuple[UnreadSource, ...] = ()
    awaited_nodes: tuple[str, ...] = ()
    """The nodes that were asked, and have not answered yet."""
    unasked_node_count: int = 0
    """The number of affected nodes that are not in the sample."""
    start_times: tuple[tuple[str, datetime], ...] = ()
    """When the programs of affected nodes were last started or reloaded, where that is known."""
    outdated_nodes: tuple[str, ...] = ()
    """The nodes whose files were changed around the fault or since, and are newer than their processes."""
    is_one_operation_slow: bool = False
    """Whether no member had more than one slow operation at a time."""
    named_service: NamedService | None = None
    heavy_requests: HeavyRequests | None = None

    @property
    def is_empty(self) -> bool:
        """Whether there is neither a quote nor a fact that explains the fault."""
        return not self.quotes and not self.facts
