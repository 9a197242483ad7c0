"""The reader for each type of question."""

from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from typing import Any

from msgspec.structs import replace

from console.base.system.tasks import run_together
from console.cluster.layout import NodeLine
from console.cluster.snapshot import Snapshot, questions
from console.cluster.snapshot.database_access import DatabaseAccess
from console.cluster.snapshot.disk import DiskFacts
from console.cluster.snapshot.inspection import StopFacts, Verification
from console.cluster.snapshot.member_clients import MemberClients
from console.cluster.snapshot.open_writes import OpenWrites
from console.cluster.snapshot.questions import Inspection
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
        self._reader_by_type: dict[type[questions.Question], Callable[[Any], Awaitable[Any]]] = {}
        self._add_reader(questions.StopQuestion, partial(self._add_site_certificate, hosts.inspect_stop))
        self._add_reader(questions.StartQuestion, partial(self._add_site_certificate, hosts.inspect_start))
        self._add_reader(questions.MachineQuestion, hosts.inspect_machine)
        self._add_reader(questions.BalancerMachineQuestion, partial(self._add_site_certificate, hosts.inspect_machine))
        self._add_reader(questions.InstallationMachineQuestion, hosts.inspect_machine)
        self._add_reader(questions.AccessQuestion, self._inspect_access)
        self._add_reader(questions.NewServerQuestion, joins.inspect_server)
        self._add_reader(questions.NewMemberQuestion, joins.inspect_member)
        self._add_reader(questions.ReloadQuestion, BalancerReloader(plugins).inspect)
        self._add_reader(questions.DiskQuestion, self._inspect_disk)
        self._add_reader(questions.LongWritesQuestion, self._inspect_long_writes)
        self._add_reader(questions.MemberClientsQuestion, self._inspect_clients)
        self._add_reader(questions.InstallationsQuestion, self._inspect_installations)
        self._add_reader(questions.ClientWritesQuestion, self._inspect_writes)
        self._add_reader(questions.KernelsQuestion, self._inspect_kernels)
        self._add_reader(questions.TlsEndQuestion, partial(self._inspect_renewal, RenewalInspector.inspect_tls_end))
        self._add_reader(
            questions.CertificateFilesQuestion, partial(self._inspect_renewal, RenewalInspector.inspect_files)
        )
        self._add_reader(
            questions.ServedCertificateQuestion, partial(self._inspect_renewal, RenewalInspector.inspect_served)
        )
        self._add_reader(questions.CommandHostQuestion, work.inspect_command_host)
        self._add_reader(questions.CommandStateQuestion, work.inspect_command)
        self._add_reader(questions.RebootNeedQuestion, work.inspect_reboot_need)
        self._add_reader(questions.PendingUpdatesQuestion, work.inspect_pending_updates)
        self._add_reader(questions.InstalledVersionQuestion, work.inspect_installed_version)
        self._add_reader(questions.UrlQuestion, work.inspect_url)
        self._add_reader(questions.CopyQuestion, copies.inspect_copy)
        self._add_reader(questions.BackupQuestion, copies.inspect_backup)
        self._add_reader(questions.ApplicationStartQuestion, hosts.inspect_application_start)

    async def read[AnswerT](self, question: questions.Question[AnswerT]) -> Inspection[AnswerT]:
        """Return the answer to a question. Raises Refused, or any error of a plugin.

        The plugin of the replica set answers the types of question that have no reader here.
        """
        if reader := self._reader_by_type.get(type(question)):
            return question.make_inspection(await reader(question))
        replica_set: object = self._plugins.replica_set
        if not isinstance(replica_set, InspectsMembers):
            raise Refused(UNSUPPORTED_REASON)
        return await replica_set.inspect(question.request)

    def _add_reader[AnswerT](
        self, kind: type[questions.Question[AnswerT]], read: Callable[[Any], Awaitable[AnswerT | None]]
    ) -> None:
        """Register the reader of a type of question. The type checker compares its result with the type of answer."""
        self._reader_by_type[kind] = read

    async def _add_site_certificate[FactsT: (StopFacts, questions.HostTestResults)](
        self, inspect: Callable[[Any], Awaitable[FactsT]], question: questions.Question
    ) -> FactsT:
        is_pool_change = isinstance(question, questions.BalancerMachineQuestion)
        snapshot = self._get_snapshot()
        if question.node not in self._plugins.balancers and snapshot.find_app_server(question.node):
            test = verify_server_certificate(self._plugins, snapshot, question)
        else:
            test = SiteCertificateCheck(self._plugins, snapshot, question.node, is_pool_change=is_pool_change).verify()
        facts, result = await run_together(inspect(question), test)
        return replace(facts, site_certificate=result)

    async def _inspect_access(self, question: questions.AccessQuestion) -> tuple[DatabaseAccess, ...]:
        return await read_database_access(self._plugins, self._get_snapshot(), question.query)

    async def _inspect_long_writes(self, question: questions.LongWritesQuestion) -> OpenWrites | None:
        plugin = self._plugins.replica_set
        member = self._get_snapshot().find_member(question.node)
        if member is None or not supports(plugin, ListsOpenWrites):
            return None
        reader = self._write_readers.setdefault(member.name, LongWriteReader(plugin, member.name))
        return await reader.read()

    async def _inspect_clients(self, question: questions.MemberClientsQuestion) -> MemberClients | None:
        plugin = self._plugins.replica_set
        snapshot = self._get_snapshot()
        member = snapshot.find_member(question.node) or snapshot.find_member_of_service(question.node)
        if member is None or not can_have_clients(member) or not supports(plugin, ListsClients):
            return None
        return await read_member_clients(plugin, snapshot, member)

    async def _inspect_installations(self, question: questions.Question) -> None:
        await self._read_installations()

    async def _inspect_writes(self, question: questions.Question) -> Verification | None:
        return await verify_no_writes(self._plugins, self._get_snapshot())

    async def _inspect_kernels(self, question: questions.KernelsQuestion) -> Verification | None:
        return await verify_upgrade_kernels(self._plugins, self._get_snapshot(), question.version)

    async def _inspect_renewal[AnswerT](
        self,
        inspect: Callable[[RenewalInspector, questions.Question], Awaitable[AnswerT]],
        question: questions.Question,
    ) -> AnswerT:
        return await inspect(RenewalInspector(self._plugins, self._get_snapshot()), question)

    async def _inspect_disk(self, question: questions.DiskQuestion) -> DiskFacts:
        if (disk := self._plugins.disk_plugins.get(question.node)) is None:
            raise Refused(UNSUPPORTED_REASON)
        return await disk.read_layers()
