"""The name of each site's replica set, and a client for its members."""

from typing import Any

import pymongo

from tests.live.hosts.layout import Layout

SET = "rs0"


def client(layout: Layout, address: str, **options: Any) -> pymongo.MongoClient[dict[str, Any]]:
    """A client with all privileges: it logs in with the members' key file."""
    return pymongo.MongoClient(
        address,
        username="__system",
        password=layout.secret("keyfile"),
        authSource="local",
        authMechanism="SCRAM-SHA-256",
        directConnection=True,
        serverSelectionTimeoutMS=3000,
        timeoutMS=5000,
        **options,
    )
