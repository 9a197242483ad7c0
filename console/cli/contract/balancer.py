"""The behaviours of every load balancer plugin."""

from collections.abc import Callable, Mapping

from console.cli.contract.balancer_subject import BackendServerKey, BalancerFixture
from console.cli.contract.behaviour import (
    InconclusiveTest,
    Suite,
    expect,
    expect_raw_output,
    expect_refusal,
    poll_until,
)
from console.cluster.snapshot import Admin, Health, PoolMember
from console.ports.protocols import AddsServers, EndsSessions, LineChange, Persists, SetsAdmin, SetsWeight, TellsRaw

COMMAND_INJECTION_NAMES = ("{0}; disable frontend app", "{0}\nset server app/app1 state maint", "{0} {0}", "")
"""Names that could be executed as a second command if they are not checked."""
TEST_WEIGHT = 7
"""The weight of an added server."""
SESSION_END_TIMEOUT_S = 2.0
"""How long the end of the sessions may take. It is shorter than the usual timeouts, which end a session too."""


BALANCER_SUITE: Suite[BalancerFixture] = Suite("balancer")


@BALANCER_SUITE.register_behaviour()
async def every_server_of_every_backend_is_reported(subject: BalancerFixture) -> None:
    view = await subject.read_view()
    expect(view.writable is True, f"expected the load balancer to be writable, got {view.writable}: {view.reason}")
    expect(view.process_id or not view.is_managed, "expected a process ID, which shows restarts")
    keys = {(server.backend, server.server) for server in view.servers}
    expect(keys == set(subject.initial_servers), f"expected {sorted(subject.initial_servers)}, got {sorted(keys)}")
    balancers = {server.balancer for server in view.servers}
    expect(balancers == {subject.name}, f"expected {subject.name} as the load balancer of every server")


@BALANCER_SUITE.register_behaviour()
async def sessions_that_are_not_counted_are_unknown_and_not_0(subject: BalancerFixture) -> None:
    for key, server in (await subject.read_servers()).items():
        known = server.sessions is not None
        expected = subject.counts_sessions
        expect(known is expected, f"{key}: expected a number of sessions: {expected}, got {server.sessions}")


@BALANCER_SUITE.register_behaviour()
async def stickiness_is_reported_for_every_backend(subject: BalancerFixture) -> None:
    for key, server in (await subject.read_servers()).items():
        expected = key[0] in subject.sticky_backends
        expect(server.sticky is expected, f"{key}: expected sticky to be {expected}, got {server.sticky}")


@BALANCER_SUITE.register_behaviour(needs=(TellsRaw,))
async def reading_raw_output_changes_nothing(subject: BalancerFixture) -> None:
    before = await subject.read_servers()
    await expect_raw_output(subject.tested_plugin, subject.name)
    await _expect_unchanged(subject, before)


@BALANCER_SUITE.register_behaviour(needs=(SetsAdmin,), changes=True)
async def an_administrative_state_can_be_set_repeatedly_and_is_reported(subject: BalancerFixture) -> None:
    can_drain = not (await subject.read_backend()).refuses_drain
    for admin in (*([Admin.DRAIN] if can_drain else []), Admin.MAINT, Admin.READY):
        await subject.plugin.set_admin(subject.backend, subject.server, admin)
        await subject.plugin.set_admin(subject.backend, subject.server, admin)
        entry = await subject.read_server()
        expect(entry.admin is admin, f"expected {admin}, got {entry.admin}")
        if subject.other_backend:
            other = await subject.read_server(subject.other_backend)
            expect(other.admin is Admin.READY, f"expected ready in {subject.other_backend}, got {other.admin}")


@BALANCER_SUITE.register_behaviour(needs=(SetsAdmin,), changes=True)
async def a_drained_server_gets_no_new_traffic_and_is_health_checked(subject: BalancerFixture) -> None:
    pool = await subject.read_backend()
    before = await subject.read_servers()
    request = subject.plugin.set_admin(subject.backend, subject.server, Admin.DRAIN)
    if pool.refuses_drain:
        await expect_refusal(request, f"drain, reported as unavailable: {pool.refuses_drain}")
        await _expect_unchanged(subject, before)
        return
    await request
    entry = await subject.read_server()
    expect(not entry.serving, "expected no new traffic for a drained server")
    expect(not pool.checks or entry.check is Health.UP, f"expected a passing health check, got {entry.check_says}")


@BALANCER_SUITE.register_behaviour(needs=(SetsAdmin,), changes=True)
async def an_unknown_server_or_backend_is_refused_and_nothing_changes(subject: BalancerFixture) -> None:
    before = await subject.read_servers()
    for backend, server in ((subject.backend, "none"), ("nothing", subject.server)):
        request = subject.plugin.set_admin(backend, server, Admin.MAINT)
        await expect_refusal(request, f"maintenance of {backend}/{server}")
    await _expect_unchanged(subject, before)


@BALANCER_SUITE.register_behaviour(needs=(SetsAdmin,), changes=True)
async def a_name_that_contains_another_command_is_refused(subject: BalancerFixture) -> None:
    before = await subject.read_servers()
    for name in (template.format(subject.server) for template in COMMAND_INJECTION_NAMES):
        await expect_refusal(subject.plugin.set_admin(subject.backend, name, Admin.MAINT), f"maintenance of {name!r}")
    await _expect_unchanged(subject, before)


@BALANCER_SUITE.register_behaviour(needs=(EndsSessions,), changes=True)
async def sessions_can_be_ended(subject: BalancerFixture) -> None:
    async with subject.open_session(subject):
        before = await subject.read_server()
        await subject.plugin.end_sessions(subject.backend, subject.server)
        if not before.sessions:
            raise InconclusiveTest(f"{subject.backend}/{subject.server} has no session; keep one open during the test")
        await poll_until(subject.read_server, lambda server: server.sessions == 0, "0 sessions", SESSION_END_TIMEOUT_S)


@BALANCER_SUITE.register_behaviour(needs=(AddsServers, SetsWeight), when=BalancerFixture.can_add_servers)
async def every_backend_reports_how_to_add_servers(subject: BalancerFixture) -> None:
    view = await subject.read_view()
    expect({pool.name for pool in view.pools} == set(view.backends), f"expected details of each of {view.backends}")
    for pool in view.pools:
        expect(not pool.refuses_servers, f"expected {pool.name} to accept servers, got {pool.refuses_servers}")
        expect(not pool.refuses_weights, f"expected {pool.name} to accept weights, got {pool.refuses_weights}")
        line = pool.line_of("x", "10.0.0.1:80", TEST_WEIGHT)
        is_kept = pool.lasts or "10.0.0.1:80" in line
        expect(is_kept, f"expected the line that keeps the server after a reload, got {line!r}")


@BALANCER_SUITE.register_behaviour(needs=(SetsAdmin, AddsServers), changes=True, when=BalancerFixture.can_add_servers)
async def an_added_server_is_in_maintenance(subject: BalancerFixture) -> None:
    pool = await subject.read_backend()
    added = await _add_and_read(subject)
    expect(added.admin is Admin.MAINT, f"expected maintenance, got {added.admin}")
    expect(added.weight == TEST_WEIGHT, f"expected weight {TEST_WEIGHT}, got {added.weight}")
    expected = 0 if subject.counts_sessions else None
    expect(added.sessions == expected, f"expected {expected} sessions, got {added.sessions}")
    expect(added.address == subject.new_address, f"expected {subject.new_address}, got {added.address}")
    expect(added.dynamic is not pool.lasts, f"expected dynamic to be {not pool.lasts}, got {added.dynamic}")
    configured = await subject.read_server()
    expect(configured.dynamic is False, "expected a configured server not to be reported as temporary")


@BALANCER_SUITE.register_behaviour(needs=(SetsAdmin, AddsServers), changes=True, when=BalancerFixture.can_add_servers)
async def an_added_server_gets_traffic_when_it_is_ready_and_healthy(subject: BalancerFixture) -> None:
    pool = await subject.read_backend()
    _ = await _add_and_read(subject)
    if pool.checks:
        await subject.plugin.enable_check(subject.backend, subject.new_server)
        await subject.plugin.enable_check(subject.backend, subject.new_server)
    if pool.checks and not pool.refuses_drain:
        await subject.plugin.set_admin(subject.backend, subject.new_server, Admin.DRAIN)
        drained = await _wait_for(subject, lambda server: server.check is Health.UP, "a passing health check")
        expect(drained.checked, "expected the server to be reported as checked")
        expect(not drained.serving, "expected no traffic for a drained server")
    await subject.plugin.set_admin(subject.backend, subject.new_server, Admin.READY)
    serving = await _wait_for(subject, lambda server: server.serving, "traffic for the server")
    expect(serving.checked is pool.checks, f"expected checked to be {pool.checks}, got {serving.checked}")
    expect(not pool.checks or serving.check is Health.UP, f"expected a passing health check, got {serving.check_says}")


@BALANCER_SUITE.register_behaviour(needs=(SetsAdmin, AddsServers), changes=True, when=BalancerFixture.can_add_servers)
async def an_existing_server_is_not_added_again(subject: BalancerFixture) -> None:
    await _add_and_read(subject)
    before = await subject.read_servers()
    await expect_refusal(_add(subject), f"adding {subject.new_server} again")
    await _expect_unchanged(subject, before)


@BALANCER_SUITE.register_behaviour(needs=(SetsAdmin, AddsServers), changes=True, when=BalancerFixture.can_add_servers)
async def only_a_server_in_maintenance_can_be_deleted(subject: BalancerFixture) -> None:
    pool = await subject.read_backend()
    _ = await _add_and_read(subject)
    backend = subject.backend
    server = subject.new_server
    await subject.plugin.set_admin(backend, server, Admin.READY if pool.refuses_drain else Admin.DRAIN)
    await expect_refusal(subject.plugin.delete_server(backend, server), "deleting a server that is not in maintenance")
    await subject.plugin.set_admin(backend, server, Admin.MAINT)
    await subject.plugin.delete_server(backend, server)
    await subject.plugin.delete_server(backend, server)
    expect((backend, server) not in await subject.read_servers(), "expected the server to be deleted")


@BALANCER_SUITE.register_behaviour(needs=(SetsAdmin, AddsServers), changes=True, when=BalancerFixture.can_add_servers)
async def a_deleted_server_can_be_added_again_unchanged(subject: BalancerFixture) -> None:
    backend = subject.other_backend or subject.backend
    before = await subject.read_server(backend)
    await subject.plugin.set_admin(backend, subject.server, Admin.MAINT)
    await subject.plugin.delete_server(backend, subject.server)
    for pool in (await subject.read_view()).pools:
        missing = (subject.server,) if pool.name == backend and not pool.lasts else ()
        expect(pool.missing == missing, f"expected {pool.name} to report {missing} as missing, got {pool.missing}")
    await subject.add_again(before)
    await subject.plugin.set_admin(backend, subject.server, Admin.READY)
    message = "the same health check as before"
    after = await poll_until(lambda: subject.read_server(backend), lambda server: server.check is before.check, message)
    for name in ("admin", "address", "weight", "options", "checked", "dynamic"):
        old = getattr(before, name)
        new = getattr(after, name)
        expect(new == old, f"expected {name} to be {old!r} again, got {new!r}")
    sticky = before.sticky and subject.are_added_servers_sticky
    expect(after.sticky is sticky, f"expected sticky to be {sticky}, got {after.sticky}")


@BALANCER_SUITE.register_behaviour(needs=(SetsWeight,), changes=True)
async def a_weight_can_be_set_repeatedly_and_is_reported(subject: BalancerFixture) -> None:
    for weight in (TEST_WEIGHT, TEST_WEIGHT, 256, subject.min_weight):
        await subject.plugin.set_weight(subject.backend, subject.server, weight)
        entry = await subject.read_server()
        expect(entry.weight == weight, f"expected weight {weight}, got {entry.weight}")
    serves = subject.min_weight > 0
    expect(entry.serving is serves, f"expected traffic at weight {subject.min_weight}: {serves}, got {entry.serving}")
    if subject.other_backend:
        other = await subject.read_server(subject.other_backend)
        expect(other.serving, f"expected no change in {subject.other_backend}")


@BALANCER_SUITE.register_behaviour(needs=(SetsWeight,), changes=True)
async def a_weight_out_of_range_is_refused(subject: BalancerFixture) -> None:
    before = await subject.read_servers()
    for weight in (subject.min_weight - 1, 257):
        await expect_refusal(subject.plugin.set_weight(subject.backend, subject.server, weight), f"weight {weight}")
    await _expect_unchanged(subject, before)


@BALANCER_SUITE.register_behaviour(needs=(SetsWeight,), changes=True)
async def a_weight_for_an_unknown_server_or_backend_is_refused(subject: BalancerFixture) -> None:
    for backend, server in ((subject.backend, "none"), ("nothing", subject.server)):
        await expect_refusal(subject.plugin.set_weight(backend, server, 5), f"a weight for {backend}/{server}")


@BALANCER_SUITE.register_behaviour(needs=(AddsServers,), changes=True, when=BalancerFixture.can_add_servers)
async def a_server_with_a_name_that_contains_another_command_is_not_added(subject: BalancerFixture) -> None:
    before = await subject.read_servers()
    for name in (template.format(subject.new_server) for template in COMMAND_INJECTION_NAMES):
        await expect_refusal(_add(subject, name), f"adding {name!r}")
    await _expect_unchanged(subject, before)


@BALANCER_SUITE.register_behaviour(needs=(Persists,), changes=True)
async def a_configuration_line_can_be_added_and_deleted(subject: BalancerFixture) -> None:
    before = await subject.read_backend()
    expect(not before.refuses_lines, f"expected the configuration to be writable, got {before.refuses_lines}")
    line = before.line_of(subject.new_server, subject.new_address, TEST_WEIGHT)
    await _write_line(subject, None, line)
    await _write_line(subject, None, line)
    saved = (await subject.read_backend()).line_written(subject.new_server)
    expect(saved and saved.line == line, f"expected {line!r} to be written, got {saved}")
    filled = saved and saved.weighed.replace("{weight}", str(TEST_WEIGHT))
    expect(filled == line, f"expected the line with a placeholder for its weight, got {saved}")
    for other in before.written:
        new = (await subject.read_backend()).line_written(other.server)
        expect(new == other, f"expected {other.line!r} to be unchanged, got {new}")
    await _write_line(subject, line, None)
    expect((await subject.read_backend()).written == before.written, "expected the original lines")


@BALANCER_SUITE.register_behaviour(needs=(Persists,), changes=True)
async def a_configuration_line_changed_by_others_is_not_overwritten(subject: BalancerFixture) -> None:
    before = (await subject.read_backend()).written
    change = LineChange(subject.backend, subject.server, "a different line", None)
    await expect_refusal(subject.plugin.write_lines([change]), "overwriting a line that was changed in the meantime")
    expect((await subject.read_backend()).written == before, "expected no changed line")


async def _write_line(subject: BalancerFixture, before: str | None, after: str | None) -> None:
    await subject.plugin.write_lines([LineChange(subject.backend, subject.new_server, before, after)])


async def _expect_unchanged(subject: BalancerFixture, before: Mapping[BackendServerKey, PoolMember]) -> None:
    def get_states(entries: Mapping[BackendServerKey, PoolMember]) -> dict[BackendServerKey, tuple[Admin, int]]:
        return {key: (server.admin, server.weight) for key, server in entries.items()}

    old = get_states(before)
    new = get_states(await subject.read_servers())
    expect(new == old, f"expected nothing to change, got {new} after {old}")


async def _add(subject: BalancerFixture, name: str | None = None) -> None:
    new = subject.new_server if name is None else name
    options = (await subject.read_backend()).options_of(new)
    await subject.plugin.add_server(
        subject.backend, new, address=subject.new_address, weight=TEST_WEIGHT, options=options
    )


async def _add_and_read(subject: BalancerFixture) -> PoolMember:
    await _add(subject)
    return await subject.read_server(server=subject.new_server)


async def _wait_for(subject: BalancerFixture, condition: Callable[[PoolMember], bool], message: str) -> PoolMember:
    """Wait until the new server is as expected."""
    return await poll_until(lambda: subject.read_server(server=subject.new_server), condition, message)
