"""Whether this console is shown in a browser."""

import os

LOGIN_ENV_VAR = "WATCHKEEPER_WEB_LOGIN"
"""`serve` passes the login method to each console that it starts."""


def get_browser_login() -> str | None:
    """Return how the user of the browser has logged in, or None if this console runs at a terminal."""
    return os.environ.get(LOGIN_ENV_VAR)
