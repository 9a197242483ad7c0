"""What the tests of the maintenance actions share."""

from console.change.values.action import ParameterValue
from console.change.values.plan import Plan, describe_blocking_checks
from console.session import Session
from tests.memory import World

KILLED_ELSEWHERE = "test_kills.py and tests/live/hosts/site/test_maintenance.py kill it at each step"


async def make_plan(session: Session, action: str, target: str, **parameters: ParameterValue) -> Plan:
    await session.refresh_for_plan(action, target, parameters)
    return session.make_plan(action, target, parameters)


async def read_refusals(session: Session, action: str, target: str, **parameters: ParameterValue) -> str:
    return describe_blocking_checks((await make_plan(session, action, target, **parameters)).blocking_checks)


def set_versions(world: World, compatibility: str = "7.0", version: str = "8.0.23", **exceptions: str) -> None:
    world.compatibility_version = compatibility
    for name in world.members:
        world.files[name].version = exceptions.get(name, version)
