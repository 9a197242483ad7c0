"""The web server: textual-serve's page and protocol, with a login and a pseudo-terminal per browser tab."""

import asyncio
import os
import signal
import ssl
from collections.abc import Awaitable, Callable, Coroutine, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any
from urllib.parse import urlsplit

from aiohttp import WSMsgType, web
from textual_serve.server import Server

from console.web import pages
from console.web.authentication import Authenticator, LoginSession
from console.web.messages import FontSize, Input, Ping, Resize, TerminalDimension, decode_message, parse_number
from console.web.terminal import PseudoTerminal

MAX_OPEN_CONSOLES = 4
"""Maximum number of open consoles; each is a process of about 60 MB."""
MAX_MESSAGE_BYTES = 1024 * 1024
"""Maximum size of pasted text; the browser is disconnected if it sends more."""
MAX_BODY_BYTES = 4096
SHUTDOWN_TIMEOUT_S = 3.0
"""How long the server waits for consoles when it stops; a console with a running step continues alone."""
LOGIN_ENV_VAR = "WATCHKEEPER_WEB_LOGIN"
"""Passes the login method to the console, which records it in the journal."""

RequestHandler = Callable[[web.Request], Awaitable[web.StreamResponse]]
TaskStarter = Callable[[str, Coroutine[Any, Any, Any]], asyncio.Task[Any]]
"""Starts a task with a name, and reports its exception."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ServerAddress:
    """The address of the server, and the names that browsers may use for it."""

    host: str
    port: int
    public_url: str
    """The URL in the browser; behind a proxy, that of the proxy."""
    tls: ssl.SSLContext | None = None

    @property
    def allowed_hosts(self) -> frozenset[str]:
        """The allowed values of the `Host` header."""
        hosts = {urlsplit(self.public_url).netloc}
        if self.host in ("127.0.0.1", "::1", "localhost"):
            hosts |= {f"{name}:{self.port}" for name in ("127.0.0.1", "[::1]", "localhost")}
        default_port = ":443" if self.is_https else ":80"  # browsers leave it out
        return frozenset(name.lower() for host in hosts for name in (host, host.removesuffix(default_port)))

    @property
    def cookie_name(self) -> str:
        """The name of the session cookie.

        It has the port, because browsers share a cookie among all ports of a host.
        """
        port = urlsplit(self.public_url).netloc.rpartition(":")[2]
        return f"watchkeeper-{port}" if port.isdecimal() else "watchkeeper"

    @property
    def is_https(self) -> bool:
        return self.public_url.startswith("https:")


class WebConsoleServer(Server):
    """Serves one console per browser tab after a login."""

    def __init__(
        self,
        argv: Sequence[str],
        address: ServerAddress,
        authenticator: Authenticator,
        start_task: TaskStarter,
        environ: Mapping[str, str] = os.environ,
    ) -> None:
        super().__init__(
            " ".join(argv), host=address.host, port=address.port, title="Watchkeeper", public_url=address.public_url
        )
        self._argv = list(argv)
        self._address = address
        self._authenticator = authenticator
        self._start_task = start_task
        self._environ = environ
        self._consoles: set[web.WebSocketResponse] = set()
        self._closing_tasks: set[asyncio.Task[int]] = set()

    @property
    def console_count(self) -> int:
        return len(self._consoles)

    async def _make_app(self) -> web.Application:
        app = web.Application(middlewares=[self._guard], client_max_size=MAX_BODY_BYTES)
        app.router.add_get("/", self.handle_index)
        app.router.add_get("/login", self.handle_login_link)
        app.router.add_post("/login", self.handle_password)
        app.router.add_get("/ws/{key}", self.handle_websocket)
        app.router.add_get("/focus.js", _make_script_handler(pages.TERMINAL_FOCUS_SCRIPT))
        app.router.add_get("/key.js", _make_script_handler(pages.SESSION_KEY_SCRIPT))
        app.router.add_static("/static", self.statics_path)
        app.on_shutdown.append(self.on_shutdown)
        return app

    async def run(self, on_ready: Callable[[], None]) -> None:
        """Serve until SIGINT or SIGTERM. Raises OSError if it cannot listen."""
        runner = web.AppRunner(await self._make_app(), access_log=None)  # URLs contain the token
        await runner.setup()
        stopped = asyncio.Event()
        try:
            await web.TCPSite(runner, self._address.host, self._address.port, ssl_context=self._address.tls).start()
            for signum in (signal.SIGINT, signal.SIGTERM):
                asyncio.get_running_loop().add_signal_handler(signum, stopped.set)
            on_ready()
            await stopped.wait()
        finally:
            await runner.cleanup()

    async def on_shutdown(self, app: web.Application) -> None:
        """Close every console; one with a running step finishes it first, if needed after the server has ended."""
        for websocket in [websocket for websocket in self._consoles if websocket.prepared]:
            await websocket.close(message=b"the server has stopped")
        if self._closing_tasks:
            await asyncio.wait(self._closing_tasks, timeout=SHUTDOWN_TIMEOUT_S)

    async def handle_index(self, request: web.Request) -> web.Response:
        """The console, or the login page."""
        if self._find_session(request) is None:
            return self._refuse("Not logged in.")
        font_size = parse_number(request.query.get("fontsize", ""), FontSize, 16)
        scheme = "wss" if self._address.is_https else "ws"
        url = f"{scheme}://{request.host}/ws"
        return _make_response(pages.render_terminal(url, font_size))

    async def handle_login_link(self, request: web.Request) -> web.Response:
        if "token" not in request.query:
            return self._refuse("Not logged in.")
        cookie = self._authenticator.log_in_with_token(request.query["token"], request.remote)
        return self._accept_login(cookie) if cookie else self._refuse("This link is invalid or was already used.")

    async def handle_password(self, request: web.Request) -> web.Response:
        """Log in with the password."""
        if wait_s := self._authenticator.lockout_remaining_s:
            return self._refuse(f"Too many wrong passwords: wait {wait_s:.0f} s.", 429)
        password = (await request.post()).get("password", "")
        cookie = self._authenticator.log_in_with_password(password if isinstance(password, str) else "", request.remote)
        return self._accept_login(cookie) if cookie else self._refuse("Wrong password.")

    async def handle_websocket(self, request: web.Request) -> web.WebSocketResponse:
        """Run one console until its tab is closed or the login expires."""
        session = self._find_session(request)
        if session is None or not session.has_key(request.match_info["key"]):
            raise web.HTTPUnauthorized(text="not logged in")
        if len(self._consoles) >= MAX_OPEN_CONSOLES:
            raise web.HTTPServiceUnavailable(text=f"{MAX_OPEN_CONSOLES} consoles are already open; close one")
        websocket = web.WebSocketResponse(heartbeat=15, max_msg_size=MAX_MESSAGE_BYTES)
        self._consoles.add(websocket)  # before the first await: tabs that open at the same time count too
        try:
            await websocket.prepare(request)
            await self._run_console(request, websocket, session)
        finally:
            self._consoles.remove(websocket)
        return websocket

    async def _run_console(self, request: web.Request, websocket: web.WebSocketResponse, session: LoginSession) -> None:
        width = parse_number(request.query.get("width", ""), TerminalDimension, 80)
        height = parse_number(request.query.get("height", ""), TerminalDimension, 24)
        browser = {"TERM": "xterm-256color", "COLORTERM": "truecolor", "LC_ALL": "C.UTF-8"}
        environ = {**self._environ, **browser, LOGIN_ENV_VAR: session.description}
        for name in ("COLUMNS", "LINES"):  # the size of the terminal in which the server was started
            environ.pop(name, None)
        terminal = await PseudoTerminal.open(self._argv, environ, width, height)
        output_task = self._start_task("sending the screen to a browser", _forward_output(terminal, websocket))

        def close_tab(_: object) -> None:
            """Close the connection when the output has ended or failed: a frozen screen must not look current."""
            if not output_task.cancelled():
                self._start_task("closing the connection to a browser", websocket.close())

        output_task.add_done_callback(close_tab)
        try:
            await self._forward_input(websocket, terminal, request.cookies[self._address.cookie_name])
        finally:
            output_task.cancel()
            closing_task = self._start_task("closing the console of a browser", terminal.hang_up())
            self._closing_tasks.add(closing_task)
            closing_task.add_done_callback(self._closing_tasks.discard)

    async def _forward_input(self, websocket: web.WebSocketResponse, terminal: PseudoTerminal, cookie: str) -> None:
        """Handle messages of the browser until it disconnects or the login expires."""
        while self._authenticator.find_session(cookie) is not None:
            try:
                message = await websocket.receive(timeout=15)
            except TimeoutError:
                continue
            if message.type in (WSMsgType.CLOSE, WSMsgType.CLOSING, WSMsgType.CLOSED, WSMsgType.ERROR):
                return
            try:
                match decode_message(message.data):
                    case Input(text):
                        self._authenticator.reset_idle_time(cookie)
                        await terminal.send_input(text.encode())
                    case Resize(size):
                        terminal.resize(size.width, size.height)
                    case Ping(text):
                        await websocket.send_json(["pong", text])
            except OSError:
                return
        await websocket.close(message=b"logged out after inactivity")

    def _find_session(self, request: web.Request) -> LoginSession | None:
        return self._authenticator.find_session(request.cookies.get(self._address.cookie_name, ""))

    def _accept_login(self, cookie: str) -> web.Response:
        session = self._authenticator.find_session(cookie)
        address = self._address
        response = _make_response(pages.render_login_redirect(session.key if session else ""))
        response.set_cookie(address.cookie_name, cookie, httponly=True, samesite="Strict", secure=address.is_https)
        return response

    def _refuse(self, message: str, status: int = 401) -> web.Response:
        form = self._authenticator.uses_password
        hint = "Enter the password." if form else "Open the one-time link that <code>watchkeeper serve</code> printed."
        return _make_response(pages.render_login(f"{message} {hint}", form=form), status)

    @web.middleware
    async def _guard(self, request: web.Request, handler: RequestHandler) -> web.StreamResponse:
        """Refuse requests with a foreign `Host` or `Origin`, and add the security headers."""
        origin_host = request.headers.get("Origin", "").partition("://")[2]
        checks_origin = "Origin" in request.headers or request.method == "POST" or request.path.startswith("/ws")
        if request.host.lower() not in self._address.allowed_hosts:
            text = "unknown host name: use the address that `watchkeeper serve` printed"
            response: web.StreamResponse = web.Response(status=421, text=text)
        elif checks_origin and origin_host.lower() not in self._address.allowed_hosts:
            response = web.Response(status=403, text="refused: the request came from another site")
        else:
            try:
                response = await handler(request)
            except web.HTTPException as error:
                response = error
        if not response.prepared:
            response.headers.update(pages.SECURITY_HEADERS)
        if isinstance(response, web.HTTPException):
            raise response
        return response


async def _forward_output(terminal: PseudoTerminal, websocket: web.WebSocketResponse) -> None:
    """Send the console's output to the browser until the console ends."""
    with suppress(ConnectionError):
        async for data in terminal.read_output():
            await websocket.send_bytes(data)


def _make_script_handler(script: str) -> RequestHandler:
    async def handle_script(_: web.Request) -> web.Response:
        return web.Response(text=script, content_type="text/javascript")

    return handle_script


def _make_response(text: str, status: int = 200) -> web.Response:
    return web.Response(text=text, status=status, content_type="text/html")
