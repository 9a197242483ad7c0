"""Several services of one node, such as PHP-FPM and a web server, used as one."""

from collections.abc import Mapping, Sequence

from msgspec.structs import replace

from console.base.system.tasks import run_together
from console.cluster.snapshot import ServiceState
from console.cluster.snapshot.inspection import Verification
from console.cluster.views import ServiceView
from console.ports.protocols import (
    NodeProcess,
    Permission,
    Refused,
    ServicePort,
    TellsPermissions,
    Use,
    Verb,
    VerifiesConfiguration,
    VerifiesProcess,
)
from console.ports.protocols.declaration import UNSUPPORTED_REASON


class ServiceGroup:
    """Starts its services in their order, and stops them in the reverse order."""

    def __init__(self, services: Mapping[str, ServicePort]) -> None:
        self._services = services

    @property
    def members(self) -> list[ServicePort]:
        return list(self._services.values())

    @property
    def members_by_name(self) -> Mapping[str, ServicePort]:
        return self._services

    async def look(self) -> ServiceView:
        views = await run_together(*(service.look() for service in self._services.values()))
        states = {view.state for view in views}
        mixed = ServiceState.UNKNOWN if ServiceState.UNKNOWN in states else ServiceState.PARTIAL
        has_unread = any(view.state is ServiceState.UNKNOWN and not view.restarting for view in views)
        named = zip(self._services, views, strict=True)
        restarts = [view.automatic_restart for view in views if view.automatic_restart]
        return ServiceView(
            node=views[0].node,
            state=views[0].state if len(states) == 1 else mixed,
            reason="; ".join(f"{name}: {view.reason}" for name, view in named if view.reason),
            forbidden=next((view.forbidden for view in views if view.forbidden), ""),
            stop_s=sum(view.stop_s or 0 for view in views) or None,
            forced_stop="; ".join(view.forced_stop for view in views if view.forced_stop),
            restarting=any(view.restarting for view in views) and not has_unread,
            automatic_restart=max(restarts, key=lambda restart: restart.started_at, default=None),
            boot_problem="; ".join(view.boot_problem for view in views if view.boot_problem),
            boot_fix="; ".join(view.boot_fix for view in views if view.boot_fix),
            renamed_units=tuple(names for view in views for names in view.renamed_units),
            parts=tuple(part for view in views for part in view.parts),
        )

    async def turn(self, verb: Verb) -> None:
        """Start or stop all services in their order.

        After a refusal, the rollback of the step reverses the services before it.
        """
        for service in self._order(verb):
            await service.turn(verb)

    def command(self, verb: Verb) -> str:
        return " && ".join(service.command(verb) for service in self._order(verb))

    async def verify_process(self, process: NodeProcess) -> Verification:
        """Test that one of the services runs the process."""
        testers = [service for service in self._services.values() if isinstance(service, VerifiesProcess)]
        results = await run_together(*(service.verify_process(process) for service in testers))
        if result := _find_first(results, (True, False, None)):
            return result
        raise Refused(UNSUPPORTED_REASON)

    async def verify_configuration(self, node: str) -> Verification | None:
        """Test that each of the services is able to start."""
        testers = [service for service in self._services.values() if isinstance(service, VerifiesConfiguration)]
        results = await run_together(*(service.verify_configuration(node) for service in testers))
        return combine_verifications(results)

    async def permissions(self, use: Use) -> list[Permission]:
        providers = [service for service in self._services.values() if isinstance(service, TellsPermissions)]
        return [permission for service in providers for permission in await service.permissions(use)]

    def _order(self, verb: Verb) -> list[ServicePort]:
        return self.members[:: 1 if verb == "start" else -1]


def combine_verifications(results: Sequence[Verification | None]) -> Verification | None:
    """The worst result, with the details of all that are as bad, so that one repair is enough."""
    worst = _find_first(results, (False, None, True))
    if worst is None:
        return None
    equal = [result for result in results if result and result.is_passed is worst.is_passed]
    detail = "; ".join(dict.fromkeys(result.detail for result in equal))
    return replace(worst, detail=detail, fix="; ".join(dict.fromkeys(result.fix for result in equal if result.fix)))


def _find_first(results: Sequence[Verification | None], order: Sequence[bool | None]) -> Verification | None:
    return min(filter(None, results), key=lambda result: order.index(result.is_passed), default=None)
