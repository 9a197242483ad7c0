"""A plugin: the replica set in memory, which refuses all passwords but one."""

import shutil
from pathlib import Path

from console.api import Context, Health, Member, MemberState, MemberView, Reason, ReasonCode, Secret
from tests.memory import cluster_file
from tests.memory.replica_set import MemoryReplicaSet

QUESTION = "MongoDB password of admin"
PASSWORD = "sesame-7"
REFUSAL = Reason("MongoDB refused the user 'admin': wrong password", ReasonCode.LOGIN_REFUSED)


class LockedReplicaSet(MemoryReplicaSet):
    class Settings(MemoryReplicaSet.Settings, kw_only=True):
        password: Secret

    def __init__(self, settings: Settings, context: Context) -> None:
        super().__init__(settings, context)
        self._is_accepted = settings.password.reveal() == PASSWORD

    async def look(self) -> tuple[MemberView, ...]:
        views = await super().look()
        return views if self._is_accepted else tuple(map(_refuse, views))


def _refuse(view: MemberView) -> MemberView:
    itself = Member(
        name=view.itself.name, address=view.address, state=MemberState.UNKNOWN, health=Health.UNKNOWN, reason=REFUSAL
    )
    return MemberView(address=view.address, itself=itself)


def write_locked_cluster(home: Path, reference: str = "") -> Path:
    """Install this plugin, and return a cluster file that uses it. By default, it asks for the password."""
    (plugins := home / ".config/watchkeeper/plugins").mkdir(parents=True)
    shutil.copy(__file__, plugins / "locked.py")
    table = f'plugin = "locked"\npassword = {{ {reference or f"ask = {QUESTION!r}"} }}'
    (path := home / "locked.toml").write_text(cluster_file("locked").replace('plugin = "memory"', table, 1))
    return path


PROVIDES = {"replica_set": LockedReplicaSet}
