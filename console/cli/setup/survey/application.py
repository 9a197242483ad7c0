"""Asks which units or containers are the application, if the hosts do not show that."""

import click

from console.base.values.text import join_names
from console.cli.common.blocking import run_blocking
from console.cli.setup.dialogue import Answers, say, split_names
from console.cli.setup.survey.site import Site

QUESTION = "Units or containers of the application"


def ask_for_application(site: Site, answers: Answers) -> None:
    """Ask once for all servers with the same doubt, until each has an answer. Raises click.Abort."""
    hosts = site.list_hosts("app")
    while answers.asks and (doubtful := [host for host in hosts if site.inventories[host.name].application_doubt]):
        first = site.inventories[doubtful[0].name]
        group = [host for host in doubtful if site.inventories[host.name].application_doubt == first.application_doubt]
        names = answers.application_by_address.pop(group[0].address, None)
        if names is None:
            say(f"Cannot tell the application of {join_names(host.name for host in group)}: {first.application_doubt}.")
            proposal = " ".join(first.proposed_application)
            prompt = QUESTION if proposal else f"{QUESTION} (Enter: none)"
            names = split_names(click.prompt(prompt, default=proposal, show_default=bool(proposal), err=True))
        if names:
            run_blocking(site.read_inventories(group, application=names))
        settled = [host for host in group if not (names and site.inventories[host.name].application_doubt)]
        answers.application_by_address.update((host.address, names) for host in settled)
        hosts = [host for host in hosts if host not in settled]
