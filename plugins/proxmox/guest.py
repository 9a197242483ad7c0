"""One virtual machine of Proxmox VE, through its HTTP API; each change is a task, and its end is awaited."""

import re
import shlex
from collections.abc import Mapping
from functools import partial
from typing import Any

from console.api import Permission, Reason, ReasonCode, Refused, Secret, Tunnel, Unclear, Use, clean, wait_until
from plugins._shared.host.facts import ReadError
from plugins._shared.host.node_commands import reject_malformed
from plugins._shared.http.api import ApiClient, describe_error
from plugins._shared.http.settings import EndpointSettings, RequestError

TASK_POLL_INTERVAL_S = 0.5
WARNINGS_PATTERN = re.compile(r"WARNINGS: \d+")
"""The exit status of a task that succeeded with warnings."""
ROLES = {
    Use.READ_ONLY: ("WatchkeeperReadOnly", "VM.Audit"),
    Use.OPERATOR: ("WatchkeeperOperator", "VM.Audit VM.PowerMgmt"),
    Use.ADMINISTRATOR: ("WatchkeeperAdministrator", "VM.Audit VM.PowerMgmt VM.Config.CPU VM.Config.Memory"),
}
"""Name and privileges of the role for each use."""
MAX_LOG_LINES = "200"
MALFORMED_RESPONSE_MESSAGE = "unexpected answer of the API"


class GuestSettings(EndpointSettings, kw_only=True, forbid_unknown_fields=True):
    """The settings common to the service and size of a virtual machine."""

    proxmox_node: str
    """The name of the Proxmox node that runs the virtual machine."""
    vmid: int
    token_id: str
    """The ID of an API token, `user@realm!name`."""
    token: Secret
    task_deadline_s: float = 120.0
    """Seconds for a task, including the shutdown of the guest."""

    def __post_init__(self) -> None:
        super().__post_init__()
        if "@" not in self.token_id or "!" not in self.token_id:
            raise ValueError(f"token_id {self.token_id!r}: expected user@realm!name")


class Guest:
    """The API requests for one virtual machine."""

    def __init__(self, settings: GuestSettings, tunnel: Tunnel | None) -> None:
        self._vmid = settings.vmid
        self._token_id = settings.token_id
        self._node = ("api2", "json", "nodes", settings.proxmox_node)
        self._path = (*self._node, "qemu", str(settings.vmid))
        self._name = f"virtual machine {settings.vmid}"
        self._task_deadline_s = settings.task_deadline_s
        token = f"PVEAPIToken={settings.token_id}={settings.token.reveal()}"
        self._api = ApiClient(settings, headers={"Authorization": token}, tunnel=tunnel)
        self.warnings = ""
        """The warnings of the last task."""

    async def read(self, *path: str, kind: type = dict, **query: str) -> Any:
        """The `data` of an answer. Raises ReadError."""
        return await self._read_data((*self._path, *path), kind, **query)

    async def run_task(self, *path: str, form: Mapping[str, str], method: str = "POST", is_atomic: bool = True) -> None:
        """Start a change, and return when its task has succeeded. Raises Refused or Unclear.

        Unless the change `is_atomic`, a task that fails may have applied a part of it.
        """
        response = await self._api.send(method, *self._path, *path, form=form)
        if not response.ok:
            raise Refused(f"{self._name}: {describe_error(response)}")
        upid = response.body.get("data") if isinstance(response.body, dict) else None
        if isinstance(upid, str) and upid.startswith("UPID:") and (failure := await self._wait_for_task(upid)):
            raise (Refused if is_atomic else Unclear)(f"{self._name}: {failure}")

    def format_request(self, *path: str, form: Mapping[str, str], method: str = "POST") -> str:
        """The request, without its credentials."""
        return " ".join([self._api.format_request(method, *self._path, *path), *(f"{k}={v}" for k, v in form.items())])

    def list_grant_commands(self, role: str, privileges: str, *other_paths: str) -> tuple[Permission, ...]:
        """The commands that give the token a role on this machine, and on other paths."""
        paths = (f"/vms/{self._vmid}", *other_paths)
        commands = (
            f'pveum role add {role} --privs "{privileges}"',
            *(f"pveum acl modify {path} --roles {role} --tokens {shlex.quote(self._token_id)}" for path in paths),
        )
        note = "The user of the token needs the same role."
        return tuple(Permission(where="root shell on a Proxmox VE host", text=text, note=note) for text in commands)

    async def close(self) -> None:
        await self._api.close()

    async def _wait_for_task(self, upid: str) -> str | None:
        """Wait for the end of a task; return why it has failed, or None. Raises Unclear."""
        task = await wait_until(
            partial(self._read_task, upid),
            self._task_deadline_s,
            holds=lambda task: task.get("status") == "stopped",
            interval_s=TASK_POLL_INTERVAL_S,
        )
        if task.get("status") != "stopped":
            raise Unclear(
                Reason(f"task {upid} did not finish within {self._task_deadline_s:g} s", ReasonCode.NO_ANSWER)
            )
        result = str(task.get("exitstatus") or "the task failed")
        self.warnings = await self._read_warnings(upid, result) if WARNINGS_PATTERN.fullmatch(result) else ""
        has_succeeded = result == "OK" or bool(self.warnings)
        return None if has_succeeded else result

    async def _read_task(self, upid: str) -> Any:
        try:
            return await self._read_data((*self._node, "tasks", upid, "status"), dict)
        except ReadError as problem:
            raise Unclear(f"cannot read the status of task {upid}: {problem}") from None

    async def _read_warnings(self, upid: str, result: str) -> str:
        """The warnings of a task that succeeded, from its log."""
        try:
            log = await self._read_data((*self._node, "tasks", upid, "log"), list, limit=MAX_LOG_LINES)
            lines = [str(line["t"]).removeprefix("WARN: ") for line in log if str(line["t"]).startswith("WARN: ")]
        except ReadError, KeyError, TypeError:
            lines = []
        return clean("; ".join(lines) or f"{result} (see the log of task {upid})")

    async def _read_data(self, path: tuple[str, ...], kind: type, **query: str) -> Any:
        """The `data` of an answer. Raises ReadError, also if it is missing or of another type."""
        try:
            with reject_malformed(MALFORMED_RESPONSE_MESSAGE):
                document = await self._api.get(*path, **query)
        except RequestError as problem:
            raise ReadError(str(problem)) from None
        if not isinstance(document, dict) or not isinstance(document.get("data"), kind):
            raise ReadError("the answer has no `data`")
        return document["data"]
