"""Asks for passwords before a cluster is opened, so that no read or change waits for the operator."""

import signal
import sys
import threading
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path

import click

from console.base.secrets import Secret
from console.base.system.event_loop import run_in_new_loop
from console.base.system.resolver import Resolver
from console.base.values.text import clean
from console.cli.common.echo import echo
from console.cli.common.settings import get_settings
from console.cluster.identity.shell_names import strip_jump_hosts
from console.config.clusterfile import ClusterFile, ClusterFileError
from console.ports.protocols import ShellError, Shells, UsesSudoPassword
from console.ports.sudo_passwords import SudoPasswords, get_sudo_passwords, keep_sudo_passwords
from console.watch.instances.plugin_instances import PluginFactory
from console.watch.instances.sudo_password import list_hosts_with_password

MAX_ATTEMPTS = 2
"""How often a sudo password is tried on a host. Many sites lock an account after three failures."""


def ask_for_secrets(file: ClusterFile) -> None:
    """Ask once in this process for each secret that is not stored, if there is a terminal. Raises click.Abort."""
    for question in file.unanswered_questions if _can_ask() else ():
        with _allow_interrupt():
            answer = click.prompt(clean(f"{question} for {file.table.name} (not stored)"), hide_input=True, err=True)
        file.typed_secrets[question] = Secret(answer)


def ask_for_fleet_secrets(paths: Iterable[Path]) -> None:
    """Ask for the secrets that are not stored, for each of these cluster files."""
    for path in paths:
        with suppress(ClusterFileError):  # its row in the fleet reports it
            ask_for_secrets(ClusterFile.read(path, get_settings().plugins))


def prepare_passwords(file: ClusterFile) -> None:
    """Ask for the secrets and the sudo password like `ask_for_passwords`, but outside of an event loop."""
    ask_for_secrets(file)
    if _should_ask_for_sudo(file):
        run_in_new_loop(ask_for_passwords(file))


async def ask_for_passwords(file: ClusterFile) -> None:
    """Ask for the secrets that are not stored, then for the sudo password if the file says so.

    Raises click.Abort or ClusterFileError.
    """
    ask_for_secrets(file)
    if not _should_ask_for_sudo(file):
        return
    Resolver.install()
    passwords = SudoPasswords()
    keep_sudo_passwords(file.path, passwords)
    shells = PluginFactory(file).make_optional("shell", file.table.shell)
    try:
        await unlock_sudo(shells, file.shell_hosts_by_node.values(), passwords)
    finally:
        await shells.close()


async def unlock_sudo(shells: Shells, hosts: Iterable[str], passwords: SudoPasswords) -> None:
    """Ask for each password that these hosts need and `passwords` does not have. Raises click.Abort."""
    if not isinstance(shells, UsesSudoPassword):
        return
    for host in await list_hosts_with_password(shells, hosts):
        passwords.is_needed = True
        if _can_ask():
            try:
                await _unlock_host(shells, host, passwords)
            except ShellError as problem:
                echo(clean(f"The sudo password was not tested: {problem}", limit=400), err=True)


async def confirm_new_host(question: str) -> bool:
    """Ask a question about a new host, and return whether the answer is yes. Raises click.Abort."""
    confirm = partial(click.confirm, question, default=False, err=True)
    if background := get_settings().background_loop:
        return await background.ask(confirm)
    with _allow_interrupt():
        return confirm()


def read_password(subject: str) -> Secret | None:
    """Ask for a password without showing it; return None if it is skipped. Raises click.Abort."""
    question = f"{subject} (not stored; Enter skips it)"
    answer = click.prompt(question, default="", show_default=False, hide_input=True, err=True)
    return Secret(answer) if answer else None


def _should_ask_for_sudo(file: ClusterFile) -> bool:
    return file.asks_sudo_password and get_sudo_passwords(file.path) is None and _can_ask()


def _can_ask() -> bool:
    is_terminal = all(stream and stream.isatty() for stream in (sys.stdin, sys.stderr))
    return is_terminal and threading.current_thread() is threading.main_thread()


async def _unlock_host(shells: UsesSudoPassword, host: str, passwords: SudoPasswords) -> None:
    name = clean(strip_jump_hosts(host))
    for _ in range(MAX_ATTEMPTS):
        if passwords.get(host) is None and passwords.may_ask:
            with _allow_interrupt():
                passwords.latest = read_password(f"sudo password on {name}")
        if passwords.get(host) is None:
            break
        if await shells.verify_sudo_password(host):
            return
        if not await shells.needs_sudo_password(host):  # sudo says this only after the right password
            echo(f"This user may not use sudo on {name}: what needs it stays unknown.", err=True)
            return
        echo(f"sudo on {name} did not accept the password.", err=True)
    if passwords.may_ask:
        echo("Continuing without it: what needs it stays unknown. In the console, `:sudo` asks again.", err=True)
    passwords.may_ask = False


@contextmanager
def _allow_interrupt() -> Iterator[None]:
    """Let Ctrl-C raise KeyboardInterrupt in this block. With asyncio's handler, the first one would end no question."""
    handler = signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        yield
    finally:
        signal.signal(signal.SIGINT, handler)
