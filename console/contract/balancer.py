"""The behaviours of every load balancer plugin."""

from collections.abc import Callable, Mapping

from console.cluster.snapshot import Admin, Health, PoolMember
from console.contract.balancer_subject import BalancerSubject, Place
from console.contract.behaviour import Inconclusive, Suite, expect, expect_raw_output, refused, within
from console.ports.protocols import AddsServers, EndsSessions, LineChange, Persists, SetsAdmin, SetsWeight, TellsRaw

HOSTILE = ("{0}; disable frontend app", "{0}\nset server app/app1 state maint", "{0} {0}", "")
"""Names that could be executed as a second command if they are not checked."""
WEIGHT = 7
"""The weight of an added server."""
SESSIONS_END_S = 2.0
"""Shorter than the usual timeouts, which end a session too."""


BALANCER: Suite[BalancerSubject] = Suite("balancer")


@BALANCER.behaviour()
async def every_server_of_every_backend_is_reported(subject: BalancerSubject) -> None:
    view = await subject.look()
    expect(view.writable is True, f"expected the load balancer to be writable, got {view.writable}: {view.reason}")
    expect(view.process_id, "expected a process ID, which shows restarts")
    found = {(server.backend, server.server) for server in view.servers}
    expect(found == set(subject.before), f"expected {sorted(subject.before)}, got {sorted(found)}")
    expect(
        {s.balancer for s in view.servers} == {subject.name},
        f"expected {subject.name} as the load balancer of every server",
    )


@BALANCER.behaviour()
async def sessions_that_are_not_counted_are_unknown_and_not_0(subject: BalancerSubject) -> None:
    for place, server in (await subject.places()).items():
        known = server.sessions is not None
        expect(
            known is subject.counts, f"{place}: expected a number of sessions: {subject.counts}, got {server.sessions}"
        )


@BALANCER.behaviour()
async def stickiness_is_reported_for_every_backend(subject: BalancerSubject) -> None:
    for place, server in (await subject.places()).items():
        wanted = place[0] in subject.sticky
        expect(server.sticky is wanted, f"{place}: expected sticky to be {wanted}, got {server.sticky}")


@BALANCER.behaviour(needs=(TellsRaw,))
async def reading_raw_output_changes_nothing(subject: BalancerSubject) -> None:
    before = await subject.places()
    await expect_raw_output(subject.port, subject.name)
    await _unchanged(subject, before)


@BALANCER.behaviour(needs=(SetsAdmin,), changes=True)
async def an_administrative_state_can_be_set_repeatedly_and_is_reported(subject: BalancerSubject) -> None:
    drains = not (await subject.pool()).refuses_drain
    for admin in (*([Admin.DRAIN] if drains else []), Admin.MAINT, Admin.READY):
        await subject.able.set_admin(subject.backend, subject.server, admin)
        await subject.able.set_admin(subject.backend, subject.server, admin)
        found = await subject.at()
        expect(found.admin is admin, f"expected {admin}, got {found.admin}")
        if subject.elsewhere:
            other = await subject.at(subject.elsewhere)
            expect(other.admin is Admin.READY, f"expected ready in {subject.elsewhere}, got {other.admin}")


@BALANCER.behaviour(needs=(SetsAdmin,), changes=True)
async def a_drained_server_gets_no_new_traffic_and_is_health_checked(subject: BalancerSubject) -> None:
    pool, before = await subject.pool(), await subject.places()
    drained = subject.able.set_admin(subject.backend, subject.server, Admin.DRAIN)
    if pool.refuses_drain:
        await refused(drained, f"drain, reported as unavailable: {pool.refuses_drain}")
        await _unchanged(subject, before)
        return
    await drained
    found = await subject.at()
    expect(not found.serving, "expected no new traffic for a drained server")
    expect(
        not pool.checks or found.check is Health.UP,
        f"expected a passing health check, got {found.check_says}",
    )


@BALANCER.behaviour(needs=(SetsAdmin,), changes=True)
async def an_unknown_server_or_backend_is_refused_and_nothing_changes(subject: BalancerSubject) -> None:
    before = await subject.places()
    for backend, server in ((subject.backend, "none"), ("nothing", subject.server)):
        await refused(subject.able.set_admin(backend, server, Admin.MAINT), f"maintenance of {backend}/{server}")
    await _unchanged(subject, before)


@BALANCER.behaviour(needs=(SetsAdmin,), changes=True)
async def a_name_that_contains_another_command_is_refused(subject: BalancerSubject) -> None:
    before = await subject.places()
    for name in (hostile.format(subject.server) for hostile in HOSTILE):
        await refused(subject.able.set_admin(subject.backend, name, Admin.MAINT), f"maintenance of {name!r}")
    await _unchanged(subject, before)


@BALANCER.behaviour(needs=(EndsSessions,), changes=True)
async def sessions_can_be_ended(subject: BalancerSubject) -> None:
    async with subject.open_session(subject):
        before = await subject.at()
        await subject.able.end_sessions(subject.backend, subject.server)
        if not before.sessions:
            raise Inconclusive(f"{subject.backend}/{subject.server} has no session; keep one open during the test")
        await within(subject.at, lambda server: server.sessions == 0, "0 sessions", SESSIONS_END_S)


@BALANCER.behaviour(needs=(AddsServers, SetsWeight), when=BalancerSubject.takes_servers)
async def every_backend_reports_how_to_add_servers(subject: BalancerSubject) -> None:
    view = await subject.look()
    expect({pool.name for pool in view.pools} == set(view.backends), f"expected details of each of {view.backends}")
    for pool in view.pools:
        expect(not pool.refuses_servers, f"expected {pool.name} to accept servers, got {pool.refuses_servers}")
        expect(not pool.refuses_weights, f"expected {pool.name} to accept weights, got {pool.refuses_weights}")
        line = pool.line_of("x", "10.0.0.1:80", WEIGHT)
        expect(
            pool.lasts or "10.0.0.1:80" in line, f"expected the line that keeps the server after a reload, got {line!r}"
        )


@BALANCER.behaviour(needs=(SetsAdmin, AddsServers), changes=True, when=BalancerSubject.takes_servers)
async def an_added_server_is_in_maintenance(subject: BalancerSubject) -> None:
    pool, added = await subject.pool(), await _added(subject)
    expect(added.admin is Admin.MAINT, f"expected maintenance, got {added.admin}")
    expect(added.weight == WEIGHT, f"expected weight {WEIGHT}, got {added.weight}")
    none = 0 if subject.counts else None
    expect(added.sessions == none, f"expected {none} sessions, got {added.sessions}")
    expect(added.address == subject.new_address, f"expected {subject.new_address}, got {added.address}")
    expect(added.dynamic is not pool.lasts, f"expected dynamic to be {not pool.lasts}, got {added.dynamic}")
    expect((await subject.at()).dynamic is False, "expected a configured server not to be reported as temporary")


@BALANCER.behaviour(needs=(SetsAdmin, AddsServers), changes=True, when=BalancerSubject.takes_servers)
async def an_added_server_gets_traffic_when_it_is_ready_and_healthy(subject: BalancerSubject) -> None:
    pool, _ = await subject.pool(), await _added(subject)
    if pool.checks:
        await subject.able.enable_check(subject.backend, subject.new)
        await subject.able.enable_check(subject.backend, subject.new)
    if pool.checks and not pool.refuses_drain:
        await subject.able.set_admin(subject.backend, subject.new, Admin.DRAIN)
        tried = await _seen(subject, lambda server: server.check is Health.UP, "a passing health check")
        expect(tried.checked, "expected the server to be reported as checked")
        expect(not tried.serving, "expected no traffic for a drained server")
    await subject.able.set_admin(subject.backend, subject.new, Admin.READY)
    serving = await _seen(subject, lambda server: server.serving, "traffic for the server")
    expect(serving.checked is pool.checks, f"expected checked to be {pool.checks}, got {serving.checked}")
    expect(not pool.checks or serving.check is Health.UP, f"expected a passing health check, got {serving.check_says}")


@BALANCER.behaviour(needs=(SetsAdmin, AddsServers), changes=True, when=BalancerSubject.takes_servers)
async def an_existing_server_is_not_added_again(subject: BalancerSubject) -> None:
    await _added(subject)
    before = await subject.places()
    await refused(_add(subject), f"adding {subject.new} again")
    await _unchanged(subject, before)


@BALANCER.behaviour(needs=(SetsAdmin, AddsServers), changes=True, when=BalancerSubject.takes_servers)
async def only_a_server_in_maintenance_can_be_deleted(subject: BalancerSubject) -> None:
    pool, _ = await subject.pool(), await _added(subject)
    await subject.able.set_admin(subject.backend, subject.new, Admin.READY if pool.refuses_drain else Admin.DRAIN)
    await refused(
        subject.able.delete_server(subject.backend, subject.new), "deleting a server that is not in maintenance"
    )
    await subject.able.set_admin(subject.backend, subject.new, Admin.MAINT)
    await subject.able.delete_server(subject.backend, subject.new)
    await subject.able.delete_server(subject.backend, subject.new)
    expect((subject.backend, subject.new) not in await subject.places(), "expected the server to be deleted")


@BALANCER.behaviour(needs=(SetsAdmin, AddsServers), changes=True, when=BalancerSubject.takes_servers)
async def a_deleted_server_can_be_added_again_unchanged(subject: BalancerSubject) -> None:
    backend = subject.elsewhere or subject.backend
    before = await subject.at(backend)
    await subject.able.set_admin(backend, subject.server, Admin.MAINT)
    await subject.able.delete_server(backend, subject.server)
    for pool in (await subject.look()).pools:
        missed = (subject.server,) if pool.name == backend and not pool.lasts else ()
        expect(pool.missing == missed, f"expected {pool.name} to report {missed} as missing, got {pool.missing}")
    await subject.able.add_server(
        backend, subject.server, address=before.address, weight=before.weight, options=before.options
    )
    if before.checked:
        await subject.able.enable_check(backend, subject.server)
    await subject.able.set_admin(backend, subject.server, Admin.READY)
    after = await within(
        lambda: subject.at(backend), lambda server: server.check is before.check, "the same health check as before"
    )
    for name in ("admin", "address", "weight", "options", "checked", "dynamic"):
        was, now = getattr(before, name), getattr(after, name)
        expect(now == was, f"expected {name} to be {was!r} again, got {now!r}")
    pinned = before.sticky and subject.pins_added
    expect(after.sticky is pinned, f"expected sticky to be {pinned}, got {after.sticky}")


@BALANCER.behaviour(needs=(SetsWeight,), changes=True)
async def a_weight_can_be_set_repeatedly_and_is_reported(subject: BalancerSubject) -> None:
    for weight in (WEIGHT, WEIGHT, 256, subject.least_weight):
        await subject.able.set_weight(subject.backend, subject.server, weight)
        found = await subject.at()
        expect(found.weight == weight, f"expected weight {weight}, got {found.weight}")
    takes = subject.least_weight > 0
    expect(found.serving is takes, f"expected traffic at weight {subject.least_weight}: {takes}, got {found.serving}")
    if subject.elsewhere:
        expect((await subject.at(subject.elsewhere)).serving, f"expected no change in {subject.elsewhere}")


@BALANCER.behaviour(needs=(SetsWeight,), changes=True)
async def a_weight_out_of_range_is_refused(subject: BalancerSubject) -> None:
    before = await subject.places()
    for weight in (subject.least_weight - 1, 257):
        await refused(subject.able.set_weight(subject.backend, subject.server, weight), f"weight {weight}")
    await _unchanged(subject, before)


@BALANCER.behaviour(needs=(SetsWeight,), changes=True)
async def a_weight_for_an_unknown_server_or_backend_is_refused(subject: BalancerSubject) -> None:
    for backend, server in ((subject.backend, "none"), ("nothing", subject.server)):
        await refused(subject.able.set_weight(backend, server, 5), f"a weight for {backend}/{server}")


@BALANCER.behaviour(needs=(AddsServers,), changes=True, when=BalancerSubject.takes_servers)
async def a_server_with_a_name_that_contains_another_command_is_not_added(subject: BalancerSubject) -> None:
    before = await subject.places()
    for name in (hostile.format(subject.new) for hostile in HOSTILE):
        await refused(_add(subject, name), f"adding {name!r}")
    await _unchanged(subject, before)


@BALANCER.behaviour(needs=(Persists,), changes=True)
async def a_configuration_line_can_be_added_and_deleted(subject: BalancerSubject) -> None:
    before = await subject.pool()
    expect(not before.refuses_lines, f"expected the configuration to be writable, got {before.refuses_lines}")
    line = before.line_of(subject.new, subject.new_address, WEIGHT)
    await _write(subject, None, line)
    await _write(subject, None, line)
    found = (await subject.pool()).line_written(subject.new)
    expect(found and found.line == line, f"expected {line!r} to be written, got {found}")
    expect(
        found and found.weighed.replace("{weight}", str(WEIGHT)) == line,
        f"expected the line with a placeholder for its weight, got {found}",
    )
    for other in before.written:
        now = (await subject.pool()).line_written(other.server)
        expect(now == other, f"expected {other.line!r} to be unchanged, got {now}")
    await _write(subject, line, None)
    expect((await subject.pool()).written == before.written, "expected the original lines")


@BALANCER.behaviour(needs=(Persists,), changes=True)
async def a_configuration_line_changed_by_others_is_not_overwritten(subject: BalancerSubject) -> None:
    before = (await subject.pool()).written
    change = LineChange(subject.backend, subject.server, "a different line", None)
    await refused(subject.able.write_lines([change]), "overwriting a line that was changed in the meantime")
    expect((await subject.pool()).written == before, "expected no changed line")


async def _write(subject: BalancerSubject, before: str | None, after: str | None) -> None:
    await subject.able.write_lines([LineChange(subject.backend, subject.new, before, after)])


async def _unchanged(subject: BalancerSubject, before: Mapping[Place, PoolMember]) -> None:
    def states(places: Mapping[Place, PoolMember]) -> dict[Place, tuple[Admin, int]]:
        return {place: (server.admin, server.weight) for place, server in places.items()}

    was, now = states(before), states(await subject.places())
    expect(now == was, f"expected nothing to change, got {now} after {was}")


async def _add(subject: BalancerSubject, name: str | None = None) -> None:
    new = subject.new if name is None else name
    options = (await subject.pool()).options_of(new)
    await subject.able.add_server(subject.backend, new, address=subject.new_address, weight=WEIGHT, options=options)


async def _added(subject: BalancerSubject) -> PoolMember:
    await _add(subject)
    return await subject.at(server=subject.new)


async def _seen(subject: BalancerSubject, wanted: Callable[[PoolMember], bool], says: str) -> PoolMember:
    """Wait until the new server is as expected."""
    return await within(lambda: subject.at(server=subject.new), wanted, says)
