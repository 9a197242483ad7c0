"""A bastion as a password manager has it: no Python, the archive, and SSH through one gateway only."""

import shutil
from collections.abc import Iterator
from contextlib import contextmanager

from tests.live.hosts import machine
from tests.live.hosts.layout import BASTION, SPARE
from tests.live.hosts.site.files import USERS, find_archive
from tests.live.hosts.site.operators import Operator
from tests.live.hosts.site.site import Site

SSH_CONFIG = f"""\
Host gateway
    HostName {SPARE.name}

Host * !gateway
    ProxyCommand ssh -W %h:%p gateway
"""
HIDDEN_PYTHON = "/root/python.tar"
PYTHON_PATHS = "usr/bin/python* usr/lib/python*"


@contextmanager
def restrict_bastion(site: Site) -> Iterator[list[Operator]]:
    """Yields the operators. Each has unpacked the archive, and has no secret in a file."""
    site.lab.run(BASTION.name, "nft", f"insert rule inet site output ip daddr != {{ {SPARE.name}, 127.0.0.1 }} drop")
    site.lab.run(BASTION.name, "sh", "-ec", f"cd /; tar -cf {HIDDEN_PYTHON} --remove-files {PYTHON_PATHS}")
    try:
        yield [_install(site, name) for name in USERS]
    finally:
        site.lab.run(BASTION.name, "tar", "-xf", HIDDEN_PYTHON, "-C", "/")


def install_archive(site: Site, name: str) -> Operator:
    """The operator with this name, who runs the archive of `make dist` instead of the checkout."""
    shutil.copyfile(find_archive(), site.layout.folder(BASTION) / "shared/archive.tar.gz")
    operator = Operator(site.lab, name, command_folder=f"/home/{name}/.local/bin")
    script = f"""tar -xzf {machine.SHARED}/archive.tar.gz
        mkdir -p ~/.local/bin; ln -s ~/watchkeeper-*/bin/watchkeeper ~/.local/bin"""
    operator.run_script(script)
    return operator


def _install(site: Site, name: str) -> Operator:
    operator = install_archive(site, name)
    operator.write(".ssh/config", SSH_CONFIG)
    operator.run_script('rm ~/*.password ~/health.token ~/ca.pem; test -z "$(command -v python3)"')
    return operator
