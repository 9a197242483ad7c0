"""The capabilities of the replica set plugin for running operations and backup locks."""

from functools import partial

from msgspec.structs import replace

from console import api
from plugins.mongodb.current_op import parse_operation_number, read_running_operations

from .access import MemberAccess, format_command
from .clients import read_clients, read_open_reads
from .open_writes import read_open_writes

UNLOCK_COMMAND = {"fsyncUnlock": 1}


class RunningOperationsMixin:
    """Lists and ends operations. Each change first reads again whether its ID still exists."""

    _access: MemberAccess

    async def list_operations(self, member: str) -> api.MemberOperations:
        return (await self._read_running(member))[1]

    async def list_open_writes(self, member: str) -> api.OpenWrites:
        return await self._access.query_as_monitor(member, read_open_writes, "inprog")

    async def list_clients(self, member: str) -> list[api.ConnectedClient]:
        return await self._access.query_as_monitor(member, read_clients, "inprog")

    def get_uptime_s(self, member: str) -> float | None:
        view = self._access.find_member_view(member)
        return next((peer.uptime_s for peer in view.peers if peer.address == view.itself.address), None)

    async def list_open_reads(self, member: str) -> list[api.OpenRead]:
        return await self._access.query_as_monitor(member, read_open_reads, "inprog")

    async def end_operation(self, member: str, operation: str) -> None:
        process, found = await self._find_operation(member, operation)
        if found and found.kill_refusal_reason:
            raise api.Refused(found.kill_refusal_reason)
        if found:
            await self._access.send(member, {"killOp": 1, "op": parse_operation_number(operation)}, process=process)

    def end_operation_command(self, member: str, operation: str) -> str:
        return format_command({"killOp": 1, "op": parse_operation_number(operation)}, member)

    async def release_backup_lock(self, member: str, lock: str) -> None:
        was_changed = False
        try:
            while True:
                process, running = await self._read_running(member)
                if running.backup_lock_id != lock:
                    return
                if not (await self._access.send(member, UNLOCK_COMMAND, process=process))["lockCount"]:
                    return
                was_changed = True
        except api.Refused as refusal:
            raise (api.Unclear(str(refusal)) if was_changed else refusal) from None

    def release_backup_lock_command(self, member: str) -> str:
        return f"{format_command(UNLOCK_COMMAND, member)}, until lockCount is 0"

    async def _inspect_operation(self, request: api.InspectionRequest) -> api.Inspection:
        _, found = await self._find_operation(request.member, request.operation)
        if found:
            await self._access.require_privilege(request.member, "killop")
        return api.Inspection(request=request, answer=api.OperationSearch(found and replace(found, query="")))

    async def _inspect_backup_lock(self, request: api.InspectionRequest) -> api.Inspection:
        if lock := (await self.list_operations(request.member)).backup_lock_id:
            await self._access.require_privilege(request.member, "unlock")
        return api.Inspection(request=request, answer=api.BackupLock(lock or None))

    async def _find_operation(self, member: str, operation: str) -> tuple[str, api.RunningOperation | None]:
        process, running = await self._read_running(member, parse_operation_number(operation))
        return process, next((found for found in running.operations if found.id == operation), None)

    async def _read_running(self, member: str, number: int | None = None) -> tuple[str, api.MemberOperations]:
        return await self._access.query_as_monitor(
            member, partial(read_running_operations, member=member, number=number), "inprog"
        )
