"""Reports the start and the end of each incident and each failed test of readiness: in the log, and to a webhook."""

import asyncio
import html
import re
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any, Protocol
from urllib.parse import quote

from console.base.system.tasks import TaskOwner
from console.base.values.immutable import Immutable
from console.base.values.text import pluralize
from console.base.values.times import format_time
from console.cluster.incidents.ending import find_ending
from console.cluster.incidents.incident import Incident
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.evidence import HostFact, Quote
from console.config.clusterfile import ClusterFile, ClusterFileError
from console.ports.protocols import NotKept
from console.watch.instances.plugin_instances import PluginFactory
from console.watch.recording.codec import encode
from console.watch.recording.readiness_events import ReadinessChanges, make_readiness_event
from console.watch.recording.waiting_events import WaitingEvent, WaitingEvents

FIRST_RETRY_DELAY_S = 1.0
MAX_RETRY_DELAY_S = 60.0
CLOSE_TIMEOUT_S = 5.0
CONTENT_TYPE_BY_FORMAT = {"cloudevents": "application/cloudevents+json", "text": "application/json"}
FORMAT_FIX = 'Check `url` and `format` in [recording.webhook]: Slack and Mattermost need format = "text"'
MAX_CHAT_TEXT_LENGTH = 3000


class EventSender(Protocol):
    """The plugin `webhook`."""

    async def send_event(self, body: bytes, content_type: str) -> str | None:
        """Deliver one event; return the answer if it is rejected as malformed, else None. Raises NotKept."""

    async def close(self) -> None: ...


class EventReceiver(Immutable):
    """A webhook, and the form of the events that it accepts."""

    sender: EventSender
    format: str
    accepts_evidence: bool = False
    """Whether the events include texts from the hosts. These leave the site only if it asks for that."""


def make_receiver(file: ClusterFile, *, with_token: bool = True) -> EventReceiver | None:
    """The webhook of the cluster file, if it has one. Raises ClusterFileError."""
    settings = file.table.recording.webhook
    key_path = "$.recording.webhook"
    if settings is None:
        return None
    if settings.get("plugin", "webhook") != "webhook":
        raise ClusterFileError(f"{file.path}: {key_path}.plugin: unknown key; delete it")
    settings = {key: value for key, value in settings.items() if with_token or key != "token"}
    settings["plugin"] = "webhook"
    event_format = str(settings.pop("format", "cloudevents"))
    if event_format not in CONTENT_TYPE_BY_FORMAT:
        raise ClusterFileError(f'{file.path}: {key_path}.format: expected "cloudevents" or "text"')
    accepts_evidence = settings.pop("evidence", False)
    if not isinstance(accepts_evidence, bool):
        raise ClusterFileError(f"{file.path}: {key_path}.evidence: expected true or false")
    sender = PluginFactory(file).make("journal", settings, key_path, "webhook")
    return EventReceiver(sender, event_format, accepts_evidence)


class IncidentNotifier:
    """Sends events in order, and repeats each until it is accepted, or rejected as malformed."""

    def __init__(
        self, cluster: str, receiver: EventReceiver | None, log: Callable[[str], None], state_dir: Path
    ) -> None:
        self._cluster = cluster
        self._receiver = receiver
        self._log = log
        self._waiting = WaitingEvents(state_dir, cluster, log)
        self._readiness = ReadinessChanges()
        self._tasks = TaskOwner()
        self._task: asyncio.Task[None] | None = None

    def send_stored(self) -> None:
        """Continue with the events of the last recorder. Call it first, and only with the lock of the recording."""
        if self._receiver:
            self._waiting.load()
            self._start_sending(self._receiver)

    def report(self, former: Incident | None, incident: Incident) -> None:
        evidence = _list_evidence(incident) if self._receiver and self._receiver.accepts_evidence else []
        phases = _list_new_phases(former, incident)
        if evidence and incident.is_open and former and not _list_evidence(former):
            phases = phases or ("explained",)  # the alert has not waited for the hosts
        for phase in phases:
            event = _make_event(self._cluster, phase, incident)
            line = f"incident {phase} at {format_time(event['time'])}: {incident.summary}"
            self._log(line)
            waiting = WaitingEvent(document=event, line=line)
            if evidence:
                waiting.evidence_data = {"evidence": evidence}
                waiting.evidence_lines = tuple(
                    f"{piece['source']} on {', '.join(piece['nodes'])}: {piece['text']}" for piece in evidence
                )
            self._send(waiting)

    def report_readiness(self, snapshot: Snapshot, _: object) -> None:
        """Report the tests of readiness that have begun or ceased to fail; a listener of the monitor.

        A message may quote a host, so by default only its title is sent.
        """
        for phase, finding in self._readiness.list_changes(snapshot):
            event = make_readiness_event(snapshot, phase, finding)
            line = f"readiness {phase} at {format_time(snapshot.at)}: {event['data']['title']}"
            self._log(line)
            waiting = WaitingEvent(document=event, line=line)
            if self._receiver and self._receiver.accepts_evidence:
                waiting.evidence_data = {"message": finding.message}
                waiting.evidence_lines = (finding.message,)
            self._send(waiting)

    def _send(self, event: WaitingEvent) -> None:
        if self._receiver:
            self._waiting.add(event)
            self._start_sending(self._receiver)

    def _start_sending(self, receiver: EventReceiver) -> None:
        if self._task is None or self._task.done():
            self._task = self._tasks.keep_running("calling the webhook", partial(self._send_all, receiver))

    async def aclose(self) -> None:
        if self._task:
            await asyncio.wait([self._task], timeout=CLOSE_TIMEOUT_S)
        await self._tasks.close()
        if count := len(self._waiting.events):
            self._log(f"webhook: {pluralize(count, 'event')} not delivered; the next recorder tries again")
            self._waiting.save()
        if self._receiver:
            await self._receiver.sender.close()

    async def _send_all(self, receiver: EventReceiver) -> None:
        delay_s = FIRST_RETRY_DELAY_S
        while self._waiting.events:
            event = self._waiting.events[0]
            body = self._make_body(event, receiver)
            started_s = time.monotonic()
            try:
                if rejection := await receiver.sender.send_event(body, CONTENT_TYPE_BY_FORMAT[receiver.format]):
                    self._log(f"webhook: {rejection}; the event is not sent again. {FORMAT_FIX}")
            except NotKept as error:
                if event.retry_left_s > 0:
                    self._log(f"webhook: {error}; trying again in {delay_s:g} s")
                    await asyncio.sleep(delay_s)
                    self._waiting.count_wait(time.monotonic() - started_s)
                    delay_s = min(MAX_RETRY_DELAY_S, 2 * delay_s)
                    continue
                self._log(f"webhook: {error}; one event is not delivered. Check `webhook` in [recording]")
            self._waiting.remove(event)
            delay_s = FIRST_RETRY_DELAY_S

    def _make_body(self, event: WaitingEvent, receiver: EventReceiver) -> bytes:
        if not receiver.accepts_evidence:  # the last recorder may have had another setting
            event = WaitingEvent(document=event.document, line=event.line)
        if receiver.format == "text":
            return encode(_make_chat_message("\n".join((f"{self._cluster}: {event.line}", *event.evidence_lines))))
        return encode(event.document | {"data": event.document.get("data", {}) | event.evidence_data})


def _list_new_phases(former: Incident | None, incident: Incident) -> tuple[str, ...]:
    """Return what must be reported of an incident: `started`, `ended`, both or neither.

    An incident that was over before the recorder saw it is not reported.
    """
    if former and former.is_failure:
        if incident.is_open and not former.is_open:
            return ("started",)  # the fault has returned
        return ("ended",) if former.is_open and not incident.is_open else ()
    if not incident.is_failure or (incident.is_reconstructed and not incident.is_open):
        return ()
    return ("started",) if incident.is_open else ("started", "ended")


def _list_evidence(incident: Incident) -> list[dict[str, Any]]:
    """The best measured fact and the best quote, as far as there are any."""
    if (evidence := incident.host_evidence) is None:
        return []
    pieces: list[HostFact | Quote] = [*evidence.facts[:1], *(q for q in evidence.quotes[:1] if not q.is_doubtful)]
    return [{"source": piece.source, "nodes": piece.nodes, "text": piece.text} for piece in pieces]


def _make_chat_message(text: str) -> dict[str, str]:
    """Return a message for Slack or Mattermost. Words that a server has sent must not notify a whole channel."""
    text = re.sub(r"@(?=(all|channel|here)\b)", "@ ", text[:MAX_CHAT_TEXT_LENGTH], flags=re.IGNORECASE)
    return {"text": html.escape(text, quote=False)}


def _make_event(cluster: str, phase: str, incident: Incident) -> dict[str, Any]:
    """A CloudEvent; its keys never change, and `version` is that of its data."""
    ending = find_ending(incident)
    return {
        "specversion": "1.0",
        "id": f"{incident.id}:{phase}" + (f":{incident.reopen_count}" if incident.reopen_count else ""),
        "source": f"/watchkeeper/{quote(cluster, errors='replace')}",
        "type": f"watchkeeper.incident.{phase}",
        "subject": incident.id,
        "time": incident.ended_at if phase == "ended" else incident.started_at,
        "datacontenttype": "application/json",
        "data": {
            "version": 1,
            "cluster": cluster,
            "title": incident.title,
            "summary": incident.summary,
            "cause": incident.cause.code,
            "subjects": incident.cause.subjects,
            "started_at": incident.started_at,
            "ended_at": incident.ended_at,
            "ended_by": ending and {"kind": ending.kind, "says": ending.text},
            "interruptions": [
                {
                    "service": part.service,
                    "duration_s": part.duration_s,
                    "measured": part.is_duration_measured,
                    "partial": part.is_partial,
                    "at_least": part.is_duration_lower_bound,
                    "waiting": part.is_waiting,
                    "counts": part.counts,
                }
                for part in incident.interruptions
            ],
        },
    }
