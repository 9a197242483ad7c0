"""HAProxy's alerts, the states of its servers, and its lines for requests and connections."""

import re
from collections.abc import Iterator

from console.api import Level, LogEntry

from .levels import guess_level, parse_level
from .records import Format, Record
from .times import DAY_FIRST_TIME

SOURCE = "HAProxy"
ALERT_PATTERN = re.compile(r"\[(?P<level>ALERT|WARNING|NOTICE)\] ++(?:\d++/\d++ )?\(\d++\) : (?:config : )?")
CLIENT_PATTERN = re.compile(rf"(?P<client>\S++) \[(?P<time>{DAY_FIRST_TIME})\] ")
SESSION_PATTERN = re.compile(
    r"\S++ (?P<route>[^\s/]++/(?P<server>\S++)) (?P<timers>[\d/+-]++) "
    r"(?:(?P<status>-1|\d{1,3}) \+?\d++ (?P<cookies>\S++ \S++)|\+?\d++) "
    r"(?P<state>[A-Za-z-]{2})\S*+ [\d/+]++ [\d/]++(?P<headers> \{[^\"]*+)?"
    r'(?: ?"(?P<method>[A-Z]++) (?:https?://[^/\s]*+)?(?P<path>[^\s?"]*+))?'
)
SLOW_TIMERS_PATTERN = re.compile(r"(?:[^/]++/){3}\d{4,}/")
"""The timers of a request that took the server a second or more. The fourth timer has that time in milliseconds."""
STATE_PATTERN = re.compile(
    r"(?:(?:Backup )?Server|Health check for (?:backup )?server) [^\s/]++/(?P<server>[^\s,]++) "
    r"(?P<down>is DOWN|failed|is going DOWN for maintenance \()?"  # maintenance with a reason is its own decision
    r"|(?:backend|proxy) \S++ (?P<empty>has no server)|Proxy \S++ st(?:opp|art)ed"
    r"|(?:Former|New) worker|Exiting |All workers"
)
COUNTERS_PATTERN = re.compile(r"(?:, check duration: |\. \d++ active and ).*")
CAUSES = {
    "C": "the client closed the connection",
    "S": "the server refused or closed the connection",
    "P": "HAProxy blocked it",
    "R": "HAProxy ran out of a resource",
    "I": "HAProxy had an internal error",
    "D": "the server went down",
    "U": "another server came up",
    "K": "an administrator ended it",
    "c": "the client timed out",
    "s": "the server timed out",
}
"""Why a session has ended, by the first letter of its termination state."""
FAILURE_CAUSES = "SsRID"
CUSTOM_FAILURE_PATTERN = re.compile(
    rf"^\S++ [^\s/]++/\S++ (?:[\d+-]++/[\d/+-]++ )?5\d\d \+?\d| [{FAILURE_CAUSES}][RQCHDLT](?:[A-Z-]{{2}})?(?: |$)"
)
"""A failure in a custom `log-format`: a status of 5xx in its usual place, or the termination state of a failure."""
PHASES = {
    "R": "before the request was complete",
    "Q": "in the queue",
    "C": "while connecting",
    "H": "before the response headers",
    "D": "during the transfer",
    "L": "at the end of the transfer",
    "T": "in the tarpit",
}
"""When a session has ended, by the second letter of its termination state."""


def is_copy(record: Record, following: Record) -> bool:
    """Whether both records are the same alert. HAProxy prints an alert on stderr, without a time, and then logs it."""
    is_pair = record.format is ALERT and following.format is MESSAGE
    return is_pair and record.summary.replace("'", "") == following.summary.replace("'", "")


def _parse_message(record: Record) -> Iterator[LogEntry]:
    message = record.summary
    name = record.head.groupdict().get("level")
    if state := STATE_PATTERN.match(message):
        level: Level = "warning" if state["down"] or state["empty"] else "info"
        message = COUNTERS_PATTERN.sub("", message).replace("'", "")  # only the copy on stderr has quotes
        yield record.make_entry(level, message, source=SOURCE, peer=state["server"] or "", is_routine=True)
    else:
        level = parse_level(name) if name else guess_level(message, record.first.level)
        yield record.make_entry(level, message, source=SOURCE)


def _parse_connection(record: Record) -> Iterator[LogEntry]:
    session = SESSION_PATTERN.match(record.summary)
    if not session:
        # `FRONTEND/LISTENER: text` is an error before any request, as in a TLS handshake. The rest are custom formats.
        is_error = record.summary.partition(" ")[0].endswith(":")
        has_failed = CUSTOM_FAILURE_PATTERN.search(record.summary.partition('"')[0])
        yield record.make_entry(
            "warning" if is_error or has_failed else "info", record.summary, source=SOURCE, is_routine=not is_error
        )
        return
    server = "" if session["server"].startswith("<") else session["server"]
    status = max(0, int(session["status"] or 0))
    is_slow = 0 < status < 500 and SLOW_TIMERS_PATTERN.match(session["timers"])
    outcomes = (
        f"HTTP {status}" if status else "",
        "slow answer" if is_slow else "",
        _describe_end(session["state"], server),
    )
    outcome = ", ".join(filter(None, outcomes)) or "connection ended"
    is_failure = status >= 500 or session["state"][0] in FAILURE_CAUSES
    yield record.make_entry(
        "warning" if is_slow or is_failure else "info",
        f"{session['route']}: {outcome}",
        source=SOURCE,
        text=record.head.group() + _mask_captures(session),
        code=f"{status or ''} {session['state']}".strip(" -"),
        peer=server,
        client=record.head["client"].rpartition(":")[0],
        request=f"{session['method']} {session['path']}" if session["method"] else "",
        is_routine=True,
    )


def _describe_end(state: str, server: str) -> str | None:
    if state == "SC" and not server:
        return "no server was available"
    return f"{CAUSES[state[0]]} {PHASES.get(state[1], '')}".strip() if state[0] in CAUSES else None


def _mask_captures(session: re.Match[str]) -> str:
    """Return the line with its captured headers and cookies masked. They have no names by which to mask them later."""
    text = session.string
    for group, mask in (("headers", " {***} "), ("cookies", "*** ***")):
        if session[group] not in (None, "- -"):
            text = text[: session.start(group)] + mask + text[session.end(group) :]
    return text


ALERT = Format(ALERT_PATTERN, _parse_message)
CONNECTION = Format(CLIENT_PATTERN, _parse_connection)
MESSAGE = Format(re.compile(""), _parse_message)
