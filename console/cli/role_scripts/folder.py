"""Writes the scripts into a folder, and says how each one is run."""

import shlex
from collections.abc import Sequence
from pathlib import Path

from console.base.system.files import describe_world_writable_risk, write_atomically
from console.cli.common.settings import UsageError
from console.cli.role_scripts.host_script import format_host_script, make_file_name
from console.cli.role_scripts.team_file import make_team_files
from console.cluster.identity.shell_names import make_ssh_argv, strip_jump_hosts
from console.config.clusterfile import ClusterFile
from console.config.locations import get_system_config_dir
from console.ports.protocols import Permission, ScriptFile, Use

ROOT_WARNING = (
    "warning: root can read every file, so the rules that the group needs to read files are missing. Run this command "
    "with the SSH login of a member of the group."
)


class ScriptFolder:
    """The files for one use and one user or group."""

    def __init__(self, path: Path, file: ClusterFile, use: Use, unix_group: str) -> None:
        self._path = path
        self._file = file
        self._use = use
        self._unix_group = unix_group

    def write(self, permissions: Sequence[Permission], *, with_team_file: bool) -> list[str]:
        """Write the scripts, and return the lines that say what to do next. Raises UsageError."""
        hosts = dict.fromkeys(item.host for item in permissions if item.step and item.user)
        scripts = list(dict.fromkeys(item.script for item in permissions if item.script))
        users = {table: user for script in scripts for table, user in script.new_users}
        needs_team_file = with_team_file and (hosts or scripts) and (users or self._unix_group)
        try:
            team_files = (
                make_team_files(self._file, users, is_for_group=bool(self._unix_group)) if needs_team_file else {}
            )
            commands = [self._write_host_script(host, permissions) for host in hosts]
            commands += self._write_other_scripts(scripts)
            lines = ["Read each script, then run it. Its first lines say how to remove what it installs.", *commands]
            if not commands:
                return ["No script was written."]
            if team_files:
                lines += ["Then install the team's copy of the cluster file:", self._write_team_files(team_files)]
        except OSError as error:
            raise UsageError(
                f"--scripts: cannot write to {self._path}: {error.strerror}; give another folder"
            ) from None
        if self._unix_group and any(item.user == "root" for item in permissions):
            lines.append(ROOT_WARNING)
        return lines

    def _write_host_script(self, host: str, permissions: Sequence[Permission]) -> str:
        on_host = [item for item in permissions if item.host == host]
        text = format_host_script(self._file.table.name, self._use, self._unix_group, on_host)
        path = self._write_file(make_file_name(host), text)
        return f"  {self._format_ssh_command(host, on_host)} sudo sh -s < {path}"

    def _format_ssh_command(self, host: str, permissions: Sequence[Permission]) -> str:
        names = (name for name in self._file.shell_hosts_by_node.values() if strip_jump_hosts(name) == host)
        user = next(item.user for item in permissions if item.user)
        return shlex.join(make_ssh_argv(next(names, host), user))

    def _write_other_scripts(self, scripts: Sequence[ScriptFile]) -> list[str]:
        commands = []
        for index, script in enumerate(scripts):
            is_name_used = any(earlier.name == script.name for earlier in scripts[:index])
            path = self._write_file(f"{index}-{script.name}" if is_name_used else script.name, script.text)
            commands.append(f"  {script.command} {path}")
        return commands

    def _write_team_files(self, texts: dict[str, str]) -> str:
        paths = [self._write_file(f"shared/{name}", text) for name, text in texts.items()]
        return f"  sudo install -D -m 644 -t {shlex.quote(str(get_system_config_dir() / 'clusters'))} {' '.join(paths)}"

    def _write_file(self, name: str, text: str) -> str:
        """Write one file, and return its path, quoted for a shell. Raises UsageError if every user could change it."""
        path = self._path / name
        path.parent.mkdir(parents=True, exist_ok=True)
        write_atomically(path, text)
        if risk := describe_world_writable_risk(path):
            path.unlink()
            raise UsageError(f"--scripts: root would run {path}, but {risk}")
        return shlex.quote(str(path))
