"""Logins by one-time link or password, and their sessions."""

import hmac
import secrets
import time
from collections.abc import Callable
from dataclasses import dataclass, field

MAX_LOGIN_ATTEMPTS = 5
"""How many wrong passwords, from all clients together, block logins for LOCKOUT_DURATION_S."""
LOCKOUT_DURATION_S = 60.0


@dataclass(slots=True)
class LoginSession:
    """One logged-in browser."""

    description: str
    """Login method and client address: `link from 127.0.0.1`."""
    last_active_s: float
    key: str = field(default_factory=lambda: secrets.token_urlsafe(32))
    """A second secret beside the cookie.

    A browser sends a cookie to every port of a host, but stores this key for one port only.
    """

    def has_key(self, key: str) -> bool:
        return hmac.compare_digest(key.encode(errors="replace"), self.key.encode())


class Authenticator:
    """Checks logins and keeps the sessions; `clock` returns monotonic seconds."""

    def __init__(
        self, password: str | None, idle_timeout_s: float, clock: Callable[[], float] = time.monotonic
    ) -> None:
        self.token = "" if password else secrets.token_urlsafe(32)
        """The token of the one-time link; empty after its use, and if there is a password."""
        self._password = password
        self._idle_timeout_s = idle_timeout_s
        self._clock = clock
        self._sessions: dict[str, LoginSession] = {}
        self._failed_attempts = 0
        self._locked_until_s = 0.0

    @property
    def uses_password(self) -> bool:
        return self._password is not None

    @property
    def lockout_remaining_s(self) -> float:
        """Seconds until logins are allowed again after too many wrong passwords."""
        return max(0.0, self._locked_until_s - self._clock())

    def log_in_with_token(self, token: str, address: str | None) -> str | None:
        """The new session's cookie; None for a wrong or used token."""
        if not self.token or not hmac.compare_digest(token.encode(), self.token.encode()):
            return None
        self.token = ""
        return self._create_session("link", address)

    def log_in_with_password(self, password: str, address: str | None) -> str | None:
        """The new session's cookie; None for a wrong password, and while logins are blocked."""
        if self._password is None or self.lockout_remaining_s:
            return None
        if not hmac.compare_digest(password.encode(), self._password.encode()):
            self._failed_attempts += 1
            if self._failed_attempts >= MAX_LOGIN_ATTEMPTS:
                self._failed_attempts = 0
                self._locked_until_s = self._clock() + LOCKOUT_DURATION_S
            return None
        self._failed_attempts = 0
        return self._create_session("password", address)

    def find_session(self, cookie: str) -> LoginSession | None:
        """The session with that cookie; None if there is none or it has expired."""
        session = self._sessions.get(cookie)
        if session is not None and self._clock() - session.last_active_s > self._idle_timeout_s:
            del self._sessions[cookie]
            return None
        return session

    def reset_idle_time(self, cookie: str) -> None:
        if session := self.find_session(cookie):
            session.last_active_s = self._clock()

    def _create_session(self, method: str, address: str | None) -> str:
        for cookie in list(self._sessions):
            self.find_session(cookie)  # removes expired sessions
        cookie = secrets.token_urlsafe(32)
        self._sessions[cookie] = LoginSession(f"{method} from {address or 'an unknown address'}", self._clock())
        return cookie
