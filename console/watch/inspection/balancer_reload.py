"""Tests whether a load balancer can be reloaded, and finds the plugin that reloads it.

A reload needs two plugins: the load balancer and the service test the files, and the service loads them.
"""

from console.base.system.tasks import run_together
from console.cluster.snapshot.inspection import Verification
from console.cluster.snapshot.questions import ReloadFacts, ReloadQuestion
from console.ports.protocols import ChecksConfiguration, Refused, ReloadsService
from console.ports.protocols.declaration import UNSUPPORTED_REASON
from console.watch.inspection.configuration_checks import UNSUPPORTED, read_program_name, verify_node_configuration
from console.watch.instances.plugin_instances import PluginInstances


class BalancerReloader:
    """Prepares the reload of a load balancer. Each method raises Refused if it cannot be reloaded."""

    def __init__(self, plugins: PluginInstances) -> None:
        self._plugins = plugins

    def get_service(self, name: str) -> ReloadsService:
        """Return the plugin that reloads a load balancer.

        One whose node has no service may be able to reload itself.
        """
        if name not in self._plugins.services and isinstance(own := self._plugins.get_balancer(name), ReloadsService):
            return own
        service = self._plugins.get_service(name)
        if not isinstance(service, ReloadsService):
            raise Refused(f"Cannot reload the service of {name}: {UNSUPPORTED_REASON}; use the runbook balancer-reload")
        return service

    async def check_configuration(self, name: str) -> Verification | None:
        """Test the files as before a start. Returns the result only if a missing permission prevents the test.

        That does not refuse the reload: with invalid files, the running process goes on with its old ones.
        """
        balancer = self._plugins.get_balancer(name)
        if not isinstance(balancer, ChecksConfiguration):
            raise Refused(f"not tested: {UNSUPPORTED_REASON}; use the runbook balancer-reload")
        # A reload keeps the arguments of the running process, which may differ from those of the next start.
        results = await run_together(
            verify_node_configuration(name, [balancer], self._plugins.services.get(name)),
            verify_node_configuration(name, [balancer], None),
        )
        for result in results:
            if result and result.is_passed is False:
                raise Refused(result.detail)
        verdict = results[0] or UNSUPPORTED
        try:
            await balancer.check_configuration()  # it also reads the edited files again
        except Refused as refusal:
            # This test may lack the rights or the files of the service, which has tested the same program.
            if not await read_program_name(balancer):
                raise
            if not (verdict.is_passed or verdict.fix):
                raise Refused(f"not tested: {verdict.detail}") from refusal
            return None if verdict.is_passed else verdict
        return None

    async def inspect(self, question: ReloadQuestion) -> ReloadFacts:
        unchecked = await self.check_configuration(question.node)
        await self.get_service(question.node).require_reload_permission()
        return ReloadFacts(unchecked)
