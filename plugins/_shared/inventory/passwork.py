"""Finds an installation of Passwork by the names of its files; none of them is read."""

from collections.abc import Sequence
from typing import Any

from console import api

from .services import Service, read_command_stdout

FIND_INSTALLATION_SCRIPT = """for folder in /var/www /var/www/* /opt/* /srv/*; do
  if [ -e "$folder/init/config.env" ] || { [ -d "$folder/init" ] && [ ! -x "$folder/init" ]; }; then echo "$folder"; fi
done"""


async def find_installation(shell: api.Shell, services: Sequence[Service]) -> dict[str, Any]:
    """The settings for `[application]`; empty without an installation."""
    mounts = (path for service in services for _, path in service.mounts if path.endswith("/conf/keys"))
    directory, keys = next(mounts, "").removesuffix("/conf/keys"), "conf/keys"
    if not directory:
        directory, keys = (
            (await read_command_stdout(shell, "sh", "-c", FIND_INSTALLATION_SCRIPT)).partition("\n")[0],
            "init",
        )
    files = {"key_files": [f"{keys}/encryption_key"], "equal_files": [f"{keys}/config.env"]}
    return {"directory": directory, **files} if directory else {}
