"""The judges: an HTTP client and a database writer. They import nothing of the product."""

import http.client
import os
import random
import ssl
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import urlsplit

from pymongo import MongoClient
from pymongo.errors import PyMongoError

OK = "ok"
TIMEOUT_S = 3.0
WEBSOCKET_HEADERS = {
    "Connection": "Upgrade",
    "Upgrade": "websocket",
    "Sec-WebSocket-Version": "13",
    "Sec-WebSocket-Key": "dGhlIHNhbXBsZSBub25jZQ==",
}


@dataclass(frozen=True)
class Attempt:
    """One request or write; the time is that of the monotonic clock."""

    ended_s: float
    outcome: str
    duration_s: float = 0.0

    @property
    def started_s(self) -> float:
        return self.ended_s - self.duration_s

    @property
    def failed(self) -> bool:
        return self.outcome != OK


def request(
    url: str,
    ca_file: Path | None = None,
    method: str = "GET",
    timeout_s: float = TIMEOUT_S,
    *,
    headers: dict[str, str] | None = None,
    body: str | None = None,
) -> str:
    """Send a request on a new connection; return OK, a status of 300 or more, or the name of the error."""
    parts = urlsplit(url)
    if parts.scheme == "https":
        context = ssl.create_default_context(cafile=ca_file)
        connection = http.client.HTTPSConnection(parts.netloc, timeout=timeout_s, context=context)
    else:
        connection = http.client.HTTPConnection(parts.netloc, timeout=timeout_s)
    try:
        with closing(connection):
            connection.request(method, f"{parts.path}?{parts.query}".rstrip("?"), body, headers or {})
            with connection.getresponse() as response:
                response.read()
                return OK if response.status < 300 else f"HTTP {response.status}"
    except (OSError, http.client.HTTPException) as error:
        return type(error).__name__


def hold_websocket(url: str, seconds: float) -> str:
    """Open a WebSocket and close it after that time; return as `request` does."""
    try:
        with closing(http.client.HTTPConnection(urlsplit(url).netloc, timeout=TIMEOUT_S)) as connection:
            connection.request("GET", "/live", headers=WEBSOCKET_HEADERS)
            with connection.getresponse() as response:
                time.sleep(seconds)
                return OK if response.status == 101 else f"HTTP {response.status}"
    except (OSError, http.client.HTTPException) as error:
        return type(error).__name__


def connect(uri: str) -> MongoClient:
    timeout_ms = int(TIMEOUT_S * 1000)
    return MongoClient(uri, socketTimeoutMS=timeout_ms, serverSelectionTimeoutMS=timeout_ms, retryWrites=False)


def write(client: MongoClient, size: int = 0) -> str:
    """Insert a document with the default write concern; return OK or the name of the error."""
    try:
        client.shop.orders.insert_one({"data": os.urandom(size)})
    except PyMongoError as error:
        return type(error).__name__
    return OK


def connect_and_write(uri: str) -> str:
    """Write as an application does that has just started."""
    with connect(uri) as client:
        return write(client)


@contextmanager
def repeat(send: Callable[[], str], per_second: float, *, at_random_times: bool = False) -> Iterator[list[Attempt]]:
    """Yield a growing list of attempts; like real users, they do not wait for each other."""
    attempts: list[Attempt] = []
    stopped = threading.Event()

    def attempt() -> None:
        started_s = time.monotonic()
        outcome = send()
        ended_s = time.monotonic()
        attempts.append(Attempt(ended_s, outcome, ended_s - started_s))

    def schedule() -> None:
        futures = []
        while not stopped.wait(random.expovariate(per_second) if at_random_times else 1 / per_second):
            futures.append(threads.submit(attempt))
        for future in futures:
            future.result()

    with ThreadPoolExecutor(max_workers=1000) as threads:
        scheduler = threads.submit(schedule)
        try:
            yield attempts
        finally:
            stopped.set()
            scheduler.result()


def summarize(attempts: Iterable[Attempt]) -> str:
    """For example `80 ok, 40 HTTP 500`."""
    counts = Counter(attempt.outcome for attempt in attempts)
    return ", ".join(f"{count} {outcome}" for outcome, count in counts.most_common())
