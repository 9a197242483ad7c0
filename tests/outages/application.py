"""An application server that can be made to fail. Arguments: its folder, name, address and port.

The file NAME.mode in the folder selects how it answers. Its health check passes in every mode but `unhealthy`.
"""

import random
import socket
import struct
import sys
import time
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from socketserver import ThreadingTCPServer

STATUS_BY_PATH = {"/missing": 404, "/error": 500}
HANG_S = 30.0
LONG_POLL_S = 25.0
WEBSOCKET_ACCEPT = "s3pPLMBiTxaQ9kYGzzhZRbK+xOo="
"""The answer to the key in the example of RFC 6455; HAProxy checks it."""


class Server(ThreadingTCPServer):
    allow_reuse_address = daemon_threads = True
    request_queue_size = 128

    def __init__(self, folder: str, name: str, address: str, port: str) -> None:
        super().__init__((address, int(port)), Handler)
        self.mode_file = Path(folder, f"{name}.mode")
        self.busy_file = Path(folder, f"{name}.busy")
        self.random = random.Random(0)


class Handler(BaseHTTPRequestHandler):
    server: Server

    def do_GET(self) -> None:
        mode = self.server.mode_file.read_text()
        if mode == "unhealthy":
            self._answer(503)
        elif self.path == "/health":
            self._answer(200)
        elif self.path == "/poll":
            time.sleep(LONG_POLL_S)
            self._answer(200)
        elif self.headers["Upgrade"]:
            self._hold_websocket()
        else:
            self._serve(mode)

    def do_POST(self) -> None:
        """A slow request, which lasts until NAME.busy is deleted; load balancers do not repeat a POST."""
        self.server.busy_file.touch()
        while self.server.busy_file.exists():
            time.sleep(0.1)
        self._answer(200)

    def log_message(self, *_: object) -> None:
        pass

    def _serve(self, mode: str) -> None:
        kind, _, seconds = mode.partition(" ")
        match kind:
            case "302" | "403" | "404" | "500" | "503":
                self._answer(int(mode))
            case "intermittent":
                self._answer(self.server.random.choice((200, 500)))
            case "delay":
                time.sleep(float(seconds))
                self._answer(STATUS_BY_PATH.get(self.path, 200))
            case "hang":
                time.sleep(HANG_S)
            case "reset":
                self.connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                self.connection.close()
            case "invalid":
                self.wfile.write(b"Fatal error: out of memory\r\n\r\n")
            case "truncate":
                self.wfile.write(b"HTTP/1.0 200 OK\r\nContent-Length: 1000\r\n\r\nok")
                time.sleep(0.1)  # the load balancer forwards the status before the connection ends
            case _:
                self._answer(STATUS_BY_PATH.get(self.path, 200))

    def _hold_websocket(self) -> None:
        headers = f"Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Accept: {WEBSOCKET_ACCEPT}"
        self.wfile.write(f"HTTP/1.1 101 Switching Protocols\r\n{headers}\r\n\r\n".encode())
        self.rfile.read()

    def _answer(self, status: int) -> None:
        self.send_response(status)
        if status == 302:
            self.send_header("Location", self.path)
        self.send_header("Content-Length", "2")
        self.end_headers()
        self.wfile.write(b"ok" if status == 200 else b"no")


if __name__ == "__main__":
    Server(*sys.argv[1:]).serve_forever()
