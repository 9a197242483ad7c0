"""One access log, and how this user can read it."""

import math
import time
from collections.abc import Sequence

from console import api
from plugins._logs.file_reads import make_tail_argv
from plugins._logs.files import FileSource
from plugins._logs.host import ROLES_FIX, LogHost
from plugins._logs.permissions import list_file_permissions
from plugins._logs.sites.configurations import read_virtual_hosts
from plugins._logs.sites.sharing import OTHER_SITE_MARK, Sharing, judge_sharing
from plugins._shared.host.facts import ReadError
from plugins._shared.host.file_owners import PathOwner
from plugins._shared.host.node_commands import CommandRunner

NO_LOG_PROBLEM = "`access_log` is not set"
SHARING_MAX_AGE_S = 60.0


class AccessLog:
    """The access log of one server. Its lines never leave the host, because they may have secrets."""

    def __init__(
        self,
        commands: CommandRunner,
        path: str,
        check_path: str,
        ignored_texts: Sequence[str],
        site_names: Sequence[str] = (),
    ) -> None:
        self.commands = commands
        self.path = path
        self.check_path = check_path
        """The path of the load balancer's health check; empty if it has none."""
        self.ignored_texts = (*ignored_texts, OTHER_SITE_MARK)
        """The texts that mark a line as not that of a client."""
        self._site_names = site_names
        self._sharing = Sharing()
        self._sharing_read_s = -math.inf

    async def read_sharing(self) -> Sharing:
        """Return whether and how other sites write into this log, by the web server's configuration.

        Raises ReadError.
        """
        if time.monotonic() - self._sharing_read_s > SHARING_MAX_AGE_S:
            hosts = await read_virtual_hosts(self.commands, self.path)
            self._sharing = judge_sharing(hosts, self.path, self._site_names, self.ignored_texts)
            self._sharing_read_s = time.monotonic()
        return self._sharing

    @property
    def unknown_site_problem(self) -> str:
        """Why clients are not measured if the site of a line is unknown."""
        return self._sharing.unknown_site_problem

    async def find_reading_command(self) -> Sequence[str]:
        """Return the command that prints the end of this log, with sudo if this user needs it.

        It is the command that `logs` uses, so that the same rule for sudo allows it. Raises ReadError.
        """
        if not self.path:
            raise ReadError(NO_LOG_PROBLEM)
        argv = make_tail_argv(self.path)
        direct = await self.commands.run(("tail", "-n", "1", self.path))
        if not direct.status:
            return argv
        if self.commands.uses_sudo:
            owner = await self.commands.read_fact(PathOwner(self.path))
            runner = self.commands if owner == "root" else self.commands.as_user(owner)
            if await runner.is_allowed_by_sudo(argv):
                return runner.make_command(argv).full_argv
        raise ReadError(f"{api.clean(direct.stderr.strip())}; check `access_log`; {ROLES_FIX}")

    async def list_permissions(self) -> Sequence[api.Permission]:
        if not self.path:
            return ()
        host = LogHost(self.commands.shell, self.commands.host)
        try:
            return await list_file_permissions(host, [FileSource("web server", self.path)], uses_groups=True)
        except ReadError as problem:
            return (
                api.Permission(
                    where=f"root shell on {host.commands.host}", problem=str(problem), host=host.commands.host
                ),
            )
