"""A copy of the journal over HTTP: each record is one CloudEvent (CloudEvents 1.0, structured mode, JSON)."""

from collections.abc import Sequence
from typing import Any
from urllib.parse import quote, urlsplit

import msgspec

from console.api import Context, CopiedRecord, Forked, NotKept, Secret, clean
from plugins._shared.http.client import Client
from plugins._shared.http.settings import EndpointSettings, RequestError
from plugins._shared.text import format_rfc3339

CONTENT_TYPE = "application/cloudevents+json"
HTTP_CONFLICT = 409
"""The HTTP status of a receiver that has a different event with the same ID."""
MALFORMED_REQUEST_STATUSES = (400, 413, 415, 422)
TOKEN_PLACEHOLDER = "{token}"
PATH_SAFE_CHARACTERS = "/!$&'()*+,;=:@"
"""Characters allowed in a URI path besides letters, digits and `_.-~` (RFC 3986, 3.3); others are percent-encoded."""


class Webhook:
    """Sends records to any receiver of CloudEvents; an event that is sent twice has the same ID."""

    class Settings(EndpointSettings, kw_only=True, forbid_unknown_fields=True):
        """One `[[journal]]` table."""

        token: Secret | None = None
        """Sent as `Authorization: Bearer`, or in the place of `{token}` in the path of `url`."""
        deadline_s: float = 4.0

        def __post_init__(self) -> None:
            super().__post_init__()
            if TOKEN_PLACEHOLDER in urlsplit(self.url).netloc:
                raise ValueError(f"url: expected {TOKEN_PLACEHOLDER} after the host")

    def __init__(self, settings: Settings, context: Context) -> None:
        self._url = settings.url
        self._host = urlsplit(settings.url).hostname
        headers = {}
        if settings.token and TOKEN_PLACEHOLDER in settings.url:
            self._url = settings.url.replace(TOKEN_PLACEHOLDER, quote(settings.token.reveal()))
        elif settings.token:
            headers["Authorization"] = f"Bearer {settings.token.reveal()}"
        self._client = Client(settings, settings.scheme, headers=headers)
        self._rejections: dict[str, str] = {}
        """The message for each ID of a record that the receiver rejected as malformed."""

    async def keep(self, records: Sequence[CopiedRecord]) -> None:
        """Send each record as one event. A rejected record is not skipped, because the copy would have a gap."""
        if rejection := next((self._rejections[r.id] for r in records if r.id in self._rejections), ""):
            raise NotKept(rejection)
        for record in records:
            status = await self._post(msgspec.json.encode(to_cloud_event(record)), CONTENT_TYPE)
            if status == HTTP_CONFLICT:
                raise Forked(f"{self._host} already has a different event with id {record.id}")
            if status in MALFORMED_REQUEST_STATUSES:
                fix = "it must accept CloudEvents. The record is sent again after a restart of the console"
                self._rejections[record.id] = f"{self._host} rejected record {record.seq} with HTTP {status}: {fix}"
                raise NotKept(self._rejections[record.id])

    async def send_event(self, body: bytes, content_type: str) -> str | None:
        """Deliver the event of an incident; returns the answer if it is rejected as malformed. Raises NotKept."""
        status = await self._post(body, content_type)
        return f"{self._host} returned HTTP {status}" if status in MALFORMED_REQUEST_STATUSES else None

    async def _post(self, body: bytes, content_type: str) -> int:
        """Send one event, and return the HTTP status if another attempt would get the same. Otherwise raise NotKept."""
        if TOKEN_PLACEHOLDER in self._url:
            raise NotKept(f"`url` contains {TOKEN_PLACEHOLDER}, but `token` is not set")
        headers = {"Content-Type": content_type}
        try:
            response = await self._client.request("POST", self._url, read_body=False, content=body, headers=headers)
        except RequestError as problem:
            raise NotKept(f"{self._host}: {clean(str(problem))}") from None
        if not 200 <= response.status < 300 and response.status not in (HTTP_CONFLICT, *MALFORMED_REQUEST_STATUSES):
            raise NotKept(f"{self._host} returned HTTP {response.status}")
        return response.status

    async def close(self) -> None:
        await self._client.close()


def to_cloud_event(record: CopiedRecord) -> dict[str, Any]:
    """A record as a CloudEvent; the extensions `journalhash` and `journalprev` allow a check of the hash chain."""
    return {
        "specversion": "1.0",
        "id": record.id,
        "source": f"/watchkeeper/{quote(record.cluster, safe=PATH_SAFE_CHARACTERS, errors='replace')}",
        "type": f"watchkeeper.journal.{record.kind}",
        "time": format_rfc3339(record.at),
        **({"subject": subject} if (subject := clean(record.target).strip()) else {}),
        "datacontenttype": "application/json",
        "journalseq": record.seq,
        "journalhash": record.hash,
        "journalprev": record.prev,
        "data": msgspec.Raw(record.body.encode()),
    }


PROVIDES = {"journal": Webhook}
