"""Finds the data directory of a member that has no process to ask."""

from console import api
from plugins._shared.host.processes import resolve_paths

from .host import MemberHost, require_absolute_path
from .next_start.files import FileReader
from .next_start.membership import Membership, list_rejoin_defects
from .next_start.output import describe_error, is_rejected, run_output_config
from .next_start.settings import DATA_PATH, parse_printed_settings
from .next_start.unit import MongodUnit, find_unit


async def find_next_data_path(host: MemberHost, membership: Membership) -> str:
    """The directory on which its unit would start it; without such a unit, `data_path` of its node. Raises Refused."""
    unit = await find_unit(host, host.units)
    if unit is None:
        if not host.data_path:
            fix = "set `data_path` in its [[nodes]] table to its data directory on the host"
            problem = f"{host.node} does not answer, and no unit has the arguments of its mongod: {fix}"
            raise api.Refused(api.Reason(problem, api.ReasonCode.NO_ANSWER))
        return require_absolute_path(host.data_path)
    path = await _read_data_path(host, unit, membership)
    if host.data_path:
        real = await resolve_paths(host, (path, host.data_path))
        if real.get(path, path) != real.get(host.data_path, host.data_path):
            difference = f"{unit.name} uses {api.clean(path)}, but `data_path` of {host.node} is {host.data_path}"
            raise api.Refused(f"{difference}: correct one of them")
    return path


async def _read_data_path(host: MemberHost, unit: MongodUnit, membership: Membership) -> str:
    """Return the data directory with which the unit would start mongod.

    The unit must fit the replica set and the member's port, because a host may have several databases.
    """
    result = await run_output_config(FileReader(host, unit), unit.argv)
    if is_rejected(result):
        raise api.Refused(f"mongod rejects its configuration: {describe_error(result)}")
    settings = parse_printed_settings(result.stdout)
    if defect := next(list_rejoin_defects(settings, None, membership), ""):
        raise api.Refused(f"{unit.name} would not start as {host.node}: {defect}")
    return require_absolute_path(settings[DATA_PATH])
