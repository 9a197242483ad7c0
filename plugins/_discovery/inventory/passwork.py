"""Finds an installation of Passwork by its files; their contents stay on the host."""

from collections.abc import Mapping, Sequence
from pathlib import PurePosixPath
from typing import Any

from console import api
from plugins._shared.host.scripts import load_script
from plugins._shared.host.services import Service, read_command_stdout

FIND_PASSWORK_SCRIPT = """for folder in /var/www /var/www/* /var/www/html/* /opt/* /srv/*; do
  if [ -e "$folder/init/config.env" ] || { [ -d "$folder/init" ] && [ ! -x "$folder/init" ]; }; then echo "$folder"; fi
done"""
VERSION_6_CONFIG = "app/config/config.ini"
"""Other applications have this path too, so the script for the tasks or the section `mongo` must exist."""
FIND_VERSION_6_SCRIPT = load_script(__file__, "passwork_6.sh")
CONTAINER_KEYS_FOLDER = "conf/keys"
CONTAINER_PATHS = {"version_file": "www/latest/.passwork_component", "tasks_directory": "log/app/tasks"}
"""On the host, below the folder of Passwork's Docker build."""


async def find_application(shell: api.Shell, services: Sequence[Service]) -> dict[str, Any]:
    """The settings for `[application]`; empty without an installation."""
    mounts = [PurePosixPath(path) for service in services for _, path in service.mounts]
    if keys := next((path for path in mounts if path.match(CONTAINER_KEYS_FOLDER)), None):
        return _make_container_settings(keys.parents[1], mounts)
    directory = (await read_command_stdout(shell, "sh", "-c", FIND_PASSWORK_SCRIPT)).partition("\n")[0]
    if directory:
        return _make_settings(directory, "init")
    directory = (await read_command_stdout(shell, "sh", "-c", FIND_VERSION_6_SCRIPT)).partition("\n")[0]
    settings = {"directory": directory, "equal_files": [VERSION_6_CONFIG], "cron_command": "run-scheduled-tasks"}
    return settings if directory else {}


def has_health_check(settings: Mapping[str, Any]) -> bool:
    """It is documented since version 7."""
    return bool(settings) and VERSION_6_CONFIG not in settings["equal_files"]


def list_notes(settings: Mapping[str, Any]) -> list[str]:
    return [
        f"no container has Passwork's {PurePosixPath(path).parent} from the host: set `{key}` in [application]"
        for key, path in CONTAINER_PATHS.items()
        if settings.get(key) == ""
    ]


def _make_settings(directory: str, keys: str) -> dict[str, Any]:
    return {"directory": directory, "key_files": [f"{keys}/encryption_key"], "equal_files": [f"{keys}/config.env"]}


def _make_container_settings(directory: PurePosixPath, mounts: Sequence[PurePosixPath]) -> dict[str, Any]:
    """A path that no container uses is empty, which turns its comparison off."""
    paths = {
        key: path if any((directory / path).is_relative_to(mount) for mount in mounts) else ""
        for key, path in CONTAINER_PATHS.items()
    }
    optional_files = [paths["version_file"]] if paths["version_file"] else []
    return {**_make_settings(str(directory), CONTAINER_KEYS_FOLDER), **paths, "optional_files": optional_files}
