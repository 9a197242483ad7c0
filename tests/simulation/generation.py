"""Makes a scenario from a seed.

Each scenario prefers one role, because faults and changes conflict where they meet. Faults prefer the nodes that still
work, because clients depend on these. No sequence is written for a particular fault of the console.
"""

import random
from collections.abc import Iterator, Mapping
from copy import replace

from tests.simulation.judge.runbooks import ROLLING_RUNBOOKS
from tests.simulation.scenario import (
    OPERATION_ID,
    Act,
    ActCarelessly,
    Event,
    FollowCard,
    FollowRunbook,
    Interrupt,
    Recover,
    Reopen,
    Replace,
    Scenario,
    Wait,
)
from tests.simulation.world.faults import FAULT_KINDS, STATUS_BY_REQUEST_FAULT, Fault
from tests.simulation.world.site import SPARE_BY_ROLE, Role, Site

UNMANAGED_SHARE = 0.125
WEIGHT_BY_FAULT = {
    **{"console link": 3, "lost answers": 1, "sudo": 1, "broken file": 1, "faulty client": 1},
    **dict.fromkeys(STATUS_BY_REQUEST_FAULT, 1),
}
"""All others have 2. Those with 1 show only if a change meets them, or are forms of one fault."""
ACTIONS_BY_WAITING_FAULT = {
    "harmful file": ("reload", "reload", "restart"),
    "broken file": ("reload", "restart", "stop"),
    **dict.fromkeys(STATUS_BY_REQUEST_FAULT, ("restart", "set-weight")),
    "sudo": ("restart", "stop"),
    "lost answers": ("restart", "stop", "maint", "reload", "step-down"),
    "console link": ("maint", "move-address", "step-down"),
}
"""Faults that health checks do not show, and the changes of the same node that meet them."""
LEAVING_ACTIONS = {"app": ("drain", "maint", "stop"), "balancer": ("move-address", "stop"), "member": ("stop",)}
COMMON_ACTIONS = {
    "app": ("drain", "maint", "ready", "stop", "start", "restart"),
    "balancer": ("reload", "move-address", "stop", "start", "restart"),
    "member": ("step-down", "stop", "start", "restart"),
}
RARE_ACTIONS = {
    "app": ("add-server", "remove-server", "set-weight", "resize"),
    "balancer": ("reload",),
    "member": (
        *("add-secondary", "remove-member", "set-priority", "freeze", "unfreeze", "force-reconfigure"),
        *("resize", "resize-oplog", "rotate-certificates", "end-operation", "release-backup-lock"),
        *("resync", "raise-compatibility"),
    ),
}
COMMON_SHARE_BY_ROLE = {"app": 0.65, "balancer": 0.9, "member": 0.4}
SEQUEL_BY_ACTION = {
    "drain": "ready",
    "maint": "ready",
    "stop": "start",
    "move-address": "start",
    "freeze": "unfreeze",
    "resync": "delete-old-data",
}
OPTIONS_BY_ACTION = {
    "maint": {"persist": ("no", "no", "yes")},
    "add-server": {"persist": ("no", "yes"), "hold": ("1s",)},
    "remove-server": {"persist": ("no", "yes")},
    "set-weight": {"weight": ("0", "10", "200")},
    "set-priority": {"priority": ("0", "0.5", "3")},
    "step-down": {"keep-away": ("no", "yes")},
    "resize": {"memory": ("8GiB",)},
    "resize-oplog": {"size": ("4GiB",)},
    "end-operation": {"id": (OPERATION_ID,)},
}
VALUES_BY_RUNBOOK = {
    "add-capacity": {"server": "app9", "member": "db9"},
    "balancer-reload": {"balancer": "balancer"},
    "decommission": {"server": "app", "member": "member"},
    "failover-drill": {},
    "move-primary": {"to": "member"},
    "recover-majority": {"survivor": "member"},
    "renew-site-certificate": {},
    "replace-member": {"failed": "member", "prepared": "db9"},
    "rolling-patch": {},
    "rolling-restart": {},
    "rolling-update": {},
    "server-drill": {"server": "app"},
    "update-with-downtime": {},
    "upgrade-mongodb": {"version": "8.0.9"},
    "vertical-resize": {"memory": "8GiB"},
}
"""A role stands for any of its nodes."""


def generate_scenario(seed: int) -> Scenario:
    dice = random.Random(seed)
    site = _vary_balancer(_generate_site(dice), seed)
    return Scenario(site, list(_EventGenerator(dice, site).generate()))


def _generate_site(dice: random.Random) -> Site:
    shares_machines = dice.random() < 0.5
    return Site(
        server_count=dice.choice((2, 3)),
        balancer_count=dice.choice((1, 2, 2, 2, 2)),
        members=dice.choice(("equal", "equal", "preferred", "remote", "arbiter", "delayed", "five")),
        shares_machines=shares_machines,
        shares_service=shares_machines and dice.random() < 0.25,
        names_members=dice.random() < 0.5,
        admin_servers=dice.choice(((), (), ("app1",), ("app1", "app2"))),
        preempts=dice.random() < 0.7,
        checks_database=dice.random() < 0.4,
        requests_per_s=dice.choice((0.0, 0.5, 20.0, 20.0)),
        has_ordinary_refusals=dice.random() < 0.25,
        has_probe=dice.random() < 0.7,
        reads_versions=dice.random() < 0.3,
        shares_spare_machine=not shares_machines and dice.random() < 0.2,
    )


def _vary_balancer(site: Site, seed: int) -> Site:
    """The site, or the same behind a load balancer that is not managed. Other seeds must not notice these dice."""
    dice = random.Random(f"unmanaged {seed}")
    if dice.random() >= UNMANAGED_SHARE:
        return site
    return replace(
        site,
        balancer_count=0,
        shares_service=False,
        admin_servers=(),
        preempts=True,
        has_flags=dice.random() < 0.7,
        external_kind=dice.choice(("usual", "usual", "usual", "fails open", "no check")),
    )


def _list_actions(role: Role) -> tuple[str, ...]:
    return *COMMON_ACTIONS[role], *RARE_ACTIONS[role]


def _cause_need(act: Act) -> Iterator[Fault]:
    """The fault without which this action would have nothing to do."""
    if act.action == "release-backup-lock":
        yield Fault("backup lock", act.target)


class _EventGenerator:
    def __init__(self, dice: random.Random, site: Site) -> None:
        self._dice = dice
        self._site = site
        self._preferred_role = dice.choice(site.roles)
        self._affected_nodes: set[str] = set()

    def generate(self) -> Iterator[Event]:
        """Perhaps some work on the healthy site, then one or two rounds of faults and work."""
        dice = self._dice
        openings = {
            tuple: 3,
            self._take_node_out: 6,
            self._disturb_action: 5,
            self._work_on_several_nodes: 6,
            self._meet_waiting_fault: 4,
            self._follow_runbook: 3,
            self._meet_late_fault: 2,
            self._work_on_unread_tier: 1,
            self._replace: 1,
        }
        reactions = {
            self._act: 10,
            self._meet_waiting_fault: 2,
            self._take_node_out: 5,
            self._follow_card: 6,
            self._replace: 2,
            self._follow_runbook: 1,
        }
        yield from self._choose(openings)()
        for _ in range(dice.choice((1, 1, 2))):
            for _ in range(dice.choice((1, 2, 2))):
                yield from self._cause_fault()
            yield from [Reopen(by_colleague=dice.random() < 0.5)] if dice.random() < 0.15 else []
            yield from [ActCarelessly()] if dice.random() < 0.8 else []
            yield from self._choose(reactions)()
        yield from self._follow_card() if dice.random() < 0.6 else ()

    def _choose[ChoiceT](self, weights: Mapping[ChoiceT, int]) -> ChoiceT:
        return self._dice.choices(list(weights), list(weights.values()))[0]

    def _choose_node(self) -> tuple[str, Role]:
        """The first nodes have the address and the Primary, and the second ones take over."""
        role = self._choose({role: 4 if role == self._preferred_role else 1 for role in self._site.roles})
        return self._choose(dict(zip(self._site.list_nodes(role), (4, 3, 2, 1, 1), strict=False))), role

    def _choose_fault(self, after_steps: int = 0) -> Fault:
        candidates = [self._choose_node() for _ in range(3)]
        node, role = min(candidates, key=lambda candidate: candidate[0] in self._affected_nodes)
        self._affected_nodes.add(node)
        kinds = {name: WEIGHT_BY_FAULT.get(name, 2) for name, kind in FAULT_KINDS.items() if role in kind.roles}
        return Fault(self._choose(kinds), node, self._choose({5: 1, 40: 1, 3600: 6}), after_steps)

    def _cause_fault(self) -> Iterator[Event]:
        yield self._choose_fault()
        yield Wait(self._dice.choice((1, 6, 12)))

    def _disturb(self, work: Event, step_count: int) -> Iterator[Event]:
        dice = self._dice
        disturbances: list[Event] = []
        if dice.random() < 0.25:
            disturbances.append(self._choose_fault(dice.randint(1, step_count)))
        if dice.random() < 0.15:
            disturbances.append(Interrupt(dice.randint(1, step_count)))
        yield from (*disturbances, work)
        if disturbances:
            yield from self._cause_fault() if dice.random() < 0.4 else ()
            yield dice.choice((Recover(), Recover(rolls_back=True), FollowCard()))

    def _choose_action(self, node: str, role: Role) -> Act:
        dice = self._dice
        action = dice.choice(COMMON_ACTIONS[role] if dice.random() < COMMON_SHARE_BY_ROLE[role] else RARE_ACTIONS[role])
        return self._make_act(action, node)

    def _make_act(self, action: str, node: str) -> Act:
        dice = self._dice
        parameters = {name: dice.choice(values) for name, values in OPTIONS_BY_ACTION.get(action, {}).items()}
        target = {"add-server": SPARE_BY_ROLE["app"], "add-secondary": SPARE_BY_ROLE["member"], "step-down": ""}
        return Act(action, target.get(action, node), parameters, by_colleague=dice.random() < 0.1)

    def _act(self) -> Iterator[Event]:
        act = self._choose_action(*self._choose_node())
        yield from _cause_need(act)
        yield from self._disturb(act, 4)
        if act.action in SEQUEL_BY_ACTION and self._dice.random() < 0.5:
            yield from self._cause_fault() if self._dice.random() < 0.5 else ()
            yield from self._disturb(Act(SEQUEL_BY_ACTION[act.action], act.target), 3)

    def _take_node_out(self) -> Iterator[Event]:
        node, role = self._choose_node()
        self._affected_nodes.add(node)
        yield Act(self._dice.choice(LEAVING_ACTIONS[role]), node, by_colleague=self._dice.random() < 0.2)

    def _work_on_several_nodes(self) -> Iterator[Event]:
        """One node is taken out, and each tier gets a change: these must keep what the earlier ones have set."""
        dice = self._dice
        roles = self._site.roles
        role = dice.choice(("app", *roles))
        yield self._make_act(dice.choice(LEAVING_ACTIONS[role]), dice.choice(self._site.list_nodes(role)))
        for role in dice.sample(roles, len(roles)):
            act = self._choose_action(dice.choice(self._site.list_nodes(role)), role)
            yield from (*_cause_need(act), act)
            if act.action in SEQUEL_BY_ACTION and dice.random() < 0.7:
                yield Act(SEQUEL_BY_ACTION[act.action], act.target)

    def _disturb_action(self) -> Iterator[Event]:
        """By Ctrl-C or by a fault of any tier. The operator then rolls back or resumes what is unfinished."""
        dice = self._dice
        act = self._choose_action(*self._choose_node())
        yield from _cause_need(act)
        after_steps = dice.choice((1, 1, 2, 3))
        yield Interrupt(after_steps) if dice.random() < 0.5 else self._choose_fault(after_steps)
        yield from (act, Recover(rolls_back=dice.random() < 0.6))

    def _meet_waiting_fault(self) -> Iterator[Event]:
        dice = self._dice
        node, role = self._choose_node()
        kind = dice.choice([kind for kind in ACTIONS_BY_WAITING_FAULT if role in FAULT_KINDS[kind].roles])
        action = dice.choice([name for name in ACTIONS_BY_WAITING_FAULT[kind] if name in _list_actions(role)])
        yield from (Fault(kind, node), Wait(1), self._make_act(action, node))

    def _follow_runbook(self) -> Iterator[Event]:
        dice = self._dice
        name = dice.choice([*VALUES_BY_RUNBOOK, *["rolling-patch", "update-with-downtime"] * 3])
        given = VALUES_BY_RUNBOOK[name].items()
        values = {key: dice.choice(self._site.list_nodes(value) or [value]) for key, value in given}
        if name == "recover-majority":
            lost = [node for node in self._site.list_nodes("member") if node != values["survivor"]]
            yield from (*(Fault("crash", node) for node in lost[:2]), Wait(15))
        if name == "replace-member":
            yield from (Fault("dead machine", values["failed"]), Wait(15))
        if name == "update-with-downtime" and dice.random() < 0.6:
            yield from (Interrupt(dice.randint(14, 24)), FollowRunbook(name), *self._act())
        else:
            yield from self._disturb(FollowRunbook(name, values), 20)

    def _meet_late_fault(self) -> Iterator[Event]:
        """A server begins to fail at some step of a rolling runbook, often after its own return."""
        dice = self._dice
        server = dice.choice(("app1", *self._site.list_nodes("app")))
        yield Fault(dice.choice(list(STATUS_BY_REQUEST_FAULT)), server, after_steps=dice.randint(2, 24))
        yield FollowRunbook(dice.choice(ROLLING_RUNBOOKS))
        yield from [Recover(rolls_back=True)] if dice.random() < 0.3 else []

    def _work_on_unread_tier(self) -> Iterator[Event]:
        """A rolling runbook begins while the console, perhaps a new one, cannot read the first nodes of a tier."""
        dice = self._dice
        yield from (Fault("console link", node) for node in self._site.list_nodes(self._preferred_role)[:2])
        yield dice.choice((Wait(12), Reopen(), Reopen(by_colleague=True)))
        yield FollowRunbook(dice.choice(ROLLING_RUNBOOKS))

    def _follow_card(self) -> Iterator[Event]:
        yield FollowCard(self._dice.randint(1, 3))

    def _replace(self) -> Iterator[Event]:
        yield from self._disturb(Replace(self._dice.choice(list(self._site.role_by_node))), 15)
