"""The client for JSON APIs: what counts as sent, and answers that are not JSON."""

import pytest

from console.cluster.snapshot import Health
from console.ports.protocols import Refused, Unclear
from plugins._shared.http import api as _api
from plugins._shared.http.api import ApiClient, ApiSettings
from plugins._shared.http.settings import RequestError
from tests.plugins.support.http_server import answer, serving


async def problem(body: bytes, status: str = "200 OK") -> RequestError:
    async with serving(answer(body, status)) as port:
        api = ApiClient(ApiSettings(url=f"http://127.0.0.1:{port}"))
        with pytest.raises(RequestError) as caught:
            await api.get("nodes")
        await api.close()
    assert caught.value.health is Health.UNKNOWN
    return caught.value


async def test_a_page_of_a_proxy_is_reported_with_its_status() -> None:
    assert str(await problem(b"<html>", "502 Bad Gateway")).startswith("HTTP 502 without valid JSON: ")


async def test_an_answer_is_read_up_to_the_size_limit(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(_api, "MAX_RESPONSE_BYTES", 2048)
    assert str(await problem(b'"%s"' % (b"x" * 10 * 1024**2))) == "HTTP 200 without valid JSON: more than 2 KiB"


async def test_a_change_is_refused_if_nothing_was_sent_and_otherwise_unclear(unused_port: int) -> None:
    api = ApiClient(ApiSettings(url=f"http://127.0.0.1:{unused_port}"))
    with pytest.raises(Refused, match="cannot send the request: connection refused"):
        await api.send("POST", "nodes", body={})
    await api.close()
    async with serving(answer(b"<html>")) as port:
        api = ApiClient(ApiSettings(url=f"http://127.0.0.1:{port}"))
        with pytest.raises(Unclear, match="POST nodes was sent: HTTP 200 without valid JSON"):
            await api.send("POST", "nodes", body={})
        await api.close()


def test_a_base_url_has_no_query() -> None:
    with pytest.raises(ValueError, match="must not contain a query"):
        ApiClient(ApiSettings(url="http://lb1/api?key=1"))
