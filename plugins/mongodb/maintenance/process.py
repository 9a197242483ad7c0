"""What a running mongod reports about its process and its options."""

from typing import Any

from console.api import Immutable, split
from plugins.mongodb.client import Client
from plugins.mongodb.configuration import Document
from plugins.mongodb.measurements import EXCLUDED_METRICS, EXCLUDED_STATUS_SECTIONS


class MongodProcess(Immutable, kw_only=True):
    """One running mongod; in a container, its host name, PID and paths are those of the container."""

    hostname: str
    pid: int
    argv: tuple[str, ...]
    options: Document
    """The options of its start, from the file and the command line."""
    status: Document
    """The answer to serverStatus."""

    def get_option(self, name: str) -> Any:
        """The value of an option such as `storage.dbPath`; None if it is not set."""
        value: Any = self.options
        for key in name.split("."):
            value = value.get(key) if isinstance(value, dict) else None
        return value

    def has_argument(self, flag: str) -> bool:
        """Whether its command line has this flag, which then overrides the configuration file."""
        return any(argument.partition("=")[0] == flag for argument in self.argv)


async def read_process(client: Client) -> MongodProcess:
    """Read the process of a member, with the privileges serverStatus and getCmdLineOpts.

    Raises one of DRIVER_ERRORS.
    """
    started = await client.admin.command("getCmdLineOpts")
    status = await client.admin.command({"serverStatus": 1, **EXCLUDED_STATUS_SECTIONS, "metrics": EXCLUDED_METRICS})
    return MongodProcess(
        hostname=split(status["host"])[0],
        pid=int(status["pid"]),
        argv=tuple(started["argv"]),
        options=started["parsed"],
        status=status,
    )
