"""The three edits of the cluster file in a replacement. Each function raises OperatorError.

The new nodes stay spares until the last edit, so an abandoned replacement raises no alarm about them.
"""

import asyncio
from contextlib import suppress

from console.base.system.error import OperatorError
from console.base.system.tls import fetch_certificate, format_fingerprint
from console.base.values.address import join_address
from console.change.file_update import FileDraft, FileUpdate
from console.change.replacement.machines import NodePair, Replacement, list_switch_off_warnings
from console.cluster.routing.balancer_clients import has_clients
from console.cluster.snapshot import Snapshot
from console.config.balancer_edits import add_balancer
from console.config.clusterfile import ClusterFile
from console.config.editing import append_node
from console.config.node_edits import set_node_value
from console.ports.protocols import Shells
from console.watch.inspection.new_node import draft_node_table, require_address

PINS_SETTING = "certificate_sha256"
HTTPS_PORT = 443
HANDSHAKE_TIMEOUT_S = 10.0


async def draft_spare_nodes(file: ClusterFile, shells: Shells | None, replacement: Replacement) -> FileUpdate:
    machine = replacement.new_machine
    secrets = "your sudo password and the cluster's logins" if file.asks_sudo_password else "the cluster's logins"
    notes = [f"Check the address: the console will connect to it, with {secrets}."]
    with FileDraft(file, machine) as draft:
        for role, pair in replacement.pair_by_role.items():
            if pair.new in draft.file.layout.names:
                continue
            address = await require_address(draft.file, shells, role, replacement.new_host)
            node = draft_node_table(draft.file, role, f"{pair.new}={address}", replacement.domain, machine=machine)
            draft.text = append_node(draft.text, node.toml_text_as_spare)
            if role == "app" and await _pin_certificate(draft, shells):
                notes.append(f"Compare {PINS_SETTING} with `openssl x509 -fingerprint -sha256` on {machine}.")
        return draft.finish(f"add {machine} to {file.path}", notes)


def draft_balancer_table(file: ClusterFile, pair: NodePair) -> FileUpdate:
    with FileDraft(file, pair.new) as draft:
        names = [balancer.name for balancer in file.layout.balancers]
        model = pair.old if pair.old in names or not names else names[-1]
        draft.text = add_balancer(draft.text, draft.file, pair.new, like=model)
        note = f"From now on, each change of a server is also made on {pair.new}."
        return draft.finish(f"add the load balancer {pair.new} to {file.path}", [note])


def draft_last_edit(file: ClusterFile, snapshot: Snapshot, replacement: Replacement) -> FileUpdate:
    machine = replacement.old_machine
    with FileDraft(file, machine) as draft:
        for name in replacement.new_nodes:
            draft.text = set_node_value(draft.text, name, "spare", None)
        successors = {role: pair.new for role, pair in replacement.pair_by_role.items()}
        draft.remove_nodes(snapshot, replacement.old_nodes, successors)
        note = f"Switch {machine} off, and never start it in this network again: it still has its old configuration."
        warnings = list(list_switch_off_warnings(snapshot, replacement.old_nodes))
        for old in filter(None, map(snapshot.find_balancer, replacement.old_nodes)):
            if has_clients(snapshot, old) is not False:
                warnings.append(f"{old.name} may still have clients: send them to another load balancer first.")
        return draft.finish(f"remove {machine} from {file.path}", [note, *warnings])


async def _pin_certificate(draft: FileDraft, shells: Shells | None) -> bool:
    """Pin the certificate of the last node, if servers are known by their certificates. Return whether it was added."""
    cluster = draft.file.table
    node = cluster.nodes[-1]
    own = node.health or {}
    health = {**(cluster.health or {}), **own}
    if not health.get(PINS_SETTING):
        return False
    port = own.get("port") or node.port or health.get("port") or HTTPS_PORT
    certificate = None
    with suppress(OSError, ValueError):
        async with asyncio.timeout(HANDSHAKE_TIMEOUT_S):
            name = health.get("host") or node.address
            tunnel = getattr(shells, "tunnel", None)
            certificate = await fetch_certificate(node.address, port, name, tunnel, health.get("proxy_protocol", ""))
    if not certificate:
        address = join_address(node.address, port)
        raise OperatorError(f"{address} does not answer with a certificate. Install and start the application there")
    if (fingerprint := format_fingerprint(certificate)) in health[PINS_SETTING]:
        return False
    draft.text = set_node_value(draft.text, node.name, "health", {**own, PINS_SETTING: [fingerprint]})
    return True
