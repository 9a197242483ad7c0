"""Why something cannot be read or changed: a message for people, with a code for decisions."""

from collections.abc import Callable
from enum import StrEnum, auto
from functools import cache, lru_cache
from typing import Self

from msgspec.structs import force_setattr

from console.base.values.immutable import Immutable, get_field_types


class ReasonCode(StrEnum):
    """The kinds of failure that the console distinguishes."""

    OTHER = auto()
    OUTDATED = auto()
    NOT_READ = auto()
    UNRESOLVED_NAME = auto()
    CONNECTION_REFUSED = auto()
    CONNECTION_CLOSED = auto()
    NO_ANSWER = auto()
    TLS = auto()
    CERTIFICATE_EXPIRED = auto()
    HOST_KEY = auto()
    LOGIN_REQUIRED = auto()
    LOGIN_REFUSED = auto()
    TOKEN_REFUSED = auto()
    MISSING_ROLE = auto()
    PERMISSION_DENIED = auto()
    NO_SUCH_FILE = auto()
    HTTP_DENIED = auto()
    HTTP_NOT_FOUND = auto()
    HTTP_CLIENT_ERROR = auto()
    TUNNEL_LOST = auto()
    FORWARDING_FORBIDDEN = auto()
    CONFIGURATION = auto()
    """The host answers, and the program's own files are at fault."""
    FAULTY_CHECK = auto()
    """A health check has never worked, although its server serves clients."""
    UNLISTED = auto()
    """The node is not in the cluster file, so it is never read."""


CONNECTION_FAILURES = (ReasonCode.NO_ANSWER, ReasonCode.CONNECTION_REFUSED, ReasonCode.CONNECTION_CLOSED)
"""The failures in which no program has answered, not even with an error."""
PASSING_CAUSES = (ReasonCode.NOT_READ, ReasonCode.OUTDATED, ReasonCode.NO_ANSWER)
"""The failures after which the next read may succeed.

A refusal, such as without a Primary or a privilege, is not waited for.
"""
TUNNEL_FAILURES = (ReasonCode.TUNNEL_LOST, ReasonCode.FORWARDING_FORBIDDEN)
"""The failures that say nothing about the service behind the tunnel."""
STORED_PART_MARK = "\x1f"
"""The character before each part of a stored reason.

No text of a snapshot has it, because control characters are escaped.
"""


class Reason(str):
    """A message with its code and its parts. It is a string, so it fits every `reason` field and every exception."""

    __slots__ = ("code", "fix", "problem")
    code: ReasonCode
    problem: str
    fix: str

    def __new__(
        cls, problem: str, code: ReasonCode = ReasonCode.OTHER, *, fix: str = "", separator: str = "; "
    ) -> Self:
        """Make the message from the problem, followed by the fix if there is one."""
        reason = super().__new__(cls, f"{problem}{separator}{fix}" if fix else problem)
        reason.code = code
        reason.problem = problem
        reason.fix = fix
        return reason

    @property
    def separator(self) -> str:
        """What is between the problem and the fix."""
        return self.removeprefix(self.problem).removesuffix(self.fix)

    def __str__(self) -> Self:
        return self  # so `str(error)` keeps the code

    def add_context(self, context: str) -> Reason:
        """The same reason after `context` and a colon."""
        return Reason(f"{context}: {self.problem}", self.code, fix=self.fix)

    def convert_words(self, convert: Callable[[str], str]) -> Reason:
        """The reason with the same code, and with `convert` applied to each part of its text."""
        return Reason(convert(self.problem), self.code, fix=convert(self.fix), separator=convert(self.separator))


NO_REASON = Reason("")
"""The value of a field for a reason while nothing is wrong. Stored data and JSON have an empty text there."""


class WithReasons(Immutable):
    """The base of values with fields of the type `Reason`.

    A plugin may give a plain text for such a field, and old stored data has one. It gets its code here, once.
    """

    def __post_init__(self) -> None:
        for name in _list_reason_fields(type(self)):
            text = getattr(self, name)
            if type(text) is str:
                force_setattr(self, name, classify(text))


@cache
def _list_reason_fields(kind: type[Immutable]) -> list[str]:
    return [name for name, field_type in get_field_types(kind).items() if field_type is Reason]


class ReasonError(Exception):
    """The base of errors whose message is a reason."""

    @property
    def reason(self) -> Reason:
        return classify(str(self))


def describe_timeout(timeout_s: float) -> Reason:
    """The reason for a missing answer."""
    return Reason(f"no answer within {timeout_s:g} s", ReasonCode.NO_ANSWER)


def to_stored_text(text: str) -> str:
    """Return a plain string, from which `from_stored_text` makes the same reason again.

    This is an `enc_hook` for msgspec.
    """
    if not text or not isinstance(text, Reason):
        return str.__str__(text)
    return STORED_PART_MARK.join(("", text.code, text.problem, text.separator, text.fix))


def from_stored_text(text: str) -> str:
    """The reason or the plain text that was stored."""
    match text.split(STORED_PART_MARK):
        case ["", code, problem, separator, fix] if code in ReasonCode:
            return Reason(problem, ReasonCode(code), fix=fix, separator=separator)
    return text


def decode_reason(kind: type, stored: object) -> Reason:
    """Return the reason for a stored text. This is a `dec_hook` for msgspec. Raises TypeError for other values."""
    if kind is not Reason or not isinstance(stored, str):
        raise TypeError(f"expected a text, got {type(stored).__name__}")
    return classify(from_stored_text(stored))


def convert_words(text: str, convert: Callable[[str], str]) -> str:
    """The text with converted words; a reason keeps its code."""
    return text.convert_words(convert) if isinstance(text, Reason) else convert(text)


def classify(message: str) -> Reason:
    """Return a `Reason` unchanged, or guess the code of a plain text from the operating system or a plugin."""
    return message if isinstance(message, Reason) else _guess_reason(str(message))


_PHRASES_BY_CODE = {
    ReasonCode.UNRESOLVED_NAME: ("cannot be resolved", "cannot resolve", "Name or service not known"),
    ReasonCode.LOGIN_REFUSED: ("refused the user", "wrong password"),
    ReasonCode.TOKEN_REFUSED: ("token was refused",),
    ReasonCode.HTTP_DENIED: ("HTTP 401", "HTTP 403"),
    ReasonCode.LOGIN_REQUIRED: ("asks for a login", "requires a login", "the user '' "),
    ReasonCode.MISSING_ROLE: ("may not read the status",),
    ReasonCode.HOST_KEY: ("CHANGED", "host key"),
    ReasonCode.PERMISSION_DENIED: ("ermission denied",),
    ReasonCode.TLS: ("TLS", "certificate"),
    ReasonCode.CONNECTION_REFUSED: ("refused", "closed"),
    ReasonCode.NO_ANSWER: ("no answer", "no connection within", "not answer", "not finish", "unreachable", "No route"),
    ReasonCode.NO_SUCH_FILE: ("no such socket", "No such file"),
    ReasonCode.HTTP_NOT_FOUND: ("HTTP 404",),
    ReasonCode.HTTP_CLIENT_ERROR: ("HTTP 4",),
}
"""The phrases from which `classify` guesses a code; the first match counts.

Do not add phrases for messages of this project: give those a code.
"""
_CODE_BY_STORED_TEXT = {"not read yet": ReasonCode.NOT_READ, "not in the cluster file": ReasonCode.UNLISTED}
"""The reasons that earlier versions have stored without their code."""


@lru_cache(maxsize=256)
def _guess_reason(text: str) -> Reason:
    if text in _CODE_BY_STORED_TEXT:
        return Reason(text, _CODE_BY_STORED_TEXT[text])
    codes = (code for code, phrases in _PHRASES_BY_CODE.items() if any(phrase in text for phrase in phrases))
    return Reason(text, next(codes, ReasonCode.OTHER))
