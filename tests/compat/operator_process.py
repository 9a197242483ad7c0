"""One process of the operator whose data is recorded: `python -m tests.compat.operator_process STATE_DIR WORDS…`.

WORDS are a command of `watchkeeper`, or the name of a scene. The operator is always ann on the host bastion, and the
shared documents of the cluster in memory are kept in a file beside the state directory.
"""

import asyncio
import os
import sys
from pathlib import Path

from console import cli
from console.base.system.process import identify_process
from console.change.journal import record
from console.change.runbook.execution import RunbookRun
from console.change.runbook.library import load_runbook
from console.config.clusterfile import ClusterFile
from console.ports.plugins import PluginLoader, find_bundled_dir
from console.ports.protocols import SharedDocument
from console.session import Session
from console.tui import last_state
from tests.change.runbook.operator import Says, followed
from tests.compat.shared_runs import SHARED_DOCUMENTS_FILE, load_documents, save_documents
from tests.memory import world
from tests.memory.lease import MemoryLease

CLUSTER_FILE = Path("as-lab.toml")
INCIDENT_DURATION_S = 3.0
OBSERVATION_INTERVAL_S = 1.0


def replace_identity() -> None:
    os.environ.pop("SUDO_USER", None)
    os.environ.pop("SSH_CONNECTION", None)
    identity = {"host.name": "bastion", "boot_id": "00000000-0000-4000-8000-000000000001"}
    identify_process().update(identity)  # type: ignore[attr-defined]
    record.identify_writer().update({"user.name": "ann", "user.id": 1000, "user.loginuid": 1000})  # type: ignore[attr-defined]


def keep_shared_documents(path: Path) -> None:
    write_document = MemoryLease.write_document

    async def write_and_save(self: MemoryLease, document: SharedDocument) -> bool:
        is_written = await write_document(self, document)
        save_documents(path)
        return is_written

    load_documents(path)
    MemoryLease.write_document = write_and_save  # type: ignore[method-assign]


async def run_drill(session: Session) -> None:
    runbook = load_runbook("failover-drill", Path("config"))
    run, _ = await followed(await RunbookRun.start(session, Says(), runbook, {}, "release"))
    assert run.progress.outcome == "done"


async def record_incident(session: Session) -> None:
    """The Primary fails, and comes back."""
    cluster = world("memory")
    cluster.kill("db1")
    asyncio.get_running_loop().call_later(INCIDENT_DURATION_S, cluster.revive, "db1")
    recorder = session.recorder
    assert recorder
    while not any(incident.ended_at and "db1" in incident.cause.subjects for incident in recorder.incidents):
        await asyncio.sleep(OBSERVATION_INTERVAL_S)
        recorder.observe()


async def play_scene(name: str, state_dir: Path) -> None:
    file = ClusterFile.read(CLUSTER_FILE, PluginLoader((find_bundled_dir("plugins"),)))
    async with Session.open(file, state_dir, record=True) as session:
        last_state.write(state_dir, await session.refresh())
        await SCENES[name](session)


SCENES = {"drill": run_drill, "incident": record_incident}

if __name__ == "__main__":
    folder, words = Path(sys.argv[1]), sys.argv[2:]
    replace_identity()
    keep_shared_documents(folder.with_name(SHARED_DOCUMENTS_FILE))
    if words[0] in SCENES:
        asyncio.run(play_scene(words[0], folder))
    else:
        sys.argv[1:] = [*words, "--cluster", str(CLUSTER_FILE), "--state-dir", str(folder)]
        cli.main()
