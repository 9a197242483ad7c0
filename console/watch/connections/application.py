"""The application's files in the connection test: what can be read on no server is never compared."""

from collections.abc import Sequence
from functools import partial

from console.base.system.tasks import run_together
from console.base.values.text import join_names
from console.cluster.layout import NodeLine
from console.watch.connections.row import CheckSkipped, CheckWarned, ConnectionTester
from console.watch.inspection.hosts import HostList
from console.watch.instances.plugin_instances import PluginInstances

NOT_COMPARED = "the keys, settings and versions of the servers are not compared"
MISSING_TABLE_FIX = (
    "Add [application] with `directory`, `key_files`, `equal_files` and `version_file`, "
    "or repeat `watchkeeper init` with --force"
)
WRONG_PATH_FIX = "Correct `directory` or this path in [application]; an empty value turns its comparison off"


async def run_application_test(
    runner: ConnectionTester, plugins: PluginInstances, hosts: HostList, nodes: Sequence[NodeLine]
) -> None:
    """Test that the application's files can be read on the servers.

    This follows the tests of the hosts, so that a failed login is not repeated.
    """
    shells = plugins.shell_name_by_node
    servers = [node.name for node in nodes if "app" in node.roles and node.name in shells]
    if len(servers) > 1:
        reached = [name for name in servers if (hosts.get_label(shells[name]), "login") in runner.passed]
        await runner.run("application", "files", partial(_check_files, plugins, reached))


async def _check_files(plugins: PluginInstances, servers: Sequence[str]) -> str:
    if not plugins.installation_readers:
        raise CheckWarned(f"the cluster file has no [application] table, so {NOT_COMPARED}", MISSING_TABLE_FIX)
    if not servers:
        raise CheckSkipped("not tested: no server was reached over SSH")
    readers = [plugins.installation_readers[name] for name in servers]
    items = [item for found in await run_together(*(reader.look() for reader in readers)) for item in found.items]
    read = {item.title for item in items if item.value}
    if unread := {item.title: item.read_error for item in items if item.title not in read}:
        reasons = "; ".join(f"{title}: {reason}" for title, reason in unread.items())
        raise CheckWarned(f"read on no server, and so not compared: {reasons}", WRONG_PATH_FIX)
    if not read:
        raise CheckSkipped("not tested: [application] names no file")
    return f"can be read: {join_names(sorted(read))}"
