"""Reads a replica set from its URI to create a cluster file."""

import asyncio
import socket
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor

from bson.errors import BSONError
from pymongo.errors import ConfigurationError, PyMongoError

from console.api import MALFORMED, Tunnel, WrittenServer, WrittenSet, split

from . import uri as uris
from .client import Login, make_read_client
from .configuration import Document
from .errors import classify_connection_error
from .release import describe_unsupported_version
from .tunnel import add_tunnel, detect_member_tunnel_failure
from .uri import DEFAULT_PORT, MongoUri

DISCOVERY_TIMEOUT_S = 3.0
"""Seconds for all servers of a URI together; through a tunnel, for each."""


class ReplicaSetDiscovery:
    """Finds the members of a replica set from its URI."""

    @staticmethod
    def read(uri: str) -> WrittenSet:
        """The members as the replica set reports them, otherwise those in the URI. Raises ValueError."""
        with ThreadPoolExecutor(1) as thread:  # the caller may have an event loop
            return thread.submit(asyncio.run, ReplicaSetDiscovery.read_through_tunnel(uri, None)).result()

    @staticmethod
    async def read_through_tunnel(uri: str, tunnel: Tunnel | None) -> WrittenSet:
        def can_resolve(host: str) -> bool:
            return tunnel is not None or _can_resolve(host)  # the hosts of the site resolve the members' names

        try:
            parsed = uris.resolve(uri)
        except ValueError as error:
            raise ValueError(f"expected mongodb://HOST:PORT,…/?replicaSet=NAME: {error}") from None
        reported_name, reported, notes = await _ask_hosts(parsed, tunnel, can_resolve)
        answered = not notes
        set_name = reported_name or parsed.set_name
        members = reported or [WrittenServer(name=host, address=host, port=port) for host, port in parsed.hosts]
        lost = [member.name for member in members if answered and not can_resolve(member.address)]
        notes += [
            f"{host} cannot be resolved from this machine: set `address` of its node to its IP address" for host in lost
        ]
        if not set_name:
            notes.append("the name of the replica set is unknown: add ?replicaSet=NAME to `uri`")
        if parsed.username:
            notes.append(
                "the password was not saved: export WK_MONGO_PASSWORD, or change `password` in the cluster file"
            )
        hosts = [(member.address, member.port or DEFAULT_PORT) for member in members if member.name not in lost]
        public_uri = uris.format_uri_without_login(uri, hosts, set_name)
        return WrittenSet(
            uri=public_uri, username=parsed.username, members=tuple(members), notes=tuple(notes), answered=answered
        )


async def _ask_hosts(
    uri: MongoUri, tunnel: Tunnel | None, can_resolve: Callable[[str], bool]
) -> tuple[str, list[WrittenServer], list[str]]:
    """The name and the members of the set, from the first host that answers; otherwise only a note."""
    problem = ""
    try:
        Login().validate(uri.options)
    except ValueError as error:
        return "", [], [f"the members of the replica set were not read: {error}"]
    options = add_tunnel(uri.options, tunnel)
    for address in uri.addresses:
        timeout_s = DISCOVERY_TIMEOUT_S / (1 if tunnel else len(uri.hosts))
        try:
            async with (
                detect_member_tunnel_failure(tunnel, address),
                make_read_client(address, options, None, timeout_s) as client,
            ):
                try:
                    hello = await client.admin.command("hello")
                    return str(hello.get("setName") or ""), _list_members(hello, split(address)[0], can_resolve), []
                except ConfigurationError as error:
                    [server] = client.topology_description.server_descriptions().values()
                    problem = describe_unsupported_version(server.max_wire_version) or str(error)
        except (PyMongoError, OSError, ValueError) as error:
            problem = classify_connection_error(error, timeout_s)[1]
        except (BSONError, *MALFORMED) as error:
            problem = f"unexpected answer: {type(error).__name__}: {error}"
    addresses = " or ".join(uri.addresses)
    return "", [], [f"no answer from {addresses} ({problem}): the other members of the replica set are unknown"]


def _list_members(hello: Document, uri_host: str, can_resolve: Callable[[str], bool]) -> list[WrittenServer]:
    """The configured members that are not hidden; the member that answered keeps the address from the URI."""
    hosts: Sequence[str] = [*hello.get("hosts", ()), *hello.get("passives", ()), *hello.get("arbiters", ())]
    members = []
    for address in hosts:
        host, port = split(address)
        use_uri_host = address == hello.get("me") and not can_resolve(host)
        members.append(WrittenServer(name=host, address=uri_host if use_uri_host else host, port=port))
    return members


def _can_resolve(host: str) -> bool:
    try:
        return bool(socket.getaddrinfo(host, None))
    except OSError, UnicodeError:
        return False
