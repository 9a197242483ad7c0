"""The capabilities of the replica set plugin for maintenance."""

import asyncio
from contextlib import suppress

from msgspec.structs import replace

from console import api
from plugins.mongodb.configuration import Document
from plugins.mongodb.oplog_size import read_oplog_size
from plugins.mongodb.uri import MongoUri

from .access import MemberAccess, format_command
from .data_directory import OLD_DATA_DIR_NAME, inspect_data_directory, inspect_unused_directory, run_directory_operation
from .old_data import OldDataFinder
from .process import MongodProcess, read_process
from .running import RunningOperationsMixin
from .shutdown import ShutdownWaitMixin
lazy from .certificates import fetch_certificate, inspect_certificates
lazy from .config_text import StoredSetting
lazy from .configuration_check import verify_configuration
lazy from .new_member.comparison import compare_with_members
lazy from .new_member.sizes import read_common_sizes
lazy from .next_start.files import FileReader
lazy from .next_start.membership import read_membership
lazy from .next_start.output import read_version
lazy from .next_start.permissions import list_test_permissions
lazy from .next_start.unit import read_unit
lazy from .stopped_member import find_next_data_path

MIB = 2**20
GIB = 2**30
RETENTION_SETTING = "storage.oplogMinRetentionHours"
WIREDTIGER_CONFIG_SECTION = "storage.wiredTiger.engineConfig"
CACHE_SETTING = f"{WIREDTIGER_CONFIG_SECTION}.cacheSizeGB"
FLAG_BY_SETTING = {RETENTION_SETTING: "--oplogMinRetentionHours", CACHE_SETTING: "--wiredTigerCacheSizeGB"}
PRIMARY_READ_TIMEOUT_S = 3.0
PROCESS_READ_TIMEOUT_S = 5.0
MIN_VERSION_WITH_FCV_CONFIRM = 7
ROTATE_CERTIFICATES_COMMAND = {"rotateCertificates": 1}


class MaintenanceMixin(RunningOperationsMixin, ShutdownWaitMixin):
    """Inspects and changes single members. YAML and certificates are imported late, for a fast start."""

    _access: MemberAccess
    _old_data: OldDataFinder
    _uri: MongoUri

    async def inspect(self, request: api.InspectionRequest) -> api.Inspection:
        match request.topic:
            case api.InspectionTopic.DATA:
                return api.Inspection(request=request, answer=await self._inspect_data(request.member, request.path))
            case api.InspectionTopic.OPLOG:
                return api.Inspection(request=request, answer=await self._inspect_oplog(request.member))
            case api.InspectionTopic.CACHE:
                return api.Inspection(request=request, answer=await self._inspect_cache(request.member))
            case api.InspectionTopic.CERTIFICATE:
                return api.Inspection(request=request, answer=await self._inspect_certificate(request.member))
            case api.InspectionTopic.OPERATION:
                return await self._inspect_operation(request)
            case api.InspectionTopic.BACKUP_LOCK:
                return await self._inspect_backup_lock(request)
            case api.InspectionTopic.COMPATIBILITY:
                await self._access.require_privilege("", "setFeatureCompatibilityVersion")
                return api.Inspection(request=request)
            case _:
                raise api.Refused(f"{request.topic} does not apply to a member")

    async def describe_process(self, node: str) -> api.NodeProcess:
        process = await self._read_process_before_stop(node)
        return api.NodeProcess(node=node, pid=process.pid, program_pattern="^mongod", hostname=process.hostname)

    async def read_installed_version(self, node: str) -> str:
        units = next((line.service_units for line in self._access.context.lines if line.name == node), ())
        if not units:
            raise api.Refused("its service is no systemd unit")
        host = self._access.get_host(node)
        unit = await read_unit(host, units)
        if version := await read_version(FileReader(host, unit), unit.argv[0]):
            return version
        raise api.Refused(f"{api.clean(unit.argv[0])} does not print its version")

    async def verify_configuration(self, node: str) -> api.Verification | None:
        """Test whether a member would start again and rejoin.

        Return None for a stopped member without a unit: nothing else has the arguments of its next start.
        """
        units = next((line.service_units for line in self._access.context.lines if line.name == node), ())
        if not units and not self._access.may_be_running(node):
            return None
        host = self._access.get_host(node)
        process = None
        unit = None
        try:
            process = await self._read_process_before_stop(node)
        except api.Refused:
            if not units:
                raise
        try:
            unit = await read_unit(host, units)
        except api.Refused:
            if process is None:
                raise
        membership = await read_membership(self._access, node, self._uri.set_name)
        return await verify_configuration(host, process, unit, membership)

    async def _compare_host(self, member: str, address: str) -> api.Preparation | None:
        """Compare the host of a new member with those of the members.

        Return None without a unit: nothing else has the arguments of a mongod that cannot be reached.
        """
        if member not in self._access.context.hosts or not (host := self._access.get_host(member)).units:
            return None
        unit, membership = await api.run_together(
            read_unit(host, host.units), read_membership(self._access, member, self._uri.set_name, address)
        )
        return await compare_with_members(
            host, unit, membership, await read_common_sizes(self._access, membership.peers)
        )

    async def move_data(self, member: str, directory: api.DataDirectory, *, back: bool) -> None:
        await run_directory_operation(self._access.get_host(member), directory, "move_back" if back else "move_aside")

    def move_data_command(self, member: str, directory: api.DataDirectory, *, back: bool) -> str:
        arguments = f"{OLD_DATA_DIR_NAME}/* ." if back else f"(the files of the database) {OLD_DATA_DIR_NAME}/"
        return f"{member}: in {directory.path}: mv {arguments}"

    async def delete_old_data(self, member: str, directory: api.DataDirectory, moved_at_s: int) -> None:
        await run_directory_operation(self._access.get_host(member), directory, "delete", moved_at_s)
        self._old_data.forget(member)

    def delete_old_data_command(self, member: str, directory: api.DataDirectory) -> str:
        return f"{member}: in {directory.path}: rm {OLD_DATA_DIR_NAME}/(the files of the database)"

    async def resize_oplog(self, member: str, size_bytes: int | None, hours: float | None) -> None:
        await self._access.send(member, _make_resize_command(size_bytes, hours))

    def resize_oplog_command(self, member: str, size_bytes: int | None, hours: float | None) -> str:
        return format_command(_make_resize_command(size_bytes, hours), member)

    async def save_oplog_retention(self, member: str, path: str, hours: float | None) -> None:
        setting = await self._open_setting(member, await self._access.read_process(member), RETENTION_SETTING)
        if setting.file.path != path:
            raise api.Refused(f"{member} now uses {setting.file.path} instead of {path}")
        await setting.write(hours)

    def save_oplog_retention_command(self, member: str, path: str, hours: float | None) -> str:
        change = f"remove {RETENTION_SETTING}" if hours is None else f"{RETENTION_SETTING}: {hours:g}"
        return f"{member}: in {path}: {change}"

    async def set_cache_size(self, member: str, size_bytes: int) -> None:
        await self._access.send(member, _make_cache_command(size_bytes))
        self._access.expire_measurements(member)

    def set_cache_size_command(self, member: str, size_bytes: int) -> str:
        return format_command(_make_cache_command(size_bytes), member)

    async def save_cache_size(self, member: str, size_bytes: int | None) -> None:
        setting = await self._open_setting(member, await self._access.read_process(member), CACHE_SETTING)
        await setting.write(size_bytes and size_bytes / GIB)

    def save_cache_size_command(self, member: str, size_bytes: int | None) -> str:
        change = f"remove {CACHE_SETTING}" if size_bytes is None else f"{CACHE_SETTING}: {size_bytes / GIB:.15g}"
        return f"{member}: in its configuration file: {change}"

    async def set_compatibility_version(self, series: str) -> None:
        await self._access.send("", _make_compatibility_command(series))

    def set_compatibility_version_command(self, series: str) -> str:
        return format_command(_make_compatibility_command(series), "the Primary")

    async def rotate_certificates(self, member: str, fingerprint: str) -> None:
        facts = await self._inspect_certificate(member)
        if facts.defects or facts.on_disk.fingerprint != fingerprint:
            raise api.Refused(f"{facts.path} on {member} has changed since it was checked: make a new plan")
        await self._access.send(member, ROTATE_CERTIFICATES_COMMAND)

    def rotate_certificates_command(self, member: str) -> str:
        return format_command(ROTATE_CERTIFICATES_COMMAND, member)

    async def _list_test_permissions(self) -> list[api.Permission]:
        return await list_test_permissions(self._access.context)

    async def _read_process_before_stop(self, member: str) -> MongodProcess:
        """Read a member's process with a short time limit, because a member that hangs must not delay its restart."""
        try:
            async with asyncio.timeout(PROCESS_READ_TIMEOUT_S):
                return await self._access.read_process(member)
        except TimeoutError:
            raise api.Refused(api.describe_timeout(PROCESS_READ_TIMEOUT_S)) from None

    async def _inspect_data(self, member: str, known_path: str) -> api.DataDirectoryInfo:
        host = self._access.get_host(member)
        if known_path:
            facts = await inspect_data_directory(host, known_path)
        elif self._access.is_answering(member):
            process = await self._access.read_process(member)
            facts = await inspect_data_directory(host, await host.find_data_path(process), process)
        else:
            membership = await read_membership(self._access, member, self._uri.set_name)
            facts = await inspect_unused_directory(host, await find_next_data_path(host, membership))
        timeout_s = PRIMARY_READ_TIMEOUT_S if known_path else None  # a rollback must not depend on the Primary
        with suppress(api.Refused, TimeoutError):  # the size stays unknown, which the plan reports
            async with asyncio.timeout(timeout_s), self._access.use_monitoring_client("") as primary:
                total_bytes = int((await primary.admin.command("listDatabases"))["totalSize"])
                size = self._access.find_member_view("").itself.copy_size
                facts = replace(facts, primary_data_bytes=max(0, total_bytes - (size.unused_bytes if size else 0)))
        return facts

    async def _inspect_oplog(self, member: str) -> api.OplogInfo:
        await self._access.require_privilege(member, "replSetResizeOplog")
        async with self._access.use_monitoring_client(member) as client:
            process = await read_process(client)
            stats = await read_oplog_size(client)
        facts = api.OplogInfo(
            size_bytes=int(stats["maxSize"]),
            used_bytes=int(stats["size"]),
            retention_hours=float(process.status.get("oplogTruncation", {}).get("oplogMinRetentionHours", 0)),
        )
        try:
            setting = await self._open_setting(member, process, RETENTION_SETTING)
            facts = replace(facts, config_path=setting.file.path, configured_retention_hours=await setting.read())
            return replace(facts, config_problem=await setting.find_write_problem() or "")
        except api.Refused as problem:
            return replace(facts, config_problem=str(problem))

    async def _inspect_cache(self, member: str) -> api.CacheFacts:
        process = await self._access.read_process(member)
        if not (status := process.status.get("wiredTiger", {}).get("cache")):
            raise api.Refused("it does not use WiredTiger")
        facts = api.CacheFacts(
            size_bytes=int(status["maximum bytes configured"]),
            used_bytes=int(status["bytes currently in the cache"]),
            is_size_explicit=process.get_option(CACHE_SETTING) is not None,
        )
        try:
            setting = await self._open_setting(member, process, CACHE_SETTING)
            stored_gib = await setting.read()
            stored_bytes = int(stored_gib * 1024) * MIB if stored_gib else None  # as mongod rounds it
            facts = replace(facts, config_path=setting.file.path, configured_bytes=stored_bytes)
            await self._access.require_privilege(member, "setParameter")
            return replace(facts, resize_problem=await setting.find_write_problem() or "")
        except api.Refused as problem:
            return replace(facts, resize_problem=str(problem))

    async def _open_setting(self, member: str, process: MongodProcess, name: str) -> StoredSetting:
        """The setting in the configuration file, if it applies at the next start. Raises Refused."""
        if process.has_argument(flag := FLAG_BY_SETTING[name]):
            raise api.Refused(f"{flag} on the command line of its mongod overrides the file: remove it there")
        engine = process.get_option(WIREDTIGER_CONFIG_SECTION) or {}
        if name == CACHE_SETTING and ("cacheSizePct" in engine or "cache_size" in engine.get("configString", "")):
            raise api.Refused("its mongod has the cache in cacheSizePct or configString: use cacheSizeGB instead")
        return StoredSetting(await self._access.get_host(member).open_config(process), name)

    async def _inspect_certificate(self, member: str) -> api.CertificateInfo:
        access = self._access
        view = await self._access.read_member_view(member)
        async with access.open_new_monitoring_client(member) as client:
            process = await read_process(client)
            if not process.get_option("net.tls.certificateKeyFile"):
                raise api.Refused("it does not use TLS: net.tls.certificateKeyFile is not set")
            tls = client.options.pool_options._ssl_context  # PyMongo has no public name for it
            served = await fetch_certificate(view.address, tls, access.context)
        await access.require_privilege(member, "rotateCertificates")
        addresses = {view.itself.address, *(alias for own, alias in view.names if own == view.itself.address)}
        if not access.options.get("tlsallowinvalidhostnames"):
            addresses.add(view.address)
        names = {api.split(address)[0] for address in addresses}
        return await inspect_certificates(access.get_host(member), process, served, names, access.options)


def _make_cache_command(size_bytes: int) -> Document:
    size = size_bytes if size_bytes % MIB else f"{size_bytes // MIB}M"
    return {"setParameter": 1, "wiredTigerEngineRuntimeConfig": f"cache_size={size}"}


def _make_resize_command(size_bytes: int | None, hours: float | None) -> Document:
    limits = {"size": size_bytes and size_bytes / MIB, "minRetentionHours": hours}
    return {"replSetResizeOplog": 1, **{name: float(value) for name, value in limits.items() if value is not None}}


def _make_compatibility_command(series: str) -> Document:
    needs_confirm = int(series.partition(".")[0]) >= MIN_VERSION_WITH_FCV_CONFIRM
    return {"setFeatureCompatibilityVersion": series, **({"confirm": True} if needs_confirm else {})}
