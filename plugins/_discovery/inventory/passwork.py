"""The `[application]` table for an installation of Passwork; the contents of its files stay on the host."""

from collections.abc import Mapping, Sequence
from pathlib import PurePosixPath
from posixpath import dirname, join
from typing import Any

from console import api
from plugins._shared.host.services import Service, read_command_stdout
from plugins.linux.installation import SAFE_PATH_PATTERN, VERSION_PATTERN
from plugins.passwork import APPLICATION_DEFAULTS, VERSION_FILE

from .installations import Installation, list_installations

VERSION_6_CONFIG = "app/config/config.ini"
VERSION_FILES = (VERSION_FILE, "version", "VERSION")
IS_MISSING_SCRIPT = '[ -x "${1%/*}" ] && [ ! -e "$1" ] && echo missing'
"""Prints `missing` only if the file surely does not exist. In a folder that this user may not enter, it may exist."""
CONTAINER_KEYS_FOLDER = "conf/keys"
CONTAINER_PATHS = {"version_file": f"www/latest/{VERSION_FILE}", "tasks_directory": "log/app/tasks"}
"""The paths of Passwork's Docker build by their setting, relative to its folder on the host."""


async def find_application(shell: api.Shell, services: Sequence[Service]) -> tuple[dict[str, Any], list[str]]:
    """The settings for `[application]`, empty without an installation; and notes on what they do not compare."""
    mounts = [PurePosixPath(path) for service in services for _, path in service.mounts]
    if keys := next((path for path in mounts if path.match(CONTAINER_KEYS_FOLDER)), None):
        settings = _make_container_settings(keys.parents[1], mounts)
        notes = _describe_missing_mounts(settings)
    elif installations := await list_installations(shell, services):
        settings = _make_settings(installations[0])
        notes = _describe_choice(installations)
    else:
        return {}, []
    directory = settings["directory"]
    if not SAFE_PATH_PATTERN.fullmatch(directory):
        return {}, [f"[application] does not accept the path '{directory}': create a link to it, and name that"]
    if settings.get("version_file") != "" and (version_file := await _find_version_file(shell, settings)):
        settings["version_file"] = version_file
    return settings, notes + await _describe_missing_files(shell, settings)


def has_health_check(settings: Mapping[str, Any]) -> bool:
    """Whether this installation has Passwork's health check, which is documented since version 7."""
    return bool(settings) and VERSION_6_CONFIG not in settings["equal_files"]


def _make_settings(installation: Installation) -> dict[str, Any]:
    """Return the settings for an installation on the host itself.

    The defaults are written too, because they apply only with Passwork's health check, which needs a token.
    """
    directory = installation.folder
    if installation.settings_file == VERSION_6_CONFIG:
        return {"directory": directory, "equal_files": [VERSION_6_CONFIG], "cron_command": "run-scheduled-tasks"}
    return {**APPLICATION_DEFAULTS, "directory": directory}


def _make_container_settings(directory: PurePosixPath, mounts: Sequence[PurePosixPath]) -> dict[str, Any]:
    """Return the settings for Passwork's Docker build.

    A path that no container uses is empty, which turns its comparison off.
    """
    paths = {
        key: path if any((directory / path).is_relative_to(mount) for mount in mounts) else ""
        for key, path in CONTAINER_PATHS.items()
    }
    return {
        "directory": str(directory),
        "key_files": [f"{CONTAINER_KEYS_FOLDER}/encryption_key"],
        "equal_files": [f"{CONTAINER_KEYS_FOLDER}/config.env"],
        **paths,
        "optional_files": [paths["version_file"]] if paths["version_file"] else [],
    }


def _describe_missing_mounts(settings: Mapping[str, Any]) -> list[str]:
    return [
        f"no container has Passwork's {dirname(path)} from the host: set `{key}` in [application]"
        for key, path in CONTAINER_PATHS.items()
        if not settings[key]
    ]


def _describe_choice(installations: Sequence[Installation]) -> list[str]:
    return [
        f"Passwork is also in {other.folder}, which is not compared: check `directory` in [application]"
        for other in installations[1:]
    ]


async def _describe_missing_files(shell: api.Shell, settings: Mapping[str, Any]) -> list[str]:
    directory = settings["directory"]

    async def is_missing(name: str) -> bool:
        return bool(await read_command_stdout(shell, "sh", "-c", IS_MISSING_SCRIPT, "sh", join(directory, name)))

    notes = [
        f"{directory} has no {name}, so the encryption key is not compared: set `key_files` in [application]"
        for name in settings.get("key_files", ())
        if await is_missing(name)
    ]
    version_file = settings.get("version_file")
    if version_file is None or (version_file and await is_missing(version_file)):
        fix = "set `version_file` in [application]"
        notes.append(f"no file with the version was found in {directory}, so it is not compared: {fix}")
    return notes


async def _find_version_file(shell: api.Shell, settings: Mapping[str, Any]) -> str | None:
    """Return the first of the usual files that has a version number, relative to `directory`, or None."""
    folder = dirname(settings.get("version_file", ""))
    names_by_path = {join(settings["directory"], folder, name): join(folder, name) for name in VERSION_FILES}
    matching = await read_command_stdout(shell, "grep", "-lsE", VERSION_PATTERN, "--", *names_by_path)
    return names_by_path.get(matching.partition("\n")[0])
