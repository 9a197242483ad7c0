"""Leaves quoted text out of what is made for other people, because masking cannot recognize every secret.

1. A quote keeps its source, nodes, times and counts. Its text and its request are left out.
2. So are the path and the client that a request log names, and the title of an error page.
3. The error in the answer to a health check is a quote too. Findings, events and proofs repeat it after `error: `.
   They may shorten it, so its end is unknown, and the rest of their text is left out.

Example: `app2 is down: HTTP 500; error: login failed for anna` becomes `app2 is down: HTTP 500; error: (left out)`.
"""

import re
from typing import Any, cast

from msgspec.structs import replace

from console.base.values.nested import map_texts
from console.cluster.evidence import requests
from console.cluster.snapshot import AppServer
from console.cluster.snapshot.evidence import HeavyRequests, HostFact, Quote
from console.cluster.snapshot.repair import Repair
from console.cluster.snapshot.traffic import ErrorPage

OMISSION_MARK = "(left out)"
HEALTH_ERROR_PATTERN = re.compile(r"(?<=\berror: ).*", re.DOTALL)
PAGE_TITLE_PATTERN = re.compile(r'".*"')
LIMITED_CLIENT_PATTERN = re.compile(r"(?<=limit the requests of )\S+")
"""The client that a next step names.

A recorded step has only its words, and can be older than the evidence beside it.
"""


def omit_quotes[ValueT](value: ValueT) -> ValueT:
    """A snapshot, an incident, an event or any value that contains them, without quoted text."""
    return cast(ValueT, map_texts(value, _omit_health_error, _omit_from_fields))


def _omit_health_error(text: str) -> str:
    return HEALTH_ERROR_PATTERN.sub(OMISSION_MARK, text) if "error: " in text else text


def _omit_from_fields(value: Any) -> Any:
    match value:
        case Quote():
            return replace(value, text=OMISSION_MARK, request="")
        case HeavyRequests():
            return replace(value, request=OMISSION_MARK, client=value.client and OMISSION_MARK)
        case HostFact(source=requests.LOG_SOURCE):
            share = value.text.rpartition(": ")[2]
            return replace(value, text=f"{OMISSION_MARK}: {share}")
        case HostFact(source=requests.PROBE_SOURCE):
            return replace(value, text=PAGE_TITLE_PATTERN.sub(OMISSION_MARK, value.text))
        case ErrorPage():
            return replace(value, title="")
        case AppServer(health_error=error) if error:
            return replace(value, health_error=OMISSION_MARK)
        case Repair():
            return replace(value, instruction=LIMITED_CLIENT_PATTERN.sub(OMISSION_MARK, value.instruction))
    return value
