"""The commands that the form of a runbook proposes, from the package managers of the hosts."""

from console.change.actions.nodes.run_command import LAB_UPDATE_COMMAND
from console.change.runbook.format import Runbook
from console.change.runbook.machines import find_main_role
from console.change.runbook.operator import RunbookSession
from console.cluster.snapshot.machines import keep_one_per_machine
from console.cluster.snapshot.questions import CommandHostQuestion


async def read_proposals(session: RunbookSession, runbook: Runbook) -> dict[str, str]:
    """Return the proposed commands by parameter; none unless one command fits all hosts that have answered."""
    names = [parameter.name for parameter in runbook.table.parameters if parameter.proposal]
    if not names:
        return {}
    snapshot = session.snapshot
    nodes = (node for node in snapshot.nodes if node.has_shell and find_main_role(snapshot, node.name))
    questions = [CommandHostQuestion(node.name) for node in keep_one_per_machine(nodes)]
    await session.poller.inspect(*questions)
    hosts = filter(None, (session.snapshot.get_inspection(question).answer for question in questions))
    commands = {LAB_UPDATE_COMMAND if host.is_lab else host.update_command for host in hosts}
    return dict.fromkeys(names, commands.pop()) if len(commands) == 1 and "" not in commands else {}
