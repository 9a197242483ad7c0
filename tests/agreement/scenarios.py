"""Faults that are caused both on booted hosts and in the simulation, and what clients must get in both.

The site has three machines, each with a server and a member. pw1 and pw2 also have a load balancer. pw1 has the virtual
address, and pw3 the Primary. keepalived only checks that HAProxy's process exists. No operator acts, and no fault ends.
Both secondaries replicate directly from the Primary, because the simulation has no chained replication.
"""

from dataclasses import dataclass
from enum import Enum, auto

from tests.agreement.outcome import Outcome

PRIMARY = "pw3"


class Fault(Enum):
    POWER_LOSS = auto()
    STOPPED_MEMBER = auto()
    HANGING_BALANCER = auto()
    STOPPED_BALANCER = auto()
    HANGING_SERVER = auto()
    STOPPED_SERVER = auto()
    BAD_CERTIFICATE = auto()
    LOST_CONSOLE_LINK = auto()


@dataclass(frozen=True)
class Scenario:
    fault: Fault
    machines: tuple[str, ...]
    outcome: Outcome


SCENARIOS = {
    "primary-loses-power": Scenario(Fault.POWER_LOSS, ("pw3",), Outcome.RETURNS),
    "address-holder-loses-power": Scenario(Fault.POWER_LOSS, ("pw1",), Outcome.CONTINUES),
    "two-machines-lose-power": Scenario(Fault.POWER_LOSS, ("pw2", "pw3"), Outcome.STAYS_DOWN),
    "primary-stops": Scenario(Fault.STOPPED_MEMBER, ("pw3",), Outcome.CONTINUES),
    "both-secondaries-stop": Scenario(Fault.STOPPED_MEMBER, ("pw1", "pw2"), Outcome.STAYS_DOWN),
    "active-balancer-hangs": Scenario(Fault.HANGING_BALANCER, ("pw1",), Outcome.STAYS_DOWN),
    "active-balancer-stops": Scenario(Fault.STOPPED_BALANCER, ("pw1",), Outcome.CONTINUES),
    "one-server-hangs": Scenario(Fault.HANGING_SERVER, ("pw2",), Outcome.CONTINUES),
    "all-servers-stop": Scenario(Fault.STOPPED_SERVER, ("pw1", "pw2", "pw3"), Outcome.STAYS_DOWN),
    "bad-certificate-is-loaded": Scenario(Fault.BAD_CERTIFICATE, ("pw1",), Outcome.STAYS_DOWN),
    "console-loses-its-link": Scenario(Fault.LOST_CONSOLE_LINK, ("pw1", "pw3"), Outcome.CONTINUES),
}
