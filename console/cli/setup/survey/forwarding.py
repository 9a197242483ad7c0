"""Finds out whether sshd forbids forwarding that is needed. The relay is used only if the operator chooses it."""

from collections.abc import Collection

import click

from console.base.system.tasks import run_together
from console.base.values.address import is_loopback
from console.cli.common.blocking import run_blocking
from console.cli.setup.connections import can_connect
from console.cli.setup.dialogue import Answers, say
from console.cli.setup.survey.site import Site
from console.ports.bundled_shell import RefusedForwarding
from console.ports.plugins import Context
from console.watch.connections.forwarding import describe_refusals, describe_sshd_lines, list_refusals

RELAY_EXPLANATION = (
    "Use the relay: while a console is open, a small Perl or Python program in its SSH session connects to the nodes "
    "of this cluster. Nothing is installed. Choose it only if the rules of your site allow that."
)


def offer_relay(site: Site, answers: Answers) -> None:
    """Offer the relay if sshd forbids forwarding to a host that is known so far; at most once. Raises click.Abort."""
    if site.uses_relay or site.is_forwarding_refused or not (refusals := run_blocking(_list_needed_refusals(site))):
        return
    problem = f"{describe_refusals(refusals)}, and only SSH reaches the services from here"
    sshd_fix = f"these lines to the end of sshd_config there, and reload sshd: {describe_sshd_lines(refusals)}"
    if answers.asks:
        say(f"{problem}. There are two ways on:")
        say(RELAY_EXPLANATION, "  1. ")
        say(f"Add {sshd_fix}", "  2. ")
        answers.uses_relay = click.confirm("Use the relay", err=True)
        site.uses_relay = answers.uses_relay
    if not site.uses_relay:
        site.is_forwarding_refused = True
        site.notes.append(f"{problem}. Repeat `init` with --force --relay; or, before you repeat it, add {sshd_fix}")


async def _list_needed_refusals(site: Site) -> Collection[RefusedForwarding]:
    """Return the forwardings that sshd has refused; nothing if this machine reaches those services itself."""
    addresses = {(host.address, host.port) for host in site.hosts.values() if host.port and not host.is_local}
    async with site.open_shells() as shells:
        await run_together(*(can_connect(*address, Context(name="shell", shells=shells)) for address in addresses))
        refusals = await list_refusals(shells)
    refused = addresses & {(refusal.host, refusal.port) for refusal in refusals}
    if any(is_loopback(host) for host, _ in refused):
        return refusals
    are_direct = await run_together(*(can_connect(*address, Context(name="direct")) for address in refused))
    return () if all(are_direct) else refusals
