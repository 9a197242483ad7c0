"""Proposes the tunnel if services can only be reached through SSH."""

import asyncio
import re
from collections.abc import Callable
from functools import partial

from msgspec.structs import replace

from console.cluster.base.reason import ReasonCode
from console.cluster.text import join_names
from console.ports.capabilities import supports
from console.ports.config.clusterfile import ClusterFile
from console.ports.connections.row import (
    TEST_TIMEOUT_S,
    CheckFailed,
    CheckSkipped,
    ConnectionTestCoroutine,
    ConnectionTester,
    ConnectionTestResult,
    ConnectionTestStatus,
)
from console.ports.instances import PluginInstances
from console.ports.protocols import ProvidesTunnel

NETWORK_ERROR_CODES = (ReasonCode.NO_ANSWER, ReasonCode.CONNECTION_REFUSED, ReasonCode.UNRESOLVED_NAME)
MAX_LISTED_NAMES = 8
TUNNEL_NEEDS_SHELL_MESSAGE = "not tested: if this machine may only use SSH, add a [shell] table with `tunnel = true`"
ServiceTestFactory = Callable[[ConnectionTester, ClusterFile, PluginInstances], list[ConnectionTestCoroutine]]


async def suggest_tunnel_if_unreachable(
    runner: ConnectionTester, file: ClusterFile, plugins: PluginInstances, make_tests: ServiceTestFactory
) -> None:
    """Add a row if services were not reached directly; their tests are repeated through the tunnel."""
    remote = {table["name"] for table in file.table.balancers if re.search("(tcp|https?)://", str(table))}
    unreached = {
        (subject, test): code
        for (subject, test), code in runner.failure_codes.items()
        if code in NETWORK_ERROR_CODES
        and (test in ("health", "probe", "status") or (test == "answers" and subject in remote))
    }
    if plugins.shells is None and ReasonCode.NO_ANSWER in unreached.values():
        runner.emit(
            ConnectionTestResult(
                subject="network",
                test="tunnel",
                status=ConnectionTestStatus.SKIPPED,
                message=TUNNEL_NEEDS_SHELL_MESSAGE,
            )
        )
    elif unreached and supports(plugins.shells, ProvidesTunnel) and plugins.shells.tunnel is None:
        await runner.run("network", "tunnel", partial(_check, file, set(unreached), make_tests), 4 * TEST_TIMEOUT_S)


async def _check(file: ClusterFile, unreached: set[tuple[str, str]], make_tests: ServiceTestFactory) -> str:
    table = replace(file.table, shell={**(file.table.shell or {}), "tunnel": True})
    tunnelled, rows = ClusterFile(table, file.path, file.plugins), list[ConnectionTestResult]()
    plugins, runner = await asyncio.to_thread(PluginInstances.from_file, tunnelled), ConnectionTester(rows.append)
    try:
        await asyncio.gather(*make_tests(runner, tunnelled, plugins))
    finally:
        await plugins.close()
    repeated = unreached & {(row.subject, row.test) for row in rows}
    # A service that refuses the login has been reached too.
    failures = (*NETWORK_ERROR_CODES, ReasonCode.TUNNEL_LOST)
    if not (names := sorted({key[0] for key in repeated if runner.failure_codes.get(key) not in failures})):
        raise CheckSkipped("not proposed: what does not answer directly does not answer through SSH either")
    services = join_names(names) if len(names) <= MAX_LISTED_NAMES else f"{len(names)} services"
    raise CheckFailed(f"only SSH reaches {services}", f"Add the line `tunnel = true` below [shell] in {file.path}")
