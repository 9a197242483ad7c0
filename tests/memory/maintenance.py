"""Maintenance of simulated members."""

from msgspec.structs import replace

from console import api

from .world import MemoryPort


class MemoryMaintenance(MemoryPort):
    """Inspects and changes the files of simulated members."""

    async def inspect(self, request: api.InspectionRequest) -> api.Inspection:
        answers = request.member in self.world.members and self.world.is_up(request.member)
        is_unused = request.topic is api.InspectionTopic.DATA and request.member in self.world.stopped_nodes
        if request.member and not (request.path or answers or is_unused):
            raise api.Refused(f"{request.member} cannot be read")
        if request.topic is api.InspectionTopic.OPERATION:
            found = (replace(o, query="") for o in self.world.operations[request.member] if o.id == request.operation)
            return api.Inspection(request=request, answer=api.OperationSearch(next(found, None)))
        if request.topic is api.InspectionTopic.BACKUP_LOCK:
            return api.Inspection(request=request, answer=api.BackupLock(self._get_lock(request.member) or None))
        files = self.world.files[request.member]
        answer_by_topic = {
            api.InspectionTopic.DATA: files.data_directory,
            api.InspectionTopic.OPLOG: files.oplog,
            api.InspectionTopic.CACHE: files.cache,
            api.InspectionTopic.CERTIFICATE: files.certificate,
        }
        return api.Inspection(request=request, answer=answer_by_topic.get(request.topic))

    async def move_data(self, member: str, directory: api.DataDirectory, *, back: bool) -> None:
        self.world.command_log.append(self.move_data_command(member, directory, back=back))
        files = self.world.files[member]
        state = api.OldDataState.NONE if back else api.OldDataState.MOVED
        if directory != files.data_directory.directory:
            raise api.Refused(f"{directory.path} is on another host or file system than in the plan")
        if files.data_directory.old_data_state is state:
            return
        if member not in self.world.stopped_nodes or (back and not files.is_data_directory_empty):
            raise api.Refused(f"{directory.path} is in use, or already has new data")
        files.data_directory = replace(files.data_directory, old_data_state=state)
        files.is_data_directory_empty = not back

    def move_data_command(self, member: str, directory: api.DataDirectory, *, back: bool) -> str:
        return f"{member}: move the files of {directory.path} {'back' if back else 'aside'}"

    async def delete_old_data(self, member: str, directory: api.DataDirectory, moved_at_s: int) -> None:
        self.world.command_log.append(self.delete_old_data_command(member, directory))
        files = self.world.files[member]
        files.data_directory = replace(files.data_directory, old_data_state=api.OldDataState.NONE)

    def delete_old_data_command(self, member: str, directory: api.DataDirectory) -> str:
        return f"{member}: delete the old files of {directory.path}"

    async def list_old_data(self) -> list[api.OldData]:
        directories = {member: self.world.files[member].data_directory for member in self.world.members}
        return [
            api.OldData(member=member, path=data.old_data_path, size_bytes=data.old_data_bytes)
            for member, data in directories.items()
            if data.old_data_state in (api.OldDataState.MOVED, api.OldDataState.PARTLY_DELETED)
        ]

    async def resize_oplog(self, member: str, size_bytes: int | None, hours: float | None) -> None:
        self.world.command_log.append(self.resize_oplog_command(member, size_bytes, hours))
        files = self.world.files[member]
        hours = files.oplog.retention_hours if hours is None else hours
        files.oplog = replace(files.oplog, size_bytes=size_bytes or files.oplog.size_bytes, retention_hours=hours)

    def resize_oplog_command(self, member: str, size_bytes: int | None, hours: float | None) -> str:
        return f"{member}: replSetResizeOplog"

    async def save_oplog_retention(self, member: str, path: str, hours: float | None) -> None:
        self.world.command_log.append(self.save_oplog_retention_command(member, path, hours))
        files = self.world.files[member]
        files.oplog = replace(files.oplog, configured_retention_hours=hours)

    def save_oplog_retention_command(self, member: str, path: str, hours: float | None) -> str:
        return f"{member}: write {hours or 0:g} hours to {path}"

    async def set_cache_size(self, member: str, size_bytes: int) -> None:
        self._change_cache(member, self.set_cache_size_command(member, size_bytes), size_bytes=size_bytes)

    def set_cache_size_command(self, member: str, size_bytes: int) -> str:
        return f"{member}: setParameter cache_size={size_bytes}"

    async def save_cache_size(self, member: str, size_bytes: int | None) -> None:
        self._change_cache(member, self.save_cache_size_command(member, size_bytes), configured_bytes=size_bytes)

    def save_cache_size_command(self, member: str, size_bytes: int | None) -> str:
        return f"{member}: write a cache of {size_bytes or 0} bytes to its configuration file"

    def _change_cache(self, member: str, command: str, **changes: int | None) -> None:
        self.world.command_log.append(command)
        files = self.world.files[member]
        if files.cache is None or not self.world.is_up(member):
            raise api.Refused(f"the cache of {member} cannot be read")
        files.cache = replace(files.cache, **changes)

    async def read_installed_version(self, node: str) -> str:
        return self.world.files[node].version

    async def set_compatibility_version(self, series: str) -> None:
        self.world.command_log.append(self.set_compatibility_version_command(series))
        self.world.compatibility_version = series

    def set_compatibility_version_command(self, series: str) -> str:
        return f"setFeatureCompatibilityVersion {series}"

    async def rotate_certificates(self, member: str, fingerprint: str) -> None:
        self.world.command_log.append(self.rotate_certificates_command(member))
        files = self.world.files[member]
        if files.certificate.on_disk.fingerprint != fingerprint:
            raise api.Refused(f"{files.certificate.path} on {member} has changed since it was checked")
        files.certificate = replace(files.certificate, in_use=files.certificate.on_disk)

    def rotate_certificates_command(self, member: str) -> str:
        return f"{member}: rotateCertificates"

    async def list_operations(self, member: str) -> api.MemberOperations:
        if not self.world.is_up(member):
            raise api.Refused(f"{member} cannot be read")
        operations = tuple(self.world.operations[member])
        return api.MemberOperations(member=member, operations=operations, backup_lock_id=self._get_lock(member))

    async def list_open_writes(self, member: str) -> api.OpenWrites:
        if not self.world.is_up(member):
            raise api.Refused(f"{member} cannot be read")
        is_primary = member == self.world.primary
        return api.OpenWrites(writes=tuple(self.world.open_writes) if is_primary else (), accepts_writes=is_primary)

    async def list_clients(self, member: str) -> list[api.ConnectedClient]:
        return list(self.world.connected_clients[member])

    def get_uptime_s(self, member: str) -> float | None:
        return None

    async def list_open_reads(self, member: str) -> list[api.OpenRead]:
        return list(self.world.open_reads[member])

    async def read_shutdown_wait_s(self, member: str) -> float:
        return self.world.shutdown_wait_s.get(member, 0.0)

    async def count_secondary_reads(self, member: str) -> int:
        return self.world.secondary_read_counts.get(member, 0)

    async def require_shutdown_wait_permission(self, member: str) -> None:
        """Do nothing, because changing the wait is always allowed."""

    async def set_shutdown_wait(self, member: str, process_id: str, wait_s: float) -> None:
        self.world.command_log.append(self.set_shutdown_wait_command(member, wait_s))
        self.world.shutdown_wait_s[member] = wait_s

    def set_shutdown_wait_command(self, member: str, wait_s: float) -> str:
        return f"{member}: wait {wait_s:g} s at shutdown"

    async def list_written_collections(self, period_s: float) -> list[str]:
        return sorted(self.world.written_collections)

    async def end_operation(self, member: str, operation: str) -> None:
        self.world.command_log.append(self.end_operation_command(member, operation))
        self.world.operations[member] = [other for other in self.world.operations[member] if other.id != operation]

    def end_operation_command(self, member: str, operation: str) -> str:
        return f"{member}: killOp {operation}"

    async def release_backup_lock(self, member: str, lock: str) -> None:
        self.world.command_log.append(self.release_backup_lock_command(member))
        if lock == self.world.backup_lock_id:
            self.world.backup_locked_members.discard(member)

    def release_backup_lock_command(self, member: str) -> str:
        return f"{member}: fsyncUnlock"

    def _get_lock(self, member: str) -> str:
        return self.world.backup_lock_id if member in self.world.backup_locked_members else ""
