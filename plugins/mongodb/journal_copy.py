"""A copy of the journal in a collection: insert only, acknowledged by a majority, with the record's ID as `_id`."""

from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager, suppress
from typing import Any

import msgspec
from pymongo import WriteConcern
from pymongo.asynchronous.collection import AsyncCollection
from pymongo.errors import ConnectionFailure, DuplicateKeyError

from console.api import Context, CopiedRecord, Forked, NotKept, Permission, Secret, Use
from plugins._shared.closing import CLOSED_REASON

from . import errors
from . import uri as uris
from .client import Client, Login
from .roles import make_journal_permission
from .settings import check_login
from .tunnel import add_tunnel

Document = dict[str, Any]
RECORD_FIELDS = ("seq", "at", "kind", "cluster", "target", "hash", "prev", "body")


class MongoJournalCopy:
    """The copy of the journal in one collection; its user needs only the privileges `find` and `insert` on it."""

    class Settings(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
        """One `[[journal]]` table; use a different deployment than the one that this console changes."""

        uri: str
        username: str = ""
        password: Secret | None = None
        auth_source: str = ""
        """The database of the user; if empty, `authSource` of the URI, otherwise `admin` or that in the URI's path."""
        database: str = "watchkeeper"
        collection: str = "journal"
        deadline_s: float = 4.0

        def __post_init__(self) -> None:
            try:
                uri = uris.parse(self.uri)
            except ValueError as error:
                raise ValueError(f"uri: expected mongodb://HOST:PORT,…: {error}") from None
            if uri.username:
                raise ValueError(
                    'uri: must not contain a user or password; set `username` and `password = { env = "…" }`'
                )
            check_login("uri", Login(username=self.username, password=self.password), uri.options)

    def __init__(self, settings: Settings, context: Context) -> None:
        self._settings = settings
        self._is_closed = False
        self._client: Client | None = None
        self._tunnel_options = add_tunnel({}, context.tunnel)
        uri = uris.parse(settings.uri)
        self._options = {**uri.options, "authsource": settings.auth_source} if settings.auth_source else uri.options
        login = Login(username=settings.username, password=settings.password)
        self._login = login.with_fallback_auth_database(uri.database, self._options)

    async def keep(self, records: Sequence[CopiedRecord]) -> None:
        async with self._open_collection() as collection:
            for record in records:
                try:
                    await collection.insert_one(_to_document(record))
                except DuplicateKeyError:
                    stored = await collection.find_one({"_id": record.id}) or {}
                    if stored.get("hash") != record.hash:
                        raise Forked(f"record {record.id} has a different hash in {collection.full_name}") from None

    async def head(self, journal_id: str) -> tuple[int, str] | None:
        query = {"_id": {"$gte": f"{journal_id}:", "$lt": f"{journal_id};"}}  # `;` is the character after `:`
        async with self._open_collection() as collection:
            newest = await collection.find_one(query, sort=[("seq", -1)])
        return (int(newest["seq"]), str(newest["hash"])) if newest else None

    async def permissions(self, use: Use) -> tuple[Permission, ...]:
        if use is Use.READ_ONLY or not self._login.is_configured(self._options):
            return ()
        with suppress(*errors.DRIVER_ERRORS):  # a user that does not exist yet is created in `admin`
            await self._login.try_auth_databases(self._connect)
        settings = self._settings
        return (make_journal_permission(self._login, self._options, settings.database, settings.collection),)

    async def close(self) -> None:
        self._is_closed = True
        if self._client:
            await self._client.close()

    @asynccontextmanager
    async def _open_collection(self) -> AsyncIterator[AsyncCollection[Document]]:
        """The collection, for one call. Raises NotKept."""
        settings = self._settings
        concern = WriteConcern("majority", wtimeout=int(settings.deadline_s * 1000))
        try:
            await self._login.try_auth_databases(self._connect)
            self._client = self._client or self._connect(self._login)
            yield self._client[settings.database].get_collection(settings.collection, write_concern=concern)
        except errors.DRIVER_ERRORS as error:
            raise NotKept(_describe_error(error, settings)) from None

    def _connect(self, login: Login) -> Client:
        if self._is_closed:
            raise ConnectionFailure(CLOSED_REASON)
        credentials: dict[str, Any] = {}
        if login.username:
            credentials = {"username": login.username, "authSource": login.get_auth_database(self._options)}
        if login.password:
            credentials["password"] = login.password.reveal()
        timeout_ms = int(self._settings.deadline_s * 1000)
        timeouts = dict.fromkeys(("serverSelectionTimeoutMS", "connectTimeoutMS", "timeoutMS"), timeout_ms)
        options: dict[str, Any] = {**self._tunnel_options, **credentials, **timeouts}
        return Client(self._settings.uri, appname="watchkeeper", **options)


def _to_document(record: CopiedRecord) -> Document:
    return {"_id": record.id, **{name: getattr(record, name) for name in RECORD_FIELDS}}


def _describe_error(error: BaseException, settings: MongoJournalCopy.Settings) -> str:
    code = errors.get_error_code(error)
    if code == errors.AUTHENTICATION_FAILED_CODE:
        return errors.describe_login_error(error, settings.username)
    if code == errors.UNAUTHORIZED_CODE:
        namespace = f"{settings.database}.{settings.collection}"
        return f"user '{settings.username}' is not authorized to write: grant it find and insert on {namespace}"
    if errors.is_connection_error(error):
        return errors.classify_connection_error(error, settings.deadline_s)[1]
    return errors.get_error_message(error)
