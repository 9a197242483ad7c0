"""The command `config roles`: the minimal permissions for each use, as text to enter in each system."""

import asyncio
from collections.abc import Sequence
from typing import Any

import click

from console.cli.commands.status import waited
from console.cli.common.echo import echo, echo_json
from console.cli.common.settings import JSON_DOCUMENT, settings, shared
from console.ports.config.clusterfile import ClusterFile
from console.ports.instances import PluginInstances
from console.ports.protocols import Permission, TellsPermissions, Use

USES = {
    Use.READ_ONLY: "all views, no changes",
    Use.OPERATOR: "also drain, ready, maint, weights, step-down, stop, start and restart",
    Use.ADMINISTRATOR: "all actions",
}


@click.command()
@click.option(
    "--use",
    type=click.Choice([use.value for use in Use]),
    help="Only the permissions for this use (default: each use).",
)
@JSON_DOCUMENT
@shared
def roles(use: str | None, as_json: bool) -> None:
    """Print the minimal permissions for read-only, operator and administrator use.

    They are text for mongosh, haproxy.cfg, sudoers and others. Nothing is changed. Exit code 3 if a part is missing,
    for example because a host cannot be reached.
    """
    uses = [Use(use)] if use else [*Use]
    found = waited(_needed(settings().file(), uses))
    if as_json:
        echo_json([{"use": one, "permissions": [_document(p) for p in those]} for one, those in found.items()])
    else:
        echo("\n\n".join(_text(one, those) for one, those in found.items()))
    if any(permission.problem for those in found.values() for permission in those):
        raise click.exceptions.Exit(3)


async def _needed(file: ClusterFile, uses: Sequence[Use]) -> dict[Use, list[Permission]]:
    """The permissions of all plugins of a cluster for each use."""
    reach = PluginInstances.of(file)
    several = (reach.balancers, reach.services, reach.sizes, reach.copies)
    ports: list[object] = [reach.replica_set, *(port for named in several for port in named.values())]
    offering = [port for port in ports if isinstance(port, TellsPermissions)]
    try:
        return {use: _joined(await asyncio.gather(*(port.permissions(use) for port in offering))) for use in uses}
    finally:
        await reach.close()


def _joined(answers: Sequence[Sequence[Permission]]) -> list[Permission]:
    """One permission for each place, with every line once."""
    by_place: dict[str, list[Permission]] = {}
    for permission in (one for those in answers for one in those):
        by_place.setdefault(permission.where, []).append(permission)
    return [
        Permission(
            where=where,
            text="\n".join(dict.fromkeys(one.text for one in those if one.text)),
            note=" ".join(dict.fromkeys(one.note for one in those if one.note)),
            problem="; ".join(dict.fromkeys(one.problem for one in those if one.problem)),
            comment=those[0].comment,
        )
        for where, those in by_place.items()
    ]


def _document(permission: Permission) -> dict[str, Any]:
    return {
        "where": permission.where,
        "text": permission.text,
        "note": permission.note,
        "problem": permission.problem,
    }


def _text(use: Use, permissions: Sequence[Permission]) -> str:
    parts = [f"{permissions[0].comment if permissions else '#'} {use}: {USES[use]}"]
    for one in permissions:
        note, missing = (
            one.note and f"{one.comment} {one.note}",
            one.problem and f"{one.comment} MISSING: {one.problem}",
        )
        parts.append("\n".join(line for line in (f"{one.comment} {one.where}", one.text, note, missing) if line))
    return "\n\n".join(parts if permissions else [*parts, "# no permissions needed"])
