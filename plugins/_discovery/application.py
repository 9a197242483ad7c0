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
TIMEOUT_S = 20.0


async def read_application(shell: api.Shell, inventory: api.Inventory) -> api.WrittenApplication:
    installation = inventory.application_settings
    files = [join(installation["directory"], path) for path in installation.get("equal_files", ())]
    places = list(files)
    output = ""
    if inventory.settings.get("service", {}).get("plugin", "systemd") == "systemd":
        places += [f"unit:{name}" for name in inventory.services]
    else:
        for container in (await list_containers(shell))[0]:
            if container.name in inventory.services:
                places += [path for _, path in container.mounts]
                output += await _run_filter(shell, CONTAINER_SCRIPT, container.plugin, container.name)
    output += await _run_filter(shell, STRINGS_SCRIPT, *places)
    settings = await _read_passwork_settings(shell, files[0]) if inventory.health_plugin else {}
    public_name = re.match(r"https?://([\w.-]+)(:\d+)?(/|$)", settings.get("APP_URL", ""), re.ASCII)
    return api.WrittenApplication(
        members_by_source=next(filter(None, map(_parse_sources, re.split("(?m)^rank$", output))), {}),
        settings_path="".join(files[:1]),
        health_token=settings.get("HEALTH_CHECK_TOKEN", ""),
        public_name=public_name[1] if public_name else "",
        trusted_proxies=tuple(re.findall(r"[^\s,]+", settings.get("TRUSTED_PROXIES", ""))),
    )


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
