"""The driver's messages are shown without what it appends for programmers."""

import socket

import pytest
from pymongo import MongoClient
from pymongo.errors import PyMongoError

from plugins.mongodb.errors import get_error_message


def test_a_server_that_does_not_answer_is_reported_without_the_topology() -> None:
    with socket.create_server(("127.0.0.1", 0)) as silent:
        port = silent.getsockname()[1]
        with (
            MongoClient("127.0.0.1", port, serverSelectionTimeoutMS=50) as client,
            pytest.raises(PyMongoError) as caught,
        ):
            client.admin.command("ping")
    assert "TopologyDescription" in str(caught.value)
    assert get_error_message(caught.value) == "No servers found yet"
