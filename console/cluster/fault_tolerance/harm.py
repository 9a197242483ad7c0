"""Looks for the simplest world in which clients get less with a change than without it.

Nodes that fail now may work again, so they are doubtful too. Only a restart is over before that: its target counts as
it is now, unless it merely waits.

Example: app1 and app3 are dead, and app2 fails every request. `restart app2` does no harm. `stop app2` does, in the
world in which only app2 recovers.

A world is only searched for harm in the backends that the change affects, and that each of its surprises concerns.
For any other backend, a simpler world has already given the same answer.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence, Set

from console.base.values.immutable import Immutable
from console.base.values.text import abbreviate_names, inflect, join_names
from console.cluster.fault_tolerance.change import changes_members, changes_request_path
from console.cluster.site_model.backends import FAILED_CHECKS
from console.cluster.site_model.readings import Reading, State, World, list_untested_servers
from console.cluster.site_model.site import Service, Site
from console.cluster.site_model.worlds import (
    Doubt,
    Surprises,
    list_doubts,
    list_server_doubts,
    list_surprises,
    make_world,
)

ROUNDING = 1e-9


def describe_harm(before: Site, after: Site, restarted: Set[str]) -> str | None:
    """The simplest harmful world and what clients lose in it, as a clause; None if there is none.

    The requests and the writes do not depend on the same nodes, so each has worlds of its own.
    """
    harm = None
    if changes_members(before, after):
        harm = _describe_harm_to_writes(before, after, restarted)
    if not harm and changes_request_path(before, after):
        harm = _describe_harm_to_requests(before, after, restarted)
        if not harm and not restarted:
            harm = _describe_lost_reserve(before, after)
    return harm


def _describe_harm_to_writes(before: Site, after: Site, restarted: Set[str]) -> str | None:
    recovering = [name for name, reading in before.members.items() if name in restarted and reading.is_waiting]
    comparison = _Comparison(
        readings=before.members,
        changed=_find_changed_nodes(before.members, after.members),
        fixed=_keep_faults(before.members, restarted) | dict.fromkeys(recovering, State.WORKS),
        condition=f"{join_names(recovering)} is recovering" if recovering else "",
    )
    doubts = comparison.drop_fixed(list_doubts(before.members, is_later=True))
    for surprises in list_surprises(doubts):
        world, later_world = comparison.make_worlds(doubts, surprises)
        if writes := after.serve(later_world).stopped_writes - before.serve(world).stopped_writes:
            return comparison.add_conditions(f"{max(writes)} fail with this change, but not without it", world)
    return None


def _describe_harm_to_requests(before: Site, after: Site, restarted: Set[str]) -> str | None:
    readings = {**before.servers, **before.balancers, FAILED_CHECKS: Reading((State.DOWN,))}
    waits = any(readings[name].is_waiting for name in restarted if name in readings)
    waiting = [name for name, reading in readings.items() if reading.is_waiting] if waits else []
    comparison = _Comparison(
        readings=readings,
        changed=_find_changed_nodes(readings, {**after.servers, **after.balancers}),
        fixed=_keep_faults(readings, restarted) | dict.fromkeys(waiting, State.WORKS),
        condition="the database returns first" if waits else "",
    )
    doubts = comparison.drop_fixed(
        _list_request_doubts(before, comparison.changed | restarted, is_lasting=not restarted)
    )
    affected = _find_affected_backends(before, after, comparison.changed)
    sites = (before, after)
    # The number of worlds is limited, so doubts about other backends must not use it up.
    relevant_doubts = [doubt for doubt in doubts if _select_concerned_backends(affected, [doubt], sites)]
    for surprises in list_surprises(relevant_doubts):
        if not (backends := _select_concerned_backends(affected, [doubt for doubt, _ in surprises], sites)):
            continue
        world, later_world = comparison.make_worlds(doubts, surprises)
        if loss := _describe_lost_requests(before.serve(world, backends), after.serve(later_world, backends)):
            return comparison.add_conditions(loss, world)
    return None


def _find_affected_backends(before: Site, after: Site, changed: Set[str]) -> set[str]:
    """Return the backends whose clients may get something else after the change; all if the load balancers differ."""
    balancers = {name for site in (before, after) for entrance in site.entrances for name in entrance.balancers}
    balancers.update(before.balancers, after.balancers)
    has_same_fronts = before.entrances == after.entrances and before.balancers == after.balancers
    if not has_same_fronts or changed & balancers:
        return {name for site in (before, after) for each in balancers for name in site.backends.list_names(each)}
    differing = {name for each in balancers for name in before.backends.find_differences(after.backends, each)}
    return differing | _list_backends_of(changed, (before, after))


def _select_concerned_backends(backends: Set[str], doubts: Iterable[Doubt], sites: Sequence[Site]) -> Set[str]:
    """Return the backends that each of the doubts concerns. One about a load balancer or failed checks concerns all."""
    for doubt in doubts:
        concerns_all = FAILED_CHECKS in doubt.names or any(site.balancers.keys() & doubt.names for site in sites)
        if not concerns_all:
            backends = backends & _list_backends_of(doubt.names, sites)
    return backends


def _list_backends_of(servers: Collection[str], sites: Sequence[Site]) -> set[str]:
    distinct = {site.backends_by_server.get(name, frozenset()) for site in sites for name in servers}
    return set().union(*distinct)


def _describe_lost_reserve(before: Site, after: Site) -> str | None:
    """Return a clause about the backends that lose their last working server, or None.

    A server that works out of service is the quickest way back for a backend that has no other.
    """
    lost = _list_backends_with_working_server(before) - _list_backends_with_working_server(after)
    return f"no working server is left that could return to {join_names(lost)}" if lost else None


def _list_backends_with_working_server(site: Site) -> set[str]:
    groups = (group for group in site.server_groups if State.WORKS in group.reading.possible_states)
    return {backend for group in groups for _, backend in (route.backend for route in group.routes)}


class _Comparison(Immutable, kw_only=True):
    """How the worlds before a change correspond to those after it."""

    readings: Mapping[str, Reading]
    changed: Set[str]
    """The nodes that the change stops or starts."""
    fixed: World
    """The states that are not in doubt during a restart."""
    condition: str
    """The clause that says what `fixed` assumes."""

    def drop_fixed(self, doubts: Iterable[Doubt]) -> list[Doubt]:
        return [doubt for doubt in doubts if not self.fixed.keys() >= set(doubt.names)]

    def make_worlds(self, doubts: Sequence[Doubt], surprises: Surprises) -> tuple[World, World]:
        """Return the world with these surprises before the change, and the same world after it."""
        world = {**make_world(doubts, surprises), **self.fixed}
        return world, {name: state for name, state in world.items() if name not in self.changed}

    def add_conditions(self, loss: str, world: World) -> str:
        """Return the description of a loss, preceded by what this world assumes beyond the likeliest one."""
        names_by_verbs: dict[tuple[str, str], list[str]] = {}
        for name, state in world.items():
            if name not in self.fixed and state is not self.readings[name].possible_states[0]:
                names_by_verbs.setdefault(_describe_condition(name, self.readings[name], state), []).append(name)
        clauses = (
            f"{abbreviate_names(names)} {inflect(len(names), *verbs)}" for verbs, names in names_by_verbs.items()
        )
        conditions = " and ".join(filter(None, (self.condition, *clauses)))
        return f"if {conditions}, {loss}" if conditions else loss


def _find_changed_nodes(before: Mapping[str, Reading], after: Mapping[str, Reading]) -> set[str]:
    differing = (name for name, reading in after.items() if before.get(name, reading) is not reading)
    certain = (name for name in differing if after[name].state in (State.WORKS, State.STOPPED))
    return {name for name in certain if before[name].state is not after[name].state}


def _keep_faults(readings: Mapping[str, Reading], restarted: Set[str]) -> dict[str, State]:
    """Return the state of each restarted node that fails or is down."""
    states = {name: readings[name].state for name in restarted if name in readings}
    return {name: state for name, state in states.items() if state in (State.FAILING, State.DOWN)}


def _list_request_doubts(site: Site, targets: Set[str], *, is_lasting: bool) -> Iterator[Doubt]:
    yield from list_server_doubts(site, targets, is_later=True)
    yield from list_doubts(site.balancers, is_later=True)
    if is_lasting and any(route.fails_check for group in site.server_groups for route in group.routes):
        yield Doubt((FAILED_CHECKS,), (State.DOWN, State.WORKS))
    for name in sorted(list_untested_servers(site.snapshot) - targets):
        if site.servers[name].state is State.WORKS:
            yield Doubt((name,), (State.WORKS, State.FAILING))


def _describe_lost_requests(before: Service, after: Service) -> str | None:
    """Return a clause about the requests that clients lose, or None if they get no less.

    Another load balancer may give the same backend another name.
    """
    ratios = after.success_ratios
    missing_ratio = 0.0 if before.fronts == after.fronts or after.closed_addresses else 1.0
    worse = {name for name, was in before.success_ratios.items() if ratios.get(name, missing_ratio) < was - ROUNDING}
    if not worse:
        return None
    if after.closed_addresses - before.closed_addresses:
        return "this change leaves the clients no working load balancer"
    pools = [pool for pool in after.pools if pool.backend in worse]
    route = f" through {join_names(pool.balancer for pool in pools)}" if before.fronts != after.fronts else ""
    if failing := {name for pool in pools for name in pool.failing}:
        return f"more requests go to {join_names(failing)}{route}, where they fail"
    return f"this change leaves {join_names(worse)} without a server{route}"


def _describe_condition(name: str, reading: Reading, state: State) -> tuple[str, str]:
    """The words that follow the name of one node, and those that follow several."""
    if name == FAILED_CHECKS:
        return "passes again", "pass again"
    if state is State.WORKS:
        return ("works", "work") if reading.state is State.UNKNOWN else ("recovers", "recover")
    if reading.state is State.WORKS:
        return "fails its requests (not measured yet)", "fail their requests (not measured yet)"
    return "does not work", "do not work"
