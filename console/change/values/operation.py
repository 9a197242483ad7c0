"""The interface of operations, and the one that changes nothing."""

from abc import abstractmethod
from collections.abc import Iterable
from typing import ClassVar

from msgspec.structs import astuple

from console.base.values.immutable import Immutable
from console.change.values.proof import Proof
from console.cluster.configuration import MemberConfigs
from console.cluster.snapshot import Admin, Snapshot
from console.watch.instances.plugin_instances import PluginInstances


class Operation:
    """One change, as data. A subclass is also `Immutable`, and its `tag` is its name in stored plans."""

    __slots__ = ()
    causes_election: ClassVar[bool]
    """Whether it causes an election, or a reconfiguration that can. That must not happen twice in a short time."""
    is_wait: ClassVar[bool] = False
    """Whether it changes nothing, so that a request to stop may end its step at any time."""
    moves_primary: ClassVar[bool] = False
    moves_virtual_address: ClassVar[bool] = False
    changes_size: ClassVar[bool] = False
    """Whether it changes the size of a node. Sizes are only read while a run needs them."""
    writes_only_files: ClassVar[bool] = False
    """Whether it only makes a change last, and has no effect on clients itself."""
    has_unreadable_effect: ClassVar[bool] = False
    """Whether no read shows its effect. The later steps of its run are then judged with its prediction."""
    needs_new_run: ClassVar[bool] = False
    """Whether a resumed run must not send it: a second time could do harm, and its plan may come from the database."""

    def __init_subclass__(cls) -> None:
        required = ("apply", "causes_election", "format_command", "predict_snapshot")
        if missing := [name for name in required if getattr(cls, name, None) is getattr(Operation, name, None)]:
            raise TypeError(f"the operation {cls.__name__} must define {', '.join(missing)}")

    @abstractmethod
    async def apply(self, plugins: PluginInstances) -> None:
        """Send the operation. Raises Refused if it was not applied, or Unclear if the answer was lost."""

    @abstractmethod
    def format_command(self, plugins: PluginInstances) -> str:
        """The exact commands that would be sent, one per line. Raises Refused if they cannot be."""

    @abstractmethod
    def predict_snapshot(self, snapshot: Snapshot) -> Snapshot:
        """The snapshot afterwards, without effects that end by themselves."""

    @property
    def started_service(self) -> str | None:
        """The node whose service it starts, if any."""
        return None

    @property
    def watched_service(self) -> str | None:
        """The node whose service must keep running after it, if any."""
        return self.started_service

    @property
    def stopped_service(self) -> str | None:
        """The node whose service it stops, if any."""
        return None

    @property
    def tested_stop(self) -> str | None:
        """The node whose service must be the right one, and must be able to start again, if any."""
        return self.stopped_service

    @property
    def reloaded_service(self) -> str | None:
        """The node whose service it reloads, if any."""
        return None

    @property
    def started_failover(self) -> str | None:
        """The node that it allows to take virtual addresses again, if any."""
        return None

    @property
    def stopped_failover(self) -> str | None:
        """The node that it makes give up its virtual addresses, if any."""
        return None

    @property
    def used_machine(self) -> str | None:
        """The node on whose machine it runs commands, if any."""
        return self.started_service or self.stopped_service or self.reloaded_service

    @property
    def changed_balancers(self) -> tuple[str, ...]:
        """The load balancers to which it sends commands."""
        return ()

    @property
    def reloaded_balancers(self) -> tuple[str, ...]:
        """The load balancers on which it changes a server by an edit and a reload."""
        return ()

    @property
    def new_admin_state(self) -> Admin | None:
        """The state that it gives a server in its pools, if any."""
        return None

    @property
    def configuration_change(self) -> tuple[MemberConfigs, MemberConfigs] | None:
        """The members before and after it, if it asks the Primary for a new configuration."""
        return None

    @property
    def interrupts_service(self) -> bool:
        """Whether a node gives up its work by it, so that others must take over."""
        return self.moves_primary or bool(self.stopped_service or self.stopped_failover)

    @property
    def affects_clients(self) -> bool:
        return not (self.is_wait or self.writes_only_files)

    def list_changed_lines(self, plugins: PluginInstances) -> tuple[str, ...]:
        """The masked difference that it makes to a file. It is only shown, and never stored."""
        return ()

    def find_rejoin_problem(self, snapshot: Snapshot) -> str | None:
        """Why the node in `started_failover` must not get clients now; None if it may."""
        return None

    def list_cluster_references(self) -> tuple[object, ...]:
        """Return the values that a console must see in the cluster itself before it takes over a run with it."""
        assert isinstance(self, Immutable)
        return astuple(self)

    def list_reconfigured_members(self) -> tuple[str, ...]:
        """The addresses of the members whose configuration it changes."""
        return ()

    def list_election_freezes(self) -> tuple[tuple[str, int], ...]:
        """Return (address, seconds) for each member that it keeps from being elected; 0 seconds ends such a freeze."""
        return ()

    def make_recheck_proof(self, proof: Proof) -> Proof | None:
        """The part of its step's proof that must still hold after changes to other nodes; None: nothing."""
        return proof


class NoSnapshotEffectMixin:
    """The base of an operation whose effect only an inspection shows."""

    __slots__ = ()

    def predict_snapshot(self, snapshot: Snapshot) -> Snapshot:
        return snapshot

    def make_recheck_proof(self, proof: Proof) -> Proof | None:
        return None


class Wait(Immutable, Operation, tag="Wait"):
    """The operation of a step that changes nothing, and only waits for its proof."""

    causes_election = False
    is_wait = True

    async def apply(self, plugins: PluginInstances) -> None:
        pass

    def format_command(self, plugins: PluginInstances) -> str:
        return ""

    def predict_snapshot(self, snapshot: Snapshot) -> Snapshot:
        return snapshot


def list_lasting_freezes(operations: Iterable[Operation]) -> dict[str, int]:
    """Return the seconds for which each member cannot be elected after these operations, by address; 0 if it can."""
    return dict(freeze for operation in operations for freeze in operation.list_election_freezes())
