"""Application servers, load balancers, probes and journal copies in the connection test."""

from collections.abc import Awaitable, Callable, Iterable, Iterator
from functools import partial
from http import HTTPStatus
from inspect import signature

from console.base.system.tasks import run_together
from console.base.system.waiting import wait_until
from console.base.values.address import split
from console.base.values.reason import TUNNEL_FAILURES, Reason, ReasonCode, classify
from console.base.values.times import format_date
from console.cluster.identity.nodes import NodeIndex
from console.cluster.identity.servers import match_pool_members
from console.cluster.layout import NodeLine
from console.cluster.snapshot import Health, ProbeFailure
from console.cluster.snapshot.inspection import Verification
from console.cluster.views import BalancerView
from console.config.clusterfile import ClusterFile
from console.config.probe_urls import (
    REPEATED_CHECK_FIX,
    REPEATED_CHECK_PROBLEM,
    STATIC_FILE_PROBLEM,
    repeats_health_check,
)
from console.ports.capabilities import mark_unsupported_backends, supports
from console.ports.flags import KeepsFlags
from console.ports.protocols import (
    BalancerPort,
    DescribesApplication,
    JournalCopy,
    LooksAtConfiguration,
    NotKept,
    ReadsBack,
)
from console.watch.connections.row import (
    DEFAULT_FIX_HINT,
    CheckFailed,
    CheckSkipped,
    CheckWarned,
    ConnectionTestCoroutine,
    ConnectionTester,
)
from console.watch.instances.plugin_instances import PluginInstances
from console.watch.instances.prober import (
    INCONCLUSIVE_FIX,
    Prober,
)

BALANCER_ATTEMPTS = 4
"""How often a silent load balancer is asked.

The first deadlines may include the login to its host, which takes seconds through a busy gateway.
"""
SETUP_TIMEOUT_S = 30.0
"""The time limit for a test of the setup, which includes the login to a host and several commands there."""
LOG_WAIT_S = 4.0
LOG_INTERVAL_S = 1.0
"""How long and how often access logs are read. After a silence, a log counts once two reads have found new lines."""
LOG_RISK = "a release that passes its health check but fails requests can be missed"
LOG_FIX = (
    "Set `access_log` in [[balancers]] to the log in which each server writes its requests, in the combined format "
    "and without a buffer. If it is that log, repeat this test while the site has clients. If you may not read a log, "
    "see `watchkeeper config roles`"
)
LASTING_FIX = (
    "Grant what `watchkeeper config roles` prints. To leave the file alone, set `persist = false` in [safety] instead"
)
WRONG_ADDRESS_FIX = "Correct its address in the cluster file"
WRONG_PATH_FIX = "Correct `path` in the [health] table, or read the log of the server"
FIX_BY_FAILURE = {
    ProbeFailure.ERROR: "The address answers with an error: run `watchkeeper check` for the cause",
    ProbeFailure.EXPIRED: "Renew the certificate of this address",
}
UNEXPECTED_ANSWER_FIX = "Check `url`, `host`, `expect_status` and `expect` of the probe, or run `watchkeeper check`"
RATE_LIMIT_FIX = "Exempt this machine from the rate limit, or raise `probes_s` in [watch]"
UNREACHABLE_FIX = (
    "Check `url` of the probe, and for https `host` and `ca_file`. Remove the probe if this machine may not connect"
)


def make_server_and_balancer_tests(
    runner: ConnectionTester, file: ClusterFile, plugins: PluginInstances
) -> list[ConnectionTestCoroutine]:
    """One test for each server, load balancer, copy and probe."""
    apps = NodeIndex(file.layout.role("app"))
    views = list[BalancerView]()
    servers = [node for node in apps if not node.spare]
    copies = plugins.journal_copies.items()
    health_paths = set(_list_health_paths(file))
    repeats = [repeats_health_check(str(table.get("url", "")), health_paths) for table in file.table.probes]
    probes = zip(plugins.probers, repeats, strict=True)
    has_own_check = supports(plugins.health, DescribesApplication)
    return [
        *(runner.run(node.name, "health", partial(_check_health, plugins, node)) for node in servers),
        *(
            _test_balancer(runner, name, plugins, apps, views, persists=file.table.safety.persist)
            for name in plugins.balancers
        ),
        *(runner.run(f"journal copy {name}", "answers", partial(_check_copy, port)) for name, port in copies),
        *(
            runner.run(prober.empty_result.name, "probe", partial(_check_probe, prober, same, has_own_check))
            for prober, same in probes
        ),
    ]


def _list_health_paths(file: ClusterFile) -> Iterator[str]:
    """The setting `path` of each health check, or its default."""
    shared = file.table.health or {}
    for own in (node.health or {} for node in file.table.nodes if "app" in node.roles):
        if table := own if "plugin" in own else {**shared, **own}:
            setting = signature(file.plugins.load(table["plugin"], "health").Settings).parameters.get("path")
            if setting and isinstance(path := table.get("path", setting.default), str):
                yield path


async def _check_health(plugins: PluginInstances, node: NodeLine) -> str:
    if node.twin:
        raise CheckFailed(f"it has the same address as {node.twin}: {node.address}", WRONG_ADDRESS_FIX)
    if (health := plugins.get_health_check(node.name)) is None:
        raise CheckSkipped("not tested: the cluster file has no [health] table")
    view = await health.look(node.name, node.address, node.check_port)
    if view.health is not Health.UP:
        reason = view.reason or Reason(view.health)
        if reason.code is ReasonCode.TLS and reason.fix:
            raise CheckFailed(reason.problem, reason.fix[0].upper() + reason.fix[1:])
        rejected = reason.code in (ReasonCode.HTTP_NOT_FOUND, ReasonCode.HTTP_CLIENT_ERROR)
        raise CheckFailed(reason, default_fix=WRONG_PATH_FIX if rejected else DEFAULT_FIX_HINT)
    return "healthy" + (f", answered in {view.latency_ms:.0f} ms" if view.latency_ms is not None else "")


async def _test_balancer(
    runner: ConnectionTester,
    name: str,
    plugins: PluginInstances,
    nodes: NodeIndex,
    others: list[BalancerView],
    *,
    persists: bool,
) -> None:
    """Run the tests of one load balancer. `others` are the load balancers that were tested before."""
    port = plugins.balancers[name]
    if supports(port, KeepsFlags):
        tests = [
            (node.name, *test) for node in nodes if not node.spare for test in port.list_setup_tests(node.name).items()
        ]
        await run_together(
            *(runner.run(node, title, partial(_check_setup, test), SETUP_TIMEOUT_S) for node, title, test in tests)
        )
    elif view := await runner.read(name, "answers", partial(_check_answers, port)):
        before = tuple(others)
        others.append(view)  # the tests run at the same time
        await runner.run(name, "changes", partial(_check_writable, view, before))
        await runner.run(name, "backends", partial(_check_backends, view))
        await runner.run(name, "servers", partial(_check_servers, view, nodes))
        if view.writable and view.pools:
            await runner.run(name, "reloads", partial(_check_changes_last, port, view, persists), SETUP_TIMEOUT_S)
        if view.facts.is_counted_in_logs or view.facts.log_problem:
            await runner.run(name, "access log", partial(_check_logs, plugins, port, view, nodes), SETUP_TIMEOUT_S)


async def _check_setup(test: Callable[[], Awaitable[Verification]]) -> str:
    result = await test()
    if not result.is_passed:
        raise (CheckWarned if result.is_passed is None else CheckFailed)(result.detail, result.fix)
    return result.detail


async def _check_answers(port: BalancerPort) -> tuple[BalancerView, str]:
    for _ in range(BALANCER_ATTEMPTS):
        view = await port.look()
        if view.reason.code is not ReasonCode.NO_ANSWER:
            break
    if view.health is not Health.UP:
        reason = view.reason or Reason(view.health)
        if reason.code in (ReasonCode.PERMISSION_DENIED, ReasonCode.CONFIGURATION) and reason.fix:
            raise CheckFailed(reason.problem, reason.fix[0].upper() + reason.fix[1:])
        raise CheckFailed(reason)
    return view, f"version {view.version}" if view.version else "it answers"


async def _check_writable(view: BalancerView, others: Iterable[BalancerView]) -> str:
    if other := view.twin(others):
        raise CheckFailed(f"it has the same address as {other}: {view.endpoint}", WRONG_ADDRESS_FIX)
    if view.writable is None:
        raise CheckSkipped("unknown: it does not report whether changes are allowed")
    if not view.writable:
        reason = view.writable_reason or "the connection is read-only"
        raise CheckFailed(reason, classify(reason).fix or "Give the connection the right to make changes")
    return "changes are allowed"


async def _check_changes_last(port: BalancerPort, view: BalancerView, persists: bool) -> str:
    """Whether a plan can make its change last through a reload."""
    if all(backend.lasts for backend in view.pools):
        return "it stores all changes itself"
    if not persists:
        return "its configuration belongs to a tool (`persist = false`), and is not written"
    if supports(port, LooksAtConfiguration):
        view = await port.look_at_configuration()
    if view.health is not Health.UP:
        raise CheckSkipped(f"not tested: {view.reason}")
    refusals = [
        backend.refuses_lines for backend in mark_unsupported_backends(port, view).pools if backend.refuses_lines
    ]
    if not refusals:
        return "changes are written to its configuration"
    has_state_file = all(entry.saves_state for entry in view.servers)
    changes = "weights, added and removed servers" if has_state_file else "changes"
    cause = refusals[0]
    if cause.code is not ReasonCode.CONFIGURATION or not cause.fix:
        raise CheckWarned(f"a reload reverts {changes}: {cause}", LASTING_FIX)
    raise CheckWarned(f"a reload reverts {changes}: {cause.problem}", cause.fix[0].upper() + cause.fix[1:])


async def _check_logs(plugins: PluginInstances, port: BalancerPort, view: BalancerView, nodes: NodeIndex) -> str:
    """Test that the access log of each server in service shows the present.

    A quiet site writes no lines, so health checks are sent meanwhile.
    """

    async def look_after_requests() -> BalancerView:
        checks = ((node, plugins.get_health_check(node.name)) for node in nodes if not node.spare)
        await run_together(*(check.look(node.name, node.address, node.check_port) for node, check in checks if check))
        return await port.look()

    if view.facts.is_counted_in_logs and view.facts.log_problem:
        view = await wait_until(
            look_after_requests, LOG_WAIT_S, holds=lambda new: not new.facts.log_problem, interval_s=LOG_INTERVAL_S
        )
    if view.health is not Health.UP:
        raise CheckSkipped(f"not tested: {view.reason}")
    if problem := view.facts.log_problem:
        raise CheckWarned(f"not all requests are counted, so {LOG_RISK}: {problem}", LOG_FIX)
    return "the log of each server in service shows requests"


async def _check_backends(view: BalancerView) -> str:
    names = ", ".join(view.backends)
    if view.reason or not names:
        message = view.reason or "it has no backend with servers"
        suffix = f"; found: {names}" if names else ""
        raise CheckFailed(message, f"Correct its backends in the cluster file{suffix}")
    return names


async def _check_servers(view: BalancerView, nodes: NodeIndex) -> str:
    matched = match_pool_members(nodes, view.servers)
    known = {node.name: node for node in nodes}
    if unknown := [name for name in matched.members_by_node if name not in known]:
        address, port = split(matched.members_by_node[unknown[0]][0].address)
        raise CheckFailed(
            f"unknown servers in its backends: {', '.join(unknown)}; no node has this name or address",
            f'Add [[nodes]] with name = "{unknown[0]}", address = "{address}" and roles = ["app"]'
            + (f", port = {port}" if port else "")
            + ", or add its address to `also` of its node",
        )
    unused = sorted(name for name, node in known.items() if not matched.members_by_node[name] and not node.spare)
    return "every server matches a node" + (f"; in no backend: {', '.join(unused)}" if unused else "")


async def _check_copy(port: JournalCopy) -> str:
    if not isinstance(port, ReadsBack):
        raise CheckSkipped("can only be tested by sending: watchkeeper journal copies")
    try:
        await port.head("connection-test")
    except NotKept as error:
        raise CheckFailed(str(error), default_fix="Correct its [[journal]] table") from None
    return "can be read back"


async def _check_probe(prober: Prober, is_health_check: bool, has_own_check: bool) -> str:
    """Test that a probe gets an answer which shows that clients are served.

    `has_own_check` says that the health check is one that was made for this application (probe_urls.py).
    """
    reply = await prober.port.look()
    if reply.reason.code in TUNNEL_FAILURES:
        raise CheckFailed(reply.reason)
    if reply.status == HTTPStatus.TOO_MANY_REQUESTS:
        raise CheckFailed(reply.reason, RATE_LIMIT_FIX)
    if reply.failure and reply.status and reply.status < HTTPStatus.INTERNAL_SERVER_ERROR:
        raise CheckFailed(reply.reason, UNEXPECTED_ANSWER_FIX)
    if reply.failure:
        raise CheckFailed(reply.reason, FIX_BY_FAILURE.get(reply.failure, UNREACHABLE_FIX))
    if is_health_check and not has_own_check:
        raise CheckWarned(f"it {REPEATED_CHECK_PROBLEM}", REPEATED_CHECK_FIX.capitalize())
    if reply.is_static_file and not has_own_check:
        raise CheckWarned(f"it {STATIC_FILE_PROBLEM}", REPEATED_CHECK_FIX.capitalize())
    if reply.is_inconclusive:
        raise CheckWarned(f"{reply.reason} does not show whether clients are served", INCONCLUSIVE_FIX.capitalize())
    latency = "" if reply.latency_ms is None else f" in {reply.latency_ms:.0f} ms"
    expiry = reply.certificate_expires_at
    kind = " with a static file" if reply.is_static_file else ""
    return f"answered{kind}{latency}" + (f"; certificate valid until {format_date(expiry)}" if expiry else "")
