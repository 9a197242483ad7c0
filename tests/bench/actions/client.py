"""A client that is independent of the tools that the benchmark compares."""

import json
import threading
import time
import uuid
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Self

from tests.bench.actions.site import BenchSite

MAX_WAITING_REQUESTS = 200


class Client:
    """Reads and writes in turn during a `with` block. It keeps its rate while requests wait, and repeats none."""

    def __init__(self, site: BenchSite, requests_per_s: float) -> None:
        self._site = site
        self._interval_s = 1 / requests_per_s
        self._requests: list[Future[str]] = []
        self._stopping = threading.Event()
        self._thread = threading.Thread(target=self._send_requests)

    def __enter__(self) -> Self:
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._stopping.set()
        self._thread.join()

    @property
    def request_count(self) -> int:
        return len(self._requests)

    def list_failures(self) -> list[str]:
        return [failure for request in self._requests if (failure := request.result())]

    def _send_requests(self) -> None:
        started_s = time.monotonic()
        with ThreadPoolExecutor(MAX_WAITING_REQUESTS) as pool:
            while not self._stopping.wait(started_s + self.request_count * self._interval_s - time.monotonic()):
                write = ("POST", "/write", json.dumps({"id": uuid.uuid4().hex}))
                request = write if self.request_count % 2 else ("GET", "/read", None)
                self._requests.append(pool.submit(self._site.send_request, *request))
