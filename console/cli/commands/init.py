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

from console.cli.commands.configuration_sources import SHELL, ConfigurationSource, Read, joined_sources, read_sources
from console.cli.commands.status import waited
from console.cli.common.echo import echo
from console.cli.common.settings import Mistake, settings, shared
from console.cli.output.connections import tested
from console.cluster.text import clean, count
from console.ports.config.clusterfile import SIZE_LIMIT_BYTES, ClusterFile
from console.ports.config.init_template import InitTemplate, text_of
from console.ports.protocols.written import ReadsSet, WrittenSet
from console.ports.system.query_secrets import mask_query

T = TypeVar("T")
FILE = "[NAME=]FILE|[NAME=]ssh://[USER@]HOST[:PORT]/FILE"
WRITE_PROBE_QUESTION = "Test writes regularly, with one small document in the database `watchkeeper`"
TOKEN_PLUGINS = {"/api/v1/app/health-check": "passwork"}
VARIABLE = re.compile(r"\$\{?(\w+)\}?")


@click.command()
@click.option("--name", metavar="NAME", help="Name of the cluster.")
@click.option(
    "--environment", metavar="WORD", help="Kind of cluster (production, test, …); shown in every confirmation."
)
@click.option(
    "--haproxy",
    "haproxies",
    multiple=True,
    metavar=FILE,
    help="A haproxy.cfg or a directory, local or over SSH. Repeat for each load balancer; "
    "repeat with the same NAME for its further files.",
)
@click.option(
    "--nginx",
    "nginxes",
    multiple=True,
    metavar=FILE,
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
@shared
def init(
    name: str | None,
    environment: str | None,
    haproxies: tuple[str, ...],
    nginxes: tuple[str, ...],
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
    has_sources = bool(haproxies or nginxes or uri)
    if not has_sources:
        if not sys.stdin.isatty():
            raise Mistake("Give --haproxy FILE, --nginx FILE or --mongodb URI (there is no terminal to ask on)")
        found, replica_set = _interview()
    else:
        found = _balancers("haproxy", haproxies, 0)
        found += _balancers("nginx", nginxes, len(found))
        replica_set = _set(uri) if uri else None
    name = name or _asked("name of the cluster", "--name", "cluster")
    environment = environment or _asked("environment (production, test, …)", "--environment", "test")
    if write_probe and not replica_set:
        raise Mistake("--write-probe needs a replica set: give --mongodb URI")
    if sys.stdin.isatty() and (test is None or not has_sources):  # a command with all options asks nothing
        probes = probes or (_ask_for_probes() if found else [])
        write_probe = write_probe or bool(replica_set and click.confirm(WRITE_PROBE_QUESTION, err=True))
    begun = InitTemplate(
        name=name,
        environment=environment,
        balancers=[(source.name, source.plugin, written) for source, written, _ in found],
        replica_set=("mongodb", replica_set) if replica_set else None,
        hosts={source.name: host for source, _, host in found if host},
        shell=SHELL,
        health_path=health_path,
        token_plugins=TOKEN_PLUGINS,
        probes=probes,
        write_probe=write_probe,
    )
    path = out or settings().config_dir / "clusters" / f"{name.replace('/', '-')}.toml"
    _write(path, begun, force)
    counts = (
        count(len(found), "load balancer"),
        count(len(begun.machines), "application server"),
        count(len(replica_set.members) if replica_set else 0, "member"),
    )
    echo(f"wrote {path}: {', '.join(counts)}", err=True)
    for note in begun.notes:
        echo(f"to do: {clean(note, limit=1000)}", err=True)
    if test is None:
        test = sys.stdin.isatty() and click.confirm("Test all connections now", default=True, err=True)
    if test and waited(tested(path, as_json=False)):
        echo(f"{path} was kept; to test again: {_line(path, 'config', 'test')}", err=True)
        raise click.exceptions.Exit(3)
    echo(f"next: {_line(path) if test else _line(path, 'config', 'test')}", err=True)


def _line(path: Path, *words: str) -> str:
    known = settings().clusters().get(path.stem) == path
    return shlex.join(["watchkeeper", "--cluster", path.stem if known else str(path), *words])


def _interview() -> tuple[list[Read], WrittenSet | None]:
    """Ask for the files and the URI. Raises Mistake if none is given."""
    echo("Files to read. Press Enter to skip a question.", err=True)
    echo("For a file on another host: ssh://HOST/PATH, with HOST as in your ~/.ssh/config.", err=True)
    asks = "path of haproxy.cfg (several: separate with spaces)"
    found = _answered(asks, lambda said: _balancers("haproxy", said.split(), 0)) or []
    found += _answered("path of nginx.conf", lambda said: _balancers("nginx", said.split(), len(found))) or []
    replica_set = _answered("MongoDB URI", _set)
    if not (found or replica_set):
        raise Mistake("Nothing to read: give a haproxy.cfg, an nginx.conf or a MongoDB URI")
    return found, replica_set


def _ask_for_probes() -> list[str]:
    url = _answered("public URL that clients use (Enter: none)", _check_url)
    return [url] if url else []


def _check_url(url: str) -> str:
    """Raises Mistake; its message does not repeat the URL, which may contain a password."""
    try:
        parts = urlsplit(url)
        valid = parts.scheme in ("http", "https") and parts.hostname and parts.port != 0 and " " not in url
    except ValueError:
        valid = False
    if not valid:
        raise Mistake("--probe: expected a URL such as https://shop.example.com/")
    if "@" in parts.netloc or mask_query(url) != url:
        raise Mistake("--probe: remove the password or token from the URL; a refused login counts as an answer")
    return url


def _answered(asks: str, reads: Callable[[str], T]) -> T | None:
    """Ask until the answer can be read; None for an empty answer."""
    while said := click.prompt(asks, default="", show_default=False, err=True):
        try:
            return reads(said)
        except Mistake as mistake:
            echo(f"Error: {mistake.message}", err=True)
    return None


def _balancers(plugin: str, said: Sequence[str], before: int) -> list[Read]:
    """Raises Mistake for the first that cannot be read."""
    sources = (ConfigurationSource.of(one, plugin, number) for number, one in enumerate(said, before + 1))
    return waited(read_sources(joined_sources(sources)))


def _asked(asks: str, option: str, default: str) -> str:
    """Raises Mistake if there is no terminal to ask on."""
    if not sys.stdin.isatty():
        raise Mistake(f"{option} is required (there is no terminal to ask on)")
    said: str = click.prompt(asks, default=default, err=True)
    return said


def _set(uri: str) -> WrittenSet:
    """Raises Mistake; its message does not repeat the URI, which may contain a password."""
    reads: type[ReadsSet] = settings().plugins.load("mongodb", "address")
    try:
        return reads.read(uri)
    except ValueError as mistake:
        raise Mistake(f"--mongodb: {clean(str(mistake).replace(uri, '…'), limit=1000)}") from None


def _write(path: Path, template: InitTemplate, force: bool) -> None:
    """Write a file that only its owner can read. Raises Mistake or ClusterFileError."""
    text = text_of(template)
    if len(text.encode()) > SIZE_LIMIT_BYTES:
        limit = f"{SIZE_LIMIT_BYTES // 1024} KiB, the limit of a cluster file"
        raise Mistake(f"The servers need more than {limit}: write one for each part of the load balancers")
    ClusterFile.decode(text, path, settings().plugins)
    if (
        path.exists()
        and not force
        and not (sys.stdin.isatty() and click.confirm(f"{path} exists; replace it", default=False, err=True))
    ):
        raise Mistake(f"{path} exists; give --force to replace it, or --out with another file")
    if tokens := template.tokens:
        folder = settings().config_dir / "secrets"
        references = {token: store_token(token, number, folder, path.stem) for number, token in enumerate(tokens, 1)}
        text = text_of(replace(template, references=references))
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        with os.fdopen(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "w", encoding="utf-8") as file:
            file.write(text)
    except OSError as error:
        raise Mistake(f"Cannot write {path}: {error.strerror}") from None


def store_token(token: str, number: int, folder: Path, cluster: str) -> dict[str, str]:
    """The reference to a token: a file that only its owner can read, or else an environment variable."""
    if variable := VARIABLE.fullmatch(token):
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
