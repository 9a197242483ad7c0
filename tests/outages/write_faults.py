"""Faults of the replica set. The write probe is configured only where no counter shows the fault."""

import os
import shutil
import signal
import socket
import threading
import time
from contextlib import ExitStack
from datetime import timedelta
from pathlib import Path

from tests.outages import clients
from tests.outages.cluster import Cluster, Setup
from tests.outages.fault import Catalogue
from tests.outages.machine import run_program, wait_for
from tests.outages.replica_set import MEMBERS, PORT, SetSetup

FAULTS = Catalogue()
DEFAULT = Setup(members=SetSetup())
ISOLATED = Setup(members=SetSetup(), isolated=True)


@FAULTS.add(DEFAULT, "backup-lock", "db1")
def lock_primary(cluster: Cluster) -> None:
    cluster.members.lock("db1")


@FAULTS.add(DEFAULT, "backup-lock", "db2", "db3")
def lock_secondaries(cluster: Cluster) -> None:
    cluster.members.lock("db2", "db3")


@FAULTS.add(DEFAULT, "writes-stalled", after_rest=True)
def stall_replication_after_rest(cluster: Cluster) -> None:
    """The secondaries answer heartbeats but copy nothing, as with hanging disks."""
    for name in ("db2", "db3"):
        cluster.members.run(name, "configureFailPoint", "stopReplProducer", mode="alwaysOn")


@FAULTS.add(DEFAULT, "member-down", "db1")
def kill_primary(cluster: Cluster) -> None:
    cluster.machine.kill("db1")


@FAULTS.add(DEFAULT, "member-down", "db1")
def suspend_primary(cluster: Cluster) -> None:
    cluster.machine.suspend("db1")


@FAULTS.add(DEFAULT, "quorum-lost")
def kill_secondaries(cluster: Cluster) -> None:
    cluster.machine.kill("db2", "db3")


@FAULTS.add(DEFAULT, "no-primary")
def freeze_all_members(cluster: Cluster) -> None:
    for name in ("db2", "db3"):
        cluster.members.run(name, "replSetFreeze", 600)
    cluster.members.run("db1", "replSetStepDown", 600, force=True, secondaryCatchUpPeriodSecs=0)


@FAULTS.add(Setup(members=SetSetup(write_concern=3)), "write-concern-unmet")
def kill_member_with_w3(cluster: Cluster) -> None:
    cluster.machine.kill("db3")


@FAULTS.add(Setup(members=SetSetup(write_concern="bothRegions")), "write-concern-unmet")
def kill_only_member_with_tag(cluster: Cluster) -> None:
    cluster.machine.kill("db3")


@FAULTS.add(Setup(members=SetSetup(arbiter=True)), "write-concern-unmet")
def kill_secondary_beside_arbiter(cluster: Cluster) -> None:
    cluster.machine.kill("db2")


@FAULTS.add(ISOLATED, "members-cut-off")
def disconnect_all_members(cluster: Cluster) -> None:
    for pair in (("db1", "db2"), ("db1", "db3"), ("db2", "db3")):
        cluster.members.disconnect(*pair)


@FAULTS.add(Setup(members=SetSetup(max_connections=80), new_connections=True), "connections-used-up", "db1")
def use_up_connections(cluster: Cluster) -> None:
    _leak_connections(cluster, remaining=0)


@FAULTS.add(Setup(members=SetSetup(tls=True), new_connections=True), "certificate-expired", *MEMBERS)
def expire_member_certificates(cluster: Cluster) -> None:
    cluster.members.rotate_certificates(timedelta(seconds=5), *MEMBERS)


@FAULTS.add(Setup(members=SetSetup(), probes=True), "write-probe-failing")
def reject_writes(cluster: Cluster) -> None:
    """The Primary answers every write with OutOfDiskSpace."""
    failure = {"failCommands": ["insert", "update", "findAndModify"], "errorCode": 14031}
    cluster.members.run("db1", "configureFailPoint", "failCommand", mode="alwaysOn", data=failure)


@FAULTS.add(Setup(members=SetSetup(freezable_disk=True), write_size=750_000), "primary-disk-stalled", "db1")
def freeze_disk_of_primary(cluster: Cluster) -> None:
    """It still answers heartbeats. Small writes would succeed until its buffer for the journal is full."""
    cluster.members.freeze_disk()


@FAULTS.add(Setup(members=SetSetup(key_files=True)), "member-key-refused", "db3", harmful=False)
def restart_with_wrong_key_file(cluster: Cluster) -> None:
    cluster.members.write_secret("db3.key", "anotherkey")
    cluster.members.restart("db3")


@FAULTS.add(DEFAULT, "member-restarting", "db1", harmful=False)
def crash_primary_repeatedly(cluster: Cluster) -> None:
    """It is started at once and becomes Primary again; the warning must remain while everything works."""
    for _ in range(3):
        cluster.members.restart("db1")
        assert wait_for(lambda: cluster.members.elect("db1")), "db1 did not become Primary"
        time.sleep(5.0)


@FAULTS.add(DEFAULT, "clock-wrong", "db2", harmful=False)
def set_clock_back(cluster: Cluster) -> None:
    library = cluster.machine.folder / "wrong_clock.so"
    run_program("cc", "-shared", "-fPIC", "-DSHIFT_S=-90", "-o", library, Path(__file__).with_name("wrong_clock.c"))
    cluster.members.restart("db2", f"LD_PRELOAD={library}")
    assert wait_for(lambda: cluster.members.is_secondary("db2")), "db2 did not return"
    right, wrong = (cluster.members.run(name, "hello")["localTime"] for name in ("db1", "db2"))
    assert right - wrong > timedelta(seconds=80), "the clock of db2 is right"


@FAULTS.add(DEFAULT, "backup-lock", "db3", harmful=False)
def lock_one_secondary(cluster: Cluster) -> None:
    cluster.members.lock("db3")


@FAULTS.add(ISOLATED, "members-cut-off", harmful=False)
def disconnect_secondaries(cluster: Cluster) -> None:
    cluster.members.disconnect("db2", "db3")
    assert wait_for(lambda: not cluster.members.run("db2", "replSetGetStatus")["members"][2]["health"])
    assert wait_for(lambda: not cluster.members.run("db3", "replSetGetStatus")["members"][1]["health"])


@FAULTS.add(Setup(members=SetSetup(max_connections=300)), "connections-nearly-used", "db1", harmful=False)
def use_most_connections(cluster: Cluster) -> None:
    _leak_connections(cluster, remaining=20)


@FAULTS.add(Setup(members=SetSetup(tls=True)), "certificate-expiring", "db2", harmful=False)
def shorten_member_certificate(cluster: Cluster) -> None:
    cluster.members.rotate_certificates(timedelta(days=1), "db2")


@FAULTS.add(Setup(members=SetSetup(own_disk=True)), "disk-nearly-full", "db1", harmful=False)
def fill_data_disk(cluster: Cluster) -> None:
    folder = cluster.machine.folder / "db1"
    usage = shutil.disk_usage(folder)
    with (folder / "filler").open("wb") as filler:
        os.posix_fallocate(filler.fileno(), 0, usage.free - usage.total * 3 // 100)


@FAULTS.add(DEFAULT, "compatibility-version-behind", harmful=False)
def lower_compatibility_version(cluster: Cluster) -> None:
    major, minor, *_ = cluster.members.run("db1", "buildInfo")["versionArray"]
    confirmation = {"confirm": True} if major >= 7 else {}
    cluster.members.run("db1", "setFeatureCompatibilityVersion", f"{major if minor else major - 1}.0", **confirmation)


@FAULTS.add(Setup(members=SetSetup(write_concern=1)), "writes-rolled-back", "db1", harmful=False)
def roll_back_acknowledged_writes(cluster: Cluster) -> None:
    machine, members = cluster.machine, cluster.members
    machine.kill("db2", "db3")
    members.clients["db1"].shop.orders.insert_many({"lost": True} for _ in range(50))
    machine.suspend("db1")
    for name in ("db2", "db3"):
        machine.services[name]("start")
    assert wait_for(lambda: any(members.run(name, "hello")["isWritablePrimary"] for name in ("db2", "db3")))
    machine.send(signal.SIGCONT, "db1")
    assert wait_for(lambda: any(machine.folder.glob("db1/rollback/*/*"))), "no write was rolled back"


def _leak_connections(cluster: Cluster, remaining: int) -> None:
    """Take the connections of db1 but that many, also those that become free later."""
    connections = cluster.machine.cleanup.enter_context(cluster.leak).enter_context(ExitStack())
    lock = threading.Lock()

    def leak() -> str:
        with lock:
            for _ in range(min(10, cluster.members.run("db1", "serverStatus")["connections"]["available"] - remaining)):
                connections.enter_context(socket.create_connection((cluster.members.addresses["db1"], PORT)))
        return clients.OK

    cluster.leak.enter_context(clients.repeat(leak, per_second=5))
