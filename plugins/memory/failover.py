"""A simulated virtual address."""

from console import api

from .election import VIRTUAL_ADDRESS
from .world import MemoryPort


class MemoryFailover(MemoryPort):
    """One host's part in the election."""

    async def look(self, *, thorough: bool = False) -> api.FailoverStatus:
        election = self.world.vrrp_election
        runs = self.name not in election.stopped_hosts
        return api.FailoverStatus(
            node=self.name,
            state=api.ServiceState.RUNNING if runs else api.ServiceState.STOPPED,
            starts_at_boot=runs,
            addresses=(VIRTUAL_ADDRESS,),
            held_addresses=(VIRTUAL_ADDRESS,) if self.name in election.elect_master_hosts() else (),
            routers=(election.routers[self.name],) if runs else (),
        )

    async def turn(self, verb: api.Verb) -> None:
        election = self.world.vrrp_election
        self.world.command_log.append(f"{self.name}: {self.command(verb)}")
        (election.stopped_hosts.add if verb == "stop" else election.stopped_hosts.discard)(self.name)
        election.elect_master_hosts()

    def command(self, verb: api.Verb) -> str:
        return f"{verb} failover"
