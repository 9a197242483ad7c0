"""Asks a replica set for its members and tests a login, before a cluster file exists."""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from tempfile import NamedTemporaryFile
from urllib.parse import quote

from bson.errors import BSONError
from msgspec.structs import replace
from pymongo.errors import ConfigurationError, OperationFailure

from console.api import MALFORMED, Refused, Secret, Tunnel, WrittenServer, WrittenSet, split

from . import rights
from . import uri as uris
from .client import ClientOptions, Login, make_read_client
from .configuration import Document
from .errors import DRIVER_ERRORS, classify_connection_error, describe_command_error
from .tunnel import add_tunnel, detect_member_tunnel_failure

TIMEOUT_S = 4.0
ANSWER_ERRORS = (*DRIVER_ERRORS, BSONError, *MALFORMED)


class ReplicaSetSurvey:
    """Asks a replica set for its members and tests a login; implements `SurveysReplicaSet`."""

    def parse(self, text: str) -> WrittenSet:
        uri = text if "://" in text else f"mongodb://{text}/"
        parsed = uris.resolve(uri)
        return WrittenSet(
            uri=uris.format_uri_without_login(uri, parsed.hosts, parsed.set_name),
            username=parsed.username,
            members=tuple(map(_make_member, parsed.addresses)),
            name=parsed.set_name,
            has_client_certificate="tlscertificatekeyfile" in parsed.options,
        )

    def with_members(self, replica_set: WrittenSet, members: Sequence[WrittenServer]) -> WrittenSet:
        hosts = [(member.address, member.port or uris.DEFAULT_PORT) for member in members]
        uri = uris.format_uri_without_login(replica_set.uri, hosts, quote(replica_set.name, safe=""))
        return replace(replica_set, uri=uri, members=tuple(members))

    def with_tls(self, replica_set: WrittenSet, authorities: str, client_certificate: str) -> WrittenSet:
        options = uris.parse(replica_set.uri).options
        if "false" in (options.get("tls"), options.get("ssl")):
            return replica_set
        uri = _add_option(replica_set.uri, "tls", "true")
        if client_certificate:
            uri = _add_option(uri, "tlsCertificateKeyFile", client_certificate)
        Login().validate(uris.parse(uri).options)
        return replace(replica_set, uri=uri, authorities="" if "tlscafile" in options else authorities)

    def with_ca_file(self, replica_set: WrittenSet, path: str) -> WrittenSet:
        return replace(replica_set, uri=_add_option(replica_set.uri, "tlsCAFile", path))

    async def ask_members(self, replica_set: WrittenSet, tunnel: Tunnel | None) -> WrittenSet:
        """Ask the first member that answers for the name of the set and its members, without a login.

        The name in the certificate is not compared here: the answer has the names for which it was issued. `log_in` and
        the console verify the name.
        """
        problems = []
        with _open_options(replica_set, tunnel) as options:
            if options.get("tls") == "true" and "tlsinsecure" not in options:
                options = {**options, "tlsallowinvalidhostnames": True}
            for address in _list_addresses(replica_set):
                try:
                    hello = await _run_command("hello", address, options, None, tunnel)
                    hosts = [*hello.get("hosts", ()), *hello.get("passives", ()), *hello.get("arbiters", ())]
                    if hosts:
                        found = replace(replica_set, name=str(hello["setName"]), answered=True, notes=())
                        return self.with_members(found, list(map(_make_member, hosts)))
                    problems.append(f"{address} is not a member of a replica set")
                except ANSWER_ERRORS as error:
                    problems.append(f"{address}: {classify_connection_error(error, TIMEOUT_S)[1]}")
        return replace(replica_set, answered=False, notes=tuple(problems[:1]))

    async def log_in(
        self, replica_set: WrittenSet, tunnel: Tunnel | None, username: str, password: Secret | None
    ) -> WrittenSet:
        problem = "only arbiters answer"
        with _open_options(replica_set, tunnel) as options:
            login = Login(username=username, password=password)
            login = login.with_fallback_auth_database(uris.parse(replica_set.uri).database, options)
            for address in _list_addresses(replica_set):
                try:
                    if (await _run_command("hello", address, options, None, tunnel)).get("arbiterOnly"):
                        continue  # it has no users
                    await login.detect_auth_database(address, options, TIMEOUT_S)
                    answer = await _run_command("replSetGetConfig", address, options, login, tunnel)
                    members = [_make_member(member["host"]) for member in answer["config"]["members"]]
                except (OperationFailure, ConfigurationError) as error:
                    raise Refused(describe_command_error(error, login.format_user(options))) from None
                except ANSWER_ERRORS as error:
                    problem = f"{address}: {classify_connection_error(error, TIMEOUT_S)[1]}"
                else:
                    notes = await _list_missing_rights(address, options, login) if username else ()
                    return self.with_members(replace(replica_set, notes=notes), members)
        raise OSError(problem)


async def _run_command(
    name: str, address: str, options: ClientOptions, login: Login | None, tunnel: Tunnel | None
) -> Document:
    async with (
        detect_member_tunnel_failure(tunnel, address),
        make_read_client(address, options, login, TIMEOUT_S) as client,
    ):
        return await client.admin.command(name)


async def _list_missing_rights(address: str, options: ClientOptions, login: Login) -> tuple[str, ...]:
    async with make_read_client(address, options, login, TIMEOUT_S) as client:
        grants = await rights.read_grants(lambda _, command: client.admin.command(dict(command)), [address])
    missing = (right for right in rights.check_operator_rights(login.username, grants) if not right.granted)
    return tuple(f"for changes, {right.says}: {right.mend}" for right in missing)


@contextmanager
def _open_options(replica_set: WrittenSet, tunnel: Tunnel | None) -> Iterator[ClientOptions]:
    """Provide the options of a client, with the authorities in a temporary file.

    The driver needs them in a file, and their own is only written with the cluster file.
    """
    options = add_tunnel(uris.parse(replica_set.uri).options, tunnel)
    with NamedTemporaryFile("w", encoding="utf-8") as file:
        print(replica_set.authorities, file=file, flush=True)
        yield {**options, "tlscafile": file.name} if replica_set.authorities else options


def _add_option(uri: str, name: str, value: str) -> str:
    if name.lower() in uris.parse(uri).options:
        return uri
    return f"{uri}{'&' if '?' in uri else '?'}{name}={quote(value)}"


def _list_addresses(replica_set: WrittenSet) -> list[str]:
    return [uris.format_address(member.address, member.port or uris.DEFAULT_PORT) for member in replica_set.members]


def _make_member(address: str) -> WrittenServer:
    host, port = split(address)
    return WrittenServer(name=host, address=host, port=port or uris.DEFAULT_PORT)
