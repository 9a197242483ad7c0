"""`watchkeeper` at a terminal without a cluster: offers to connect one, and the demo."""

import click

from console.cli.common.echo import echo

WELCOME_TEXT = """\
No cluster is set up yet. There are two ways to begin:

  watchkeeper init HOST   finds your cluster over SSH, starting at the host of
                          one load balancer. It changes nothing on the hosts.
  watchkeeper demo        starts a small cluster on this machine, with a tour.
"""


def ask_for_first_command() -> list[str]:
    """Ask how to begin, and return the command with its arguments, or nothing to quit. Raises click.Abort."""
    echo(WELCOME_TEXT, err=True)
    prompt = "Host of a load balancer, or `demo` (Enter: quit)"
    answer: str = click.prompt(prompt, default="", show_default=False, err=True)
    words = answer.strip().removeprefix("watchkeeper ").split()
    return words if not words or words[0] in ("demo", "init") else ["init", *words]
