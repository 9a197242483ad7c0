"""Asks the plugins of a node for its clues: bounded, printable, and with every secret hidden."""

import asyncio
from collections.abc import Collection

from msgspec.structs import replace

from console.base.secrets import describe_plugin_failure, hide_secrets
from console.base.system.tasks import run_together
from console.base.values.text import clean
from console.cluster.evidence.clues import Clue, HostClues
from console.ports.protocols import ShellError
from console.ports.protocols.clues import ListsPaths, ReadsClues
from console.watch.instances.plugin_instances import PluginInstances
from console.watch.instances.service_group import ServiceGroup

READ_TIMEOUT_S = 12.0
MAX_CLUES_PER_PLUGIN = 40


async def read_clues(
    plugins: PluginInstances, node: str, *, period_s: float, secrets: Collection[str] = ()
) -> HostClues:
    """Return the clues of a node from all its plugins. Never raises.

    The error of one plugin is in `problem`, and the clues of the others are kept.
    """
    service = plugins.services.get(node)
    services = service.members if isinstance(service, ServiceGroup) else [service]
    ports: list[object] = [*services, plugins.host_facts, plugins.replica_set]
    installation: object = plugins.installation_readers.get(node)

    def mask(text: str) -> str:
        return clean(hide_secrets(text, secrets))

    def mask_clue(clue: Clue) -> Clue:
        return replace(
            clue,
            source=mask(clue.source),
            subject=mask(clue.subject),
            text=mask(clue.text),
            unit_to_stop=mask(clue.unit_to_stop),
        )

    async def ask(reader: ReadsClues) -> HostClues:
        try:
            paths = installation.list_paths() if isinstance(installation, ListsPaths) else ()
            async with asyncio.timeout(READ_TIMEOUT_S):
                clues = await reader.read_clues(node, period_s, paths)
            return HostClues(node=node, clues=tuple(map(mask_clue, clues[:MAX_CLUES_PER_PLUGIN])))
        except ShellError as error:
            return HostClues(node=node, problem=str(error))
        except Exception as failure:  # noqa: BLE001 - a plugin may raise anything
            return HostClues(node=node, problem=describe_plugin_failure(failure, READ_TIMEOUT_S))

    answers = await run_together(*(ask(port) for port in ports if isinstance(port, ReadsClues)))
    if not answers:
        return HostClues(node=node, problem=f"no plugin can ask {node}: check [shell] and [facts] in the cluster file")
    problems = dict.fromkeys(mask(answer.problem) for answer in answers if answer.problem)
    unique: dict[Clue, Clue] = {}
    for clue in (clue for answer in answers for clue in answer.clues):
        unique.setdefault(replace(clue, unit_to_stop=""), clue)  # the service knows its ports better than the host
    return HostClues(node=node, clues=tuple(unique.values()), problem="; ".join(problems))
