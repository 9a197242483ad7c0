"""Three machines in memory on which one service runs several roles."""

import pytest

from console import api
from tests import memory
from tests.change.runbook.shared_machines import NODES_BY_MACHINE, list_nodes_with_requests
from tests.memory.election import VIRTUAL_ADDRESS

NGINX = "app lb"
CONTAINER = "app db"
VIRTUAL_MACHINE = "app db lb"
NO_ANSWER = api.describe_timeout(5)


class Failover(memory.MemoryFailover):
    async def look(self, *, thorough: bool = False) -> api.FailoverStatus:
        if self.name in self.world.silent_hosts:
            return api.FailoverStatus(node=self.name, addresses=(VIRTUAL_ADDRESS,), reason=NO_ANSWER)
        return await super().look()


class Balancer(memory.MemoryBalancer):
    async def look(self) -> api.BalancerView:
        if self.name in self.world.silent_hosts:
            return api.BalancerView(balancer=self.name, health=api.Health.UNKNOWN, reason=NO_ANSWER)
        return await super().look()


def share_service(monkeypatch: pytest.MonkeyPatch, kinds: str) -> list[str]:
    """The nodes of these kinds get one service on each machine. The result collects those stopped with clients."""
    harmed: list[str] = []

    class Service(memory.MemoryService):
        def __init__(self, settings: memory.MemoryService.Settings, context: api.Context) -> None:
            super().__init__(settings, context)
            number = self.name[-1]
            names = sorted(name for name in NODES_BY_MACHINE.get(f"pw{number}", ()) if name[:-1] in kinds)
            names = names if self.name in names else [self.name]
            self.parts = [memory.MemoryService(settings, api.Context(name=name)) for name in names]
            self.service_name = names[0]
            self.hypervisor = "kvm" if kinds == VIRTUAL_MACHINE else ""

        async def turn(self, verb: api.Verb) -> None:
            world = self.world
            names = {part.name for part in self.parts}
            if verb == "stop":
                harmed.extend(names & {world.primary, *list_nodes_with_requests()})
            for part in self.parts:
                await part.turn(verb)
            if self.hypervisor:
                world.silent_hosts = world.silent_hosts | names if verb == "stop" else world.silent_hosts - names

        async def look(self) -> api.ServiceView:
            """A hypervisor also answers for a machine that is off."""
            state = api.ServiceState.STOPPED if self.name in self.world.stopped_nodes else api.ServiceState.RUNNING
            return api.ServiceView(node=self.name, state=state)

    for port, plugin in (("service", Service), ("failover", Failover), ("balancer", Balancer)):
        monkeypatch.setitem(memory.PROVIDES, port, plugin)
    return harmed
