"""The service of a member, and the paths of its data and log."""

from collections.abc import Sequence
from contextlib import suppress
from itertools import pairwise

from console import api

from .services import Service, read_output

PROGRAMS = r"mongo|mongod|mongodb|psmdb|percona-server-mongodb|mongodb-(community|enterprise)-server"
DEFAULT_PORT, DEFAULT_CONFIG, DEFAULT_DATA_PATH = 27017, "/etc/mongod.conf", "/data/db"
CONFIG_KEYS = {"--port": ("net", "port"), "--dbpath": ("storage", "dbPath"), "--logpath": ("systemLog", "path")}


async def find_service(
    shell: api.Shell, services: Sequence[Service], port: int | None
) -> tuple[list[Service], dict[str, str]]:
    """The one mongod with this port, and the settings for its paths; nothing if it could be several."""
    found, port = [], port or DEFAULT_PORT
    for service in services:
        if service.matches(PROGRAMS):
            options = await _read_options(shell, service)
            if port in service.ports if service.ports else options.get("--port", str(port)) == str(port):
                found.append((service, options))
    if len(found) != 1:
        return [], {}
    [(service, options)] = found
    paths = {"data_path": options.get("--dbpath", ""), "log_path": options.get("--logpath", "")}
    return [service], {key: host_path for key, path in paths.items() if (host_path := service.to_host_path(path))}


async def _read_options(shell: api.Shell, service: Service) -> dict[str, str]:
    """From the command line and the configuration file; without defaults if that file cannot be read."""
    import yaml  # here, because only `init` needs it

    running = await read_output(shell, "cat", f"/proc/{service.process_id}/cmdline") if service.process_id else ""
    arguments = running.split("\0") if running else service.arguments
    options = dict(pairwise(part for argument in arguments for part in argument.split("=", 1)))
    defaults = {"--port": str(DEFAULT_PORT), "--dbpath": DEFAULT_DATA_PATH}
    path = options.get("--config") or options.get("-f") or (DEFAULT_CONFIG if "$OPTIONS" in arguments else "")
    if not path:
        return options if service.plugin == "systemd" else defaults | options
    with suppress(yaml.YAMLError, RecursionError, *api.MALFORMED):
        config = yaml.safe_load(await read_output(shell, "cat", "--", service.to_host_path(path)))
        values = {option: (config.get(section) or {}).get(key) for option, (section, key) in CONFIG_KEYS.items()}
        return defaults | {key: str(value) for key, value in values.items() if isinstance(value, str | int)} | options
    return options
