"""The command `init`: writes a cluster file from load balancer configurations and a MongoDB URI."""

import itertools
import os
import re
import shlex
import sys
from collections.abc import Callable, Sequence
from dataclasses import replace
from pathlib import Path
from typing import TypeVar
from urllib.parse import urlsplit

import click

from console.cli.commands.configuration_sources import (
    SHELL_PLUGIN,
    ConfigurationSource,
    ParsedSource,
    merge_sources,
    read_sources,
)
from console.cli.commands.status import run_blocking
from console.cli.common.echo import echo
from console.cli.common.settings import UsageError, get_settings, with_common_options
from console.cli.output.connections import print_connection_test
from console.cluster.text import clean, pluralize
from console.ports.config.clusterfile import MAX_FILE_BYTES, ClusterFile
from console.ports.config.init_template import InitTemplate, render_template
from console.ports.protocols.written import ReadsSet, WrittenSet
from console.ports.system.query_secrets import mask_query

T = TypeVar("T")
SOURCE_METAVAR = "[NAME=]FILE|[NAME=]ssh://[USER@]HOST[:PORT]/FILE"
WRITE_PROBE_QUESTION = "Test writes regularly, with one small document in the database `watchkeeper`"
TOKEN_PLUGINS = {"/api/v1/app/health-check": "passwork"}
ENV_VAR_PATTERN = re.compile(r"\$\{?(\w+)\}?")


@click.command()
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
    "--mongodb",
    "uri",
    metavar="URI",
    help="URI of the replica set, with one or more members: mongodb://HOST,…/?replicaSet=NAME",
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
    name: str | None,
    environment: str | None,
    haproxy_files: tuple[str, ...],
    nginx_files: tuple[str, ...],
    uri: str | None,
    health_path: str,
    urls: tuple[str, ...],
    write_probe: bool,
    out: Path | None,
    force: bool,
    test: bool | None,
) -> None:
    """Write a cluster file from existing configuration files.

    Without options, it asks for the files. Exit code 3 if a connection test fails.
    """
    probes = [_check_url(url) for url in dict.fromkeys(urls)]
    has_sources = bool(haproxy_files or nginx_files or uri)
    if not has_sources:
        if not sys.stdin.isatty():
            raise UsageError("Give --haproxy FILE, --nginx FILE or --mongodb URI (there is no terminal to ask on)")
        balancers, replica_set = _ask_for_sources()
    else:
        balancers = _read_balancers("haproxy", haproxy_files, 0)
        balancers += _read_balancers("nginx", nginx_files, len(balancers))
        replica_set = _parse_uri(uri) if uri else None
    name = name or _ask("name of the cluster", "--name", "cluster")
    environment = environment or _ask("environment (production, test, …)", "--environment", "test")
    if write_probe and not replica_set:
        raise UsageError("--write-probe needs a replica set: give --mongodb URI")
    if sys.stdin.isatty() and (test is None or not has_sources):  # a command with all options asks nothing
        probes = probes or (_ask_for_probes() if balancers else [])
        write_probe = write_probe or bool(replica_set and click.confirm(WRITE_PROBE_QUESTION, err=True))
    template = InitTemplate(
        name=name,
        environment=environment,
        balancers=[(source.name, source.plugin, config) for source, config, _ in balancers],
        replica_set=("mongodb", replica_set) if replica_set else None,
        balancer_hosts={source.name: host for source, _, host in balancers if host},
        shell_plugin=SHELL_PLUGIN,
        health_path=health_path,
        token_plugins=TOKEN_PLUGINS,
        probe_urls=probes,
        write_probe=write_probe,
    )
    path = out or get_settings().config_dir / "clusters" / f"{name.replace('/', '-')}.toml"
    _write(path, template, force)
    counts = (
        pluralize(len(balancers), "load balancer"),
        pluralize(len(template.machines), "application server"),
        pluralize(len(replica_set.members) if replica_set else 0, "member"),
    )
    echo(f"wrote {path}: {', '.join(counts)}", err=True)
    for note in template.notes:
        echo(f"to do: {clean(note, limit=1000)}", err=True)
    if test is None:
        test = sys.stdin.isatty() and click.confirm("Test all connections now", default=True, err=True)
    if test and run_blocking(print_connection_test(path, as_json=False)):
        echo(f"{path} was kept; to test again: {_format_command(path, 'config', 'test')}", err=True)
        raise click.exceptions.Exit(3)
    echo(f"next: {_format_command(path) if test else _format_command(path, 'config', 'test')}", err=True)


def _format_command(path: Path, *args: str) -> str:
    known = get_settings().find_clusters().get(path.stem) == path
    return shlex.join(["watchkeeper", "--cluster", path.stem if known else str(path), *args])


def _ask_for_sources() -> tuple[list[ParsedSource], WrittenSet | None]:
    """Ask for the files and the URI. Raises UsageError if none is given."""
    echo("Files to read. Press Enter to skip a question.", err=True)
    echo("For a file on another host: ssh://HOST/PATH, with HOST as in your ~/.ssh/config.", err=True)
    prompt = "path of haproxy.cfg (several: separate with spaces)"
    balancers = _ask_until_valid(prompt, lambda answer: _read_balancers("haproxy", answer.split(), 0)) or []
    prompt = "path of nginx.conf"
    balancers += _ask_until_valid(prompt, lambda answer: _read_balancers("nginx", answer.split(), len(balancers))) or []
    replica_set = _ask_until_valid("MongoDB URI", _parse_uri)
    if not (balancers or replica_set):
        raise UsageError("Nothing to read: give a haproxy.cfg, an nginx.conf or a MongoDB URI")
    return balancers, replica_set


def _ask_for_probes() -> list[str]:
    url = _ask_until_valid("public URL that clients use (Enter: none)", _check_url)
    return [url] if url else []


def _check_url(url: str) -> str:
    """Validate the URL. Error messages do not repeat it, because it may contain a password."""
    try:
        parts = urlsplit(url)
        valid = parts.scheme in ("http", "https") and parts.hostname and parts.port != 0 and " " not in url
    except ValueError:
        valid = False
    if not valid:
        raise UsageError("--probe: expected a URL such as https://shop.example.com/")
    if "@" in parts.netloc or mask_query(url) != url:
        raise UsageError("--probe: remove the password or token from the URL; a refused login counts as an answer")
    return url


def _ask_until_valid(prompt: str, parse: Callable[[str], T]) -> T | None:
    """Ask until the answer can be read; None for an empty answer."""
    while answer := click.prompt(prompt, default="", show_default=False, err=True):
        try:
            return parse(answer)
        except UsageError as error:
            echo(f"Error: {error.message}", err=True)
    return None


def _read_balancers(plugin: str, paths: Sequence[str], offset: int) -> list[ParsedSource]:
    sources = (ConfigurationSource.parse(path, plugin, number) for number, path in enumerate(paths, offset + 1))
    return run_blocking(read_sources(merge_sources(sources)))


def _ask(prompt: str, option: str, default: str) -> str:
    if not sys.stdin.isatty():
        raise UsageError(f"{option} is required (there is no terminal to ask on)")
    answer: str = click.prompt(prompt, default=default, err=True)
    return answer


def _parse_uri(uri: str) -> WrittenSet:
    """Error messages do not repeat the URI, because it may contain a password."""
    reader: type[ReadsSet] = get_settings().plugins.load("mongodb", "address")
    try:
        return reader.read(uri)
    except ValueError as error:
        raise UsageError(f"--mongodb: {clean(str(error).replace(uri, '…'), limit=1000)}") from None


def _write(path: Path, template: InitTemplate, force: bool) -> None:
    """Write a file that only its owner can read. Raises UsageError or ClusterFileError."""
    text = render_template(template)
    if len(text.encode()) > MAX_FILE_BYTES:
        limit = f"{MAX_FILE_BYTES // 1024} KiB, the limit of a cluster file"
        raise UsageError(f"The servers need more than {limit}: write one for each part of the load balancers")
    ClusterFile.decode(text, path, get_settings().plugins)
    question = f"{path} exists; replace it"
    if path.exists() and not force and not (sys.stdin.isatty() and click.confirm(question, default=False, err=True)):
        raise UsageError(f"{path} exists; give --force to replace it, or --out with another file")
    if tokens := template.tokens:
        folder = get_settings().config_dir / "secrets"
        references = {token: store_token(token, number, folder, path.stem) for number, token in enumerate(tokens, 1)}
        text = render_template(replace(template, token_references=references))
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        with os.fdopen(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "w", encoding="utf-8") as file:
            file.write(text)
    except OSError as error:
        raise UsageError(f"Cannot write {path}: {error.strerror}") from None


def store_token(token: str, number: int, folder: Path, cluster: str) -> dict[str, str]:
    """The reference to a token: a file that only its owner can read, or else an environment variable."""
    if variable := ENV_VAR_PATTERN.fullmatch(token):
        name, reason = variable[1], "the load balancer reads it from its environment"
    else:
        try:
            path = _write_secret(token.encode(), folder, cluster)
        except OSError as error:
            name, reason = f"WK_HEALTH_TOKEN_{number}", f"cannot write to {folder}: {error.strerror}"
        else:
            echo(f"wrote {path}: the token of the health check", err=True)
            return {"file": str(path)}
    echo(f"to do: export {name} with the token of the health check ({reason})", err=True)
    return {"env": name}


def _write_secret(token: bytes, folder: Path, cluster: str) -> Path:
    """A file with another token is kept: another cluster file may refer to it. Raises OSError."""
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    paths = (folder / f"{cluster}-health-{number}.token" for number in itertools.count(1))
    path = next(path for path in paths if not path.exists() or path.read_bytes() == token)
    if not path.exists():
        with os.fdopen(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as file:
            file.write(token)
    return path
