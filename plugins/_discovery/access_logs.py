"""Finds the log in which the clients of an application server can be counted.

1. Only the services on the path of its requests are asked, so the log of an idle web server is never chosen.
2. Their logs are the files that their processes have open. Where those are hidden, a web server has its usual ones.
3. The first log on that path with a recent request is chosen, because a proxy also logs what the application misses.
4. Without one, the first log that may be an access log is chosen with a doubt, unless it has another format.

Example: gunicorn has the port, and nginx runs beside it. Of gunicorn's two open logs, only one has requests.
"""

from collections.abc import Sequence
from fnmatch import fnmatchcase
from posixpath import basename, join

from console import api
from plugins._logs.clients.access_log import AccessLog
from plugins._logs.clients.new_lines import NewLineReader
from plugins._logs.discovery import OPEN_FILES_SCRIPT
from plugins._logs.jobs import JobOutput
from plugins._shared.host.facts import ReadError
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.node_paths import PLAIN_PATH_PATTERN
from plugins._shared.host.programs import APACHE, NGINX
from plugins._shared.host.services import DEADLINE_S, Service, read_command_stdout
from plugins.linux.request_path.configurations import find_web_server

NAME_PATTERN = "*access*log"
USUAL_FOLDERS = {NGINX: ("/var/log/nginx",), APACHE: ("/var/log/apache2", "/var/log/httpd")}
CONTAINER_LOG = "log/nginx/access.log"
"""The access log of Passwork's Docker build, relative to its folder on the host."""
SORT_SCRIPT = "ls -dLt -- $*"
"""Prints the files that match its arguments, beginning with the one that was written last."""
MAX_RECENT_AGE_S = 3600
"""The age up to which a request shows that a log is in use. Without health checks, a quiet site has pauses."""


async def list_logs(shell: api.Shell, services: Sequence[Service], application_folder: str) -> tuple[str, ...]:
    """Return the logs of these services in their order, and for each the newest first. Raises ShellError."""
    groups = await api.run_together(*(_list_own_logs(shell, service, application_folder) for service in services))
    return tuple(dict.fromkeys(path for group in groups for path in group))


async def _list_own_logs(shell: api.Shell, service: Service, application_folder: str) -> list[str]:
    is_container = service.plugin != "systemd"
    owner = (service.name, str(service.process_id)) if is_container else (service.name,)
    output = JobOutput(await read_command_stdout(shell, "sh", "-c", OPEN_FILES_SCRIPT, "sh", *owner))
    paths = output.list_values("log")
    if (program := find_web_server(service)) and not output.get_value("seen"):
        paths = [join(folder, NAME_PATTERN) for folder in USUAL_FOLDERS[program]]
    paths = list(map(service.to_host_path, paths))
    if is_container and application_folder:
        paths.append(join(application_folder, CONTAINER_LOG))
    patterns = [path for path in dict.fromkeys(paths) if _is_plain(path.replace(NAME_PATTERN, "log"))]
    found = await read_command_stdout(shell, "sh", "-c", SORT_SCRIPT, "sh", *patterns) if patterns else ""
    return list(filter(_is_plain, found.splitlines()))


def _is_plain(path: str) -> bool:
    return PLAIN_PATH_PATTERN.fullmatch(path) is not None


async def find_access_log(shell: api.Shell, inventory: api.Inventory) -> tuple[str, str]:
    """Return the path of the access log, empty if there is none; and why it is not known to be in use."""
    commands = CommandRunner(shell, DEADLINE_S)
    doubtful: list[tuple[str, str]] = []
    for path in inventory.logs:
        has_usual_name = fnmatchcase(basename(path), NAME_PATTERN)
        try:
            lines = await NewLineReader(AccessLog(commands, path, "", ())).read()
        except ReadError as problem:
            if has_usual_name:
                doubtful.append((path, str(problem)))
            continue
        if lines.unknown_count > lines.known_count:
            if has_usual_name:
                doubtful.append(("", f"{path} is not in the combined format"))
        elif lines.known_count and lines.read_time - lines.newest_time <= MAX_RECENT_AGE_S:
            return path, ""
        elif lines.known_count or has_usual_name:
            doubtful.append((path, f"{path} has no recent request"))
    return next(iter(doubtful), ("", ""))
