"""The jobs, and the commands with which the console and Ansible do them."""

import json
import shlex
import shutil
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from plugins._commands.facts import UPDATE_COMMANDS
from tests.bench.actions.site import BenchSite

FOLDER = Path(__file__).parent
ANSIBLE_PACKAGES = "ansible==15.1.0 pymongo==4.21.0"
UPDATE_COMMAND = UPDATE_COMMANDS["apt-get"]


class Job(NamedTuple):
    console_arguments: Sequence[str]
    playbook_arguments: Sequence[str]


JOBS = {
    "out-and-back": Job(["run maint app2", "run ready app2"], ["--limit app2 --tags out", "--limit app2 --tags back"]),
    "step-down": Job(["run step-down"], ["--limit primary --tags step-down"]),
    "rolling-restart": Job(["runbook run rolling-restart"], [""]),
    "patch-night": Job(
        [f"runbook run rolling-patch --param balancers=none --param {shlex.quote(f'command={UPDATE_COMMAND}')}"],
        [f"--tags all,patch --extra-vars {shlex.quote(json.dumps({'update_command': UPDATE_COMMAND}))}"],
    ),
}
HOST_JOBS = ("rolling-restart", "patch-night")
LAB_JOBS = ("out-and-back", "step-down", "rolling-restart")


class Console(NamedTuple):
    name: str
    checkout: Path

    def list_commands(self, site: BenchSite, job: Job) -> list[list[str]]:
        console = site.make_console_command(self.checkout)
        confirmation = ["--reason=a benchmark", f"--confirm={site.name}"]
        return [[*console, *shlex.split(arguments), *confirmation] for arguments in job.console_arguments]


class Ansible:
    name = "Ansible"

    def __init__(self, program: str) -> None:
        if not (found := shutil.which(program)):
            sys.exit(
                f"{program} was not found. Install it in a virtual environment of its own, and name it:\n"
                f"  python3 -m venv /tmp/ansible && /tmp/ansible/bin/pip install {ANSIBLE_PACKAGES}\n"
                "  python -m tests.bench.actions --ansible-playbook /tmp/ansible/bin/ansible-playbook"
            )
        self._program = found
        self._home = Path(tempfile.mkdtemp())

    def list_commands(self, site: BenchSite, job: Job) -> list[list[str]]:
        inventory = self._home / "inventory.json"
        inventory.write_text(json.dumps(site.make_inventory()))
        ansible = [
            "env",
            f"ANSIBLE_CONFIG={FOLDER / 'ansible.cfg'}",
            f"ANSIBLE_HOME={self._home}",
            f"ANSIBLE_SSH_CONTROL_PATH_DIR={self._home}",
            *site.make_ansible_command(self._program),
            f"--inventory={inventory}",
            str(FOLDER / "playbook.yml"),
        ]
        return [[*ansible, *shlex.split(arguments)] for arguments in job.playbook_arguments]


type Tool = Console | Ansible
