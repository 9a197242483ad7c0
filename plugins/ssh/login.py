"""The command with which the user's own `ssh` logs in to a host: as the same user, by the same route, to the same key.

The console may be a restricted login, so this `ssh` gives nothing but the remote shell: it has no escape character,
runs no local command, and accepts no unknown host key.
"""

import shlex
from math import ceil

from console.api import ShellError

from .openssh import find_client, make_config_option
from .target import ConnectionSettings, Target, resolve_target

RESTRICTIONS = {"EscapeChar": "none", "PermitLocalCommand": "no", "StrictHostKeyChecking": "yes"}


async def make_login_argv(spec: str, settings: ConnectionSettings) -> list[str]:
    """Return the `ssh` command that opens a shell on a host. Raises ShellError."""
    try:
        program = find_client()
        target = await resolve_target(spec, settings)
        return [program, *await _list_arguments(program, target, settings), "-t", "--", target.name]
    except (OSError, ValueError) as error:
        raise ShellError(settings.describe_config_error(spec, error)) from None


async def _list_arguments(program: str, target: Target, settings: ConnectionSettings) -> list[str]:
    config = target.configuration
    options = RESTRICTIONS | _make_connection_options(target)
    if not settings.use_agent:
        options["IdentityAgent"] = "none"
    if target.proxy_jump:
        # Not `-J`: ssh would not pass the other options on to the jump host.
        jump = await resolve_target(target.proxy_jump, settings)
        forwarding = ["-W", f"[{config.host}]:{config.port}", "--", jump.name]
        argv = [program, *await _list_arguments(program, jump, settings), *forwarding]
        options["ProxyCommand"] = _escape_tokens(shlex.join(argv))
    elif config.get("proxyjump"):  # `Host *` makes the jump host its own jump host
        options["ProxyJump"] = "none"
    arguments = [*make_config_option(settings.config_path), "-l", config.user, "-p", str(config.port)]
    for name, value in options.items():
        arguments += ["-o", f"{name}={value}"]
    return arguments


def _make_connection_options(target: Target) -> dict[str, str]:
    """Return the options with which `ssh` connects as the console does.

    The keepalives end a shell whose host has lost its power: without an escape character, nothing else could.
    """
    files = (str(path).replace("\\", "\\\\").replace('"', '\\"') for path in target.known_hosts_files)
    options = {
        "HostName": _escape_tokens(target.configuration.host),
        "UserKnownHostsFile": _escape_tokens(" ".join(f'"{file}"' for file in files)),
        "GlobalKnownHostsFile": "/dev/null",  # they are among the others
        "ConnectTimeout": str(ceil(target.timeout_s)),
        "ServerAliveInterval": str(ceil(target.options["keepalive_interval"])),
    }
    known = target.known_keys
    if known.node_name and known.host_name in (known.node_name, f"[{known.node_name}]:{target.configuration.port}"):
        options["HostKeyAlias"] = known.host_name  # its key is listed only under the name of the node
    return options


def _escape_tokens(text: str) -> str:
    return text.replace("%", "%%")
