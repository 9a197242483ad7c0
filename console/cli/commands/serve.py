"""The command `serve`: the console in a browser."""

import asyncio
import ssl
import sys
from pathlib import Path

import click

from console.base.error_log import start_error_log
from console.base.secrets import resolve_secret
from console.base.system.installation import make_install_command
from console.base.system.tasks import TaskOwner
from console.cli.common.echo import echo
from console.cli.common.help import NumberRange
from console.cli.common.settings import UsageError, get_settings, with_common_options

LOOPBACK_HOSTS = ("127.0.0.1", "::1", "localhost")
FILE_PATH_TYPE = click.Path(dir_okay=False, path_type=Path)


@click.command()
@click.option(
    "--host", default="127.0.0.1", show_default=True, help="Address to listen on; other than loopback only with TLS."
)
@click.option("--port", default=8750, show_default=True, type=NumberRange(1, 65535), help="Port to listen on.")
@click.option("--tls-cert", type=FILE_PATH_TYPE, help="TLS certificate chain (PEM).")
@click.option("--tls-key", type=FILE_PATH_TYPE, help="Private key of the certificate (PEM).")
@click.option(
    "--behind-proxy", metavar="URL", help="Public https:// address, if a proxy with TLS forwards to this server."
)
@click.option(
    "--password-file", type=FILE_PATH_TYPE, help="Log in with the password in this file instead of a one-time link."
)
@click.option(
    "--idle-min",
    default=60,
    show_default=True,
    type=NumberRange(1, 24 * 60),
    help="Minutes without input after which you must log in again.",
)
@click.option("--allow-changes", is_flag=True, help="Allow changes from the browser (default: read-only).")
@with_common_options
def serve(
    host: str,
    port: int,
    tls_cert: Path | None,
    tls_key: Path | None,
    behind_proxy: str | None,
    password_file: Path | None,
    idle_min: int,
    allow_changes: bool,
) -> None:
    """Serve the console to a browser.

    By default it listens on loopback only, needs a login, and is read-only.
    """
    try:
        from console.web.authentication import Authenticator
        from console.web.server import ServerAddress, WebConsoleServer
    except ImportError as missing:
        raise UsageError(
            f"`serve` needs the package {missing.name}. To install it, run: {make_install_command('web')}"
        ) from None

    path = get_settings().find_cluster_path().absolute()
    get_settings().read_cluster_file()  # report mistakes here, not in every browser tab
    tls = _load_tls(tls_cert, tls_key)
    if host not in LOOPBACK_HOSTS and tls is None and behind_proxy is None:
        raise UsageError(
            f"--host {host}: an address other than loopback needs --tls-cert and --tls-key, or --behind-proxy https://NAME"
        )
    if behind_proxy is not None and not behind_proxy.startswith("https://"):
        raise UsageError(f"--behind-proxy: expected https://NAME, got {behind_proxy}")
    url = behind_proxy or f"{'https' if tls else 'http'}://{f'[{host}]' if ':' in host else host}:{port}"
    address = ServerAddress(host=host, port=port, public_url=url.rstrip("/"), tls=tls)
    password = _read_password(password_file) if password_file else None
    authenticator = Authenticator(password, idle_min * 60.0)
    read_only = [] if allow_changes else ["--read-only"]
    options = ["--cluster", str(path), "--state-dir", str(get_settings().state_dir)]
    argv = [sys.executable, "-P", "-m", "console", *read_only, *options]
    server = WebConsoleServer(argv, address, authenticator, TaskOwner().start)
    start_error_log(get_settings().state_dir)
    try:
        asyncio.run(server.run(lambda: _print_address(address.public_url, authenticator.token, allow_changes)))
    except OSError as error:
        raise UsageError(f"Cannot listen on {host} port {port}: {error.strerror}. Choose another --port") from None


def _print_address(url: str, token: str, allow_changes: bool) -> None:
    changes = "changes are allowed and recorded in the journal under your name" if allow_changes else "read-only"
    echo(f"serving on {url}, {changes}; press Ctrl-C to stop", err=True)
    if token:
        echo(f"one-time login link: {url}/login?token={token}", err=True)


def _load_tls(cert: Path | None, key: Path | None) -> ssl.SSLContext | None:
    if cert is None and key is None:
        return None
    if cert is None or key is None:
        raise UsageError("--tls-cert and --tls-key must be given together")
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    try:
        context.load_cert_chain(cert, key)
    except (OSError, ssl.SSLError) as error:
        raise UsageError(f"--tls-cert {cert}, --tls-key {key}: {error}") from None
    return context


def _read_password(path: Path) -> str:
    """Return the password in a file. Raises UsageError if the file is empty or others can read it."""
    try:
        return resolve_secret({"file": str(path)}).reveal()
    except ValueError as error:
        raise UsageError(f"--password-file: {error}") from None
