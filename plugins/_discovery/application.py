"""Finds the members that an application uses, and its health token. Its database login stays on the host."""

import re
from posixpath import join

from console import api
from plugins._shared.host.connection_filter import SED_PROGRAM
from plugins._shared.host.scripts import load_script
from plugins._shared.host.services import list_containers
from plugins._shared.mongod_options import DEFAULT_PORT

STRINGS_SCRIPT = load_script(__file__, "strings.sh")
CONTAINER_SCRIPT = """echo "source=the environment of the container $3"
"$2" inspect --type container --format '{{range .Config.Env}}{{println .}}{{end}}' -- "$3" | sed -nE "$1"
"""
PASSWORK_SETTINGS_PATTERN = r"^\s*(HEALTH_CHECK_TOKEN|APP_URL|TRUSTED_PROXIES)\s*="
SETTING_PATTERN = re.compile(r"""^[ \t]*(\w+)[ \t]*=[ \t]*(?:"(.*?)"|'(.*?)'|(\S*))""", re.MULTILINE)
PUBLIC_URL_PATTERN = re.compile(r"https?://(?P<host>[\w.-]+)(:\d+)?(/|$)", re.ASCII)
TIMEOUT_S = 20.0


async def read_application(shell: api.Shell, inventory: api.Inventory) -> api.WrittenApplication:
    """Return what the application on a host is configured with: its members and, for Passwork, its own settings."""
    installation = inventory.application_settings
    settings_files = [join(installation["directory"], path) for path in installation.get("equal_files", ())]
    output = await _search_connection_strings(shell, inventory, settings_files)
    settings = await _read_passwork_settings(shell, settings_files[0]) if inventory.health_plugin else {}
    public_url = PUBLIC_URL_PATTERN.match(settings.get("APP_URL", ""))
    return api.WrittenApplication(
        members_by_source=_parse_most_reliable_sources(output),
        settings_path=settings_files[0] if settings_files else "",
        health_token=settings.get("HEALTH_CHECK_TOKEN", ""),
        public_name=public_url["host"] if public_url else "",
        trusted_proxies=tuple(re.findall(r"[^\s,]+", settings.get("TRUSTED_PROXIES", ""))),
    )


async def _search_connection_strings(shell: api.Shell, inventory: api.Inventory, settings_files: list[str]) -> str:
    """Return the hosts of the application's connection strings with their sources, in the format of `strings.sh`.

    It searches the settings files, and the application's units, or else the environment and mounts of its containers.
    """
    places = list(settings_files)
    container_output = ""
    service_plugin = inventory.settings.get("service", {}).get("plugin", "systemd")
    if service_plugin == "systemd":
        places += [f"unit:{name}" for name in inventory.services]
    else:
        containers, _notes = await list_containers(shell)
        for container in containers:
            if container.name in inventory.services:
                places += [path for _, path in container.mounts]
                container_output += await _run_filter(shell, CONTAINER_SCRIPT, container.plugin, container.name)
    return container_output + await _run_filter(shell, STRINGS_SCRIPT, *places)


def _parse_most_reliable_sources(output: str) -> dict[str, tuple[api.WrittenServer, ...]]:
    """Return the members by source, from the first section of the output that has any.

    A line `rank` separates the sections, and the most reliable one comes first.
    """
    for section in re.split("(?m)^rank$", output):
        if members_by_source := _parse_sources(section):
            return members_by_source
    return {}


async def _run_filter(shell: api.Shell, script: str, *arguments: str) -> str:
    """Run a script that gets SED_PROGRAM as its first argument, and return its output.

    The script is sent as the input, because sudo writes all arguments to the host's log.
    """
    argv = ["sh", "-s", "--", SED_PROGRAM, *arguments]
    return (await shell.run(argv, stdin=f"{{\n{script}}} </dev/null\n".encode(), timeout_s=TIMEOUT_S)).stdout


async def _read_passwork_settings(shell: api.Shell, path: str) -> dict[str, str]:
    lines = (await shell.run(["grep", "-E", PASSWORK_SETTINGS_PATTERN, "--", path])).stdout
    return {name: "".join(values) for name, *values in SETTING_PATTERN.findall(lines)}


def _parse_sources(output: str) -> dict[str, tuple[api.WrittenServer, ...]]:
    """Return the members that each source of a connection string names.

    By the convention of dotenv, `.env.local` replaces the defaults in `.env`.
    """
    found: dict[str, tuple[api.WrittenServer, ...]] = {}
    source = ""
    for kind, value in re.findall("(?m)^(source|hosts)=(.+)", output):
        if kind == "source":
            source = value
            continue
        hosts = (api.split(address) for address in value.split(",") if address)
        members = tuple(api.WrittenServer(name=host, address=host, port=port or DEFAULT_PORT) for host, port in hosts)
        is_another = found.get(source, members) != members
        found[f"{source} (string {len(found) + 1})" if is_another else source] = members
    return {source: members for source, members in found.items() if f"{source}.local" not in found}
