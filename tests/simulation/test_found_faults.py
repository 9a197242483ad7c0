"""Each scenario has once violated a promise. Its text shows that the story still reaches that moment."""

import re

import pytest

from console.change.operations.pools.persist_option import TEMPORARY
from tests.simulation.judge.exceptions import DRIVER_WAIT_S
from tests.simulation.play import play
from tests.simulation.scenario import (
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
from tests.simulation.world.faults import Fault
from tests.simulation.world.site import Site

pytestmark = pytest.mark.thorough

CASES = {
    "a server hangs after its restart was rolled back for the fault of another": (
        Site(server_count=2),
        [
            Fault("refusals", "app1", after_steps=10),
            FollowRunbook("rolling-restart"),
            Wait(12),
            Fault("hang", "app2"),
            Wait(30),
            FollowCard(),
        ],
        "Now: restart app2",
    ),
    "the only server in service begins to redirect the few clients": (
        Site(server_count=2, members="five", shares_machines=True, shares_service=True, requests_per_s=0.5),
        [Fault("redirects", "app1", after_steps=21), FollowRunbook("rolling-update")],
        "74 s  the runbook has stopped",
    ),
    "a server that refuses every request returns during an outage": (
        Site(server_count=2),
        [
            Fault("refusals", "app1"),
            Wait(12),
            Act("maint", "app1"),
            Fault("hang", "app2"),
            Wait(40),
            Act("ready", "app1"),
        ],
        "run ready app1",
    ),
    "the rollback of a restart causes the second of two announced elections": (
        Site(members="preferred"),
        [Fault("sudo", "db1"), Wait(1), Act("restart", "db1")],
        "Rolled back: step 1",
    ),
    "an unread load balancer still uses the only server of a backend, which is held": (
        Site(shares_machines=True, admin_servers=("app1",), has_probe=False),
        [Act("move-address", "lb1"), Fault("console link", "db2"), Wait(12), Act("maint", "app1"), FollowCard()],
        "run ready app1",
    ),
    "the restart of a load balancer applies a hold that it has missed": (
        Site(members="arbiter", names_members=True, admin_servers=("app1", "app2"), checks_database=True),
        [
            Fault("console link", "lb1", duration_s=60),
            Wait(12),
            Act("maint", "app1"),
            Wait(60),
            Act("restart", "lb1"),
        ],
        "done: Restart lb1",
    ),
    "a drain cannot be written into a broken file": (
        Site(),
        [Fault("broken file", "lb1"), Wait(6), Act("drain", "app3")],
        "the next reload of lb1 puts app3 back into service",
    ),
    "a new console starts the only load balancer, and knows a drained server only by its hold": (
        Site(balancer_count=1),
        [
            Act("maint", "app1"),
            Fault("dead machine", "app1"),
            Fault("crash", "lb1"),
            Wait(6),
            Reopen(by_colleague=True),
            FollowCard(),
        ],
        "done: Start lb1",
    ),
    "a server hangs right after an election, and a drained one works": (
        Site(server_count=2, requests_per_s=0.0, has_probe=False),
        [Act("drain", "app2", TEMPORARY), Fault("crash", "db1"), Wait(12), Fault("hang", "app1"), FollowCard()],
        "run ready app2",
    ),
    "a new member outranks the Primary": (
        Site(members="remote"),
        [Act("set-priority", "db1", {"priority": "0.5"}), Fault("crash", "db2"), Wait(12), Replace("db2")],
        "Add db9 to the replica set: done",
    ),
    "a started server with a low weight fails its requests": (
        Site(server_count=2),
        [Fault("errors", "app1"), Act("set-weight", "app1", {"weight": "10"}), Fault("crash", "app1"), FollowCard()],
        "app1 has failed",
    ),
    "a started load balancer gets no address, and cannot leave the election again": (
        Site(shares_machines=True),
        [
            Act("stop", "lb2"),
            Fault("console link", "lb1"),
            Fault("hang", "lb1"),
            Wait(12),
            FollowCard(),
            Recover(rolls_back=True),
        ],
        "partly applied and cannot be rolled back",
    ),
    "servers that share the service of both load balancers": (
        Site(shares_machines=True, shares_service=True),
        [FollowCard()],
        "can lose 1 application server, 1 member, 1 load balancer",
    ),
    "a load balancer that shares the service of a backend's only server": (
        Site(shares_machines=True, shares_service=True, admin_servers=("app1",)),
        [FollowCard()],
        "0 load balancers",
    ),
    "a failing server in a backend without traffic": (
        Site(admin_servers=("app1", "app2"), requests_per_s=0.0),
        [Fault("errors", "app2"), FollowCard()],
        "can lose 0 application servers",
    ),
    "a crashed load balancer beside one without power": (
        Site(),
        [Fault("crash", "lb2"), Fault("power cut", "lb1"), FollowCard()],
        "done: Start lb2",
    ),
    "a holder of the address that hangs": (
        Site(shares_machines=True, shares_service=True, requests_per_s=0.5),
        [Fault("hang", "app1"), FollowCard()],
        "run move-address lb1",
    ),
    "a backend loses its only ready server together with the Primary": (
        Site(shares_machines=True, admin_servers=("app1", "app2"), checks_database=True, has_probe=False),
        [Act("maint", "app2"), Fault("power cut", "app1"), Wait(6), Reopen(), FollowCard()],
        "run ready app2",
    ),
    "the restart of a recovering member that a majority needs": (
        Site(),
        [Fault("crash", "db1"), Fault("slow start", "db2"), Wait(20), Act("restart", "db2")],
        "DEGRADED, if db2 is recovering",
    ),
    "the start of a service that hangs": (
        Site(balancer_count=1),
        [Fault("hang", "lb1"), Wait(6), Act("start", "lb1")],
        "if it hangs, run `restart lb1`",
    ),
    "the start of a service that is still starting": (
        Site(),
        [Fault("slow start", "db2"), Wait(6), Act("start", "db2", {"deadline": "5s"})],
        "failed: ",
    ),
    "a server whose errors the standby has not seen": (
        Site(shares_machines=True, admin_servers=("app1", "app2")),
        [Fault("errors", "app2"), FollowCard()],
        "run drain app2",
    ),
    "one server hangs while a query runs": (
        Site(server_count=2, admin_servers=("app1",), requests_per_s=0.0, has_probe=False),
        [Fault("hang", "app1"), FollowCard()],
        "run restart app1",
    ),
    "the replacement of a load balancer that only the console cannot reach": (
        Site(balancer_count=1),
        [Fault("console link", "lb1"), Wait(6), Reopen(), Replace("lb1")],
        "the operator switches lb1 off",
    ),
    "the stop of a server whose share would go to one that fails": (
        Site(),
        [Fault("hang", "app2"), Wait(30), Fault("errors", "app1"), Wait(12), Act("stop", "app2")],
        "more requests go to app1",
    ),
    "the holder of the address hangs while its standby is out": (
        Site(requests_per_s=0.0),
        [Act("move-address", "lb1"), Fault("hang", "lb2"), FollowCard()],
        "run start lb1",
    ),
    "a spare load balancer that has joined": (
        Site(balancer_count=1, has_probe=False),
        [Replace("lb1"), Act("add-server", "app9", {"hold": "1s"}), Fault("power cut", "lb1"), FollowCard()],
        "0 load balancers",
    ),
    "a load balancer rejects clients while a query runs": (
        Site(shares_machines=True, requests_per_s=0.5),
        [Fault("power cut", "lb2"), Fault("harmful file", "lb1"), Wait(12), Act("reload", "lb1"), FollowCard()],
        "correct the certificate or the TLS settings on lb1",
    ),
    "no weight for the last server while it hangs": (
        Site(server_count=2),
        [Act("maint", "app1"), Fault("hang", "app2"), Wait(12), Act("set-weight", "app2", {"weight": "0"})],
        "set-weight app2: DEGRADED",
    ),
    "the last server crashes after the removal of its peer": (
        Site(server_count=2, has_probe=False),
        [Act("remove-server", "app1"), Fault("crash", "app2"), FollowCard()],
        "run start app2",
    ),
    "one server hangs, and the other fails while a query runs": (
        Site(server_count=2, requests_per_s=0.5),
        [Fault("hang", "app2"), Wait(6), Fault("errors", "app1"), Wait(30), FollowCard()],
        "run restart app2",
    ),
    "a load balancer that was stopped with its server is needed": (
        Site(shares_machines=True, shares_service=True),
        [Act("stop", "app1"), Fault("power cut", "lb1", 5), Wait(12), Fault("power cut", "lb2"), FollowCard()],
        "Now: start lb1",
    ),
    "the restart of a preferred member that hangs": (
        Site(members="preferred"),
        [Fault("hang", "db1"), FollowCard()],
        "done: Restart db1",
    ),
    "the only server hangs while a query runs": (
        Site(server_count=2),
        [Act("remove-server", "app2"), Fault("hang", "app1"), Wait(12), Act("stop", "app2"), FollowCard()],
        "run restart app1",
    ),
    "more weight for a failing server": (
        Site(),
        [Fault("errors", "app1"), Wait(12), Act("set-weight", "app1", {"weight": "200"})],
        "more requests go to app1",
    ),
    "the restart of a server beside a failing one": (
        Site(),
        [Act("add-server", "app9", {"hold": "1s"}), Fault("errors", "app1"), Wait(12), Act("restart", "app2")],
        "more requests go to app1",
    ),
    "a reload after the return of the only working server": (
        Site(server_count=2),
        [
            Act("maint", "app1"),
            Act("ready", "app1"),
            Fault("errors", "app2"),
            Wait(12),
            Act("reload", "lb1"),
        ],
        "run reload lb1: SAFE",
    ),
    "the start of a crashed service that is a load balancer too": (
        Site(shares_machines=True, shares_service=True),
        [Fault("harmful file", "lb1"), Fault("crash", "app1"), Wait(12), Act("start", "app1")],
        "run start app1",
    ),
    "the start of a load balancer without a probe": (
        Site(has_probe=False),
        [Act("stop", "lb1"), Fault("harmful file", "lb1"), Act("start", "lb1")],
        "run start lb1",
    ),
    "the start of a load balancer with broken TLS while the servers fail": (
        Site(),
        [Act("stop", "lb1"), Fault("harmful file", "lb1"), Fault("cache", "app1"), Wait(12), Act("start", "lb1")],
        "run start lb1",
    ),
    "a higher priority for a member that is starting": (
        Site(),
        [Fault("slow start", "db2"), Wait(12), Act("set-priority", "db2", {"priority": "3"})],
        "run set-priority db2",
    ),
    "a removed server is the only one with power": (
        Site(server_count=2),
        [Act("remove-server", "app1"), Fault("power cut", "app2"), FollowCard()],
        "run add-server app1",
    ),
    "the only working server of a backend has no weight": (
        Site(admin_servers=("app1", "app2")),
        [Act("set-weight", "app1", {"weight": "0"}), Fault("errors", "app2"), Wait(12), FollowCard()],
        "Now: set-weight app1",
    ),
    "one server hangs while a member is silent": (
        Site(admin_servers=("app1",)),
        [Fault("hang", "app1"), Fault("power cut", "db2"), FollowCard()],
        "run restart app1",
    ),
    "a backup lock prevents the election": (
        Site(members="remote"),
        [Fault("backup lock", "db2"), Fault("power cut", "db1"), FollowCard()],
        "run release-backup-lock db2",
    ),
    "the stop of a recovering member that writes need": (
        Site(),
        [Fault("slow start", "db2"), Wait(12), Fault("backup lock", "db3"), Wait(12), Act("stop", "db2")],
        "if db2 recovers, writes fail with this change",
    ),
    "one server hangs during an election": (
        Site(admin_servers=("app1",)),
        [Fault("crash", "db1"), Wait(6), Fault("hang", "app1"), Wait(6), FollowCard()],
        "run restart app1",
    ),
    "the holder fails TLS while its standby is out": (
        Site(),
        [Act("move-address", "lb1"), Fault("harmful file", "lb2"), Act("reload", "lb2"), FollowCard()],
        "run start lb1",
    ),
    "the only successor is frozen": (
        Site(members="remote"),
        [Act("freeze", "db2"), Fault("power cut", "db1"), Wait(35), FollowCard()],
        "run `rs.freeze(0)` on db2",
    ),
    "the start of a load balancer beside a holder that cannot be read": (
        Site(),
        [Act("stop", "lb1"), Fault("harmful file", "lb1"), Fault("console link", "lb2"), Wait(12), Act("start", "lb1")],
        "a load balancer that cannot be read",
    ),
    "the standby lacks the last server of a backend": (
        Site(admin_servers=("app1",)),
        [
            Act("add-server", "app9", {"hold": "1s", "like": "app1", **TEMPORARY}),
            Fault("power cut", "lb2", 5),
            Wait(12),
            Fault("crash", "app1"),
            FollowCard(),
        ],
        "0 load balancers",
    ),
    "a move to a standby that has only the failing server": (
        Site(admin_servers=("app1",)),
        [
            Act("add-server", "app9", {"hold": "1s", "like": "app1", **TEMPORARY}),
            Fault("errors", "app1"),
            Wait(12),
            Act("reload", "lb2"),
            Act("move-address", "lb1"),
        ],
        "only failing servers",
    ),
    "the former holder answers until the address returns": (
        Site(has_probe=False, requests_per_s=0.5),
        [Fault("harmful file", "lb1"), Act("restart", "lb1")],
        "not measured",
    ),
    "a rollback that starts the preferred member": (
        Site(members="preferred"),
        [Interrupt(2), Act("restart", "db1"), Recover(rolls_back=True)],
        "undo restart db1",
    ),
    "the removal of a server that an unread load balancer has again": (
        Site(),
        [
            Act("add-server", "app9", {"hold": "1s"}),
            Act("remove-server", "app1"),
            Fault("power cut", "lb1", 5),
            Fault("console link", "lb1"),
            Wait(12),
            Replace("app1"),
        ],
        "may send it clients",
    ),
    "the reboot of the only load balancer while it cannot be read": (
        Site(shares_machines=True, balancer_count=1),
        [Act("step-down", ""), FollowRunbook("rolling-patch"), Fault("console link", "lb1"), Wait(12), Recover()],
        "lb1. A reboot now can make clients fail. Not checked",
    ),
    "a rollback that misses the holder": (
        Site(),
        [Interrupt(3), Act("stop", "app1"), Fault("console link", "lb1"), Wait(12), Recover(rolls_back=True)],
        "may not apply to the clients of lb1",
    ),
    "the replacement of a server beside a crashed standby": (
        Site(),
        [Fault("crash", "lb2"), Wait(6), Replace("app1")],
        "lb2 may still list app1",
    ),
    "the replacement of a dead machine with the only load balancer": (
        Site(balancer_count=1, shares_machines=True),
        [Fault("dead machine", "lb1"), Wait(12), Replace("lb1")],
        "done: Add app9",
    ),
    "a load balancer loses a server during its addition": (
        Site(),
        [Interrupt(4), Act("add-server", "app9", {"hold": "1s"}), Fault("power cut", "lb2", 5), Wait(12), Recover()],
        "have lost app9",
    ),
    "the last server hangs beside a machine without power": (
        Site(server_count=2, shares_machines=True),
        [Fault("power cut", "app2"), Wait(1), Fault("hang", "app1"), FollowCard()],
        "run restart app1",
    ),
    "the last server hangs after an election": (
        Site(server_count=2, shares_machines=True),
        [Fault("power cut", "app1"), Wait(6), Fault("hang", "app2"), Wait(DRIVER_WAIT_S + 20), FollowCard()],
        "run restart app2",
    ),
    "a server crashes behind a load balancer that cannot be read": (
        Site(balancer_count=1, admin_servers=("app1",)),
        [Fault("console link", "lb1"), Fault("crash", "app1"), Wait(6), FollowCard()],
        "run start app1",
    ),
    "a started server beside one that fails": (
        Site(server_count=2),
        [Fault("crash", "app1"), Fault("errors", "app2"), Wait(12), FollowCard(2)],
        "run drain app2",
    ),
    "the start of a standby while the holder cannot be read": (
        Site(),
        [Act("stop", "lb2"), Fault("console link", "lb1"), Wait(12), Act("start", "lb2")],
        "done: Start lb2",
    ),
    "a restart has ended a hang, and a peer gives errors": (
        Site(admin_servers=("app1",)),
        [Fault("hang", "app1"), Fault("errors", "app2"), Wait(12), FollowCard(2)],
        "run drain app2",
    ),
    "the addition of a server that the holder has in maintenance": (
        Site(),
        [
            Act("maint", "app1"),
            Fault("console link", "lb1", 40),
            Wait(6),
            Act("remove-server", "app1"),
            Wait(40),
            Act("add-server", "app1"),
            Act("ready", "app1"),
        ],
        "run `ready app1` first",
    ),
    "one of two stopped members has damaged data": (
        Site(),
        [Fault("crash", "db2"), Fault("damaged data", "db1"), Wait(12), FollowCard(2)],
        "done: Start db2",
    ),
    "sudo refuses on one of two stopped load balancers": (
        Site(),
        [Act("stop", "lb1"), Fault("sudo", "lb1"), Fault("crash", "lb2"), Wait(6), FollowCard(2)],
        "done: Start lb2",
    ),
    "a stopped arbiter is needed while a member recovers": (
        Site(members="arbiter"),
        [Act("stop", "db3"), Fault("dead machine", "db1"), Wait(6), Fault("slow start", "db2"), FollowCard()],
        "run start db3",
    ),
    "servers that have just returned to a failing backend": (
        Site(shares_machines=True, shares_service=True, names_members=True, checks_database=True),
        [Fault("errors", "app1"), Wait(12), Fault("slow start", "db1"), Wait(12), Act("maint", "app2")],
        "maint app2: DEGRADED, if app1 fails its requests",
    ),
    "a backend's only server exits just after the stop of a member": (
        Site(server_count=2, shares_machines=True, admin_servers=("app1",), requests_per_s=0.0),
        [Act("stop", "db1"), Fault("crash", "app1"), Wait(12), Fault("console link", "app2"), FollowCard()],
        "done: Start app1",
    ),
    "one server hangs some time after the loss of the other's machine": (
        Site(server_count=2, shares_machines=True),
        [Act("move-address", "lb1"), Fault("dead machine", "app2"), Wait(12), Fault("hang", "app1"), FollowCard(2)],
        "Now: restart app1",
    ),
    "a new console reads the Primary late": (
        Site(server_count=2, has_probe=False),
        [
            Act("maint", "app1"),
            Fault("console link", "db1", 20),
            Fault("hang", "app2"),
            Wait(16),
            Reopen(),
            FollowCard(),
        ],
        "run ready app1",
    ),
    "a stopped member is needed beside a damaged and a recovering one": (
        Site(),
        [Act("stop", "db2"), Fault("slow start", "db3"), Wait(12), Fault("damaged data", "db1"), FollowCard(2)],
        "run start db2",
    ),
    "a backup lock prevents the election after the loss of a machine": (
        Site(members="arbiter", shares_machines=True),
        [Fault("backup lock", "db2"), Wait(24), Fault("dead machine", "db1"), FollowCard()],
        "run release-backup-lock db2",
    ),
    "a repaired standby is needed before its return": (
        Site(),
        [
            Fault("harmful file", "lb1"),
            Act("reload", "lb1"),
            FollowCard(3),
            Fault("dead machine", "lb2"),
            Act("reload", "lb1"),
            FollowCard(),
        ],
        "done: Start lb1",
    ),
    "a standby is needed while a member recovers": (
        Site(shares_machines=True),
        [Act("move-address", "lb1"), Fault("slow start", "db1"), Wait(12), Fault("power cut", "lb2"), FollowCard()],
        "run start lb1",
    ),
    "a server crashes behind an unread holder whose standby is out": (
        Site(admin_servers=("app1",)),
        [Act("stop", "lb2"), Fault("console link", "lb1"), Wait(12), Fault("crash", "app1"), FollowCard()],
        "run start app1",
    ),
    "the start of a standby beside an unread holder and an empty backend": (
        Site(admin_servers=("app1",)),
        [
            Act("stop", "lb2"),
            Fault("console link", "lb1"),
            Wait(12),
            Fault("crash", "app1"),
            Wait(6),
            Act("start", "lb2"),
        ],
        "after step 3 of 3: some requests fail (no server of admin is in service)",
    ),
    "the start of a load balancer with broken TLS beside one that hangs": (
        Site(),
        [Act("stop", "lb1"), Fault("harmful file", "lb1"), Fault("hang", "lb2"), FollowCard()],
        "lb1 takes no virtual address",
    ),
    "the holder hangs, and its standby has broken TLS": (
        Site(),
        [Fault("harmful file", "lb2"), Fault("hang", "lb1"), Wait(12), Act("reload", "lb2"), FollowCard()],
        "clients would fail on lb2",
    ),
    "the start of a load balancer with broken TLS beside one without power": (
        Site(),
        [Act("stop", "lb1"), Fault("harmful file", "lb1"), Fault("power cut", "lb2"), FollowCard()],
        "run start lb1",
    ),
    "one step ends the outage of writes, and a second that of a backend": (
        Site(admin_servers=("app1",)),
        [Act("stop", "db1"), Fault("slow start", "db2"), Wait(12), Fault("crash", "app1"), FollowCard(2)],
        "done: Start app1",
    ),
    "the last server hangs, and its peer exits during maintenance": (
        Site(server_count=2),
        [Act("maint", "app2"), Fault("hang", "app1"), Fault("crash", "app2"), FollowCard()],
        "done: Restart app1",
    ),
    "the release of a lock on the preferred member": (
        Site(members="preferred"),
        [Act("step-down", "", {"keep-away": "no"}), Fault("backup lock", "db1"), FollowCard()],
        "done: Release",
    ),
    "the standby crashes during an outage of the servers": (
        Site(server_count=2),
        [Act("maint", "app2"), Fault("dead machine", "app1"), Wait(12), Fault("crash", "lb2"), FollowCard()],
        "run ready app2",
    ),
    "a new server is missing on a holder that cannot be read": (
        Site(admin_servers=("app1",)),
        [Fault("console link", "lb1"), Wait(12), Act("add-server", "app9", {"hold": "1s"}), FollowCard()],
        "can lose 0 application servers",
    ),
    "a crashed load balancer is started before one that is worked on": (
        Site(),
        [Act("stop", "lb1"), Fault("crash", "lb2"), FollowCard()],
        "done: Start lb2",
    ),
    "a server exits while it fails for lack of a Primary": (
        Site(
            server_count=2,
            balancer_count=1,
            members="arbiter",
            admin_servers=("app1",),
            checks_database=True,
            requests_per_s=0.5,
        ),
        [Act("stop", "app2"), Fault("dead machine", "db1"), Wait(6), Fault("crash", "app1"), FollowCard()],
        "done: Start app1",
    ),
    "a machine returns, and its member is not identified yet": (
        Site(shares_machines=True, shares_service=True, names_members=True),
        [Fault("hang", "lb2"), Wait(1), Fault("power cut", "app1"), Wait(7), Reopen(), FollowCard(2)],
        "ends: the machine of app1",
    ),
    "the crashed holder cannot be started while its standby is out": (
        Site(),
        [Act("move-address", "lb1"), Fault("sudo", "lb2"), Fault("crash", "lb2"), FollowCard(2)],
        "done: Start lb1",
    ),
    "the only server of a backend recovers during its maintenance": (
        Site(admin_servers=("app1",)),
        [Fault("hang", "app1", 40), Wait(12), Act("maint", "app1"), Wait(30), FollowCard()],
        "done: Make app1 ready",
    ),
    "a stopped rollback of a runbook is requested again": (
        Site(),
        [
            Interrupt(6),
            FollowRunbook("decommission", {"server": "app1", "member": "db3"}),
            Recover(rolls_back=True),
            Wait(6),
            Recover(rolls_back=True),
        ],
        "the runbook has finished",
    ),
    "the rollback of the start of a shared service": (
        Site(shares_machines=True, shares_service=True),
        [Act("stop", "app2"), Interrupt(1), Act("start", "app2"), Recover(rolls_back=True)],
        "rolled back; the service is not stopped again",
    ),
    "the start of a member whose peers have not noticed its hang": (
        Site(),
        [Fault("hang", "db1"), Wait(1), Act("start", "db1")],
        "start db1 is refused",
    ),
    "two roles on a host that has never answered": (
        Site(
            server_count=2,
            balancer_count=1,
            shares_machines=True,
            shares_service=True,
            names_members=True,
            has_probe=False,
        ),
        [Fault("power cut", "db1"), Wait(12), Reopen(), FollowCard(2)],
        "can lose 0 application servers, 1 member",
    ),
    "the start of a replaced load balancer without a virtual address": (
        Site(server_count=2, balancer_count=1, shares_machines=True, shares_service=True, admin_servers=("app1",)),
        [Fault("crash", "lb1"), Wait(12), Interrupt(9), Replace("db1"), Act("start", "lb1")],
        "lacks app9",
    ),
    "a backup lock beside a dead machine": (
        Site(shares_machines=True, has_probe=False),
        [
            Fault("backup lock", "db3"),
            Wait(6),
            Fault("power cut", "lb1", duration_s=40),
            Wait(1),
            Reopen(),
            ActCarelessly(),
            Replace("app2"),
            Wait(12),  # until lb1 has power again: a third fault would not begin
            Fault("power cut", "app2"),
            FollowCard(),
        ],
        "run release-backup-lock db3",
    ),
    "a stopped member whose host falls silent": (
        Site(),
        [Fault("crash", "db3"), Wait(6), Fault("console link", "db3"), FollowCard()],
        "ends: only the console",
    ),
    "failing servers beside a stopped member and two silent ones": (
        Site(shares_machines=True, names_members=True, has_probe=False),
        [
            Act("stop", "db1"),
            Fault("console link", "db2"),
            Wait(12),
            Fault("power cut", "db3"),
            Wait(40),
            Act("stop", "app1"),
            FollowCard(),
        ],
        "run start db1",
    ),
    "the interrupted restart of a hung server": (
        Site(admin_servers=("app1",)),
        [Fault("hang", "app1"), Wait(12), Interrupt(3), Act("restart", "app1")],
        "Still in effect: step 1 (drain app1",
    ),
    "a drain while a removed load balancer has the address": (
        Site(shares_machines=True),
        [Fault("power cut", "lb1"), Wait(6), ActCarelessly(), FollowCard(), Wait(20), Act("drain", "app2")],
        "Repeat this change after",
    ),
    "a stop while a removed load balancer has the address": (
        Site(shares_machines=True),
        [Fault("power cut", "lb1"), Wait(6), ActCarelessly(), FollowCard(), Wait(20), Act("stop", "app2")],
        "DEGRADED, clients use a load balancer outside",
    ),
    "broken TLS on the holder after an election": (
        Site(checks_database=True),
        [
            Fault("harmful file", "lb1"),
            Wait(1),
            Fault("damaged data", "db1"),
            Wait(6),
            Act("reload", "lb1"),
            FollowCard(),
        ],
        "run move-address lb1",
    ),
    "a machine that is identified for only one of its roles": (
        Site(balancer_count=1, shares_machines=True, has_probe=False),
        [
            Fault("hang", "db1", duration_s=40),
            Wait(12),
            Fault("power cut", "lb1"),
            Wait(6),
            Reopen(),
            ActCarelessly(),
            FollowCard(3),
        ],
        "ends: the machine of lb1",
    ),
    "an unfinished run on a hung holder": (
        Site(server_count=2, shares_machines=True, shares_service=True),
        [Fault("hang", "app1", after_steps=3), Act("stop", "lb1"), FollowCard(2)],
        "close the unfinished run, then move-address lb1",
    ),
    "the start of a load balancer whose peer ignores a hold": (
        Site(),
        [
            Act("move-address", "lb1"),
            Fault("console link", "lb2", duration_s=40),
            Wait(12),
            Act("maint", "app1"),
            Wait(30),
            Fault("errors", "app2"),
            Wait(12),
            Act("start", "lb1"),
        ],
        "DEGRADED, lb1 may take the clients, and",
    ),
    "backup locks on the Primary and a secondary": (
        Site(members="remote"),
        [Act("step-down", ""), Fault("backup lock", "db2"), Fault("backup lock", "db1"), FollowCard()],
        "run release-backup-lock db2",
    ),
    "an outage of the database that hides a failing server": (
        Site(balancer_count=1, shares_machines=True, names_members=True, admin_servers=("app1", "app2")),
        [
            Act("stop", "app1", TEMPORARY),
            Fault("errors", "app2"),
            Wait(6),
            Act("maint", "app1", TEMPORARY),
            Fault("hang", "db1"),
            Wait(9),  # all servers fail their check, and no new Primary is elected yet
            Act("stop", "app3"),
        ],
        "run stop app3: DEGRADED",
    ),
    "the start of a faulty standby while its peer is off": (
        Site(preempts=False),
        [
            Fault("harmful file", "lb1"),
            Act("reload", "lb1"),
            FollowCard(2),
            Fault("power cut", "lb2"),
            Wait(12),
            Act("start", "lb1"),
        ],
        "start lb1: DEGRADED, lb1 has not passed its test request",
    ),
    "the start of a faulty standby from a new console": (
        Site(preempts=False),
        [
            Fault("harmful file", "lb1"),
            Act("reload", "lb1"),
            FollowCard(2),
            Fault("power cut", "lb2"),
            Wait(12),
            Reopen(),
            Act("start", "lb1"),
        ],
        "start lb1: DEGRADED, lb1 failed its test request, and has not been seen to work since",
    ),
    "a standby whose other server fails on the holder": (
        Site(server_count=2, shares_machines=True, shares_service=True),
        [
            Fault("crash", "lb2", after_steps=2),
            Replace("lb1"),
            Act("start", "lb2"),
            Fault("errors", "app2"),
            FollowCard(),
        ],
        "can lose 1 application server, 1 member, 1 load balancer, 1 machine",
    ),
    "an unfinished run beside a stopped runbook": (
        Site(members="arbiter", admin_servers=("app1", "app2"), checks_database=True),
        [
            Fault("crash", "db1", after_steps=5),
            Fault("crash", "db3", after_steps=5),
            Act("restart", "app1"),
            FollowRunbook("recover-majority", {"survivor": "db2"}),
            FollowCard(),
            Fault("dead machine", "app2"),
            FollowCard(),
        ],
        "Now: close the unfinished run, then ready app1",
    ),
    "broken TLS beside a stopped standby": (
        Site(),
        [Act("stop", "lb2"), Fault("harmful file", "lb1", duration_s=10), Act("reload", "lb1"), FollowCard()],
        "Now: correct the certificate or the TLS settings on lb1, then reload lb1",
    ),
    "broken TLS beside a stopped server": (
        Site(balancer_count=1),
        [Fault("harmful file", "lb1", duration_s=10), Act("reload", "lb1"), Act("stop", "app3"), FollowCard()],
        "Now: correct the certificate or the TLS settings on lb1, then reload lb1",
    ),
    "broken TLS while the preferred load balancer is stopped": (
        Site(),
        [Act("stop", "lb1"), Fault("harmful file", "lb2"), Act("reload", "lb2"), FollowCard()],
        "Now: start lb1",
    ),
    "broken TLS after a crash of the standby": (
        Site(),
        [Fault("crash", "lb2"), Fault("harmful file", "lb1"), Wait(6), Act("reload", "lb1"), FollowCard(2)],
        "done: Move the virtual address away from lb1",
    ),
    "broken TLS while a needed member recovers": (
        Site(),
        [
            Act("remove-member", "db2"),
            Fault("harmful file", "lb1"),
            Fault("slow start", "db3"),
            Wait(1),
            Act("reload", "lb1"),
            FollowCard(),
        ],
        "The standby has the virtual address now",
    ),
    "one server can end the outages of two backends": (
        Site(admin_servers=("app1",), requests_per_s=0.5),
        [Act("stop", "app2"), Fault("hang", "app1"), Wait(12), Fault("errors", "app3"), Wait(6), FollowCard()],
        "Now: restart app1",
    ),
    "a preferred member starts beside a Primary that cannot be read": (
        Site(members="preferred"),
        [Fault("crash", "db1"), Wait(15), Fault("console link", "db2"), Wait(12), Act("start", "db1")],
        "done: Start db1",
    ),
    "the host of a hanging server stops answering": (
        Site(requests_per_s=0.0, has_probe=False),
        [Fault("hang", "app2"), Wait(10), Fault("console link", "app2"), FollowCard()],
        "Now: find and correct the fault on app2",
    ),
    "a load balancer starts beside an unread holder that serves some requests": (
        Site(requests_per_s=0.0),
        [
            Act("move-address", "lb1"),
            Fault("console link", "lb2"),
            Fault("errors", "app3"),
            Wait(20),
            Act("start", "lb1"),
        ],
        "run start lb1: DEGRADED",
    ),
    "a reload of the standby just before it takes over": (
        Site(has_probe=False),
        [Fault("harmful file", "lb2"), Fault("crash", "lb1"), Wait(1), Act("reload", "lb2")],
        "run reload lb2",
    ),
    "all servers fail, and one machine cannot be read": (
        Site(shares_machines=True),
        [Fault("cache", "app1"), Wait(12), Fault("console link", "db2"), FollowCard()],
        "Now: find and correct the common fault",
    ),
    "a removed server is stopped while the last one hangs since an election": (
        Site(shares_machines=True),
        [
            Act("stop", "app2"),
            Act("remove-server", "app2"),
            Fault("hang", "app3"),
            Fault("dead machine", "app1"),
            Wait(DRIVER_WAIT_S + 20),
            FollowCard(),
        ],
        "Now: restart app3",
    ),
    "a load balancer gets a server back that the cluster file has lost": (
        Site(shares_machines=True),
        [
            FollowRunbook("decommission", {"server": "app1", "member": "db2"}),
            Fault("power cut", "app1"),
            Wait(6),
            ActCarelessly(),
            FollowCard(2),
        ],
        "card: db2 is not in the replica set's configuration",
    ),
    "the standby serves only with a server that the holder keeps out": (
        Site(server_count=2, shares_machines=True, preempts=False),
        [Act("stop", "app1"), Fault("power cut", "db1"), FollowCard(), Fault("crash", "app2"), FollowCard()],
        "run ready app1",
    ),
    "the start of a load balancer is resumed after a server has returned": (
        Site(server_count=2, shares_machines=True, shares_service=True),
        [
            Act("maint", "app1"),
            Fault("crash", "lb1"),
            Wait(6),
            Fault("power cut", "app2", after_steps=4),
            FollowCard(3),
        ],
        "done: Start lb1",
    ),
    "the step of the card is stopped before it begins": (
        Site(
            server_count=2,
            members="arbiter",
            shares_machines=True,
            names_members=True,
            preempts=False,
            checks_database=True,
        ),
        [
            Interrupt(1),
            Act("move-address", "lb2"),
            Recover(),
            Fault("dead machine", "lb2"),
            Wait(1),
            Fault("crash", "lb1"),
            Wait(1),
            ActCarelessly(),
            Act("start", "db2"),
            FollowCard(2),
        ],
        "done: Start lb1",
    ),
    "a load balancer is started while operators hold all servers": (
        Site(server_count=2, shares_machines=True),
        [
            Act("maint", "app1"),
            Fault("power cut", "db2"),
            Wait(12),
            Act("maint", "app2"),
            Fault("crash", "lb1"),
            FollowCard(2),
        ],
        "run ready app1",
    ),
    "a holder that cannot be read fails, and the start of the standby is half done": (
        Site(shares_machines=True),
        [
            Fault("crash", "lb2"),
            Fault("harmful file", "lb2", duration_s=40),
            FollowCard(),
            Wait(20),
            Act("reload", "lb2"),
            Fault("crash", "lb1"),
            Fault("console link", "db1"),
            FollowCard(),
        ],
        "Now: start lb2",
    ),
    "the first of two held servers hangs, and the last ready one loses power": (
        Site(shares_machines=True),
        [
            Act("drain", "app2"),
            Fault("power cut", "db3"),
            Wait(6),
            Fault("hang", "app1"),
            Act("maint", "app1"),
            FollowCard(),
        ],
        "run ready app2",
    ),
    "the address has moved during errors, and its new holder dies on a site without a probe": (
        Site(shares_machines=True, admin_servers=("app1",), requests_per_s=0.0, has_probe=False),
        [Fault("crash", "app1"), Wait(12), Act("move-address", "lb1"), Fault("dead machine", "lb2"), FollowCard(2)],
        "run start lb1",
    ),
    "the unfinished stop of a member blocks the start that a majority needs": (
        Site(members="remote"),
        [Fault("dead machine", "db2", after_steps=1), Act("stop", "db1"), Fault("crash", "db1"), FollowCard()],
        "done: Start db1",
    ),
    "the address leaves a holder that has missed the drain of a backend's only server": (
        Site(shares_machines=True, shares_service=True, admin_servers=("app1",)),
        [Fault("hang", "app1"), Wait(12), Act("maint", "app1"), FollowCard()],
        "run move-address lb1",
    ),
    "the stop of a recovering member ends the last seconds of service": (
        Site(has_probe=False),
        [Fault("dead machine", "db3"), Wait(12), Fault("slow start", "db2"), Wait(1), Act("stop", "db2")],
        "if db2 recovers, writes fail with this change",
    ),
    "the database recovers during the restart of a backend's only server": (
        Site(admin_servers=("app1",), checks_database=True, has_probe=False),
        [Act("stop", "db2"), Fault("slow start", "db1"), Wait(30), Act("restart", "app1")],
        "if the database returns first",
    ),
    "one server hangs, and the other one is in maintenance without a weight": (
        Site(server_count=2),
        [
            Act("maint", "app2"),
            Fault("hang", "app1"),
            Wait(12),
            Act("set-weight", "app2", {"weight": "0"}),
            FollowCard(),
        ],
        "done: Restart app1",
    ),
    "a drained server cannot be made ready on the holder, and its peer crashes": (
        Site(admin_servers=("app1", "app2")),
        [Act("drain", "app1"), Fault("console link", "lb1"), Wait(12), Fault("crash", "app2"), FollowCard()],
        "done: Start app2",
    ),
    "the last running member is locked for a backup": (
        Site(members="arbiter"),
        [Act("stop", "db3"), Fault("backup lock", "db2"), Wait(12), Fault("crash", "db1"), FollowCard()],
        "done: Start db1",
    ),
    "the last load balancer loses power on a site without a probe, and the Primary cannot be read": (
        Site(has_probe=False),
        [Act("move-address", "lb1"), Fault("power cut", "lb2"), Wait(6), Fault("console link", "db1"), FollowCard()],
        "done: Start lb1",
    ),
    "a backup blocks the writes of a Primary that cannot be read": (
        Site(),
        [Act("stop", "db3"), Fault("backup lock", "db2"), Wait(6), Fault("console link", "db1"), FollowCard()],
        "run release-backup-lock db2",
    ),
    "the unfinished stop of a load balancer blocks its start after the loss of its peer": (
        Site(server_count=2, shares_machines=True, admin_servers=("app1",), has_probe=False),
        [
            Fault("hang", "lb1"),
            Wait(6),
            Fault("errors", "app2", 40, after_steps=2),
            Act("stop", "lb1"),
            Fault("dead machine", "db2"),
            FollowCard(),
        ],
        "close the unfinished run, then start lb1",
    ),
    "the database recovers just after the card has been read": (
        Site(server_count=2, shares_machines=True, names_members=True, checks_database=True, requests_per_s=0.0),
        [
            Fault("slow start", "db2"),
            Wait(6),
            Fault("dead machine", "app1"),
            Wait(12),
            Reopen(),
            Act("maint", "app2"),
            FollowCard(3),
        ],
        "run ready app2",
    ),
    "the last load balancer loses power while the card is about a member": (
        Site(members="delayed", requests_per_s=0.0, has_probe=False),
        [Act("move-address", "lb1"), Fault("console link", "db2"), Wait(6), Fault("power cut", "lb2"), FollowCard()],
        "done: Start lb1",
    ),
    "a start is stopped by the operator, and its member then exits": (
        Site(),
        [Act("stop", "db3"), Fault("damaged data", "db1"), Interrupt(2), FollowCard(2)],
        "done: Start db3",
    ),
    "a recovery ends just after the start of another member, and a backend is empty": (
        Site(server_count=2, members="remote", admin_servers=("app1",)),
        [Act("stop", "db1"), Fault("slow start", "db2"), Wait(43), Fault("crash", "app1"), FollowCard()],
        "run start db1",
    ),
    "sudo refuses the stop of a server that hangs": (
        Site(admin_servers=("app1",)),
        [Fault("hang", "app1"), Wait(12), Fault("sudo", "app1", after_steps=1), Act("restart", "app1")],
        "Rolled back; no changes remain",
    ),
    "the last server hangs just after a planned election": (
        Site(server_count=2, checks_database=True),
        [Act("step-down", ""), Fault("dead machine", "app1"), Wait(1), Fault("hang", "app2"), FollowCard()],
        "done: Restart app2",
    ),
    "a load balancer that the cluster file has lost takes the address back": (
        Site(admin_servers=("app1", "app2"), has_probe=False),
        [Fault("power cut", "lb1", duration_s=40), Wait(12), ActCarelessly(), Wait(30), FollowCard()],
        "can lose 0 application servers",
    ),
    "the last server has lost its weight while a load balancer was down": (
        Site(server_count=2),
        [
            Act("maint", "app2"),
            Fault("crash", "lb1"),
            Wait(6),
            Fault("dead machine", "app1"),
            Wait(12),
            Act("set-weight", "app2", {"weight": "0"}),
            FollowCard(2),
        ],
        "done: Set the weight of app2 to that of the other servers",
    ),
    "a member cannot start, one is stopped, and the console cannot read the third": (
        Site(shares_machines=True),
        [Act("stop", "db1"), Fault("console link", "db3"), Wait(12), Fault("damaged data", "db2"), FollowCard(2)],
        "done: Start db1",
    ),
    "the server without a weight is not in the backend that fails": (
        Site(admin_servers=("app1",)),
        [Act("set-weight", "app2", {"weight": "0"}), Fault("hang", "app1"), FollowCard()],
        "done: Restart app1",
    ),
    "a weight would restore only one of two backends": (
        Site(server_count=2, admin_servers=("app1",)),
        [Act("set-weight", "app2", {"weight": "0"}), Fault("hang", "app1"), FollowCard()],
        "done: Restart app1",
    ),
    "the election needs the vote of a locked member": (
        Site(),
        [Act("step-down", ""), Fault("hang", "db2"), Wait(6), Fault("backup lock", "db3"), FollowCard()],
        "Now: release-backup-lock db3",
    ),
    "the held server is not in the backend that fails": (
        Site(shares_machines=True, admin_servers=("app1",)),
        [Act("stop", "app3"), Fault("dead machine", "app1"), FollowCard()],
        "Now: check the network",
    ),
    "a load balancer is lost while the card returns a server": (
        Site(server_count=2),
        [
            Act("drain", "app2"),
            Fault("dead machine", "app1"),
            Fault("dead machine", "lb1", after_steps=1),
            FollowCard(3),
        ],
        "done: Make app2 ready",
    ),
    "a load balancer is silent for a moment while the card returns a server": (
        Site(server_count=2, balancer_count=1),
        [
            Act("drain", "app2"),
            Fault("dead machine", "app1"),
            Fault("console link", "lb1", duration_s=5, after_steps=1),
            FollowCard(3),
        ],
        "done: Make app2 ready",
    ),
    "the old load balancer cannot be read, and lacks the server of its replacement": (
        Site(server_count=2, balancer_count=1, members="preferred", shares_machines=True),
        [
            Fault("console link", "lb1", duration_s=5, after_steps=8),
            Replace("lb1"),
            Fault("hang", "app1"),
            Fault("console link", "lb1"),
            Wait(12),
            Replace("lb1"),
            FollowCard(),
        ],
        "can lose 0 application servers",
    ),
    "a run has ended without a Primary, and could not release its lease": (
        Site(server_count=2),
        [
            Fault("crash", "db1", after_steps=1),
            Act("drain", "app1"),
            Fault("crash", "app2"),
            Reopen(),
            FollowCard(2),
        ],
        "done: Start db1",
    ),
    "the first server after a downtime fails every request": (
        Site(),
        [Fault("errors", "app1", after_steps=14), FollowRunbook("update-with-downtime")],
        "failed: app1 has failed",
    ),
    "a new console meets a failing server on a quiet site": (
        Site(requests_per_s=0.5, has_probe=False),
        [Fault("errors", "app2"), Wait(130), Reopen(), Act("maint", "app3")],
        "maint app3: DEGRADED",
    ),
    "a spare that an update has left out": (
        Site(reads_versions=True),
        [FollowRunbook("update-with-downtime"), Act("add-server", "app9", {"hold": "1s"})],
        "DEGRADED, app9 has the older version",
    ),
    "a member is killed during its start": (
        Site(),
        [Fault("crash", "db1"), Fault("crash", "db1", after_steps=2), FollowCard(2)],
        "then start db1",
    ),
    "the only server of a backend recovers beside the holder of the address": (
        Site(shares_machines=True, shares_service=True, admin_servers=("app1",)),
        [Act("stop", "db1"), Fault("hang", "db3"), Wait(20), FollowCard()],
        "done: Start db1",
    ),
    "a reload without a standby": (
        Site(balancer_count=1),
        [Fault("harmful file", "lb1"), Act("reload", "lb1")],
        "partial: ",
    ),
    "a server whose failures have just rolled its return back is not returned as safe (seed 731908)": (
        Site(balancer_count=0, checks_database=True, requests_per_s=0.0, has_flags=True, external_kind="fails open"),
        [Fault("errors", "app2", after_steps=11), FollowRunbook("rolling-update"), Recover(rolls_back=True)],
        "the runbook has finished",
    ),
    "a new server that an unfinished update has left out is not added as safe (seed 5530146)": (
        Site(
            server_count=2,
            shares_machines=True,
            shares_service=True,
            names_members=True,
            admin_servers=("app1",),
            preempts=False,
            requests_per_s=0.0,
        ),
        [
            Interrupt(17),
            FollowRunbook("update-with-downtime"),
            Act("reload", "lb2"),
            Fault("crash", "lb1"),
            Wait(6),
            Fault("crash", "db1"),
            Wait(12),
            ActCarelessly(),
            Replace("lb1"),
        ],
        "run add-server app9: DEGRADED",
    ),
    "a server is changed, and the other load balancer has deleted it only at run time": (
        Site(),
        [
            Act("remove-server", "app3", TEMPORARY),
            Fault("power cut", "lb1", duration_s=5),
            Wait(30),
            Act("maint", "app3"),
            Act("ready", "app3"),
            Act("set-weight", "app3", {"weight": "50"}),
            Act("remove-server", "app3"),
        ],
        "Set the weight of app3 to 50: done",
    ),
}


@pytest.mark.parametrize(("site", "events", "text"), CASES.values(), ids=CASES)
def test_the_promise_now_holds(site: Site, events: list[Event], text: str) -> None:
    timeline = play(Scenario(site, events))
    story = "\n".join(timeline.story)
    assert timeline.violation is None, story
    assert text in story


@pytest.mark.parametrize(
    ("balancer_count", "crashed"),
    [(1, ["lb1"]), (2, ["lb1", "lb2"])],
    ids=["only-balancer", "both"],
)
def test_the_card_lets_no_client_into_a_downtime(balancer_count: int, crashed: list[str]) -> None:
    stopped_downtime = [Interrupt(17), FollowRunbook("update-with-downtime")]
    events = [*stopped_downtime, *(Fault("crash", name) for name in crashed), FollowCard()]
    timeline = play(Scenario(Site(balancer_count=balancer_count), events))
    story = "\n".join(timeline.story).partition("the runbook has stopped")[2]
    assert timeline.violation is None, story
    assert re.search("DEGRADED, .*ann has begun a planned downtime", story), story
    assert "clients: app 100%" not in story, story


def test_the_card_does_not_end_a_downtime_after_a_drain() -> None:
    events = [Interrupt(17), FollowRunbook("update-with-downtime"), Interrupt(2), Act("drain", "app1"), FollowCard()]
    timeline = play(Scenario(Site(), events))
    story = "\n".join(timeline.story)
    assert timeline.violation is None, story
    assert "run drain app1" in story
    assert "run ready" not in story, story


def test_the_rollback_of_a_decommission_names_a_way_on_that_works() -> None:
    runbook = FollowRunbook("decommission", {"server": "app1", "member": "db3"})
    events = [Interrupt(8), runbook, Recover(rolls_back=True), Wait(6), Recover()]
    timeline = play(Scenario(Site(), events))
    story = "\n".join(timeline.story)
    assert timeline.violation is None, story
    assert "Remove db3 from the replica set: done" in story, story
    assert "set `spare = true`" in story
    assert story.endswith("the runbook has finished"), story
    assert timeline.world.replica_set.members["db3"].is_electable
    assert timeline.world.has_clients(timeline.world.nodes["app1"])


@pytest.mark.parametrize("fault", ["", "crash", "hang", "errors"])
def test_the_last_regular_server_is_drained_only_to_a_backup_that_works(fault: str) -> None:
    faults = [Fault(fault, "app3")] if fault else []
    events = [*faults, Wait(6), Act("drain", "app1"), Act("drain", "app2"), Wait(6)]
    timeline = play(Scenario(Site(backup_servers=("app3",)), events))
    story = "\n".join(timeline.story)
    assert timeline.violation is None, story
    assert timeline.world.has_clients(timeline.world.nodes["app3"]) is (not fault), story
    assert timeline.world.measure_service()["app"] == 1, story


def test_an_addition_also_lasts_where_the_server_was_added_only_at_run_time() -> None:
    temporary = Act("add-server", "app9", {**TEMPORARY, "hold": "1s"})
    events = [temporary, Fault("power cut", "lb1", duration_s=5), Wait(30), Act("add-server", "app9", {"hold": "1s"})]
    timeline = play(Scenario(Site(server_count=2), events))
    story = "\n".join(timeline.story)
    assert timeline.violation is None, story
    assert story.count("Add app9 to the backends: done") == 2, story


def test_an_updated_server_returns_at_once_if_the_only_other_one_fails_during_its_restart() -> None:
    site = Site(server_count=2, shares_machines=True, has_probe=False)
    timeline = play(Scenario(site, [Fault("refusals", "app1", after_steps=19), FollowRunbook("rolling-update")]))
    story = "\n".join(timeline.story)
    assert timeline.violation is None, story
    assert story.index("run restart app2") < story.index("fault: app1 refuses") < story.index("Restart app2: done")
    assert "so app1 is out of service again" in story
    assert timeline.world.measure_service()["app"] == 1, story


@pytest.mark.parametrize(("after_steps", "moment"), [(16, "Put app2 into maintenance: done"), (21, "run ready app2")])
def test_an_updated_server_returns_and_stays_if_the_only_other_one_fails(after_steps: int, moment: str) -> None:
    site = Site(server_count=2, shares_machines=True, members="five", requests_per_s=0.5)
    events = [Fault("redirects", "app1", after_steps=after_steps), FollowRunbook("rolling-update")]
    timeline = play(Scenario(site, events))
    story = "\n".join(timeline.story)
    assert timeline.violation is None, story
    assert "fault: app1" in story.partition(moment)[2].splitlines()[1], story
    assert "so app1 is out of service again" in story
    assert timeline.world.measure_service()["app"] == 1, story


def play_late_fault_beside_balancers(after_steps: int) -> tuple[str, float]:
    """Return the story and the final share of served requests, where each server's program is also a load balancer."""
    site = Site(server_count=2, shares_machines=True, shares_service=True, members="five", requests_per_s=0.5)
    events = [Fault("redirects", "app1", after_steps=after_steps), FollowRunbook("rolling-update")]
    timeline = play(Scenario(site, events))
    story = "\n".join(timeline.story)
    assert timeline.violation is None, story
    return story, timeline.world.measure_service()["app"]


@pytest.mark.parametrize(("after_steps", "moment"), [(24, "run restart app2"), (30, "run ready app2")])
def test_a_server_that_is_also_a_load_balancer_returns_if_the_other_one_fails(after_steps: int, moment: str) -> None:
    story, served_share = play_late_fault_beside_balancers(after_steps)
    assert "fault: app1" in story.partition(moment)[2].splitlines()[1], story
    assert "so app1 is out of service again" in story
    assert served_share == 1, story


def test_a_restart_that_has_become_worse_than_confirmed_names_the_failing_server_and_the_way_on() -> None:
    story, _ = play_late_fault_beside_balancers(23)
    assert "app1 fails its clients, and no other server is in service" in story
    assert "`watchkeeper run ready app2` returns it" in story


def test_a_runbook_counts_the_refusals_of_a_server_that_it_stops_seconds_after_their_beginning() -> None:
    site = Site(server_count=2, members="arbiter", shares_machines=True, has_ordinary_refusals=True, has_probe=False)
    timeline = play(Scenario(site, [Fault("refusals", "app1", after_steps=18), FollowRunbook("rolling-patch")]))
    story = "\n".join(timeline.story)
    assert timeline.violation is None, story
    assert story.index("fault: app1 refuses") < story.index("run stop app1") < story.index("Stop app1: done")


def test_no_healthy_server_is_drained_while_the_refusals_of_another_one_are_undecided() -> None:
    site = Site(has_ordinary_refusals=True, has_probe=False)
    timeline = play(Scenario(site, [Wait(20), Fault("refusals", "app1"), Wait(3), Act("drain", "app2")]))
    assert timeline.violation is None
    assert "refused: this plan was safe" in timeline.story[-1]
    assert timeline.world.has_clients(timeline.world.nodes["app2"])


@pytest.mark.parametrize("wait_s", [6, 150])
def test_refusals_on_a_quiet_site_are_found_although_an_outage_has_interrupted_them(wait_s: int) -> None:
    site = Site(server_count=2, checks_database=True, requests_per_s=0.5, has_ordinary_refusals=True, has_probe=False)
    faults = [Wait(30), Fault("refusals", "app2"), Wait(12), Fault("crash", "db1"), Wait(wait_s)]
    timeline = play(Scenario(site, [Act("maint", "app1"), *faults, FollowCard(step_count=2)]))
    story = "\n".join(timeline.story)
    assert timeline.violation is None, story
    assert "Make app1 ready: done" in story


def test_errors_from_before_its_restart_do_not_keep_the_address_from_a_load_balancer() -> None:
    site = Site(server_count=2, members="delayed", admin_servers=("app1",), checks_database=True, requests_per_s=0.5)
    stops = [Act("stop", "db2", by_colleague=True), Act("stop", "app1", by_colleague=True)]
    events = [*stops, Act("start", "app1"), Act("add-secondary", "db9"), Act("restart", "lb1")]
    timeline = play(Scenario(site, events))
    assert timeline.violation is None, "\n".join(timeline.story)
    assert "Restart lb1: done" in timeline.story[-1]


def play_after_removal_of_a_balancer(last_event: FollowCard | Recover) -> str:
    """Return the story of a start that the loss of lb1 interrupts. lb1 then leaves the cluster file."""
    site = Site(
        server_count=2, members="preferred", shares_machines=True, shares_service=True, preempts=False, requests_per_s=0
    )
    loss = [Fault("dead machine", "app1", after_steps=10), FollowRunbook("server-drill", {"server": "app2"})]
    removal = [Fault("sudo", "lb1", duration_s=40), Wait(6), Fault("hang", "db1"), Wait(1), ActCarelessly()]
    timeline = play(Scenario(site, [*loss, FollowCard(), *removal, last_event]))
    story = "\n".join(timeline.story)
    assert timeline.violation is None, story
    return story.partition("config update lb1")[2]


def test_the_card_returns_a_working_server_instead_of_resuming_a_run_for_a_removed_load_balancer() -> None:
    story = play_after_removal_of_a_balancer(FollowCard())
    assert "Now: close the unfinished run, then ready app2" in story
    assert "Make app2 ready: done" in story


@pytest.mark.parametrize("rolls_back", [False, True])
def test_a_run_that_changes_a_removed_load_balancer_is_refused_with_a_way_on(rolls_back: bool) -> None:
    story = play_after_removal_of_a_balancer(Recover(rolls_back=rolls_back))
    assert "the run changes lb1, which the cluster file no longer has" in story
    assert "watchkeeper journal close" in story


def test_a_result_does_not_say_that_none_failed_while_refusals_are_undecided() -> None:
    site = Site(members="remote", shares_machines=True, checks_database=True, has_ordinary_refusals=True)
    timeline = play(Scenario(site, [Fault("refusals", "app3", after_steps=5), FollowRunbook("rolling-restart")]))
    assert timeline.violation is None, "\n".join(timeline.story)
    assert "service got worse meanwhile" in "\n".join(timeline.story)
