"""Reads what waits while replication is behind. Clients can ask for more than the default write concern."""

from datetime import timedelta

from msgspec.structs import replace

from .client import Client
from .configuration import Document
from .current_op import ACTIVE_CLIENT_FILTER, MAX_OPERATIONS, is_internal
from .scheduler import MeasurementResults
from .write_outcomes import MIN_REPORTED_WAIT_S

MAX_PAUSE_OF_WAITING_CLIENTS = timedelta(seconds=60)
"""How long clients still count as waiting. They give up and try again, so not every read finds one that waits."""
WAIT_FILTERS = [
    {"command.writeConcern.w": "majority"},
    {"waitForWriteConcernDurationMillis": {"$gte": 1000 * MIN_REPORTED_WAIT_S}},  # a short wait may be for the journal
]
PIPELINE: list[Document] = [
    {"$currentOp": {"allUsers": True}},
    {"$match": {**ACTIVE_CLIENT_FILTER, "$or": WAIT_FILTERS}},
    {"$project": dict.fromkeys(("ns", "client", "appName", "clientMetadata.driver.name", "effectiveUsers"), True)},
    {"$limit": MAX_OPERATIONS},
]


def may_have_waits(results: MeasurementResults) -> bool:
    """Whether replication is behind, or something has waited for it at the last reading."""
    facts = results.replica_set
    return _is_replication_behind(results) or facts.are_clients_waiting or facts.is_config_uncommitted


async def read_waits_for_majority(client: Client, results: MeasurementResults) -> None:
    """Read what waits while the commit point is behind: the writes of clients, and the next reconfiguration."""
    earlier = results.earlier
    if not _is_replication_behind(results):
        earlier.clients_waited_at = None
        results.replica_set = replace(results.replica_set, are_clients_waiting=False, is_config_uncommitted=False)
        return
    answer = await client.admin.command("replSetGetConfig", commitmentStatus=True)
    results.replica_set = replace(results.replica_set, is_config_uncommitted=not answer["commitmentStatus"])
    now = results.status["date"]
    if await has_waiting_clients(client):
        earlier.clients_waited_at = now
    waited_at = earlier.clients_waited_at
    are_waiting = waited_at is not None and now - waited_at < MAX_PAUSE_OF_WAITING_CLIENTS
    results.replica_set = replace(results.replica_set, are_clients_waiting=are_waiting)


def _is_replication_behind(results: MeasurementResults) -> bool:
    return (results.replica_set.commit_wait_s or 0.0) >= MIN_REPORTED_WAIT_S


async def has_waiting_clients(client: Client) -> bool:
    """Whether writes of clients wait for other members, on a Primary whose commit point is behind.

    Raises one of DRIVER_ERRORS.
    """
    entries = await (await client.admin.aggregate(PIPELINE, batchSize=MAX_OPERATIONS + 1)).to_list()
    return not all(map(is_internal, entries))
