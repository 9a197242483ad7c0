"""What a person must do on the hosts during a replacement. Plugins read the differences, and write the lines."""

from collections.abc import Mapping

from msgspec.structs import replace

from console.base.system.error import OperatorError
from console.base.values.address import split
from console.base.values.immutable import Immutable
from console.base.values.reason import CONNECTION_FAILURES
from console.base.values.text import clean, join_names
from console.change.actions.nodes.instructions import complete_instructions, describe_boot_fix
from console.change.replacement.machines import NodePair
from console.change.replacement.steps import list_other_balancers
from console.cluster.findings.signs_of_life import gives_no_sign_of_life
from console.cluster.identity.nodes import NodeIndex
from console.cluster.layout import Layout
from console.cluster.removed_nodes import is_in_use
from console.cluster.routing.virtual_addresses import list_virtual_addresses
from console.cluster.snapshot import Health, Snapshot
from console.cluster.snapshot.database_access import AccessQuery
from console.cluster.snapshot.machines import get_machine_name
from console.cluster.snapshot.preparation import Instruction, Preparation
from console.ports.capabilities import supports
from console.ports.protocols import ComparesNewBalancers, EditsConnectionStrings, NewBalancer, Refused, ShellError
from console.ports.protocols.declaration import UNSUPPORTED_REASON
from console.watch.inspection.database_access import read_database_access
from console.watch.instances.plugin_instances import PluginInstances


class HostWork(Immutable):
    """What a person must still do on the hosts for one step. Without differences, nothing is left to do."""

    preparation: Preparation
    is_required: bool = True
    """Whether the work must be done. If not, the operator may continue although differences are listed."""


async def read_balancer_work(
    plugins: PluginInstances, snapshot: Snapshot, pair: NodePair, plugin_by_balancer: Mapping[str, object]
) -> HostWork:
    """Compare the new host with one that stays, or else with the old one.

    What can never be checked blocks nothing. Raises OperatorError if a host that should answer does not.
    """
    peers = list_other_balancers(snapshot, pair) or [pair.old]
    shell_names = plugins.shell_name_by_node
    try:
        found = await _compare_balancer(
            plugin_by_balancer.get(peers[0]), _open_hosts(plugins, snapshot, pair.new, peers)
        )
    except (Refused, ShellError) as problem:
        if problem.reason.code in CONNECTION_FAILURES and not gives_no_sign_of_life(snapshot, peers[0]):
            raise OperatorError(f"Cannot compare {pair.new} with {peers[0]}: {problem}") from None
        by_hand = Instruction(f"Configure {pair.new} by hand, so that it takes the place of {pair.old}.")
        unchecked = Preparation(differences=(f"not checked: {problem}",), instructions=(by_hand,))
        return HostWork(unchecked, is_required=False)
    instructions = list(found.instructions)
    if found.restart_line:
        node = snapshot.find_node(pair.new)
        instructions += describe_boot_fix(node) if node else ()
        instructions.append(Instruction("", (found.restart_line,), pair.new))
    complete = complete_instructions(snapshot, pair.new, found.copies, instructions, shell_names)
    return HostWork(replace(found, instructions=complete))


def _open_hosts(plugins: PluginInstances, snapshot: Snapshot, name: str, peers: list[str]) -> NewBalancer:
    """Return the new load balancer with the shells of its host and of its peers. Raises Refused without them."""
    shell_names = plugins.shell_name_by_node
    if plugins.shells is None or not {name, *peers} <= shell_names.keys():
        raise Refused("the cluster file has no shell for a load balancer")
    machine = get_machine_name(snapshot.nodes, name)
    others = {node.name for node in snapshot.nodes if get_machine_name(snapshot.nodes, node.name) != machine}
    entries = (entry for server in snapshot.app_servers if server.name in others for entry in server.entries)
    return NewBalancer(
        name=name,
        shell=plugins.shells.on(shell_names[name]),
        peer_shells={peer: plugins.shells.on(shell_names[peer]) for peer in peers},
        virtual_addresses=tuple(shared.address for shared in list_virtual_addresses(snapshot)),
        server_names=tuple(entry.server for entry in entries if entry.balancer in peers),
    )


async def _compare_balancer(plugin: object, new: NewBalancer) -> Preparation:
    """Return how the new load balancer differs from its peers, by their plugin. Raises Refused or ShellError."""
    if not supports(plugin, ComparesNewBalancers):
        raise Refused(UNSUPPORTED_REASON)
    found = await plugin.compare_new_balancer(new)
    lines = [*(copy.path for copy in found.copies), *(line for each in found.instructions for line in each.lines)]
    if any(clean(line) != line for line in lines):  # a shell would get other lines than the plugin has written
        raise Refused("a path is too long, or cannot be shown")
    return found


async def read_connection_work(
    plugins: PluginInstances, snapshot: Snapshot, layout: Layout, pair: NodePair
) -> HostWork:
    """Return the edits that put the new member into the application's connection strings.

    They are not required: drivers find the new member through any other that their string names.
    """
    members = NodeIndex(layout.role("member"))
    new_host = next(node.address for node in members if node.name == pair.new)
    running = (server.name for server in snapshot.app_servers if server.health is Health.UP)
    in_use = {name for name in running if is_in_use(snapshot, name, "app")}
    answers = await read_database_access(plugins, snapshot, AccessQuery())
    read = [access for access in answers if access.server in in_use and access.strings]
    machines_by_line: dict[str, list[str]] = {}
    unread = in_use - {access.server for access in read}
    for access in read:
        reader = plugins.installation_readers.get(access.server)
        for address in {address for string in access.strings for address in string.addresses}:
            if (node := members.find_by_address(address)) is None or node.name != pair.old:
                continue
            if supports(reader, EditsConnectionStrings):
                line = reader.replace_host_command(split(address)[0], new_host)
                machines_by_line.setdefault(line, []).append(get_machine_name(snapshot.nodes, access.server))
            else:
                unread.add(access.server)
    differences = [f"the application still names {pair.old}"] if machines_by_line else []
    instructions = [
        Instruction(f"Enter on {join_names(machines)}, as root:", tuple(line.splitlines()))
        for line, machines in machines_by_line.items()
    ]
    if unread:
        differences.append(f"not checked on {join_names(unread)}")
        instructions.append(Instruction(f"If the application names {pair.old} there, replace it with {new_host}."))
    return HostWork(Preparation(differences=tuple(differences), instructions=tuple(instructions)), is_required=False)


def describe_task_move(pair: NodePair) -> HostWork:
    """Return the request to set up the background tasks by hand: only the old machine had their command."""
    difference = f"no server but {pair.old} is known to run the application's background tasks"
    by_hand = Instruction(f"Set up its cron job on {pair.new}, as the application's manual describes.")
    return HostWork(Preparation(differences=(difference,), instructions=(by_hand,)), is_required=False)
