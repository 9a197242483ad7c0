"""Whether writes of clients wait for other members. Clients can ask for more than the default write concern."""

from .client import Client
from .configuration import Document
from .current_op import ACTIVE_CLIENT_FILTER, MAX_OPERATIONS, is_internal
from .write_outcomes import MIN_REPORTED_WAIT_S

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


async def has_waiting_clients(client: Client) -> bool:
    """Whether writes of clients wait for other members, on a Primary whose commit point is behind.

    Raises one of DRIVER_ERRORS.
    """
    entries = await (await client.admin.aggregate(PIPELINE, batchSize=MAX_OPERATIONS + 1)).to_list()
    return not all(map(is_internal, entries))
