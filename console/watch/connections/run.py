"""The order of the connection test: the cluster file, all connections, then machines, tunnel and permissions."""

import asyncio
import re
from collections.abc import AsyncGenerator
from functools import partial
from pathlib import Path

from msgspec.structs import replace

from console.base.secrets import describe_error
from console.base.system.resolver import Resolver
from console.base.system.tasks import TaskOwner, run_together
from console.base.values.reason import TUNNEL_FAILURES, ReasonCode
from console.base.values.text import clean, join_names
from console.config.clusterfile import ClusterFile
from console.ports.capabilities import supports
from console.ports.plugins import PluginLoader
from console.ports.protocols import ProvidesTunnel, Use
from console.watch.connections.application import run_application_test
from console.watch.connections.balancers import make_server_and_balancer_tests
from console.watch.connections.file import (
    JournalCheckFunction,
    check_journal_writable,
    check_secret,
    check_state_dir,
    list_secret_references,
    load_file,
    load_plugins,
)
from console.watch.connections.forwarding import describe_refusals, describe_sshd_lines, list_refusals
from console.watch.connections.hosts import make_host_tests
from console.watch.connections.machines import run_machine_tests
from console.watch.connections.probe_routes import run_probe_route_tests
from console.watch.connections.replica_set import make_replica_set_tests
from console.watch.connections.row import (
    TEST_TIMEOUT_S,
    CheckFailed,
    CheckSkipped,
    ConnectionTestCoroutine,
    ConnectionTester,
    ConnectionTestResult,
    ConnectionTestStatus,
)
from console.watch.inspection.hosts import list_hosts
from console.watch.instances.plugin_instances import PluginInstances

LOAD_TIMEOUT_S = 60.0
"""The longest that loading the plugins or the journal may take: no network is involved, but the machine may be busy."""
NETWORK_ERROR_CODES = (ReasonCode.NO_ANSWER, ReasonCode.CONNECTION_REFUSED, ReasonCode.UNRESOLVED_NAME)
FORWARDING_FIX = (
    "To keep sshd unchanged, set `tunnel = true` and `relay = true` below [shell]. Or set only `tunnel = true`, add "
    "those lines to the end of sshd_config there, and reload sshd"
)
MAX_LISTED_NAMES = 8
PERMISSIONS_TIMEOUT_S = 60.0
HOST_ACCESS_TESTS = frozenset({"route", "host key", "login"})


async def run_connection_test(
    path: Path, plugins: PluginLoader, state_dir: Path, check_journal: JournalCheckFunction | None = None
) -> AsyncGenerator[ConnectionTestResult]:
    """Yield every row when its test begins and when it ends.

    It changes nothing. Closing the generator stops the test at once.
    """
    Resolver.install()
    rows: asyncio.Queue[ConnectionTestResult | None] = asyncio.Queue()

    async def run_all() -> None:
        try:
            await _run_tests(ConnectionTester(rows.put_nowait), path, plugins, state_dir, check_journal)
        finally:
            rows.put_nowait(None)

    async with TaskOwner() as tasks:
        task = tasks.start("testing the connections", run_all())
        while (row := await rows.get()) is not None:
            yield row
        await task


async def _run_tests(
    runner: ConnectionTester,
    path: Path,
    loader: PluginLoader,
    state_dir: Path,
    check_journal: JournalCheckFunction | None,
) -> None:
    file = await runner.read("cluster file", "valid", partial(load_file, path, loader))
    directory = await runner.run("journal", "directory", partial(check_state_dir, state_dir))
    if check_journal and directory.status is ConnectionTestStatus.OK:
        check = partial(check_journal_writable, check_journal, state_dir)
        await runner.run("journal", "records", check, LOAD_TIMEOUT_S)
    if file is None:
        return
    missing = 0
    for key_path, reference in list_secret_references(file):
        row = await runner.run(key_path, "secret", partial(check_secret, file, reference))
        missing += row.status is ConnectionTestStatus.FAILED
    if missing:
        secrets = "a secret is" if missing == 1 else f"{missing} secrets are"
        runner.skip("cluster file", "connections", f"{secrets} missing")
        return
    plugins = await runner.read("cluster file", "plugins", partial(load_plugins, file), LOAD_TIMEOUT_S)
    if plugins is None:
        return
    async with plugins:
        hosts = await list_hosts(plugins)
        tests = [*make_host_tests(runner, plugins, hosts), *_make_service_tests(runner, file, plugins)]
        async with asyncio.TaskGroup() as group:
            for test in tests:
                group.create_task(test)
        await run_machine_tests(runner, plugins, hosts, file.layout.nodes)
        await run_application_test(runner, plugins, hosts, file.layout.nodes)
        await run_probe_route_tests(runner, file, plugins, hosts)
        await _suggest_tunnel_if_unreachable(runner, file, plugins)
        await _warn_of_permissions(runner, plugins)


def _make_service_tests(
    runner: ConnectionTester, file: ClusterFile, plugins: PluginInstances
) -> list[ConnectionTestCoroutine]:
    return [*make_server_and_balancer_tests(runner, file, plugins), *make_replica_set_tests(runner, file, plugins)]


async def _suggest_tunnel_if_unreachable(runner: ConnectionTester, file: ClusterFile, plugins: PluginInstances) -> None:
    """Add a row if services were not reached directly; their tests are repeated through the tunnel."""
    # A load balancer is reached over the network if a setting is a URL, such as `tcp://lb1:9999`; a unix socket is not.
    remote = {table["name"] for table in file.table.balancers if re.search("(tcp|https?)://", str(table))}
    unreached = {
        (subject, test): code
        for (subject, test), code in runner.failure_codes.items()
        if code in NETWORK_ERROR_CODES
        and (test in ("health", "probe", "status") or (test == "answers" and subject in remote))
    }
    if plugins.shells is None and ReasonCode.NO_ANSWER in unreached.values():
        runner.skip("network", "tunnel", "if this machine may only use SSH, add a [shell] table with `tunnel = true`")
    elif unreached and supports(plugins.shells, ProvidesTunnel) and plugins.shells.tunnel is None:
        await runner.run("network", "tunnel", partial(_check_tunnel, file, set(unreached)), 4 * TEST_TIMEOUT_S)
    elif await list_refusals(plugins.shells):
        await runner.run("network", "tunnel", partial(_check_forwarding, plugins))


async def _check_forwarding(plugins: PluginInstances) -> str:
    if refusals := await list_refusals(plugins.shells):
        message = f"{describe_refusals(refusals)}; it would need the lines {describe_sshd_lines(refusals)}"
        raise CheckFailed(message, FORWARDING_FIX)
    return "sshd forwards"


async def _check_tunnel(file: ClusterFile, unreached: set[tuple[str, str]]) -> str:
    table = replace(file.table, shell={**(file.table.shell or {}), "tunnel": True})
    tunnelled = ClusterFile(table, file.path, file.plugins)
    rows: list[ConnectionTestResult] = []
    runner = ConnectionTester(rows.append)
    async with await asyncio.to_thread(PluginInstances.from_file, tunnelled) as plugins:
        await run_together(*_make_service_tests(runner, tunnelled, plugins))
        await _check_forwarding(plugins)
    repeated = unreached & {(row.subject, row.test) for row in rows}
    # A service that refuses the login has been reached too.
    failures = (*NETWORK_ERROR_CODES, *TUNNEL_FAILURES)
    if not (names := sorted({key[0] for key in repeated if runner.failure_codes.get(key) not in failures})):
        raise CheckSkipped("not proposed: what does not answer directly does not answer through SSH either")
    services = join_names(names) if len(names) <= MAX_LISTED_NAMES else f"{len(names)} services"
    raise CheckFailed(f"only SSH reaches {services}", f"Add the line `tunnel = true` below [shell] in {file.path}")


async def _warn_of_permissions(runner: ConnectionTester, plugins: PluginInstances) -> None:
    """Warn of unsafe permissions, and of missing optional ones.

    This runs last, so that a failed login is not repeated.
    """
    if plugins.shells is None or any(test in HOST_ACCESS_TESTS for _, test in runner.failure_codes):
        return
    try:
        async with asyncio.timeout(PERMISSIONS_TIMEOUT_S):
            permissions = await plugins.list_permissions(Use.ADMINISTRATOR)
    except Exception as error:  # noqa: BLE001 - a plugin may raise anything
        runner.skip("permissions", "safe", describe_error(error))
        return
    warnings = [("safe", found.warning, found.warning_fix) for found in permissions if found.warning]
    warnings += [("complete", found.missing, found.missing_fix) for found in permissions if found.missing]
    for test, warning, fix in dict.fromkeys(warnings):
        row = ConnectionTestResult(
            subject="permissions",
            test=test,
            status=ConnectionTestStatus.OK,
            is_warning=True,
            message=clean(warning, limit=1000),
            fix=clean(fix, limit=400),
        )
        runner.emit(row)
