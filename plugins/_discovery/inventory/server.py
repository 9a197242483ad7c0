"""Chooses the units or containers of an application server from the path of its requests."""

from collections.abc import Sequence

from console import api
from plugins._shared.host.services import Service
from plugins.linux.request_path.trace import Trace


class ServerServices(api.Immutable, kw_only=True):
    """The units or containers that the settings `service` and `size` of a server will name."""

    services: Sequence[Service]
    """The units or containers of the server, in the order of their start."""
    application: Service | None
    """The service that gets the size."""
    doubt: str = ""
    """Why an operator should choose the application."""
    proposal: tuple[str, ...] = ()
    """The names that are used for the application unless the operator chooses others."""
    request_path: Sequence[Service] = ()
    """The services that get its requests, beginning at its port. Empty if the one on that port is only a guess."""


def choose_services(trace: Trace, services: Sequence[Service], chosen: Sequence[str]) -> ServerServices:
    """Return the units or containers of a server.

    `chosen` are the names that an operator has given for the application.

    A table has one plugin, so a web server of another kind than the application keeps running.
    """
    by_name = {name: each for each in services for name in (each.name.removesuffix(".service"), each.name)}
    if unknown := [name for name in chosen if name not in by_name]:
        applications = _propose(trace)
        doubt = f"no running or enabled unit or container has the name {api.join_names(unknown)}"
    elif chosen:
        applications = [by_name[name] for name in chosen]
        doubt = "" if len({each.plugin for each in applications}) == 1 else "name either units or containers"
    else:
        applications = _propose(trace)
        doubt = _describe_doubt(trace)
    if not applications:
        return ServerServices(services=(), application=None, doubt=doubt)
    main = applications[0]
    sockets = [
        Service(plugin="systemd", name=socket, program="")
        for name, socket in trace.socket_units
        if any(each.name == name for each in applications)
    ]
    in_front = trace.proxies or trace.applications[:1]
    tasks = [each for each in services if _runs_tasks_of(each, main)]
    in_order = dict.fromkeys((*sockets, *applications, *reversed(in_front), *tasks))
    return ServerServices(
        services=[each for each in in_order if each.plugin == main.plugin],
        application=main,
        doubt=doubt,
        proposal=tuple(each.name for each in applications),
        request_path=() if trace.is_guessed else list(dict.fromkeys((*in_front, *applications))),
    )


def _propose(trace: Trace) -> Sequence[Service]:
    """Return the services that most likely are the application.

    Of several services behind a web server, those that use the database count: the others may be unrelated.
    """
    with_database = [each for each in trace.applications if each in trace.database_users]
    only_candidate = trace.candidates if len(trace.candidates) == 1 else ()
    return with_database or trace.applications or only_candidate or trace.proxies[-1:]


def _describe_doubt(trace: Trace) -> str:
    if len(trace.applications) > 1:
        return f"its requests reach {api.join_names(each.name for each in trace.applications)}"
    if not trace.applications:
        return trace.doubt or "no unit or container is seen on its port"
    return "" if trace.applications[0] in trace.database_users else trace.doubt


def _runs_tasks_of(service: Service, application: Service) -> bool:
    """Whether a service is the application's container for cron, which gets no requests but runs the same code."""
    is_same_origin = (service.program, service.compose_project) == (application.program, application.compose_project)
    return service.plugin != "systemd" and service.runs_cron and is_same_origin
