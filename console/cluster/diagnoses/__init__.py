"""Diagnoses: what is wrong in a snapshot, what it means, and what to do."""

from importlib import import_module
from pkgutil import iter_modules

from msgspec.structs import replace

from console.cluster.analysis.serving import alike
from console.cluster.diagnoses import app
from console.cluster.diagnoses.finding import DECLARATIONS, Scope, in_order, run_diagnoses
from console.cluster.service.visibility import is_disturbed
from console.cluster.snapshot import AppServer, Finding, Snapshot

for _module in iter_modules(__path__):  # importing a module declares its findings
    import_module(f"{__name__}.{_module.name}")


def diagnose(snapshot: Snapshot) -> tuple[Finding, ...]:
    """Every finding in a snapshot, the most important first."""
    of_servers = run_diagnoses(Scope.SERVER, replace(snapshot, app_servers=_with_findings(snapshot)))
    findings = [*run_diagnoses(Scope.CLUSTER, snapshot), *of_servers]
    if is_disturbed(snapshot):
        findings = [finding for finding in findings if not DECLARATIONS[finding.code].from_silence]
    return in_order(findings)


def _with_findings(snapshot: Snapshot) -> tuple[AppServer, ...]:
    """The servers that may have findings of their own: one of each state is examined, because most are in the same."""
    apps = app.identified(snapshot)
    groups: list[list[AppServer]] = []
    for group in alike(snapshot.app_servers):
        for known in (True, False):
            if those := [server for server in group if (server.name in apps) is known]:
                groups.append(those)
    examined = run_diagnoses(Scope.SERVER, replace(snapshot, app_servers=tuple(group[0] for group in groups)))
    subjects = {finding.subject for finding in examined}
    return tuple(server for group in groups if group[0].name in subjects for server in group)
