"""Child process: one application server, with the documented health check, on the replica set."""

import asyncio
import base64
import json
import logging
import signal
import sys
import time
from collections.abc import Awaitable
from pathlib import Path
from urllib.parse import parse_qs, urlsplit

from pymongo import AsyncMongoClient, ReadPreference, WriteConcern
from pymongo.errors import PyMongoError

from console.lab import files
from console.lab.http import Request, Server
from console.lab.layout import Layout
from console.lab.nodes import find_node
from console.lab.record import load_record_in

NODE_WITH_BASE64_RESPONSES = "app3"  # answers in the base64 form, as some installations do
PING_TIMEOUT_S = 0.8  # below the load balancers' check timeout, so that they receive the reason
STOP_TIMEOUT_S = 8.0  # above the database client's timeout, so that every request gets its answer
ACCESS_DENIED_BODY = {"states": {}, "errors": ["access denied: the token is not HEALTH_CHECK_TOKEN"]}
LOG_FORMAT = "%(asctime)s.%(msecs)03dZ %(levelname)s %(message)s"
LOG = logging.getLogger(__name__)

MongoDocument = dict[str, object]
JsonResponse = tuple[int, object]


class Application:
    """Answers requests with data from the replica set."""

    def __init__(
        self,
        name: str,
        token: str,
        workers: int,
        client: AsyncMongoClient[MongoDocument],
        settings_file: Path | None = None,
    ) -> None:
        self._settings_file = settings_file
        self._base64 = name == NODE_WITH_BASE64_RESPONSES
        self._token = token
        self._workers = workers
        self._free_workers = asyncio.Semaphore(workers)
        self._active = 0
        self._admin = client.get_database("admin")
        self._entries = client.get_database("app", write_concern=WriteConcern("majority"))["entries"]

    async def handle_request(self, request: Request) -> JsonResponse:
        """Answer one request with a status and a JSON value."""
        path = urlsplit(request.target).path
        match request.method, path:
            case ("POST" | "GET", files.HEALTH_PATH) | ("GET", "/status") if _parse_token(request) != self._token:
                return 403, ACCESS_DENIED_BODY
            case (("POST" | "GET"), files.HEALTH_PATH):
                return await self._check_health()
            case "GET", "/status":
                return 200, {"workers": self._workers, "in_work": self._active}
        return await self._answer_client(request, path)

    async def _answer_client(self, request: Request, path: str) -> JsonResponse:
        """Answer a request of a client. Like a PHP application, it reads its settings for each request."""
        try:
            settings = self._read_settings()
        except (OSError, ValueError) as error:
            _log_error(error)
            return 500, {"error": "internal server error"}
        match request.method, path:
            case (("GET" | "HEAD"), "/"):
                return 200, settings
            case "POST", "/write":
                return await self._run_on_worker(self._write(request.body))
            case "GET", "/read":
                return await self._run_on_worker(self._read())
        expected = f"{files.HEALTH_PATH}, /status, POST /write or GET /read"
        return 404, {"error": f"{request.method} {path}: expected {expected}"}

    def _read_settings(self) -> object:
        return json.loads(self._settings_file.read_bytes()) if self._settings_file else files.APPLICATION_SETTINGS

    async def _run_on_worker(self, request: Awaitable[JsonResponse]) -> JsonResponse:
        """Answer a request as soon as a worker is free."""
        async with self._free_workers:
            self._active += 1
            try:
                return await request
            except PyMongoError as error:
                _log_error(error)
                return 503, {"error": _summarize_error(error)}
            finally:
                self._active -= 1

    async def _check_health(self) -> JsonResponse:
        health: MongoDocument = {"states": {"mongodb": "ok"}, "errors": []}
        try:
            async with asyncio.timeout(PING_TIMEOUT_S):
                # Any member: an election must not take every server out of the pools.
                await self._admin.command("ping", read_preference=ReadPreference.PRIMARY_PREFERRED)
        except (PyMongoError, TimeoutError) as error:
            health = {"states": {"mongodb": "fail"}, "errors": [f"mongodb: {_summarize_error(error)}"]}
        if self._base64:
            content = base64.b64encode(json.dumps(health, separators=(",", ":")).encode()).decode()
            health = {"format": "base64", "content": content}
        return 200, health

    async def _write(self, body: bytes) -> JsonResponse:
        if (entry := _parse_field(body, "id")) is None:
            return 400, {"error": 'body: expected {"id": "..."}'}
        # An upsert, because a load balancer can send a request twice.
        await self._entries.update_one({"_id": entry}, {"$setOnInsert": {"id": entry}}, upsert=True)
        return 200, {"acknowledged": entry}

    async def _read(self) -> JsonResponse:
        entry = await self._entries.find_one({}, sort=[("$natural", -1)])
        return 200, {"last": entry and entry["_id"]}


def _parse_token(request: Request) -> str | None:
    if request.method == "GET":
        return next(iter(parse_qs(urlsplit(request.target).query).get("token", [])), None)
    return _parse_field(request.body, "token")


def _parse_field(body: bytes, name: str) -> str | None:
    try:
        return str(json.loads(body)[name])
    except ValueError, KeyError, TypeError:
        return None


def _log_error(error: Exception) -> None:
    """Log an error in one line.

    With a traceback for each request, the last lines of the log would cover only seconds.
    """
    LOG.error("%s: %s", type(error).__name__, _summarize_error(error))


def _summarize_error(error: Exception) -> str:
    return (str(error).splitlines() or [type(error).__name__])[0][:200] or type(error).__name__


async def _serve(layout: Layout, name: str, workers: int) -> None:
    node = find_node(name)
    client: AsyncMongoClient[MongoDocument] = AsyncMongoClient(
        files.read_connection_string(layout),
        username="app",
        password=layout.read_secret("app.password"),
        authSource="admin",
        appname=name,
        retryWrites=True,
        heartbeatFrequencyMS=1000,
        connectTimeoutMS=1500,
        serverSelectionTimeoutMS=5000,
        timeoutMS=6000,
        maxPoolSize=20,
    )
    settings_file = layout.get_settings_file(node).relative_to(layout.dir)  # the working directory; errors stay short
    application = Application(name, layout.read_secret("health.token"), workers, client, settings_file)
    server = Server(name, application.handle_request)
    await server.listen(layout.get_listen_address(node), layout.ports.app)
    LOG.info("listening on port %d with %d workers", layout.ports.app, workers)
    stop = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stop.set)
    await stop.wait()
    await server.stop(STOP_TIMEOUT_S)
    await client.close()


if __name__ == "__main__":
    logging.Formatter.converter = time.gmtime
    logging.basicConfig(format=LOG_FORMAT, datefmt="%Y-%m-%dT%H:%M:%S")
    LOG.setLevel(logging.INFO)
    asyncio.run(_serve(load_record_in(Path(sys.argv[1])).layout, sys.argv[2], int(sys.argv[3])))
