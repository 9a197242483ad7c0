"""Logins, and how long they last."""

from console.web.authentication import LOCKOUT_DURATION_S, MAX_LOGIN_ATTEMPTS, Authenticator


class Clock:
    now_s = 1000.0

    def __call__(self) -> float:
        return self.now_s


def test_the_token_lets_in_once() -> None:
    authenticator = Authenticator(None, idle_timeout_s=60)
    token = authenticator.token
    assert authenticator.log_in_with_token("guess", "127.0.0.1") is None
    cookie = authenticator.log_in_with_token(token, "127.0.0.1")
    assert cookie is not None
    assert authenticator.log_in_with_token(token, "127.0.0.1") is None
    assert authenticator.log_in_with_token("", "127.0.0.1") is None
    session = authenticator.find_session(cookie)
    assert session is not None
    assert session.description == "link from 127.0.0.1"


def test_there_is_no_token_where_there_is_a_password() -> None:
    authenticator = Authenticator("open sesame", idle_timeout_s=60)
    assert authenticator.token == ""
    assert authenticator.log_in_with_token("", "127.0.0.1") is None
    assert authenticator.log_in_with_password("open sesam", "127.0.0.1") is None
    assert authenticator.log_in_with_password("open sesame", "127.0.0.1") is not None


def test_no_password_is_right_where_there_is_none() -> None:
    assert Authenticator(None, idle_timeout_s=60).log_in_with_password("", "127.0.0.1") is None


def test_after_too_many_wrong_passwords_nobody_is_asked_for_a_while() -> None:
    clock = Clock()
    authenticator = Authenticator("open sesame", 60, clock)
    for _ in range(MAX_LOGIN_ATTEMPTS):
        assert authenticator.log_in_with_password("wrong", "127.0.0.1") is None
    assert authenticator.lockout_remaining_s == LOCKOUT_DURATION_S
    assert authenticator.log_in_with_password("open sesame", "127.0.0.1") is None
    clock.now_s += LOCKOUT_DURATION_S
    assert authenticator.log_in_with_password("open sesame", "127.0.0.1") is not None


def test_a_session_ends_when_nothing_is_done_in_it() -> None:
    clock = Clock()
    authenticator = Authenticator(None, 60, clock)
    cookie = authenticator.log_in_with_token(authenticator.token, "127.0.0.1") or ""
    clock.now_s += 59
    authenticator.reset_idle_time(cookie)
    clock.now_s += 59
    assert authenticator.find_session(cookie) is not None
    clock.now_s += 2
    assert authenticator.find_session(cookie) is None
    authenticator.reset_idle_time(cookie)
    assert authenticator.find_session(cookie) is None


def test_nobody_has_a_cookie_that_was_never_given() -> None:
    assert Authenticator(None, 60).find_session("") is None
