"""What bundled plugins can test about the next boot. These protocols are no part of the plugin API."""

from collections.abc import Collection, Sequence
from typing import Protocol, runtime_checkable

from console.base.values.immutable import Immutable
from console.cluster.snapshot.inspection import Verification


class Kernels(Immutable, kw_only=True):
    """The releases of a host's kernel; each is empty if it is unknown."""

    running: str
    next: str
    """The one that a reboot would start."""


class ServiceBoot(Protocol):
    """The next boot of one unit or container. Its methods raise Refused or ShellError."""

    async def verify_autostart(self) -> Verification:
        """Test whether anything starts it at boot."""

    async def verify_prerequisites(self, virtual_addresses: Collection[str]) -> Verification:
        """Test what its start needs, and the test of its configuration does not cover."""

    async def list_used_paths(self) -> Sequence[str]:
        """Return the files and folders of the host that it needs."""

    async def replace_writing_test(self) -> Verification | None:
        """Return a result in place of the test of its configuration, if that would write a file; else None."""

    async def find_restart_reason(self) -> str | None:
        """Return why a restart is due; None if none is."""


class HostBoot(Protocol):
    """The next boot of one host. Its methods raise Refused or ShellError."""

    async def verify_mounts(self, paths: Sequence[str]) -> Verification:
        """Test whether these paths would be on the same file systems again."""

    async def verify_boot_devices(self) -> Verification:
        """Test whether all devices exist for which the boot would wait."""

    async def find_security_fault(self) -> Verification | None:
        """Return a result if the boot would enforce a policy that is not enforced now."""

    async def read_kernels(self) -> Kernels:
        """Return the kernel that runs, and the next one."""

    async def find_reboot_reason(self) -> str | None:
        """Return why a reboot is due, apart from a new kernel; None if none is."""

    async def read_file_stamp(self, paths: Sequence[str]) -> str:
        """Return a text that changes with these files, and with those that decide how the node starts."""

    async def has_hidden_files(self, paths: Sequence[str]) -> bool:
        """Whether a file of `read_file_stamp` can change unseen, because its folder is closed to this user."""


@runtime_checkable
class InspectsServiceBoot(Protocol):
    """A service whose next boot can be tested."""

    def make_service_boot(self) -> ServiceBoot: ...


@runtime_checkable
class InspectsHostBoot(Protocol):
    """A plugin for the facts of hosts that can test their next boot."""

    def make_host_boot(self, node: str) -> HostBoot:
        """Return the tests for the host of a node, which must have a shell."""


@runtime_checkable
class JudgesKernels(Protocol):
    """A replica set that knows on which kernels its members run."""

    def verify_kernel(self, version: str, kernel: str, working_kernel: str = "") -> Verification:
        """Test whether a member of this version runs on `kernel`, given that it runs on `working_kernel`."""


@runtime_checkable
class ReadsInstalledVersion(Protocol):
    """A replica set that can read which version is installed on the host of a member."""

    async def read_installed_version(self, node: str) -> str:
        """Return the version that a member would run at its next start. Raises Refused if that is unknown."""
