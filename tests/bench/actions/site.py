"""What the benchmark needs from the lab, and from the booted hosts."""

from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from console.lab.replica_set import is_healthy
from tests.live.hosts.waiting import wait_until

MEMBERS = ("db1", "db2", "db3")
type Variables = dict[str, Any]


class BenchSite(ABC):
    """A running cluster, and the ways in which the console, Ansible and a client reach it."""

    name: str

    @abstractmethod
    def make_console_command(self, checkout: Path) -> Sequence[str]:
        """The words before a command of this checkout's console."""

    @abstractmethod
    def make_ansible_command(self, program: str) -> Sequence[str]:
        """The words before the arguments for the playbook."""

    @abstractmethod
    def describe_hosts(self, role: str) -> Mapping[str, Variables]:
        """The variables for Ansible of each node with this role."""

    @abstractmethod
    def send_request(self, method: str, path: str, body: str | None) -> str:
        """Why a client's request failed; empty if it succeeded."""

    @abstractmethod
    def run_on_member(self, name: str, command: dict[str, Any]) -> dict[str, Any]: ...

    @abstractmethod
    def wait_until_served(self) -> None: ...

    def make_inventory(self) -> dict[str, Variables]:
        """It names the Primary, so that the playbook need not look for it."""
        secondaries = dict(self.describe_hosts("member"))
        primary = next(name for name in MEMBERS if self.run_on_member(name, {"hello": 1})["isWritablePrimary"])
        groups = {
            "balancers": self.describe_hosts("balancer"),
            "servers": self.describe_hosts("app"),
            "primary": {primary: secondaries.pop(primary)},
            "secondaries": secondaries,
        }
        return {group: {"hosts": hosts} for group, hosts in groups.items()}

    def settle(self) -> None:
        """Wait until the last job cannot delay the next one."""
        for name in MEMBERS:
            wait_until(f"{name} replicates and can be elected", lambda name=name: self._settle_member(name))
        self.wait_until_served()

    def _settle_member(self, name: str) -> bool:
        status = self.run_on_member(name, {"replSetGetStatus": 1})
        members = status["members"]
        if not is_healthy([member["stateStr"] for member in members]):
            return False
        if any(member.get("self") and member["stateStr"] == "SECONDARY" for member in members):
            self.run_on_member(name, {"replSetFreeze": 0})  # ends the period of a step-down
        return all(member["syncSourceHost"] for member in members if member["stateStr"] == "SECONDARY")
