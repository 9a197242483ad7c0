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
PATH_SAFE_CHARACTERS = "/!$&'()*+,;=:@"
"""Characters allowed in a URI path besides letters, digits and `_.-~` (RFC 3986, 3.3); others are percent-encoded."""


class Webhook:
    """Sends records to any receiver of CloudEvents; an event that is sent twice has the same ID."""

    class Settings(EndpointSettings, kw_only=True, forbid_unknown_fields=True):
        """One `[[journal]]` table."""

        token: Secret | None = None
        """Sent as `Authorization: Bearer`."""
        deadline_s: float = 4.0

    def __init__(self, settings: Settings, context: Context) -> None:
        self._url = settings.url
        self._host = urlsplit(settings.url).hostname
        token = {"Authorization": f"Bearer {settings.token.reveal()}"} if settings.token else {}
        self._client = Client(settings, settings.scheme, headers={"Content-Type": CONTENT_TYPE, **token})

    async def keep(self, records: Sequence[CopiedRecord]) -> None:
        for record in records:
            if await self._post(msgspec.json.encode(to_cloud_event(record))) == HTTP_CONFLICT:
                raise Forked(f"{self._host} already has a different event with id {record.id}")

    async def send_event(self, event: bytes) -> None:
        """Deliver the CloudEvent of an incident; a conflict means that the receiver has it. Raises NotKept."""
        await self._post(event)

    async def _post(self, event: bytes) -> int:
        """The status of a success or a conflict. Raises NotKept."""
        try:
            response = await self._client.request("POST", self._url, read_body=False, content=event)
        except RequestError as problem:
            raise NotKept(f"{self._host}: {clean(str(problem))}") from None
        if not 200 <= response.status < 300 and response.status != HTTP_CONFLICT:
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
