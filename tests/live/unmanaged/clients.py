"""Clients that know nothing of the console."""

import random
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from http.client import HTTPConnection, HTTPException

REQUESTS_PER_S = 10
SLOW_SHARE = 0.15
SLOW_REQUEST_S = 3


def send_request(connection: HTTPConnection, method: str = "GET", path: str = "/page") -> str:
    """The failure; empty after a success."""
    try:
        connection.request(method, path)
        with connection.getresponse() as response:
            response.read()
            return "" if response.status == 200 else f"{path}: HTTP {response.status}"
    except (OSError, HTTPException) as error:
        return f"{path}: {error!r}"


def send_new_request(address: str, method: str = "GET", path: str = "/page") -> str:
    with closing(HTTPConnection(address, timeout=30)) as connection:
        return send_request(connection, method, path)


@contextmanager
def run_clients(address: str, path: str = "/page", slow_path: str = f"/slow/{SLOW_REQUEST_S}") -> Iterator[list[str]]:
    """Send requests at random times. The slow ones are POST, which no load balancer repeats.

    Afterwards the list has the failure of each request, or an empty text.
    """
    results: list[str] = []
    stopped = threading.Event()

    def send(*request: str) -> None:
        results.append(send_new_request(address, *request))

    def arrive() -> None:
        while not stopped.wait(random.expovariate(REQUESTS_PER_S)):
            threads.submit(send, *(("POST", slow_path) if random.random() < SLOW_SHARE else ("GET", path)))

    with ThreadPoolExecutor(64) as threads:
        arrivals = threads.submit(arrive)
        try:
            yield results
        finally:
            stopped.set()
            arrivals.result()


@contextmanager
def keep_connections_busy(address: str, count: int) -> Iterator[None]:
    """Each connection stays open, and sends a request several times a second."""
    connections = [HTTPConnection(address, timeout=30) for _ in range(count)]
    stopped = threading.Event()

    def repeat() -> None:
        while not stopped.wait(0.2):
            list(map(send_request, connections))

    assert not any(map(send_request, connections))
    with ThreadPoolExecutor(1) as threads:
        threads.submit(repeat)
        try:
            yield
        finally:
            stopped.set()
    for connection in connections:
        connection.close()
