"""Runs report.sh on an application server, as one command, and reads its output.

A connection string is not read if it has a variable or an `@` after its hosts in the same line, or if its password has
a space or one of `/,;:<|=` without percent-encoding. The hosts of `mongodb+srv://` are not looked up. Only the members'
names and ports are tested then.
"""

from collections.abc import Iterator, Mapping, Sequence

from console import api
from plugins._shared.containers.service import ContainerService
from plugins._shared.host.connection_filter import SED_PROGRAM
from plugins._shared.host.facts import ReadError
from plugins._shared.host.file_owners import FIND_OWNER_FUNCTION
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.output import describe_failure
from plugins._shared.host.scripts import format_variables, load_script
from plugins.linux.installation import LinuxInstallation

REPORT_SCRIPT = load_script(__file__, "report.sh")
PATHS_SCRIPT = load_script(__file__, "paths.sh")
DEADLINE_S = 9.0
DEFAULT_PORT = 27017
PHP_OPTION = "serverSelectionTryOnce=false"


async def read_access(
    shell: api.Shell, node: str, is_running_by_address: Mapping[str, bool], node_plugins: Sequence[object]
) -> api.DatabaseAccess:
    """Return a server's connection strings, and whether it reaches each member. Raises ReadError."""
    installation = next((plugin for plugin in node_plugins if isinstance(plugin, LinuxInstallation)), None)
    containers = [plugin for plugin in node_plugins if isinstance(plugin, ContainerService)]
    script = _make_script(is_running_by_address, installation, containers)
    result = await CommandRunner(shell, DEADLINE_S).run(["sh", "-s"], stdin=script, calls_sudo=True)
    lines = result.stdout.splitlines()
    if "end" not in lines:
        raise ReadError(api.Reason(f"the test did not finish: {describe_failure(result)}", api.ReasonCode.NO_ANSWER))
    paths = tuple(sorted(_parse_paths(lines), key=lambda path: path.address))
    is_outside_container = bool(containers) and "container" not in lines
    problem = ""
    if "no-programs" in lines:
        problem = "the test needs bash, getent and timeout, or php"
    elif untested := is_running_by_address.keys() - {path.address for path in paths}:
        problem = f"the test of {api.join_names(sorted(untested))} had no result"
    elif is_outside_container and all(path.is_broken for path in paths):  # they may be in a network of the engine
        problem = "the test cannot run in the container, and its host reaches no member"
        paths = ()
    return api.DatabaseAccess(
        server=node,
        paths=paths,
        paths_problem=problem,
        is_outside_container=is_outside_container,
        strings=tuple(dict.fromkeys(_parse_strings(result.stdout, uses_php="php" in lines))),
        strings_problem=_find_strings_problem(lines),
    )


def _make_script(
    is_running_by_address: Mapping[str, bool],
    installation: LinuxInstallation | None,
    containers: Sequence[ContainerService],
) -> str:
    """Return report.sh with its variables for this server.

    A container that needs sudo is not entered: a rule for that would open the application's keys.
    """
    tests = (f"{'connect' if runs else 'resolve'}={address}" for address, runs in is_running_by_address.items())
    variables = {
        "tests": " ".join(tests),
        "default_port": str(DEFAULT_PORT),
        "filter": SED_PROGRAM,
        "paths_script": PATHS_SCRIPT,
        "directory": installation.directory if installation else "",
        "files": " ".join(installation.connection_files) if installation else "",
        "may_use_sudo": "yes" if installation and installation.uses_sudo else "",
        "engine": containers[0].engine_command if containers else "",
        "containers": " ".join(service.container_name for service in containers if not service.uses_sudo),
    }
    assignments = format_variables(**variables)
    return assignments + FIND_OWNER_FUNCTION + REPORT_SCRIPT


def _find_strings_problem(lines: Sequence[str]) -> str:
    for line in lines:
        match line.split("|"):
            case ["denied", path]:
                return f"permission denied for {path}; `watchkeeper config roles` prints the sudo rule"
    return ""


def _parse_paths(lines: Sequence[str]) -> Iterator[api.DatabasePath]:
    for line in lines:
        match line.split("|"):
            case ["path", address, ips, problem]:
                reason = api.classify(problem.lower())
                yield api.DatabasePath(address=address, ips=tuple(sorted(ips.split())), port_problem=reason)


def _parse_strings(output: str, *, uses_php: bool) -> Iterator[api.ConnectionString]:
    """Yield the connection strings in the report.

    Given one host and no name of a set, PHP's driver looks for no other member; most other drivers do.
    """
    for section in f"\n{output}".split("\nhosts=")[1:]:
        hosts, *words = section.split("\n")
        addresses = tuple(_add_default_port(host) for host in hosts.split(",") if host)
        yield api.ConnectionString(
            addresses=addresses,
            is_direct=len(addresses) == 1 and ("direct" in words or (uses_php and "set" not in words)),
            waits_for_primary="waits" in words,
            missing_option=PHP_OPTION if uses_php and "waits" not in words else "",
        )


def _add_default_port(host: str) -> str:
    return host if ":" in host.rpartition("]")[2] else f"{host}:{DEFAULT_PORT}"
