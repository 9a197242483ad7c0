"""Tests whether a node would start with the files on its disk. Each of its programs and services may have a test."""

import asyncio
from collections.abc import Awaitable, Sequence
from contextlib import suppress

from msgspec.structs import replace

from console.base.secrets import describe_plugin_failure, hide_secrets
from console.base.system.tasks import run_together
from console.base.values.reason import TUNNEL_FAILURES, ReasonCode
from console.cluster.snapshot.inspection import Verification
from console.ports.capabilities import supports
from console.ports.protocols import Refused, ShellError, VerifiesConfiguration
from console.ports.protocols.declaration import UNSUPPORTED_REASON
from console.ports.protocols.node import NamesProgram
from console.watch.instances.service_group import ServiceGroup, combine_verifications

TEST_TIMEOUT_S = 12.0
"""The time limit of one test. Those of the process and of the configuration must end within that of an inspection."""
UNANSWERED_CODES = (
    ReasonCode.NO_ANSWER,
    ReasonCode.CONNECTION_CLOSED,
    ReasonCode.CONNECTION_REFUSED,
    *TUNNEL_FAILURES,
)
UNSUPPORTED = Verification(None, UNSUPPORTED_REASON)


async def verify_node_configuration(
    node: str, programs: Sequence[object], service: object, timeout_s: float = TEST_TIMEOUT_S
) -> Verification | None:
    """The worst result of all tests; None if the node has no known test. Never raises.

    If a service and a load balancer test the same program, the service decides: it knows the arguments and the user
    of the next start. The load balancer tests only what the service could not, because each test is a call of sudo.
    """
    services = service.members if isinstance(service, ServiceGroup) else [service]
    part_s = timeout_s / 2  # for the names and for a substitute, so that all ends within the limit of an inspection
    names = await run_together(*(read_program_name(each, part_s) for each in programs))
    service_names = await run_together(*(read_program_name(each, part_s) for each in services)) if any(names) else ()
    substitutes: list[object] = [None] * len(services)
    others = []
    for program, name in zip(programs, names, strict=True):
        if name and name in service_names:
            substitutes[service_names.index(name)] = program
        else:
            others.append(program)

    async def test_service(own: object, substitute: object) -> Verification | None:
        result = await _test(node, own, timeout_s)
        second = None if _is_decided(result) else await _test(node, substitute, part_s)
        return second if _is_decided(second) else result

    async def test_program(program: object) -> Verification | None:
        return await _test(node, program, timeout_s) if supports(program, VerifiesConfiguration) else UNSUPPORTED

    return combine_verifications(
        await run_together(*map(test_service, services, substitutes, strict=True), *map(test_program, others))
    )


async def run_test(test: Awaitable[Verification | None], timeout_s: float = TEST_TIMEOUT_S) -> Verification | None:
    """Return the result of a test, or an unknown result if it raises or takes too long.

    The failure of one test must not hide a mismatch that another has found.
    """
    try:
        result = await asyncio.wait_for(test, timeout_s)
    except (Refused, ShellError) as problem:
        result = Verification(None, str(problem), is_unanswered=problem.reason.code in UNANSWERED_CODES)
    except Exception as error:  # noqa: BLE001 - a plugin may raise anything
        result = Verification(None, describe_plugin_failure(error, timeout_s), is_unanswered=True)
    return result and replace(result, detail=hide_secrets(result.detail))


async def read_program_name(plugin: object, timeout_s: float = TEST_TIMEOUT_S) -> str:
    """Return the name of the program that a plugin tests; empty if unknown. The plugin's test then reports why."""
    if supports(plugin, NamesProgram):
        with suppress(Exception):
            return await asyncio.wait_for(plugin.read_program_name(), timeout_s)
    return ""


async def _test(node: str, plugin: object, timeout_s: float) -> Verification | None:
    if not supports(plugin, VerifiesConfiguration):
        return None
    return await run_test(plugin.verify_configuration(node), timeout_s)


def _is_decided(result: Verification | None) -> bool:
    return result is not None and result.is_passed is not None
