"""Abstract clusters: only the properties on which quorum and capacity depend."""

import random
from collections.abc import Iterator
from itertools import combinations, combinations_with_replacement, product
from typing import Literal

from msgspec import Struct
from msgspec.structs import replace

Seen = Literal["up", "down", "unknown"]
Admin = Literal["ready", "drain", "maint"]
Default = int | Literal["majority", "two sites"]


class M(Struct, frozen=True, kw_only=True, cache_hash=True, repr_omit_defaults=True):
    """One member of the replica set."""

    up: bool
    votes: bool
    priority: float
    newest: bool
    """It lags the Primary by a few seconds at most."""
    arbiter: bool = False
    hidden: bool = False
    newly_added: bool = False
    recovering: bool = False
    """Answers and votes, but serves no reads."""
    stale: bool = False
    """Too stale to catch up: the writes that it lacks are no longer in any oplog."""
    delayed: bool = False
    """Has a configured delay."""
    silent: bool = False
    """If it is down: does not answer, instead of refusing connections."""
    missed: bool = False
    """If it is down: the other members report that."""
    stuck: Literal["", "hung", "loop"] = ""
    """It is down, but its service is not stopped: it hangs, or is in a restart loop."""
    damaged: bool = False
    """It cannot start with its data, which the console cannot see."""
    lately: bool = True
    """Its state was read recently enough for a change."""
    heard: bool = True
    """Its peers heard its heartbeat in the last seconds."""
    locked: bool = False
    """Locked for a backup."""
    operation: Literal["none", "query", "protected", "same number"] = "none"
    """What runs under the number of the operation that an operator has chosen."""
    frozen: bool = False
    data: Literal["own", "aside", "old and new"] = "own"
    """What its data directory holds."""
    oplog_bytes: int = 2**31
    retention_hours: float = 0.0
    stored_hours: float | None = None
    certificate: str = "old"
    memory_bytes: int = 2**33
    cache_bytes: int = 7 * 2**29
    stored_cache_bytes: int = 7 * 2**29
    resizes_live: bool = False
    layer_bytes: tuple[int, ...] = (2**37,) * 3
    """The sizes of its disk, partition and file system."""
    upgraded: bool = True
    """It runs the series after the set's first compatibility version."""
    removed: bool = False
    """It only keeps the numbers of the other members valid."""
    site: str = ""
    """The value of its tag `site`, if it has one."""
    cuts: frozenset[int] = frozenset()
    """Numbers of broken links: two members with the same number cannot reach each other."""
    domain: str = ""
    machine: str = ""
    """Empty: it has a machine of its own."""


class Place(Struct, frozen=True, kw_only=True, cache_hash=True, repr_omit_defaults=True):
    """One server in one backend of one balancer."""

    balancer: str
    backend: str
    admin: Admin = "ready"
    check: Seen = "up"
    weight: int = 1
    backup: bool = False
    sticky: bool = False
    stopping: bool = False
    """Its health check set it to drain."""
    busy: bool = True
    """It may have requests in flight."""


class S(Struct, frozen=True, kw_only=True, cache_hash=True, repr_omit_defaults=True):
    """One application server."""

    says: Seen = "up"
    """The answer of its health endpoint."""
    lately: bool = True
    running: bool = True
    looping: bool = False
    """Its service is in a restart loop."""
    failing: bool = False
    """It answers every request with an error until it is restarted."""
    places: tuple[Place, ...] = ()
    domain: str = ""
    machine: str = ""
    """Empty: it has a machine of its own."""


class B(Struct, frozen=True, kw_only=True, cache_hash=True, repr_omit_defaults=True):
    """One load balancer."""

    up: bool = True
    silent: bool = False
    """If it is not up: does not answer, instead of refusing connections."""
    off: bool = False
    """If it is silent: it has no power. Otherwise it works, and only the console cannot reach it."""
    vrrp: Literal["", "holder", "standby", "off"] = ""
    """Empty: clients use its own address."""
    lately: bool = True
    writable: bool | None = True
    domain: str = ""
    machine: str = ""
    """Empty: it has a machine of its own."""


class State(Struct, frozen=True, kw_only=True, cache_hash=True, repr_omit_defaults=True):
    """One abstract cluster; members and servers are identified by their index."""

    members: tuple[M, ...] = ()
    primaries: tuple[int, ...] = ()
    """The members that accept writes; two if an old Primary has not stepped down yet, the newest term first."""
    operable: bool | None = True
    """Our credentials may change the set."""
    default_set: bool | None = None
    """An administrator has set the default write concern; None: that is unknown."""
    default: Default = "majority"
    """The default write concern; anything but `majority` needs `default_set`."""
    servers: tuple[S, ...] = ()
    balancers: tuple[B, ...] = ()
    term: int = 9
    compatibility: str = "5.0"
    cpus: tuple[tuple[str, float], ...] = ()
    """Of the nodes that do not have the usual number."""


KINDS = tuple(
    M(up=up, votes=votes, priority=priority, newest=newest)
    for up, newest in ((True, True), (True, False), (False, False))
    for votes, priority in ((True, 1), (True, 0), (False, 0))
)
"""The states of an ordinary member."""
REMOVED = M(up=False, votes=False, priority=0, newest=False, removed=True)
FULL = KINDS[0]
"""Up, votes, electable, has the newest writes: the only kind that can be Primary."""


ODD = (
    M(up=True, votes=True, priority=0, newest=True, delayed=True),
    M(up=True, votes=True, priority=1, newest=False, recovering=True, stale=True),
    M(up=True, votes=True, priority=1, newest=True, recovering=True),
    M(up=True, votes=True, priority=0, newest=False, arbiter=True),
    M(up=False, votes=True, priority=0, newest=False, arbiter=True),
)
"""Members that vote but cannot acknowledge a majority write."""


def is_accepted(members: tuple[M, ...]) -> bool:
    """Whether MongoDB accepts this configuration."""
    return (
        any(member.priority for member in members)
        and sum(member.votes for member in members) <= 7
        and all(member.votes for member in members if member.priority or member.arbiter or member.newly_added)
        and not any(member.priority for member in members if member.hidden or member.delayed or member.arbiter)
    )


def sets(most: int) -> Iterator[State]:
    """Every set of 1 to `most` members, ignoring their order."""
    for count in range(1, most + 1):
        for members in combinations_with_replacement(KINDS, count):
            yield from _led(members)


def odd_sets(most: int) -> Iterator[State]:
    """Every set of 1 to `most` members with at least one of the odd kinds, as in `sets`."""
    for count in range(1, most + 1):
        for members in combinations_with_replacement((*KINDS, *ODD), count):
            if not set(ODD).isdisjoint(members):
                yield from _led(members)


DEFAULTS: tuple[Default, ...] = ("majority", 1, 3, "two sites")
LOCKED = replace(FULL, locked=True)
SECONDARIES = (
    FULL,
    LOCKED,
    replace(FULL, up=False, newest=False),
    replace(FULL, priority=0),
    replace(FULL, priority=0, votes=False),
    replace(FULL, priority=0, newest=False, arbiter=True),
)


def constrained_sets(most: int) -> Iterator[State]:
    """Sets of 2 to `most` members with a Primary, under each default, with locks, and with up to two broken links."""
    for count in range(1, most):
        for primary, others in product((FULL, LOCKED), combinations_with_replacement(SECONDARIES, count)):
            members = tuple(replace(m, site=f"site{number // 2}") for number, m in enumerate((primary, *others)))
            links = list(combinations((number for number, m in enumerate(members) if m.up), 2))
            for broken, default in product(((), *combinations(links, 1), *combinations(links, 2)), DEFAULTS):
                yield State(members=_cut(members, broken), primaries=(0,), default_set=True, default=default)


def _cut(members: tuple[M, ...], links: tuple[tuple[int, int], ...]) -> tuple[M, ...]:
    return tuple(
        replace(member, cuts=frozenset(link for link, ends in enumerate(links) if number in ends))
        for number, member in enumerate(members)
    )


def _led(members: tuple[M, ...]) -> Iterator[State]:
    """The set without a Primary, and also with one if a member can be Primary."""
    if not is_accepted(members):
        return
    if FULL in members:
        yield State(members=members, primaries=(members.index(FULL),))
    yield State(members=members)


def pools(most: int) -> Iterator[State]:
    """Every pool of 1 to `most` servers behind two load balancers, in every state of server and check."""
    ways: tuple[tuple[Admin, Seen], ...] = (("ready", "up"), ("drain", "up"), ("maint", "unknown"), ("ready", "down"))
    words: tuple[Seen, ...] = ("up", "down", "unknown")
    kinds = tuple(
        S(
            says=says,
            places=(
                Place(balancer="lb1", backend="app", admin=here[0], check=here[1]),
                Place(balancer="lb2", backend="app", admin=there[0], check=there[1], sticky=True),
            ),
        )
        for says, here, there in product(words, ways, ways)
    )
    kinds += tuple(
        replace(server, running=False)
        for server in kinds
        if server.says == "down" and {place.check for place in server.places} in ({"down"}, {"unknown"})
    )
    for count in range(1, most + 1):
        for servers in combinations_with_replacement(kinds, count):
            yield State(servers=servers, balancers=(B(), B()))


def impaired_pools(most: int) -> Iterator[State]:
    """Every pool of `pools` while a load balancer is down, was down some time ago, or is silent; and with both down."""
    down = B(up=False)
    pairs = ((B(), down), (down, B()), (B(), B(up=False, lately=False)), (B(), B(up=False, silent=True)), (down, down))
    for state, balancers in product(pools(most), pairs):
        yield replace(state, balancers=balancers)


def broken_pools() -> Iterator[State]:
    """Pools of 1 to 3 servers that may all need a repair, also behind an unreachable load balancer."""

    def make_places(admin: Admin, check: Seen, admin_on_lb2: Admin = "ready") -> tuple[Place, ...]:
        first = Place(balancer="lb1", backend="app", admin=admin, check=check)
        return first, replace(first, balancer="lb2", admin=admin_on_lb2)

    kinds = (
        S(places=make_places("ready", "up")),
        S(places=make_places("drain", "up", "drain")),
        S(places=make_places("maint", "unknown")),
        S(places=make_places("ready", "up"), failing=True),
        S(places=make_places("ready", "unknown"), says="down"),
        S(places=make_places("ready", "down"), says="down", looping=True),
        S(places=make_places("maint", "unknown", "maint"), says="down", running=False),
    )
    silent = B(up=False, silent=True)
    pairs = (
        (B(), B()),
        (B(), B(up=False)),
        (B(), silent),
        (B(), replace(silent, off=True)),
        (B(vrrp="holder"), replace(silent, vrrp="standby", off=True)),
        (B(vrrp="holder"), replace(silent, vrrp="standby")),
        (B(vrrp="standby"), replace(silent, vrrp="holder")),
    )
    for count in (1, 2, 3):
        for servers, balancers in product(combinations_with_replacement(kinds, count), pairs):
            yield State(servers=servers, balancers=balancers)


STOPPED = replace(FULL, up=False, newest=False, missed=True)
BROKEN = (
    STOPPED,
    replace(STOPPED, damaged=True),
    replace(STOPPED, stuck="loop"),
    replace(STOPPED, stuck="loop", damaged=True),
    replace(STOPPED, stuck="hung", silent=True),
    replace(FULL, newest=False, recovering=True, stale=True),
)


def broken_sets() -> Iterator[State]:
    """Sets of 3 and 5 members of which up to three need a repair; they have a Primary if a majority is healthy."""
    for size, count in product((3, 5), (1, 2, 3)):
        for broken in combinations_with_replacement(BROKEN, count):
            yield State(members=(FULL,) * (size - count) + broken, primaries=(0,) if 2 * count < size else ())


def shared_sites() -> Iterator[State]:
    """Sites whose roles share three to five machines, in one rack or in none; a server or a member may be lost."""
    places = tuple(Place(balancer=name, backend="app") for name in ("lb1", "lb2"))
    drained = tuple(replace(place, admin="drain") for place in places)
    member_machines = ("123", "112", "12345", "11234", "11223")
    server_machines = ("123", "112", "1123", "1122", "11")
    for members, servers, balancers, domain, lost in product(
        member_machines, server_machines, ("12", "11", "34"), ("", "rack"), ("", "server", "member")
    ):
        last_member = STOPPED if lost == "member" else FULL
        last_server = S(places=drained if lost == "server" else places)
        member_kinds = (*(FULL for _ in members[1:]), last_member)
        server_kinds = (*(S(places=places) for _ in servers[1:]), last_server)
        yield State(
            members=_place_on_machines(member_kinds, members, domain),
            primaries=(0,),
            servers=_place_on_machines(server_kinds, servers, domain),
            balancers=_place_on_machines((B(), B()), balancers, domain),
        )


def _place_on_machines[NodeT: (M, S, B)](nodes: tuple[NodeT, ...], digits: str, domain: str) -> tuple[NodeT, ...]:
    return tuple(replace(node, machine=f"pw{digit}", domain=domain) for node, digit in zip(nodes, digits, strict=True))


def drawn(dice: random.Random) -> State:
    """A random larger cluster: 6 or 7 members of every kind, 2 or 3 balancers, 1 or 2 backends, 2 to 6 servers."""
    members: tuple[M, ...] = ()
    while not is_accepted(members):
        members = tuple(_member(dice) for _ in range(dice.randint(6, 7)))
    balancers = tuple(_balancer(dice) for _ in range(dice.randint(2, 3)))
    backends = ("app", "web")[: dice.randint(1, 2)]
    default_set = dice.choice((True, False, None))
    links = tuple(link for link in combinations(range(len(members)), 2) if dice.random() < 0.02)
    return State(
        members=_cut(members, links),
        primaries=_primaries(dice, members),
        operable=_mostly(dice, True, (False, None)),
        default_set=default_set,
        default=dice.choice((*DEFAULTS, 4, 5)) if default_set else "majority",
        servers=tuple(_server(dice, len(balancers), backends) for _ in range(dice.randint(2, 6))),
        balancers=balancers,
    )


def _member(dice: random.Random) -> M:
    def likely(part: float) -> bool:
        return dice.random() < part

    votes = likely(0.85)
    member = M(
        up=likely(0.8),
        votes=votes,
        priority=int(votes and likely(0.8)),
        newest=likely(0.75),
        silent=likely(0.5),
        lately=likely(0.93),
        heard=likely(0.95),
        locked=likely(0.03),
        site=dice.choice(("", "a", "a", "b")),
        domain=dice.choice(("", "a", "b", "c")),
    )
    odd = dice.random()
    if odd < 0.05:
        return replace(member, votes=True, arbiter=True, priority=0, newest=False, locked=False)
    if odd < 0.10:
        return replace(member, hidden=True, priority=0)
    if odd < 0.15:
        return replace(member, newly_added=votes)
    if odd < 0.18:
        return replace(member, delayed=True, priority=0)
    if odd < 0.21:
        return replace(member, recovering=True, stale=True, newest=False)
    return replace(member, recovering=odd < 0.25)


def _primaries(dice: random.Random, members: tuple[M, ...]) -> tuple[int, ...]:
    able = [
        number
        for number, m in enumerate(members)
        if (m.up, m.votes, m.priority, m.newest) == (True, True, True, True)
        and not (m.arbiter or m.hidden or m.newly_added or m.recovering or m.delayed)
    ]
    dice.shuffle(able)
    return tuple(able[: _mostly(dice, 1, (0, 0, 2))])


def _balancer(dice: random.Random) -> B:
    return B(
        up=dice.random() < 0.88,
        silent=dice.random() < 0.3,
        lately=dice.random() < 0.97,
        writable=_mostly(dice, True, (False, None)),
        domain=dice.choice(("", "a", "b", "c")),
    )


def _server(dice: random.Random, balancers: int, backends: tuple[str, ...]) -> S:
    health = _mostly(dice, "up", ("down", "unknown"), 0.75)
    return S(
        says=health,
        running=health != "down" or dice.random() < 0.5,
        lately=dice.random() < 0.93,
        domain=dice.choice(("", "a", "b", "c")),
        places=tuple(
            _place(dice, f"lb{number + 1}", backend)
            for number in range(balancers)
            for backend in backends
            if dice.random() < 0.95
        ),
    )


def _place(dice: random.Random, balancer: str, backend: str) -> Place:
    return Place(
        balancer=balancer,
        backend=backend,
        admin=_mostly(dice, "ready", ("drain", "maint"), 0.8),
        check=_mostly(dice, "up", ("down", "unknown"), 0.8),
        weight=_mostly(dice, 1, (0, 100)),
        backup=dice.random() < 0.1,
        sticky=dice.random() < 0.2,
        stopping=dice.random() < 0.05,
    )


def _mostly(dice: random.Random, usual, others, part: float = 0.95):  # type: ignore[no-untyped-def]
    return usual if dice.random() < part else dice.choice(others)
