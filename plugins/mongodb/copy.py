"""A copy of the journal in a collection: insert only, acknowledged by a majority, with the record's ID as `_id`."""

from collections.abc import Sequence
from contextlib import suppress
from typing import Any

import msgspec
from pymongo import WriteConcern
from pymongo.asynchronous.collection import AsyncCollection
from pymongo.errors import DuplicateKeyError

from console.api import Context, CopiedRecord, Forked, NotKept, Permission, Secret, Use

from . import uri as uris
from .client import Client, Login
from .errors import (
    AUTHENTICATION_FAILED,
    CALL_ERRORS,
    UNAUTHORIZED,
    connection_problem,
    error_code,
    error_message,
    is_connection_problem,
    refused_login,
)
from .roles import copying

Document = dict[str, Any]


class MongoCopy:
    """One collection; its user needs only the privileges `find` and `insert` on it."""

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
                found = uris.read(self.uri)
            except ValueError as error:
                raise ValueError(f"uri: expected mongodb://HOST:PORT,…: {error}") from None
            if found.username:
                raise ValueError(
                    'uri: must not contain a user or password; set `username` and `password = { env = "…" }`'
                )
            try:
                Login(username=self.username, password=self.password).check(found.options)
            except ValueError as error:
                raise ValueError(f"uri: {error}") from None

    def __init__(self, settings: Settings, context: Context) -> None:
        self._settings = settings
        self._made: Client | None = None
        uri = uris.read(settings.uri)
        self._options = {**uri.options, "authsource": settings.auth_source} if settings.auth_source else uri.options
        login = Login(username=settings.username, password=settings.password)
        self._login = login.with_fallback(uri.database, self._options)

    async def keep(self, records: Sequence[CopiedRecord]) -> None:
        try:
            where = await self._open_collection()
            for record in records:
                try:
                    await where.insert_one(_document(record))
                except DuplicateKeyError:
                    there = await where.find_one({"_id": record.id}) or {}
                    if there.get("hash") != record.hash:
                        raise Forked(f"record {record.id} has a different hash in {where.full_name}") from None
        except CALL_ERRORS as error:
            raise NotKept(_problem(error, self._settings)) from None

    async def head(self, journal_id: str) -> tuple[int, str] | None:
        of_it = {"_id": {"$gte": f"{journal_id}:", "$lt": f"{journal_id};"}}  # `;` is the character after `:`
        try:
            collection = await self._open_collection()
            found = await collection.find_one(of_it, sort=[("seq", -1)])
        except CALL_ERRORS as error:
            raise NotKept(_problem(error, self._settings)) from None
        return (int(found["seq"]), str(found["hash"])) if found else None

    async def permissions(self, use: Use) -> tuple[Permission, ...]:
        if use is Use.READ_ONLY or not self._login.exists(self._options):
            return ()
        with suppress(*CALL_ERRORS):  # a user that does not exist yet is created in `admin`
            await self._login.try_databases(self._connect)
        return (copying(self._login, self._options, self._settings.database, self._settings.collection),)

    async def close(self) -> None:
        if self._made:
            await self._made.close()

    async def _open_collection(self) -> AsyncCollection[Document]:
        await self._login.try_databases(self._connect)
        self._made = self._made or self._connect(self._login)
        acknowledged = WriteConcern("majority", wtimeout=int(self._settings.deadline_s * 1000))
        database = self._made[self._settings.database]
        return database.get_collection(self._settings.collection, write_concern=acknowledged)

    def _connect(self, login: Login) -> Client:
        credentials: dict[str, Any] = {}
        if login.username:
            credentials = {"username": login.username, "authSource": login.database(self._options)}
        if login.password:
            credentials["password"] = login.password.reveal()
        deadline_ms = int(self._settings.deadline_s * 1000)
        return Client(
            self._settings.uri,
            appname="watchkeeper",
            serverSelectionTimeoutMS=deadline_ms,
            connectTimeoutMS=deadline_ms,
            timeoutMS=deadline_ms,
            **credentials,
        )


def _document(record: CopiedRecord) -> Document:
    return {
        "_id": record.id,
        "seq": record.seq,
        "at": record.at,
        "kind": record.kind,
        "cluster": record.cluster,
        "target": record.target,
        "hash": record.hash,
        "prev": record.prev,
        "body": record.body,
    }


def _problem(error: BaseException, settings: MongoCopy.Settings) -> str:
    code = error_code(error)
    if code == AUTHENTICATION_FAILED:
        return refused_login(error, settings.username)
    if code == UNAUTHORIZED:
        return (
            f"user '{settings.username}' is not authorized to write: "
            f"grant it find and insert on {settings.database}.{settings.collection}"
        )
    if is_connection_problem(error):
        return connection_problem(error, settings.deadline_s)[1]
    return error_message(error)
