"""The judges: an HTTP client and a database writer. They import nothing of the product."""

import http.client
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


@dataclass(frozen=True)
class Attempt:
    """One request or write; the time is that of the monotonic clock."""

    ended_s: float
    outcome: str

    @property
    def failed(self) -> bool:
        return self.outcome != OK


def request(url: str, ca_file: Path | None = None, method: str = "GET", timeout_s: float = TIMEOUT_S) -> str:
    """Send a request on a new connection; return OK, a status of 500 or more, or the name of the error."""
    parts = urlsplit(url)
    if parts.scheme == "https":
        context = ssl.create_default_context(cafile=ca_file)
        connection = http.client.HTTPSConnection(parts.netloc, timeout=timeout_s, context=context)
    else:
        connection = http.client.HTTPConnection(parts.netloc, timeout=timeout_s)
    try:
        with closing(connection):
            connection.request(method, parts.path)
            with connection.getresponse() as response:
                response.read()
                return OK if response.status < 500 else f"HTTP {response.status}"
    except (OSError, http.client.HTTPException) as error:
        return type(error).__name__


def connect(uri: str) -> MongoClient:
    timeout_ms = int(TIMEOUT_S * 1000)
    return MongoClient(uri, socketTimeoutMS=timeout_ms, serverSelectionTimeoutMS=timeout_ms, retryWrites=False)


def write(client: MongoClient) -> str:
    """Insert a document with the default write concern; return OK or the name of the error."""
    try:
        client.shop.orders.insert_one({})
    except PyMongoError as error:
        return type(error).__name__
    return OK


def connect_and_write(uri: str) -> str:
    """Write as an application does that has just started."""
    with connect(uri) as client:
        return write(client)


@contextmanager
def repeat(send: Callable[[], str], per_second: float) -> Iterator[list[Attempt]]:
    """Yield a growing list of attempts; like real users, they do not wait for each other."""
    attempts: list[Attempt] = []
    stopped = threading.Event()

    def attempt() -> None:
        outcome = send()
        attempts.append(Attempt(time.monotonic(), outcome))

    def schedule() -> None:
        futures = []
        while not stopped.wait(1 / per_second):
            futures.append(threads.submit(attempt))
        for future in futures:
            future.result()

    with ThreadPoolExecutor(max_workers=100) as threads:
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
