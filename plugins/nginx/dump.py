"""Gets the files of a configuration from `nginx -T`, on a load balancer or in a container."""

from collections.abc import Sequence

from console import api
from plugins._shared.host.facts import ReadError
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.output import TRUNCATION_MARK, override_output_limit
from plugins._shared.web_servers.nginx_statements import ParseError

from .errors import explain_failed_dump

DUMP_FILE_HEADER_PREFIX = "# configuration file "
"""Begins the line that `nginx -T` writes before each file."""


async def run_dump(commands: CommandRunner, argv: Sequence[str], *, privileged: bool) -> api.Completed:
    """Run `nginx -T`, and return its result. Private keys stay on the host. Raises ReadError."""
    with override_output_limit(api.CONFIG_LIMIT_BYTES):
        return await commands.with_masked_keys().run(argv, privileged=privileged)


def parse_dump(command: str, result: api.Completed) -> dict[str, str]:
    """The texts by path, the main file first. Raises ReadError unless they are complete."""
    if result.status:
        raise ReadError(explain_failed_dump(command, result))
    if TRUNCATION_MARK in result.stdout:
        size = f"the configuration is larger than {api.CONFIG_LIMIT_BYTES // 1024} KiB, as {command} prints it"
        raise ReadError(api.Reason(size, api.ReasonCode.CONFIGURATION, fix="shorten the configuration"))
    try:
        return split_config_dump(result.stdout)
    except ParseError as problem:
        raise ReadError(f"cannot read the configuration: {problem}") from None


def split_config_dump(dump: str) -> dict[str, str]:
    """The files that `nginx -T` prints, the main one first. Raises ParseError."""
    files: dict[str, str] = {}
    name = ""
    lines = list[str]()
    for line in dump.split("\n"):
        if line.startswith(DUMP_FILE_HEADER_PREFIX) and line.endswith(":"):
            if name:
                files[name] = "\n".join(lines)
            name = line.removeprefix(DUMP_FILE_HEADER_PREFIX)[:-1]
            lines = []
        else:
            lines.append(line)
    if not name:
        raise ParseError("nginx -T printed no configuration file")
    return {**files, name: "\n".join(lines)}
