"""What a change does to its target, as the lease and the journal store it for readers that do not have its plan."""

from enum import StrEnum

from console.base.values.immutable import Immutable


class Effect(StrEnum):
    """What an action does to its target; several actions can have the same effect. The values are stored."""

    DRAIN = "drain"
    MAINT = "maint"
    READY = "ready"
    ADD = "add"
    REMOVE = "remove"
    STOP = "stop"
    START = "start"
    RESTART = "restart"
    RESIZE = "resize"
    """A change of size. The target is restarted only if the change needs that."""
    FREEZE = "freeze"
    UNFREEZE = "unfreeze"
    OTHER = "other"
    """Any effect with which the target stays in service, such as a new weight."""

    @property
    def is_temporary(self) -> bool:
        """Whether the target is out of service only while the plan runs."""
        return self in (Effect.RESTART, Effect.RESIZE)

    @property
    def takes_out_of_service(self) -> bool:
        """Whether the target is out of service afterwards."""
        return self in (Effect.DRAIN, Effect.MAINT, Effect.STOP, Effect.REMOVE)

    @property
    def returns_to_service(self) -> bool:
        """Whether the action puts a target back into service."""
        return self in (Effect.READY, Effect.START)

    @property
    def adds_traffic(self) -> bool:
        """Whether the target gets requests that it did not get before."""
        return self.returns_to_service or self is Effect.ADD

    @property
    def stops_service(self) -> bool:
        """Whether the action stops the service of its target, so that the loss of the target is planned."""
        return self is Effect.STOP or self.is_temporary

    @property
    def resulting_state(self) -> str:
        """The state of the target until the operator ends it, as text; empty if there is none."""
        return _LASTING_STATES.get(self, "")

    @property
    def changed_property(self) -> str | None:
        """The aspect of the target that the action sets: `state`, `membership`, `service`, or None for none of these.

        Of two changes of the same aspect, the later one replaces the earlier one.
        """
        return next((changed_property for changed_property, effects in _ASPECTS.items() if self in effects), None)


_LASTING_STATES = {
    Effect.DRAIN: "drained",
    Effect.MAINT: "in maintenance",
    Effect.STOP: "stopped",
    Effect.FREEZE: "frozen",
}
_ASPECTS = {
    "state": (Effect.DRAIN, Effect.MAINT, Effect.READY),
    "membership": (Effect.ADD, Effect.REMOVE),
    "service": (Effect.STOP, Effect.START),
}
_EFFECTS = {effect.value: effect for effect in Effect}


class Activity(Immutable):
    """The action of a running change, with its target and effect."""

    action: str
    target: str
    effect: Effect


def read_effect(stored: object, action: object = "") -> Effect:
    """Return the effect for a stored value, or OTHER if this version does not know it.

    Fallback for version 0.1.0, which stored none: the names of its actions begin with their effects.
    """
    return _EFFECTS.get(str(stored or action).partition("-")[0], Effect.OTHER)
