"""A machine reports which one it is."""

import getpass
import socket

import pytest

from console.api import Context, ShellError
from console.cluster.identity.shared_machines import MachineTracker
from console.watch.polling.source import HostReader
from plugins._shared.host.local import LocalShell
from plugins.linux import Linux
from plugins.ssh import read_machine
from tests.cluster.test_shared_machines import make_layout
from tests.plugins.support.ssh_daemon import sshd
from tests.plugins.support.ssh_server import Network

pytestmark = pytest.mark.thorough


async def test_it_is_read_through_sshd_despite_the_output_of_a_login_script(network: Network) -> None:
    with sshd(network, 'ForceCommand printf "hostname is shown here"; eval "$SSH_ORIGINAL_COMMAND"') as port:
        network.alias("db1", port)
        shells = network.shells(username=getpass.getuser())
        machine = await shells.read_machine("db1", ["localhost"], with_containers=True)
        await shells.close()
    assert (machine.hostname, machine.connected_ip) == (socket.gethostname(), "127.0.0.1")
    assert "127.0.0.1" in machine.ips & machine.ips_by_name["localhost"]
    assert machine.instance_id == (await read_machine(LocalShell(), [], with_containers=False)).instance_id


async def test_a_user_without_commands_gets_the_fix(network: Network) -> None:
    with sshd(network, "ForceCommand true") as port:
        network.alias("db1", port)
        shells = network.shells(username=getpass.getuser())
        with pytest.raises(ShellError, match="allow this user to run commands"):
            await shells.read_machine("db1", [])
        await shells.close()


async def test_two_names_of_one_host_are_one_machine(network: Network) -> None:
    layout = make_layout("web app 192.0.2.1", "db member pw1.corp.test")
    facts = Linux(Linux.Settings(), Context(name="facts"))
    with sshd(network) as port:
        network.alias("*", port)
        shells = network.shells(username=getpass.getuser())
        hosts = [await HostReader(facts, shells, node.name, node.address, node.name).read() for node in layout.nodes]
        await shells.close()
    assert [node.machine for node in MachineTracker().add_machines(layout, hosts).nodes] == ["pw1", "pw1"]
