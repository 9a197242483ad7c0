"""Separates the sockets of a program from those of `nginx -t`, which listens on the configured ports until it ends.

Any console may run that test at any time. Without root, ss shows only the unit of the login, such as ssh.service.
"""

import asyncio
import re
from collections.abc import Sequence
from contextlib import suppress

from plugins._shared.host.facts import ReadError
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.processes import Processes
from plugins._shared.host.service_processes import Listener, Listeners

PROGRAM_PATTERN = "^(nginx|openresty)"
TEST_OPTION_PATTERN = re.compile(r"-q?[tT]q?")
MAX_READINGS = 6
PAUSE_S = 0.5


async def drop_test_sockets(commands: CommandRunner, sockets: Sequence[Listener]) -> Sequence[Listener]:
    """Return those of these sockets, which were just read, that do not belong to a configuration test.

    That is proved for a socket that is open before and after a moment without a test. One that outlasts all readings
    counts too, and so does one that cannot be read again.
    """
    with suppress(ReadError):
        for _ in range(MAX_READINGS):
            if not sockets:
                break
            if may_be_test := await _may_test_run(commands):
                await asyncio.sleep(PAUSE_S)
            still_open = {(each.port, each.inode) for each in await commands.read_fact(Listeners())}
            sockets = [each for each in sockets if (each.port, each.inode) in still_open]
            if not may_be_test:
                break
    return sockets


async def _may_test_run(commands: CommandRunner) -> bool:
    """Whether nginx may be testing a configuration. A process that is ending has no arguments, but its sockets."""
    try:
        processes = await commands.read_fact(Processes(PROGRAM_PATTERN))
    except ReadError:  # as with hidepid
        return True
    return any(not each.arguments or any(map(TEST_OPTION_PATTERN.fullmatch, each.arguments)) for each in processes)
