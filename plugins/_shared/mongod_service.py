"""The service of a member, and the paths of its data and log."""

import re
from collections.abc import Sequence

from console import api
from plugins._shared.host.services import Service, read_arguments
from plugins._shared.mongod_options import (
    DEFAULT_CONFIG_PATH,
    DEFAULT_DATA_PATH,
    DEFAULT_PORT,
    STREAM_PREFIXES,
    add_defaults,
    parse_arguments,
    parse_config,
)

PROGRAM_NAME_PATTERN = r"mongo|mongod|mongodb|psmdb|percona-server-mongodb|mongodb-(community|enterprise)-server"
SHELL_PROGRAMS = ("sh", "bash", "dash", "env")
OPTION_BY_SETTING = {"data_path": "--dbpath", "log_path": "--logpath"}
SET_PATHS_FIX = "check `data_path` and `log_path` of the node"


async def find_mongod_service(
    shell: api.Shell, services: Sequence[Service], port: int | None
) -> tuple[list[Service], dict[str, str], list[str]]:
    """Return the service of the mongod with this port, the settings for its paths, and notes on unknown paths.

    The list of services is empty unless exactly one has that port.
    """
    found = []
    port = port or DEFAULT_PORT
    for service in services:
        if service.matches_program(PROGRAM_NAME_PATTERN):
            options, problem = await _read_options(shell, service)
            # A container may publish another port than mongod's own, as in `-p 27018:27017`.
            published = dict(service.ports)
            has_port = port in published if published else options.get("--port", str(port)) == str(port)
            if has_port:
                found.append((service, options, problem))
    if len(found) != 1:
        return [], {}, [f"{problem}; {SET_PATHS_FIX}" for _, _, problem in found if problem]
    [(service, options, problem)] = found
    paths = {key: options[option] for key, option in OPTION_BY_SETTING.items() if option in options}
    if paths.get("log_path", "").startswith(STREAM_PREFIXES):
        del paths["log_path"]
    notes = [f"{problem}; {SET_PATHS_FIX}"] if problem else []
    notes += [
        f"mongod's path {api.clean(path)} is relative; set `{key}`" for key, path in paths.items() if path[:1] != "/"
    ]
    if service.plugin != "systemd" and "--config" in options:  # outside of a container, mongod reports the path itself
        paths["config_path"] = options["--config"]
    return [service], {key: on_host for key, path in paths.items() if (on_host := service.to_host_path(path))}, notes


async def _read_options(shell: api.Shell, service: Service) -> tuple[dict[str, str], str]:
    """Return mongod's options from its command line and its file, and a note on what is unknown or assumed."""
    arguments = await read_arguments(shell, service)
    if is_wrapped := service.program in SHELL_PROGRAMS:  # as in Percona's unit; the options may be one argument
        arguments = re.findall(r"""[^\s"';<>]+""", " ".join(arguments))
    options = parse_arguments(arguments)
    path = options.get("--config") or (DEFAULT_CONFIG_PATH if {"$OPTIONS", "${OPTIONS}"} & {*arguments} else "")
    if is_wrapped and not path and "--dbpath" not in options:
        return options, f"{service.name} starts mongod through a script, so its paths are unknown"
    if not path:
        return options if service.plugin == "systemd" else add_defaults(options), ""
    if not (host_path := service.to_host_path(path)):
        return options, f"{api.clean(path)} of {service.name} was not found on the host"
    result = await api.ReadingShell(shell).run(["cat", "--", host_path])
    if result.status:
        return options, f"this user cannot read {host_path}"
    try:
        options = parse_config(result.stdout) | options
    except api.Refused as problem:
        return options, f"{host_path}: {problem}"
    # The name may also be misspelled, or in the wrong block.
    assumption = f"{host_path} has no storage.dbPath, so {DEFAULT_DATA_PATH} is assumed"
    return add_defaults(options), "" if "--dbpath" in options else assumption
