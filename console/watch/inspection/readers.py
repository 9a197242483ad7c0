"""The reader for each type of question."""

from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from typing import Any

from msgspec.structs import replace

from console.base.system.tasks import run_together
from console.cluster.layout import NodeLine
from console.cluster.snapshot import Snapshot, questions
from console.cluster.snapshot.inspection import Inspection
from console.ports.capabilities import supports
from console.ports.protocols import InspectsMembers, Refused
from console.ports.protocols.declaration import UNSUPPORTED_REASON
from console.watch.inspection.balancer_reload import BalancerReloader
from console.watch.inspection.certificate_renewal import RenewalInspector, verify_server_certificate
from console.watch.inspection.client_writes import verify_no_writes
from console.watch.inspection.database_access import read_database_access
from console.watch.inspection.file_copies import CopyInspector
from console.watch.inspection.join_inspection import JoinInspector
from console.watch.inspection.kernels import verify_upgrade_kernels
from console.watch.inspection.long_writes import ListsOpenWrites, LongWriteReader
from console.watch.inspection.member_clients import ListsClients, can_have_clients, read_member_clients
from console.watch.inspection.runbook_work import WorkInspector
from console.watch.inspection.site_certificates import SiteCertificateCheck
from console.watch.inspection.stop_inspection import StopInspector
from console.watch.instances.plugin_instances import PluginInstances


class InspectionReaders:
    """Answers each question with its reader, for one version of the cluster file."""

    def __init__(
        self,
        plugins: PluginInstances,
        nodes: Sequence[NodeLine],
        get_snapshot: Callable[[], Snapshot],
        read_installations: Callable[[], Awaitable[None]],
    ) -> None:
        self._plugins = plugins
        self._get_snapshot = get_snapshot
        self._read_installations = read_installations
        self._write_readers: dict[str, LongWriteReader] = {}
        hosts = StopInspector(plugins, nodes, get_snapshot)
        joins = JoinInspector(plugins, get_snapshot, read_installations)
        work = WorkInspector(plugins)
        copies = CopyInspector(plugins)
        self._reader_by_type: dict[type[questions.Question], Callable[[Any], Awaitable[Inspection]]] = {
            questions.StopQuestion: partial(self._add_site_certificate, hosts.inspect_stop),
            questions.StartQuestion: partial(self._add_site_certificate, hosts.inspect_start),
            questions.MachineQuestion: hosts.inspect_machine,
            questions.BalancerMachineQuestion: partial(self._add_site_certificate, hosts.inspect_machine),
            questions.InstallationMachineQuestion: hosts.inspect_machine,
            questions.AccessQuestion: self._inspect_access,
            questions.NewServerQuestion: joins.inspect_server,
            questions.NewMemberQuestion: joins.inspect_member,
            questions.ReloadQuestion: BalancerReloader(plugins).inspect,
            questions.DiskQuestion: self._inspect_disk,
            questions.LongWritesQuestion: self._inspect_long_writes,
            questions.MemberClientsQuestion: self._inspect_clients,
            questions.InstallationsQuestion: self._inspect_installations,
            questions.ClientWritesQuestion: self._inspect_writes,
            questions.KernelsQuestion: self._inspect_kernels,
            questions.TlsEndQuestion: partial(self._inspect_renewal, RenewalInspector.inspect_tls_end),
            questions.CertificateFilesQuestion: partial(self._inspect_renewal, RenewalInspector.inspect_files),
            questions.ServedCertificateQuestion: partial(self._inspect_renewal, RenewalInspector.inspect_served),
            questions.CommandHostQuestion: work.inspect_command_host,
            questions.CommandStateQuestion: work.inspect_command,
            questions.RebootNeedQuestion: work.inspect_reboot_need,
            questions.PendingUpdatesQuestion: work.inspect_pending_updates,
            questions.InstalledVersionQuestion: work.inspect_installed_version,
            questions.UrlQuestion: work.inspect_url,
            questions.CopyQuestion: copies.inspect_copy,
            questions.BackupQuestion: copies.inspect_backup,
            questions.ApplicationStartQuestion: hosts.inspect_application_start,
        }
        """The reader of each type of question. The plugin of the replica set answers all other types."""

    async def read(self, question: questions.Question) -> Inspection:
        """Return the answer to a question. Raises Refused, or any error of a plugin."""
        return await self._reader_by_type.get(type(question), self._inspect_member)(question)

    async def _add_site_certificate(
        self, inspect: Callable[[Any], Awaitable[Inspection]], question: questions.Question
    ) -> Inspection:
        is_pool_change = isinstance(question, questions.BalancerMachineQuestion)
        snapshot = self._get_snapshot()
        if question.node not in self._plugins.balancers and snapshot.find_app_server(question.node):
            test = verify_server_certificate(self._plugins, snapshot, question)
        else:
            test = SiteCertificateCheck(self._plugins, snapshot, question.node, is_pool_change=is_pool_change).verify()
        inspection, result = await run_together(inspect(question), test)
        return replace(inspection, site_certificate=result)

    async def _inspect_access(self, question: questions.AccessQuestion) -> Inspection:
        answers = await read_database_access(self._plugins, self._get_snapshot(), question.query)
        return Inspection(request=question.request, database_access=answers)

    async def _inspect_long_writes(self, question: questions.LongWritesQuestion) -> Inspection:
        plugin = self._plugins.replica_set
        member = self._get_snapshot().find_member(question.node)
        if member is None or not supports(plugin, ListsOpenWrites):
            return Inspection(request=question.request)
        reader = self._write_readers.setdefault(member.name, LongWriteReader(plugin, member.name))
        return Inspection(request=question.request, long_writes=await reader.read())

    async def _inspect_clients(self, question: questions.MemberClientsQuestion) -> Inspection:
        plugin = self._plugins.replica_set
        snapshot = self._get_snapshot()
        member = snapshot.find_member(question.node) or snapshot.find_member_of_service(question.node)
        if member is None or not can_have_clients(member) or not supports(plugin, ListsClients):
            return Inspection(request=question.request)
        found = await read_member_clients(plugin, snapshot, member)
        return Inspection(request=question.request, member_clients=found)

    async def _inspect_installations(self, question: questions.Question) -> Inspection:
        await self._read_installations()
        return Inspection(request=question.request)

    async def _inspect_writes(self, question: questions.Question) -> Inspection:
        result = await verify_no_writes(self._plugins, self._get_snapshot())
        return Inspection(request=question.request, verification=result)

    async def _inspect_kernels(self, question: questions.KernelsQuestion) -> Inspection:
        result = await verify_upgrade_kernels(self._plugins, self._get_snapshot(), question.version)
        return Inspection(request=question.request, verification=result)

    async def _inspect_renewal(
        self,
        inspect: Callable[[RenewalInspector, questions.Question], Awaitable[Inspection]],
        question: questions.Question,
    ) -> Inspection:
        return await inspect(RenewalInspector(self._plugins, self._get_snapshot()), question)

    async def _inspect_disk(self, question: questions.DiskQuestion) -> Inspection:
        if (disk := self._plugins.disk_plugins.get(question.node)) is None:
            raise Refused(UNSUPPORTED_REASON)
        return Inspection(request=question.request, disk=await disk.read_layers())

    async def _inspect_member(self, question: questions.Question) -> Inspection:
        replica_set: object = self._plugins.replica_set
        if not isinstance(replica_set, InspectsMembers):
            raise Refused(UNSUPPORTED_REASON)
        return await replica_set.inspect(question.request)
