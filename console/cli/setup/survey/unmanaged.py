"""The first two tiers if the load balancer cannot be entered: the operator names the servers, and they get flags."""

from dataclasses import replace
from functools import partial
from urllib.parse import urlsplit

import msgspec

from console.base.values.text import join_names
from console.cli.common.blocking import run_blocking
from console.cli.common.settings import UsageError
from console.cli.setup.dialogue import Answers, ask_until_valid, say, split_names
from console.cli.setup.survey.application import ask_for_application
from console.cli.setup.survey.servers import Applications, read_applications
from console.cli.setup.survey.site import Site
from console.cluster.merging.unmanaged import IMPLICIT_BACKEND_NAME, IMPLICIT_BALANCER_NAME
from console.config.init_template import DEFAULT_PORT, HTTPS_PORT, InitTemplate, make_unique_name
from console.ports.protocols.survey import FLAG_PLUGIN
from console.ports.protocols.written import WrittenBalancer, WrittenCheck, WrittenServer

SERVER_QUESTION = "All application servers, as for `ssh` (Enter: quit)"
SERVER_PLACEHOLDER = "server"
DEFAULT_CHECK_URL = "http://SERVER/health"
CHECK_QUESTION = f"URL that the load balancer checks on each server (Enter: {DEFAULT_CHECK_URL})"
CHECK_SETTINGS = ("scheme", "host", "ca_file", "certificate_sha256")
"""The settings that are copied from the health check, because the checked URL is requested in the same way."""


def find_named_servers(site: Site, template: InitTemplate, answers: Answers) -> tuple[InitTemplate, Applications]:
    """The template with these servers, whose hosts are added to the site. Raises UsageError or click.Abort."""
    _add_servers(site, answers)
    if answers.asks and not answers.check_url:
        ask_until_valid(CHECK_QUESTION, partial(_set_check_url, site, answers))
    answers.check_url = answers.check_url or DEFAULT_CHECK_URL
    check, port = _parse_check_url(site, answers.check_url)
    hosts = [msgspec.structs.replace(host, port=port) for host in site.list_hosts("app")]
    site.hosts.update((host.name, host) for host in hosts)
    say(f"Reading the application servers {join_names(host.name for host in hosts)}")
    run_blocking(site.read_inventories(hosts))
    ask_for_application(site, answers)
    config = WrittenBalancer(
        settings={"path": check.path},
        servers=tuple(
            WrittenServer(
                name=host.name, address=host.address, port=port, check=check, backends=(IMPLICIT_BACKEND_NAME,)
            )
            for host in hosts
        ),
        needs_sudo=not all(host.is_root for host in hosts),
        needs_access_logs=True,
    )
    name = make_unique_name(IMPLICIT_BALANCER_NAME, dict.fromkeys(site.hosts, 1))
    template = replace(template, balancers=[(name, FLAG_PLUGIN, config)], is_balancer_managed=False)
    return template, run_blocking(read_applications(site))


def add_flag_settings(site: Site, template: InitTemplate) -> InitTemplate:
    """The template with the rest of the plugin's table, and with what the operator must do on the servers."""
    [(name, plugin, config)] = template.balancers
    health = template.shared_health_check
    settings = {**config.settings, **{key: health[key] for key in CHECK_SETTINGS if key in health}}
    names_by_text: dict[str, list[str]] = {}
    for host in site.list_hosts("app"):
        text = site.reader.describe_flag_setup(site.inventories[host.name], str(settings["path"]))
        names_by_text.setdefault(text, []).append(host.name)
    steps = (f"To drain {join_names(names)}, do this there.\n{text}" for text, names in names_by_text.items())
    balancer = name, plugin, msgspec.structs.replace(config, settings=settings)
    return replace(template, balancers=[balancer], instructions="\n".join(steps))


def _add_servers(site: Site, answers: Answers) -> None:
    """Add the named servers, and ask again until the login to each works, because a flag needs SSH."""
    while True:
        if not answers.servers:
            answers.servers = ask_until_valid(SERVER_QUESTION, split_names) or ()
        if not answers.servers:
            raise UsageError("No application server was named, and nothing was written")
        try:
            for destination in dict.fromkeys(answers.servers):
                _add_server(site, destination, asks=answers.asks)
        except UsageError as error:
            if not answers.asks:
                raise
            say(error.message, "Error: ")
            site.forget(site.list_hosts("app"))
            answers.servers = ()
        else:
            return


def _add_server(site: Site, destination: str, *, asks: bool) -> None:
    host = run_blocking(site.add_given_host(destination, asks=asks, role="app"))
    if not host.machine:
        raise UsageError(f"Cannot log in: {host.problem}")
    for other in site.list_hosts("app"):
        is_same_machine = other.machine and other.machine.instance_id == host.machine.instance_id
        if other.name != host.name and (is_same_machine or other.address == host.address):
            raise UsageError(f"{destination} and {other.destination} are the same server: name each server once")


def _set_check_url(site: Site, answers: Answers, url: str) -> None:
    _parse_check_url(site, url)
    answers.check_url = url


def _parse_check_url(site: Site, url: str) -> tuple[WrittenCheck, int]:
    """The check and its port. Raises UsageError, without repeating a URL that may have a token."""
    expected = "--check-url: expected a URL such as http://SERVER:8080/health, without a query or a password"
    try:
        parts = urlsplit(url)
        port = parts.port
    except ValueError:
        raise UsageError(expected) from None
    if parts.scheme not in ("http", "https") or not parts.hostname or port == 0 or parts.query or "@" in parts.netloc:
        raise UsageError(expected)
    try:
        site.reader.check_flag_path(parts.path or "/")
    except ValueError as error:
        raise UsageError(f"--check-url: {error}") from None
    is_tls = parts.scheme == "https"
    own_names = {
        SERVER_PLACEHOLDER,
        *(name.lower() for host in site.hosts.values() for name in (host.name, host.address)),
    }
    check = WrittenCheck(path=parts.path, tls=is_tls, host="" if parts.hostname in own_names else parts.hostname)
    return check, port or (HTTPS_PORT if is_tls else DEFAULT_PORT)
