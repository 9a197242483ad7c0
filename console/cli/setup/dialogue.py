"""What the operator has answered, and the lines and questions at the terminal."""

import shutil
import signal
import sys
import textwrap
import threading
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field

import click

from console.base.values.text import clean
from console.cli.common.echo import echo
from console.cli.common.settings import UsageError
from console.cli.setup.sources import BalancerConfigSource
from console.config.init_template import Login

MAX_LINE_LENGTH = 2000
NO_BALANCER_ANSWER = "none"


@dataclass(kw_only=True)
class Answers:
    """What the operator has said in options and answers. It is kept, so that a correction repeats no other question."""

    asks: bool
    """Whether questions can be asked."""
    hosts: list[str] = field(default_factory=list)
    is_balancer_unmanaged: bool = False
    """Whether the console cannot log in to the load balancer, so that the search starts at `servers`."""
    servers: Sequence[str] = ()
    check_url: str = ""
    """What that load balancer requests from each server."""
    files: Sequence[BalancerConfigSource] = ()
    starts_at_files: bool = False
    """Whether the search starts at files or a URI.

    These then decide the names of the nodes, which `--domain` must know in advance.
    """
    reads_hosts: bool = True
    """Whether the hosts are read. If not, only the files and the URI are."""
    uses_relay: bool = False
    are_hosts_complete: bool = False
    backends: Sequence[str] = ()
    application_by_address: dict[str, list[str]] = field(default_factory=dict)
    """The units or containers that the operator has named for each server."""
    members: str = ""
    """The URI of the replica set, or the addresses of members."""
    client_certificate: str = ""
    logins: Mapping[str, Login] = field(default_factory=dict)
    domains: Sequence[str] = ()
    """The failure domains, in the form of `--domain`."""

    @property
    def may_search(self) -> bool:
        """Whether sudo is used, and parts are added that nobody has given.

        A script that gives files expects a cluster file with those parts, and nobody sees its summary.
        """
        return self.reads_hosts and (self.asks or not self.starts_at_files)


def say(text: str, label: str = "") -> None:
    """Print a line that may have text from a host. At a terminal it continues below its start, after the label."""
    width = shutil.get_terminal_size().columns if sys.stderr.isatty() else MAX_LINE_LENGTH
    wrapper = textwrap.TextWrapper(width, label, " " * len(label), break_long_words=False, break_on_hyphens=False)
    echo(wrapper.fill(clean(text, limit=MAX_LINE_LENGTH)), err=True)


def ask_until_valid[ResultT](prompt: str, parse: Callable[[str], ResultT]) -> ResultT | None:
    """Ask until `parse` raises no UsageError; None for an empty answer."""
    while answer := click.prompt(prompt, default="", show_default=False, err=True).strip():
        try:
            return parse(answer)
        except UsageError as error:
            say(error.message, "Error: ")
    return None


def split_names(answer: str) -> list[str]:
    return answer.replace(",", " ").split()


@contextmanager
def handle_interrupts(handler: Callable[..., object] | signal.Handlers) -> Iterator[None]:
    """Use this handler for Ctrl+C during the block."""
    with ExitStack() as stack:
        if threading.current_thread() is threading.main_thread():
            stack.callback(signal.signal, signal.SIGINT, signal.signal(signal.SIGINT, handler))
        yield
