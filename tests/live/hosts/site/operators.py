"""A user without root who runs watchkeeper on the bastion."""

import asyncio
import compileall
import json
import os
import signal
import subprocess
import uuid
from asyncio.subprocess import PIPE, Process
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path
from typing import Any, NamedTuple

from tests.live.hosts import machine
from tests.live.hosts.lab import Lab
from tests.live.hosts.layout import BASTION, HAPROXY_CONFIG
from tests.live.hosts.site.files import CHECKOUT, find_archive, link_folder
from tests.live.hosts.site.web_servers import TLS_OPTIONS

COMMAND_TIMEOUT_S = 300.0
CLUSTER = "site"
CLUSTER_FILE = f".config/watchkeeper/clusters/{CLUSTER}.toml"
SEED_URI = f"mongodb://db1/?{TLS_OPTIONS}"
INIT_ARGUMENTS = (
    *("init", "--name", CLUSTER, "--environment", "test", "--mongodb", SEED_URI, "--discover"),
    *(f"--haproxy={name}=ssh://{name}{HAPROXY_CONFIG}" for name in ("lb1", "lb2")),
    *("--monitor-user=watchkeeper=monitor.password", "--operator-user=watchkeeper-operator=operator.password"),
    *("--health-token=health.token", "--domain=lb1,app1,db1=a", "--domain=lb2,app2,db2=b", "--domain=db3=c"),
)


class Output(NamedTuple):
    code: int
    stdout: str
    stderr: str

    @property
    def text(self) -> str:
        return self.stdout + self.stderr


@dataclass
class Operator:
    lab: Lab
    name: str
    command_folder: str = ""
    """Where the bastion has the `watchkeeper` that this user runs. If it is empty, the user runs this checkout."""
    environment: dict[str, str] = field(default_factory=dict)

    def make_command(self, *argv: str) -> list[str]:
        """The command that runs any program as this user, in the home directory; also for a terminal."""
        home, shared = f"/home/{self.name}", self.lab.layout.folder(BASTION) / "shared"
        folder = self.command_folder or install_checkout(shared)
        variables = {"HOME": home, "USER": self.name, "LOGNAME": self.name, "PATH": f"{folder}:/usr/bin"}
        variables |= {"LANG": "C.UTF-8", "TERM": "xterm-256color", **self.environment}
        return [
            *machine.make_entry_command(self.lab.processes[BASTION.name]),
            *("/usr/bin/setpriv", "--reuid", self.name, "--regid", self.name, "--init-groups"),
            *("/usr/bin/env", "-i", "-C", home, *(f"{name}={value}" for name, value in variables.items()), *argv),
        ]

    async def start(self, *arguments: str) -> Process:
        """Start watchkeeper with three pipes."""
        argv = self.make_command("watchkeeper", *arguments)
        return await asyncio.create_subprocess_exec(*argv, stdin=PIPE, stdout=PIPE, stderr=PIPE, start_new_session=True)

    async def kill(self, process: Process) -> None:
        """End a started command with SIGKILL."""
        os.killpg(process.pid, signal.SIGKILL)
        await process.communicate()

    async def call(self, *arguments: str, stdin: str = "") -> Output:
        """Run watchkeeper to its end, with any exit code."""
        process = await self.start(*arguments)
        process.stdin.write(stdin.encode())
        process.stdin.close()
        try:
            stdout, stderr = await asyncio.wait_for(process.communicate(), COMMAND_TIMEOUT_S)
        finally:
            if process.returncode is None:
                await self.kill(process)
        assert b"Traceback" not in stderr, stderr.decode()
        return Output(process.returncode, stdout.decode(), stderr.decode())

    async def succeed(self, *arguments: str) -> Output:
        """As `call`; the exit code must be 0."""
        output = await self.call(*arguments)
        assert output.code == 0, f"{arguments}: exit code {output.code}\n{output.text}"
        return output

    async def read_json(self, *arguments: str) -> Any:
        return json.loads((await self.succeed(*arguments, "--json")).stdout)

    async def try_action(self, action: str, target: str, *options: str) -> Output:
        """Run a safe or degraded plan, with any exit code."""
        return await self.call("run", action, target, *options, "--reason", "a test", "--confirm", target, "--again")

    async def run_action(self, action: str, target: str, *options: str) -> Output:
        """As `try_action`; the run must succeed."""
        output = await self.try_action(action, target, *options)
        assert output.code == 0, f"{action} {target} {options}: exit code {output.code}\n{output.text}"
        return output

    def run_script(self, script: str) -> None:
        subprocess.run(self.make_command("sh", "-ec", script), check=True, timeout=COMMAND_TIMEOUT_S)

    def read(self, path: str) -> str:
        return self.lab.run(BASTION.name, "cat", f"/home/{self.name}/{path}")

    def write(self, path: str, text: str) -> None:
        """Write a private file below the home directory."""
        script = 'umask 077; mkdir -p "${1%/*}" && printf %s "$2" >"$1"'
        user = ("setpriv", "--reuid", self.name, "--regid", self.name, "--clear-groups")
        self.lab.run(BASTION.name, *user, "sh", "-c", script, "sh", f"/home/{self.name}/{path}", text)


@cache
def install_checkout(shared: Path, checkout: Path = CHECKOUT) -> str:
    """Copy a checkout to the bastion; returns the folder of the command.

    It runs with the Python and the libraries of the archive, because the bastion's own Python is too old.
    """
    name = uuid.uuid4().hex[:8]  # another process may be running its own copy
    if not (shared / "python").exists():
        options = ("--directory", shared, "--strip-components", "1", "--wildcards", "--no-wildcards-match-slash")
        subprocess.run(["tar", "-xzf", find_archive(), *options, "*/python"], check=True)
    for part in ("console", "plugins", "themes"):
        compileall.compile_dir(checkout / part, quiet=1)  # there, the result also serves the next run
        link_folder(checkout / part, shared / name / part)
    program = shared / name / "watchkeeper"
    program.write_text(
        f"#!{machine.SHARED}/python/bin/python3\nimport os, sys\n"
        "os.environ.setdefault('SSL_CERT_FILE', '/etc/ssl/certs/ca-certificates.crt')\n"
        "from console.cli import main\nsys.exit(main())\n"
    )
    program.chmod(0o755)
    return f"{machine.SHARED}/{name}"


def execute_on_site(lab: Lab, name: str, command: tuple[str, ...]) -> None:
    """Replace this process with a command of root on the host `name`, or else of that operator on the bastion."""
    if name in lab.processes:
        argv = [*machine.make_entry_command(lab.processes[name]), *command]
    else:
        argv = Operator(lab, name).make_command(*command)
    os.execvp(argv[0], argv)
