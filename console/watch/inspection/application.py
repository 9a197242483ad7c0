"""Tests that `service` and `size` of an application server name its application, and not only its web server.

1. A table passes if it has a service at which requests end.
2. It fails if it has only services that pass requests on, or if the application is known to be another service.
3. Otherwise it is "not checked" only if something points to another service.

Example: nginx passes requests to gunicorn in shop.service. `unit = "nginx.service"` fails by rule 2.
"""

import json
from collections.abc import Collection, Sequence

from msgspec.structs import replace

from console.base.values.text import join_names
from console.cluster.snapshot import Node
from console.cluster.snapshot.inspection import ApplicationStart, Verification
from console.ports.capabilities import supports
from console.ports.protocols import Refused, ShellError
from console.ports.protocols.request_path import (
    NamedService,
    NamesService,
    PathService,
    ReadsApplicationStart,
    ReadsRequestPath,
    RequestPath,
)
from console.watch.inspection.configuration_checks import run_test
from console.watch.instances.plugin_instances import PluginInstances
from console.watch.instances.service_group import ServiceGroup

OPT_OUT_FIX = "if `service` does have the application, set `check_application = false` there"


async def verify_application(
    plugins: PluginInstances, node: Node, ports: Collection[int]
) -> tuple[Verification | None, Verification | None]:
    """Test that the `service` and the `size` of a server name its application. Never raises.

    Each of the two results is None where there is nothing to test.
    """
    reader = plugins.host_facts
    services = _list_named_services(plugins.services.get(node.name))
    is_wanted = "app" in node.roles and ports and services and services[0].checks_application
    if not is_wanted or not supports(reader, ReadsRequestPath):
        return None, None
    path = RequestPath()

    async def read_path() -> None:
        nonlocal path
        path = await reader.read_request_path(node.name, ports, services)

    if failure := await run_test(read_path()):
        return failure, failure
    sizes = _list_named_services(plugins.size_plugins.get(node.name))
    return judge_table(path, node, "service", services), judge_table(path, node, "size", sizes)


async def read_application_start(plugins: PluginInstances, node: Node, ports: Collection[int]) -> ApplicationStart:
    """Return when the application itself started, also if `service` lacks it. Raises Refused if that is unknown."""
    reader = plugins.host_facts
    if node.name not in plugins.shell_name_by_node or not supports(reader, ReadsApplicationStart):
        raise Refused("its host is not read")
    services = _list_named_services(plugins.services.get(node.name))
    if node.name in plugins.services and not services:  # its commands may restart a part of a unit, like supervisorctl
        raise Refused("its `service` names no unit or container")
    try:
        services, doubt = await _choose_applications(reader, node, ports, services)
        return replace(await reader.read_application_start(node.name, ports, services), doubt=doubt)
    except ShellError as problem:
        raise Refused(str(problem)) from None


async def _choose_applications(
    reader: object, node: Node, ports: Collection[int], named: list[NamedService]
) -> tuple[list[NamedService], str | None]:
    """Return the services whose start counts, and why they may lack the application. Raises ShellError."""
    if not (named and named[0].checks_application and supports(reader, ReadsRequestPath)):
        return named, None
    path = await reader.read_request_path(node.name, ports, named)
    result = judge_table(path, node, "service", named)
    if result is None or result.is_passed:
        return named, None
    if result.is_passed is False and path.applications:
        return [replace(named[0], plugin=each.plugin, name=each.name) for each in path.applications], None
    return named, result.detail


def judge_table(path: RequestPath, node: Node, table: str, named: Sequence[NamedService]) -> Verification | None:
    """The result for the table `service` or `size`, which has these units or containers."""
    found = [each.name for each in path.applications if _is_covered(each, table, named)]
    if found and (path.proxies or not path.candidates):
        is_port_elsewhere = any(not _is_covered(listener, table, named) for listener in path.proxies[:1])
        return Verification(True, f"its requests reach {join_names(found)}", is_port_elsewhere=is_port_elsewhere)
    if not named or any(_is_covered(each, table, named) for each in path.candidates):
        return None
    has_only_proxies = all(any(_has_name(proxy, own) for proxy in path.proxies) for own in named)
    if len(node.roles) > 1 and not has_only_proxies:  # the table may be meant for another role
        return None
    if path.applications and not found and (has_only_proxies or _is_application_certain(path, named[0].plugin)):
        detail = f"its requests reach {join_names(each.name for each in path.applications)}, which `{table}` lacks"
        return Verification(False, detail, _suggest_line(path, node.name, table, named))
    fix = f"name the application in `{table}` of {node.name}"
    if has_only_proxies and path.unowned_addresses:
        detail = f"its requests reach the process at {join_names(path.unowned_addresses)}, which `{table}` lacks"
        return Verification(False, detail, f"{fix}; `sudo ss -lnp` on its host shows that process")
    if path.doubt and (has_only_proxies or path.candidates):
        return Verification(None, path.doubt, f"{fix}; {OPT_OUT_FIX}")
    return None


def _is_application_certain(path: RequestPath, plugin: str) -> bool:
    """Whether the application that was found is certainly missing from the table.

    A service of another plugin may be in the table all the same: a unit can run a container.
    """
    has_evidence = bool(path.proxies) or path.applications[0].uses_database
    return has_evidence and not path.doubt and all(each.plugin == plugin for each in path.applications)


def _suggest_line(path: RequestPath, node: str, table: str, named: Sequence[NamedService]) -> str:
    application = path.applications[0]
    key = "unit" if application.plugin == "systemd" else "container"
    if application.plugin != named[0].plugin:
        line = f"{table} = {{ plugin = {json.dumps(application.plugin)}, {key} = {json.dumps(application.name)} }}"
        fix = f"set `{line}` for {node} in the cluster file"
    else:
        names = [application.name, *(own.name for own in named)] if table == "service" else application.name
        fix = f"set `{key} = {json.dumps(names)}` in `{table}` of {node} in the cluster file"
    return fix if application.uses_database else f"{fix}; {OPT_OUT_FIX}"


def _is_covered(service: PathService, table: str, named: Sequence[NamedService]) -> bool:
    parents = service.stopped_with if table == "service" else service.limited_by
    return any(_has_name(service, own, parents) for own in named)


def _has_name(service: PathService, own: NamedService, further: Sequence[str] = ()) -> bool:
    """Whether a service on the path of the requests is the one that the cluster file names.

    systemd takes `nginx` for `nginx.service`, and `docker` may be another name of Podman.
    """
    is_same_kind = (service.plugin == "systemd") == (own.plugin == "systemd")
    names = {service.name, *service.aliases, *further}
    return is_same_kind and not names.isdisjoint((own.name, f"{own.name}.service"))


def _list_named_services(plugin: object) -> list[NamedService]:
    members = plugin.members if isinstance(plugin, ServiceGroup) else [plugin]
    return [member.get_named_service() for member in members if supports(member, NamesService)]
