"""Tests whether one node would come back from a reboot. Where plans have a test, it is the same one."""

import asyncio
from collections.abc import Awaitable, Sequence
from contextlib import suppress
from datetime import UTC, datetime

from msgspec.structs import replace

from console.base.system.tasks import run_together
from console.base.values.text import clean
from console.cluster.layout import NodeLine
from console.cluster.routing.virtual_addresses import find_failover_status
from console.cluster.snapshot import Node, Snapshot
from console.cluster.snapshot.inspection import Verification
from console.cluster.snapshot.questions import MachineQuestion
from console.cluster.snapshot.readiness import RebootReport
from console.ports.capabilities import supports
from console.ports.protocols import ListsPaths, Refused, ServicePort, ShellError, VerifiesConfiguration
from console.ports.protocols.reboot import HostBoot, InspectsHostBoot, InspectsServiceBoot, ServiceBoot
from console.watch.inspection.configuration_checks import (
    TEST_TIMEOUT_S,
    UNSUPPORTED,
    read_program_name,
    run_test,
    verify_node_configuration,
)
from console.watch.inspection.kernels import find_reboot_reason, verify_next_kernel
from console.watch.inspection.site_certificates import SiteCertificateCheck
from console.watch.inspection.stop_inspection import StopInspector
from console.watch.instances.plugin_instances import PluginInstances
from console.watch.instances.service_group import ServiceGroup, combine_verifications
lazy from console.cluster.evidence.masking import mask_log_text

MAX_DETAIL_LENGTH = 500
FILE_SEARCH_TIMEOUT_S = 30.0
"""The time limit for tests that first follow the includes of a configuration, with one read for each level."""
NO_SERVICE = Verification(None, "the cluster file names no service", "set `service` in its [[nodes]] table")
NO_TEST = Verification(None, "no test is known for its program, or its container is stopped")


class RebootInspection:
    """One run of all tests of a node."""

    def __init__(self, plugins: PluginInstances, lines: Sequence[NodeLine], snapshot: Snapshot, node: Node) -> None:
        self._plugins = plugins
        self._snapshot = snapshot
        self._node = node
        self._line = next(line for line in lines if line.name == node.name)
        self._inspector = StopInspector(plugins, lines, lambda: snapshot)
        self._certificates = SiteCertificateCheck(plugins, snapshot, node.name)
        self._services = _list_services(plugins.services.get(node.name))
        self._service_boots = [
            each.make_service_boot() if supports(each, InspectsServiceBoot) else None for each in self._services
        ]
        self._boots = list(filter(None, self._service_boots))
        failover = find_failover_status(snapshot, node.name)
        self._virtual_addresses = failover.addresses if failover else ()
        self._paths: list[str] = []
        self._stamp: str | None = None
        self.has_hidden_files = node.has_shell
        """Whether `have_files_changed` can miss a change, which then only a new run notices."""

    async def run(self) -> RebootReport:
        """Run all tests, and return their results. Never raises.

        Results from the machine of another node are dropped.

        The stamp of the files is read before the programs test them, so that no later change goes unnoticed.
        """
        report = RebootReport(node=self._node.name, tested_at=datetime.now(UTC))
        machine, host_results = await run_together(
            self._inspector.inspect_machine(MachineQuestion(self._node.name)),
            _run_tests(
                autostart=self._verify_autostart(),
                data_mount=run_test(self._verify_data_mount(), FILE_SEARCH_TIMEOUT_S),
                mounts=run_test(self._verify_mounts(), FILE_SEARCH_TIMEOUT_S),
                updates=run_test(self._verify_updates()),
            ),
        )
        if machine.verification and machine.verification.is_passed is False:
            return replace(report, problem=clean(machine.verification.detail))
        program_results = await _run_tests(
            configuration=self._verify_configuration(),
            prerequisites=self._verify_prerequisites(),
            certificate=self._certificates.verify_for_boot(),
            failover_configuration=self._verify_failover(),
        )
        return replace(report, **host_results, **program_results)

    async def have_files_changed(self) -> bool | None:
        """Whether the node's files have changed since `run`; None if that is unknown.

        It costs one command without root.
        """
        if self._stamp is not None:
            with suppress(Refused, ShellError, TimeoutError):
                async with asyncio.timeout(TEST_TIMEOUT_S):
                    return await self._make_host().read_file_stamp(self._paths) != self._stamp
        return None

    async def _verify_autostart(self) -> Verification | None:
        if self._is_whole_machine:
            # Plans only warn of a program that would not start with its machine.
            guest = await verify_node_configuration(self._node.name, [], ServiceGroup({"": self._services[0]}))
            return replace(guest, is_passed=False) if guest and guest.is_passed and guest.fix else UNSUPPORTED
        if not self._boots:
            return UNSUPPORTED if self._services else NO_SERVICE
        return combine_verifications(await run_together(*(run_test(boot.verify_autostart()) for boot in self._boots)))

    async def _verify_prerequisites(self) -> Verification | None:
        tests = [
            self._find_security_fault(),
            *(boot.verify_prerequisites(self._virtual_addresses) for boot in self._boots),
        ]
        return combine_verifications(await run_together(*(run_test(test, FILE_SEARCH_TIMEOUT_S) for test in tests)))

    async def _find_security_fault(self) -> Verification | None:
        return await self._make_host().find_security_fault() if self._node.has_shell else None

    async def _verify_configuration(self) -> Verification:
        """Test the configuration of the node's programs.

        A test that would write is left out, also where a load balancer's plugin would run the same program.
        """
        programs = list(self._inspector.list_programs(self._node).values())
        substitutes = await run_together(*map(_replace_writing_test, self._service_boots))
        harmless = {}
        for number, (service, substitute) in enumerate(zip(self._services, substitutes, strict=True)):
            if substitute is None:
                harmless[str(number)] = service
            elif programs:
                own, *names = await run_together(*map(read_program_name, (service, *programs)))
                programs = [program for program, name in zip(programs, names, strict=True) if own not in ("", name)]
        result = await verify_node_configuration(
            self._node.name, programs, ServiceGroup({} if self._is_whole_machine else harmless)
        )
        return combine_verifications([result, *substitutes]) or (NO_TEST if self._services else NO_SERVICE)

    async def _verify_failover(self) -> Verification | None:
        plugin = self._plugins.failover_plugins.get(self._node.name)
        if supports(plugin, VerifiesConfiguration):
            return await run_test(plugin.verify_configuration(self._node.name))
        return UNSUPPORTED if plugin else None

    async def _verify_data_mount(self) -> Verification | None:
        """Test that the data of a member would be mounted after a boot.

        If the data directory of a member is unknown, each path of its service may be it.
        """
        if "member" not in self._node.roles:
            return None
        paths = [self._data_path] if self._data_path else await self._list_service_paths()
        if not paths:
            return Verification(None, "its data directory is unknown", "set `data_path` in its [[nodes]] table")
        return await self._make_host().verify_mounts(paths)

    async def _verify_mounts(self) -> Verification | None:
        host = self._make_host()
        installation = self._plugins.installation_readers.get(self._node.name)
        tested_paths = {*await self._list_service_paths(), self._line.config_path}
        paths = {*tested_paths, self._line.log_path, self._data_path}
        paths.update(installation.list_paths() if supports(installation, ListsPaths) else ())
        self._paths = sorted(path for path in paths if path.startswith("/"))
        others = [path for path in self._paths if path != self._data_path]
        self._stamp, self.has_hidden_files, mounts, devices = await run_together(
            host.read_file_stamp(self._paths),
            host.has_hidden_files(sorted(tested_paths - {self._data_path})),
            run_test(host.verify_mounts(others)),
            run_test(host.verify_boot_devices()),
        )
        unknown = None if self._boots else Verification(None, "the files of its service are unknown")
        return combine_verifications([mounts, devices, unknown])

    async def _verify_updates(self) -> Verification:
        host = self._make_host()
        kernels, restarts = await run_together(
            host.read_kernels(), run_together(*(boot.find_restart_reason() for boot in self._boots))
        )
        if not kernels.next:
            return Verification(None, "the kernel of the next boot is unknown: this user sees none in /boot")
        if kernels.next != kernels.running:
            result = verify_next_kernel(self._plugins, self._snapshot, self._node, kernels)
            if result and not result.is_passed:
                return result
        if reboot := await find_reboot_reason(host, kernels):
            return Verification(True, reboot, "a reboot is due")
        if any(restarts):
            return Verification(True, "; ".join(filter(None, restarts)), "a restart is due")
        return Verification(True, "no reboot or restart is due" if self._boots else "no reboot is due")

    @property
    def _is_whole_machine(self) -> bool:
        """Whether the only service of the node is a virtual machine."""
        return bool(self._node.service_identity.virtual_machine) and self._service_boots == [None]

    @property
    def _data_path(self) -> str:
        return self._line.data_path or (self._node.data_disk.path if self._node.data_disk else "")

    async def _list_service_paths(self) -> list[str]:
        lists = await run_together(*(boot.list_used_paths() for boot in self._boots))
        return [path for paths in lists for path in paths]

    def _make_host(self) -> HostBoot:
        """Return the reader of what the node's host does at boot. Raises Refused if its host is not read."""
        facts = self._plugins.host_facts
        if not self._node.has_shell or not supports(facts, InspectsHostBoot):
            raise Refused("its host is not read: check `ssh` of the node, and [facts] in the cluster file")
        return facts.make_host_boot(self._node.name)


def _list_services(service: ServicePort | None) -> list[ServicePort]:
    if isinstance(service, ServiceGroup):
        return service.members
    return [service] if service else []


async def _replace_writing_test(boot: ServiceBoot | None) -> Verification | None:
    return await run_test(boot.replace_writing_test(), FILE_SEARCH_TIMEOUT_S) if boot else None


async def _run_tests(**tests: Awaitable[Verification | None]) -> dict[str, Verification]:
    results = await run_together(*tests.values())
    return {name: _mask(result) for name, result in zip(tests, results, strict=True) if result}


def _mask(result: Verification) -> Verification:
    """Return the result with its text masked.

    Programs quote their configuration in errors, and results are recorded.
    """
    detail = result.detail if result.is_passed else mask_log_text(result.detail)
    return replace(result, detail=clean(detail, MAX_DETAIL_LENGTH), fix=clean(result.fix, MAX_DETAIL_LENGTH))
