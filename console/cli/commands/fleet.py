"""The command `fleet`: one line for each cluster."""

from contextlib import suppress

import click

from console import lab
from console.cli.commands.status import waited
from console.cli.common.echo import echo, echo_json
from console.cli.common.settings import settings, shared
from console.cluster.text import clean
from console.fleet import Fleet, Look
from console.ports.config.clusterfile import ClusterFile
from console.ports.system.error import OperatorError
from console.presentation.status_json import service_document, tolerates_document


def known() -> Fleet:
    """Every cluster file in the configuration directory, and the lab while it runs."""
    here = settings()
    paths = here.clusters()
    with suppress(OperatorError):  # the lab is not running
        paths["lab"] = lab.status("lab", here.state_dir).cluster_file
    return Fleet(paths, lambda path: ClusterFile.read(path, here.plugins), here.state_dir)


@click.command()
@click.option("--json", "as_json", is_flag=True, help="Print one JSON object per cluster.")
@shared
def fleet(as_json: bool) -> None:
    """Show all clusters, the worst first.

    These are the cluster files in the configuration directory, and the lab while it runs. Exit code 3 if a cluster
    fails requests or writes, has a critical finding, or cannot be read.
    """
    looks = waited(known().once())
    for look in looks:
        if as_json:
            echo_json(fleet_document(look))
        else:
            echo(clean(_line(look), limit=1000))
    if not looks:
        echo(f"no cluster file in {settings().config_dir / 'clusters'}; `watchkeeper init` writes one", err=True)
    if any(look.rank[0] == 0 for look in looks):
        raise click.exceptions.Exit(3)


def fleet_document(look: Look) -> dict[str, object]:
    """One cluster of `fleet --json`."""
    snapshot = look.snapshot
    return {
        "name": look.name,
        "file": str(look.path),
        "at": look.at.isoformat() if look.at else None,
        "problem": look.problem or None,
        "environment": snapshot.environment if snapshot else None,
        "tolerates": tolerates_document(snapshot.tolerates) if snapshot else None,
        **(service_document(snapshot) if snapshot else {"verdict": None, "service": None}),
        "primary": snapshot.replica_set.primary.name if snapshot and snapshot.replica_set.primary else None,
        "worst": {"severity": str(look.worst.severity), "says": look.worst.says} if look.worst else None,
    }


def _line(look: Look) -> str:
    if look.snapshot is None:
        return f"{look.name}: cannot be read: {look.problem}"
    may = f"tolerates the loss of: {look.snapshot.tolerates.says}"
    answers = "; ".join(f"{name} succeed: {answer.result}" for name, answer in look.snapshot.service.answers.items())
    worst = f"{look.worst.severity}: {look.worst.says}" if look.worst else "no findings"
    return f"{look.name} ({look.snapshot.environment or 'no environment'}): {may}; {answers}; {worst}"
