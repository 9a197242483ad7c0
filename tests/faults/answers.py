"""Hosts and APIs that answer with given texts, so that plugins can be run on damaged output."""

from collections.abc import Mapping, Sequence
from typing import Any

import httpx
from hypothesis import strategies as st

from console.ports.protocols import Completed, ShellError
from plugins._shared.http.settings import RequestError, Response
from tests.faults.near_valid import texts

LIMIT_BYTES = 8 * 2**20


class Host:
    """The shell of every host; a command prints the text for the first of its words that has one."""

    def __init__(self, printed: Mapping[str, str]) -> None:
        self._printed = printed

    def on(self, host: str) -> Host:
        return self

    async def run(self, argv: Sequence[str], *, timeout_s: float = 10.0, stdin: bytes = b"") -> Completed:
        found = next((text for word, text in self._printed.items() if word in argv), "")
        return Completed(status=0, stdout=found, stderr="")

    async def open_unix(self, path: str) -> Any:
        raise ShellError("this host has no sockets")

    async def close(self) -> None: ...


class Server:
    """The HTTP client of a plugin; a request gets the text for the end of its path."""

    def __init__(self, bodies: Mapping[str, str]) -> None:
        self._bodies = bodies

    async def answer(self, method: str, url: str, **options: Any) -> Response:
        path = url.partition("?")[0]
        found = next((text for end, text in self._bodies.items() if path.endswith(end)), None)
        if found is None:
            raise RequestError(f"no answer for {path}")
        return Response(200, "OK", httpx.Headers(), found.encode("utf-8", "replace"), LIMIT_BYTES)

    async def close(self) -> None: ...


class Damaged(dict[str, str]):
    """Texts by name, of which one is damaged."""

    def __init__(self, valid: Mapping[str, str], name: str, text: str) -> None:
        super().__init__({**valid, name: text})
        self._name = name

    def __repr__(self) -> str:
        return f"{self._name} = {self[self._name]!r}"


@st.composite
def one_damaged(draw: Any, valid: Mapping[str, str]) -> Damaged:
    """Valid texts by name, of which one is damaged."""
    name = draw(st.sampled_from(sorted(valid)))
    return Damaged(valid, name, draw(texts([valid[name]])))
