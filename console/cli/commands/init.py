"""The command `init`: writes a cluster file, starting at a host or at configuration files."""

import os
import shlex
import sys
from pathlib import Path

import click

from console.base.values.text import pluralize
from console.cli.common.blocking import run_blocking
from console.cli.common.echo import echo
from console.cli.common.help import Command
from console.cli.common.settings import UsageError, can_show_tui, get_settings, with_common_options
from console.cli.output.connections import print_connection_test
from console.cli.setup.certificates import read_ca_file
from console.cli.setup.dialogue import Answers
from console.cli.setup.options import check_url, make_file_reference, parse_login
from console.cli.setup.output_files import write_cluster_file
from console.cli.setup.sources import SHELL_PLUGIN, parse_sources
from console.cli.setup.survey.procedure import Survey
from console.cli.setup.survey.start import ask_for_start
from console.cli.setup.survey.summary import print_tips
from console.config.init_template import InitTemplate
from console.ports.sudo_passwords import keep_sudo_passwords

SOURCE_METAVAR = "[NAME=]FILE|[NAME=]ssh://[USER@]HOST[:PORT]/FILE"
PLUGIN_BY_HEALTH_PATH = {"/api/v1/app/health-check": "passwork"}


@click.command(cls=Command)
@click.argument("hosts", nargs=-1, metavar="[HOST]...")
@click.option("--name", metavar="NAME", help="Name of the cluster.")
@click.option(
    "--environment", metavar="WORD", help="Kind of cluster (production, test, …); shown in every confirmation."
)
@click.option(
    "--haproxy",
    "haproxy_files",
    multiple=True,
    metavar=SOURCE_METAVAR,
    help="A haproxy.cfg or a directory, local or over SSH. Repeat for each load balancer; "
    "repeat with the same NAME for its further files.",
)
@click.option(
    "--nginx",
    "nginx_files",
    multiple=True,
    metavar=SOURCE_METAVAR,
    help="An nginx.conf, local or over SSH. Repeat for each load balancer.",
)
@click.option(
    "--server",
    "servers",
    multiple=True,
    metavar="HOST",
    help="An application server, as for `ssh`, if you cannot enter the load balancer. Repeat for each server.",
)
@click.option(
    "--check-url",
    "checked_url",
    default="",
    metavar="URL",
    help="With --server: what the load balancer checks on each server (default: http://SERVER/health).",
)
@click.option(
    "--mongodb",
    "uri",
    metavar="URI",
    help="URI of the replica set, with one or more members: mongodb://HOST,…/?replicaSet=NAME",
)
@click.option(
    "--backend",
    "backends",
    multiple=True,
    metavar="NAME",
    help="A backend or upstream of the application. Can be repeated (default: all but those of other services).",
)
@click.option("--health-path", default="", metavar="PATH", help="Path of the application servers' health check.")
@click.option(
    "--probe",
    "urls",
    multiple=True,
    metavar="URL",
    help="A URL that clients use, such as the public one; the console requests it regularly. Can be repeated.",
)
@click.option("--write-probe", is_flag=True, help="Test writes regularly, with one document in the console's database.")
@click.option(
    "--discover/--no-discover",
    default=None,
    help="Find services, sizes and paths on each host, over SSH (default: at a terminal, if a file is read over SSH).",
)
@click.option(
    "--monitor-user", metavar="NAME=FILE", help="MongoDB user for monitoring, and the file with its password."
)
@click.option("--operator-user", metavar="NAME=FILE", help="MongoDB user for changes, and the file with its password.")
@click.option(
    "--health-token",
    type=click.Path(exists=True, dir_okay=False, path_type=Path),
    help="File with the token of Passwork's health check (default: that of a load balancer's check).",
)
@click.option(
    "--ca-file",
    type=click.Path(exists=True, dir_okay=False, path_type=Path),
    help="File with the CA that signed the servers' certificates (default: that of a load balancer).",
)
@click.option(
    "--client-certificate",
    type=click.Path(exists=True, dir_okay=False),
    help="File with your certificate and its key, if the members require one.",
)
@click.option(
    "--relay", is_flag=True, help="Where sshd forbids forwarding: connect through a program in the SSH session."
)
@click.option("--domain", "domains", multiple=True, metavar="NODE,…=NAME", help="Failure domain. Can be repeated.")
@click.option(
    "--out",
    type=click.Path(dir_okay=False, path_type=Path),
    help="File to write (default: NAME.toml in the configuration directory).",
)
@click.option("--force", is_flag=True, help="Replace an existing file.")
@click.option(
    "--test/--no-test",
    "test",
    default=None,
    help="Test all connections afterwards, as `config test` does (default: ask; without a terminal: no).",
)
@with_common_options
def init(
    hosts: tuple[str, ...],
    name: str | None,
    environment: str | None,
    haproxy_files: tuple[str, ...],
    nginx_files: tuple[str, ...],
    servers: tuple[str, ...],
    checked_url: str,
    uri: str | None,
    backends: tuple[str, ...],
    health_path: str,
    urls: tuple[str, ...],
    write_probe: bool,
    discover: bool | None,
    monitor_user: str | None,
    operator_user: str | None,
    health_token: Path | None,
    ca_file: Path | None,
    client_certificate: str | None,
    relay: bool,
    domains: tuple[str, ...],
    out: Path | None,
    force: bool,
    test: bool | None,
) -> None:
    """Find a cluster over SSH, and write its cluster file. Nothing is changed on the hosts.

    HOST is a load balancer, as for `ssh`: [USER@]HOST[:PORT]. The other hosts are found from there; name more load
    balancers if it does not know them. At a terminal, the console then opens.

    Instead of HOST, configuration files can be given, or the application servers with --server. Exit code 3
    if a connection test fails.
    """
    has_sources = bool(hosts or servers or haproxy_files or nginx_files or uri)
    users = {"monitor": monitor_user, "operator": operator_user}
    template = InitTemplate(
        name=name or "",
        environment=environment or "production",  # of the two mistakes, this is the harmless one
        balancers=(),
        replica_set=None,
        shell_plugin=SHELL_PLUGIN,
        health_path=health_path,
        plugin_by_health_path=PLUGIN_BY_HEALTH_PATH,
        probe_urls=[check_url(url) for url in dict.fromkeys(urls)],
        has_write_probe=write_probe,
        health_token=make_file_reference(health_token) if health_token else None,
        authorities=read_ca_file(ca_file) if ca_file else "",
    )
    files = parse_sources("haproxy", haproxy_files, 1)
    answers = Answers(
        asks=sys.stdin.isatty() and (test is None or not has_sources),  # a command with all options asks nothing
        hosts=list(hosts),
        is_balancer_unmanaged=bool(servers),
        servers=servers,
        check_url=checked_url,
        files=[*files, *parse_sources("nginx", nginx_files, len(files) + 1)],
        backends=backends,
        members=uri or "",
        client_certificate=client_certificate or "",
        logins={use: parse_login(use, text) for use, text in users.items() if text is not None},
        domains=domains,
        uses_relay=relay,
    )
    if not has_sources:
        ask_for_start(answers, offers_host=discover is not False)
    _choose_scope(answers, discover=discover)
    if answers.starts_at_files and not (name and environment) and not sys.stdin.isatty():
        raise UsageError(f"{'--environment' if name else '--name'} is required (there is no terminal to ask on)")
    path = _survey_and_write(Survey(template, answers, out), force=force, asks=answers.asks)
    _continue_with(path, answers, test=test)


def _choose_scope(answers: Answers, *, discover: bool | None) -> None:
    """Decide what is read. Raises UsageError for options that contradict each other."""
    if answers.hosts and (answers.files or discover is False):
        raise UsageError("With HOST, the files are found there: leave out --haproxy, --nginx and --no-discover")
    if answers.is_balancer_unmanaged and (answers.hosts or answers.files or answers.backends or discover is False):
        raise UsageError(
            "With --server, no load balancer is read: leave out HOST, --haproxy, --nginx, --backend and --no-discover"
        )
    if answers.check_url and (answers.files or not (answers.is_balancer_unmanaged or answers.asks)):
        raise UsageError("--check-url needs --server; for the console's own health check, give --health-path")
    starts_at_hosts = bool(answers.hosts) or answers.is_balancer_unmanaged
    if discover is None:
        discover = starts_at_hosts or (answers.asks and any(file.host for file in answers.files))
    if answers.client_certificate and not discover:
        raise UsageError("--client-certificate needs HOST or --discover; or add tlsCertificateKeyFile to the URI")
    if answers.uses_relay and not discover:
        raise UsageError("--relay needs HOST or --discover; or add `relay = true` below [shell] in the cluster file")
    answers.starts_at_files = not starts_at_hosts
    answers.reads_hosts = discover
    if answers.may_search and "operator" in answers.logins:
        answers.logins = {"monitor": answers.logins["operator"], **answers.logins}


def _survey_and_write(survey: Survey, *, force: bool, asks: bool) -> Path:
    try:
        path, template = survey.run(force=force)
    except click.Abort, KeyboardInterrupt:
        echo("\nInterrupted. No cluster file was written, and nothing was changed on the hosts.", err=True)
        raise
    write_cluster_file(path, template, force=force or asks, asks=sys.stdin.isatty())
    keep_sudo_passwords(path, survey.passwords)
    counts = (
        pluralize(len(template.balancers), "load balancer"),
        pluralize(len(template.machines), "application server"),
        pluralize(sum("member" in node.roles for node in template.nodes), "member"),
    )
    echo(f"wrote {path}: {', '.join(counts)}", err=True)
    print_tips(template)
    return path


def _continue_with(path: Path, answers: Answers, *, test: bool | None) -> None:
    """Go on after the file is written: open the console after a search, or else lead to the connection test."""
    if test is None and answers.asks and not answers.may_search:
        test = click.confirm("Test all connections now", default=True, err=True)
    if test:
        _test_connections(path)
    arguments = () if test or (answers.may_search and not answers.is_balancer_unmanaged) else ("config", "test")
    echo(f"next: {_format_command(path, *arguments)}", err=True)
    opens_console = answers.asks and answers.may_search and not answers.is_balancer_unmanaged  # it would hide the lines
    if opens_console and os.environ.get("TERM", "") not in ("", "dumb") and can_show_tui():
        get_settings().cluster = str(path)
        root = click.get_current_context().find_root()
        root.invoke(root.command, **root.params)


def _test_connections(path: Path) -> None:
    if run_blocking(print_connection_test(path, as_json=False)):
        echo(f"{path} was kept; to test again: {_format_command(path, 'config', 'test')}", err=True)
        raise click.exceptions.Exit(3)


def _format_command(path: Path, *args: str) -> str:
    known = get_settings().find_clusters().get(path.stem) == path
    return shlex.join(["watchkeeper", "--cluster", path.stem if known else str(path), *args])
