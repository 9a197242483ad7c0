"""The login page and the terminal page; they load nothing from other servers."""

from string import Template

SECURITY_HEADERS = {
    "Cache-Control": "no-store",
    "Content-Security-Policy": (
        "default-src 'none'; script-src 'self'; style-src 'self' 'unsafe-inline'; img-src 'self' data:; "
        "font-src 'self'; connect-src 'self'; form-action 'self'; frame-ancestors 'none'; base-uri 'none'"
    ),
    "Cross-Origin-Opener-Policy": "same-origin",
    "Cross-Origin-Resource-Policy": "same-origin",
    "Referrer-Policy": "strict-origin",  # with `no-referrer`, a browser posts the login form with `Origin: null`
    "X-Content-Type-Options": "nosniff",
    "X-Frame-Options": "DENY",
}
"""Headers of every response."""

_PAGE_TEMPLATE = """<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>Watchkeeper</title>
$head
<style>
@font-face { font-family: "Roboto Mono"; src: url("/static/fonts/RobotoMono-VariableFont_wght.ttf"); }
html, body { margin: 0; height: 100%; background: #121212; color: #d7d7d7; font: 16px "Roboto Mono", monospace; }
main { max-width: 40em; padding: 2em; }
a { color: #5fafff; }
input, button { font: inherit; padding: .3em .6em; background: #262626; color: #d7d7d7; border: 1px solid #767676; }
#terminal { height: 100%; }
#start, #over { display: none; }
body.-closed #terminal { display: none; }
body.-closed #over { display: block; }
</style>
</head>
<body>
$body
</body>
</html>
"""

TERMINAL_FOCUS_SCRIPT = """addEventListener("load", () => {
  const timer = setInterval(() => {
    const keys = document.querySelector(".xterm-helper-textarea");
    if (keys) { keys.focus(); clearInterval(timer); }
  }, 50);
});
"""
"""Focuses the terminal, so that it accepts input without a click."""

SESSION_KEY_SCRIPT = """const key = document.currentScript.dataset.key;
if (key) {
  localStorage.setItem("key", key);
} else if (localStorage.getItem("key")) {
  document.getElementById("terminal").dataset.sessionWebsocketUrl += "/" + localStorage.getItem("key");
} else {
  location.replace("/login");
}
"""
"""Stores the key of the session after a login, and adds it to the address of each console."""


def render_login(message: str, *, form: bool) -> str:
    """The login page; `message` is inserted as HTML and must never contain user input."""
    password = (
        '<form method="post" action="/login"><label>Password <input type="password" name="password" autofocus '
        'autocomplete="current-password"></label> <button>Log in</button></form>'
    )
    body = f"<main><h1>Watchkeeper</h1><p>{message}</p>{password if form else ''}</main>"
    return Template(_PAGE_TEMPLATE).substitute(head="", body=body)


def render_login_redirect(session_key: str) -> str:
    """Return the page after a login, which redirects to the console.

    The redirect must come from this site, because a SameSite=Strict cookie is not sent otherwise.
    """
    head = '<meta http-equiv="refresh" content="0; url=/">'
    head += f'<script src="/key.js" data-key="{session_key}"></script>'
    body = '<main><p>Logged in. <a href="/">Continue</a></p></main>'
    return Template(_PAGE_TEMPLATE).substitute(head=head, body=body)


def render_terminal(websocket_url: str, font_size: int) -> str:
    head = '<link rel="stylesheet" href="/static/css/xterm.css"><script src="/static/js/textual.js"></script>'
    head += '<script src="/focus.js"></script>'
    body = (
        '<div id="over"><main><h1>The console has closed.</h1><p><a href="/">Open a new console</a></p></main></div>'
        '<button id="start" type="button">Start</button>'
        f'<div id="terminal" class="textual-terminal" data-session-websocket-url="{websocket_url}" '
        f'data-font-size="{font_size}"></div><script src="/key.js"></script>'
    )
    return Template(_PAGE_TEMPLATE).substitute(head=head, body=body)
