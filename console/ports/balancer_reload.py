"""A reload needs two plugins: the load balancer tests its files, and the service of its node loads them."""

from console.cluster.snapshot.inspection import Inspection, InspectionRequest
from console.ports.instances import PluginInstances
from console.ports.protocols import ChecksConfiguration, Refused, ReloadsService
from console.ports.protocols.declaration import UNSUPPORTED_REASON


class BalancerReloader:
    """Each method raises Refused if the load balancer cannot be reloaded."""

    def __init__(self, plugins: PluginInstances) -> None:
        self._plugins = plugins

    def get_service(self, name: str) -> ReloadsService:
        service = self._plugins.get_service(name)
        if not isinstance(service, ReloadsService):
            raise Refused(f"Cannot reload the service of {name}: {UNSUPPORTED_REASON}; use the runbook balancer-reload")
        return service

    async def check_configuration(self, name: str) -> None:
        balancer = self._plugins.get_balancer(name)
        if not isinstance(balancer, ChecksConfiguration):
            raise Refused(f"not tested: {UNSUPPORTED_REASON}; use the runbook balancer-reload")
        await balancer.check_configuration()

    async def inspect(self, request: InspectionRequest) -> Inspection:
        await self.check_configuration(request.member)
        await self.get_service(request.member).require_reload_permission()
        return Inspection(request=request)
