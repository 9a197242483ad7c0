"""All logs of one node: bounded, each event once, and with every secret hidden."""

import asyncio
from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence

from msgspec.structs import replace

from console.base.secrets import describe_plugin_failure, hide_secrets
from console.base.values.text import clean, format_name_suggestion
from console.cluster.evidence.log_entries import LogExcerpt
from console.ports.capabilities import supports
from console.ports.protocols import ExplainsLog, LogRequest, ReadsLogs, ShellError, TellsLog
from console.watch.instances.plugin_instances import PluginInstances
from console.watch.instances.service_group import ServiceGroup
lazy from console.cluster.evidence.masking import mask_entry

READ_TIMEOUT_S = 20.0
MAX_PROBLEM_LENGTH = 600


async def read_node_logs(
    plugins: PluginInstances,
    node: str,
    *,
    period_s: float,
    problems_only: bool,
    positions: Mapping[str, str] = {},
    secrets: Collection[str] = (),
    neighbours: frozenset[str] = frozenset(),
) -> tuple[LogExcerpt, ...]:
    """Return one masked excerpt for each log of a node. Never raises.

    With the `positions` of the previous read, only later entries come.
    """
    request = LogRequest(
        node=node, period_s=period_s, problems_only=problems_only, positions=dict(positions), neighbours=neighbours
    )
    excerpts = await read_unmasked_entries(plugins, request, secrets)
    if not any(excerpt.entries for excerpt in excerpts):
        return excerpts
    return await asyncio.to_thread(_mask_entries, excerpts, tuple(secrets))


async def read_unmasked_entries(
    plugins: PluginInstances, request: LogRequest, secrets: Collection[str]
) -> tuple[LogExcerpt, ...]:
    """Return at least one excerpt of a node's logs, with its problem masked, but not its entries. Never raises."""
    node = request.node
    request = replace(
        request,
        services=list_log_services(plugins, node),
        explainers=list_explainers(plugins, node),
        replica_set=plugins.replica_set,
    )
    excerpts: Sequence[LogExcerpt] = ()
    try:
        async with asyncio.timeout(READ_TIMEOUT_S):
            reader = plugins.host_facts if supports(plugins.host_facts, ReadsLogs) else plugins.get_log_reader()
            excerpts = list(_remove_copies(await reader.read_logs(request)))
        problem = "" if excerpts else _explain_missing_logs(plugins, node)
    except ShellError as error:
        problem = str(error)
    except Exception as failure:  # noqa: BLE001 - a plugin may raise anything
        problem = describe_plugin_failure(failure, READ_TIMEOUT_S)

    def mask(text: str) -> str:
        return clean(hide_secrets(text, secrets), MAX_PROBLEM_LENGTH)

    excerpts = excerpts or [LogExcerpt(node=node, source="", location="", problem=problem)]
    return tuple(replace(excerpt, problem=mask(excerpt.problem), fix=mask(excerpt.fix)) for excerpt in excerpts)


def list_log_services(plugins: PluginInstances, node: str) -> dict[str, TellsLog]:
    port = plugins.services.get(node)
    services: Mapping[str, object] = port.members_by_name if isinstance(port, ServiceGroup) else {"": port}
    return {name: service for name, service in services.items() if isinstance(service, TellsLog)}


def list_explainers(plugins: PluginInstances, node: str) -> list[ExplainsLog]:
    """The plugins whose programs may run on the node; each explains only the lines of its own program."""
    ports: tuple[object, ...] = (plugins.replica_set, plugins.balancers.get(node), plugins.get_health_check(node))
    return [port for port in ports if isinstance(port, ExplainsLog)]


def _explain_missing_logs(plugins: PluginInstances, node: str) -> str:
    if node in plugins.services:
        return f"the service plugin of {node} cannot read logs"
    hint = f"{nearest}otherwise " if (nearest := format_name_suggestion(node, plugins.services)) else ""
    return f"{node} has no `service` in the cluster file: {hint}add it to read its log"


def _remove_copies(excerpts: Sequence[LogExcerpt]) -> Iterator[LogExcerpt]:
    """Yield the excerpts without the entries that an earlier log has too.

    An entry is a copy if that log has its message within a second; each original has one copy in a log.
    """
    originals: Counter[tuple[str, int]] = Counter()
    for excerpt in excerpts:
        unmatched = originals.copy()
        entries = []
        for entry in excerpt.entries:
            keys = [(entry.message, int(entry.at.timestamp()) + shift_s) for shift_s in (0, -1, 1)]
            if key := next(filter(unmatched.get, keys), None):
                unmatched[key] -= 1
            else:
                originals[keys[0]] += 1
                entries.append(entry)
        yield replace(excerpt, entries=tuple(entries))


def _mask_entries(excerpts: Sequence[LogExcerpt], secrets: Collection[str]) -> tuple[LogExcerpt, ...]:
    return tuple(
        replace(excerpt, entries=tuple(mask_entry(entry, secrets) for entry in excerpt.entries)) for excerpt in excerpts
    )
