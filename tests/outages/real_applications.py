"""Applications with real MongoDB drivers, in the place of the one in application.py."""

import fcntl
import getpass
import subprocess
from dataclasses import dataclass
from pathlib import Path

import platformdirs

from tests.outages import clients
from tests.outages.machine import Machine, UnavailableError, find_program, run_program

CLIENT_TIMEOUT_S = 60.0
"""Longer than a driver waits for a Primary."""
PARSE_VERSION = "9.12.0"

PHP_PAGE = """\
<?php
try {{
    $manager = new MongoDB\\Driver\\Manager('{uri}');
    if ($_SERVER['REQUEST_METHOD'] === 'POST') {{
        $writes = new MongoDB\\Driver\\BulkWrite();
        $writes->insert(['paid' => true]);
        $manager->executeBulkWrite('shop.orders', $writes);
    }} else {{
        $manager->executeQuery('shop.orders', new MongoDB\\Driver\\Query([], ['limit' => 1]))->toArray();
    }}
    echo 'ok';
}} catch (MongoDB\\Driver\\Exception\\Exception $error) {{
    http_response_code(500);
    error_log($error->getMessage());
}}
"""
PHP_FPM = """\
[global]
daemonize = no
error_log = {files}-php.log
[www]
user = {user}
listen = {files}.sock
pm = static
pm.max_children = 5
"""
PHP_NGINX = """\
daemon off;
user {user};
pid {files}.nginx-pid;
events {{}}
http {{
    access_log off;
    client_body_temp_path {files}.tmp;
    proxy_temp_path {files}.tmp;
    fastcgi_temp_path {files}.tmp;
    uwsgi_temp_path {files}.tmp;
    scgi_temp_path {files}.tmp;
    server {{
        listen {address}:{port};
        location / {{
            fastcgi_param REQUEST_METHOD $request_method;
            fastcgi_param SCRIPT_FILENAME {files}.php;
            fastcgi_pass unix:{files}.sock;
        }}
    }}
}}
"""


@dataclass(frozen=True)
class Php:
    """nginx, PHP-FPM and php-mongodb, as for Passwork; there too, the health check reads from the database."""

    uri_options: str = ""
    is_pinned: bool = False
    """The connection string names only the first member."""
    health_path = "/health"

    def start(self, machine: Machine, name: str, address: str, port: int, uri: str) -> None:
        php = _find_php()
        if self.is_pinned:
            uri = f"{uri.partition(',')[0]}/?directConnection=true"
        files = machine.folder / name
        values = {"files": files, "user": getpass.getuser(), "address": address, "port": port}
        files.with_suffix(".php").write_text(PHP_PAGE.format(uri=uri + self.uri_options))
        files.with_suffix(".fpm").write_text(PHP_FPM.format(**values))
        files.with_suffix(".cfg").write_text(PHP_NGINX.format(**values))
        machine.start(f"{name}-php", php, "--allow-to-run-as-root", "--fpm-config", f"{files}.fpm")
        machine.start(name, find_program("nginx"), "-p", machine.folder, "-c", f"{files}.cfg", "-e", f"{files}.log")

    def request(self, url: str, method: str) -> str:
        return clients.request(f"{url}orders", method=method, timeout_s=CLIENT_TIMEOUT_S)


@dataclass(frozen=True)
class Parse:
    """Parse Server on Node.js; its health check does not use the database."""

    health_path = "/parse/health"

    def start(self, machine: Machine, name: str, address: str, port: int, uri: str) -> None:
        in_folder = ("env", "-C", machine.folder)  # it writes its logs into the working directory
        options = f"--appId shop --masterKey test --allowClientClassCreation true --host {address} --port {port}"
        program = (find_program("node"), _install_parse())
        machine.start(name, *in_folder, *program, *options.split(), "--databaseURI", uri.replace("/?", "/parse?"))

    def request(self, url: str, method: str) -> str:
        headers = {"X-Parse-Application-Id": "shop", "Content-Type": "application/json"}
        query, body = ("", "{}") if method == "POST" else ("?limit=1", None)
        url += f"parse/classes/Order{query}"
        return clients.request(url, method=method, timeout_s=CLIENT_TIMEOUT_S, headers=headers, body=body)


RealApplication = Php | Parse


def _find_php() -> Path:
    for program in Path("/usr/sbin").glob("php-fpm*"):
        if "mongodb" in subprocess.run([program, "-m"], capture_output=True, text=True).stdout.split():
            return program
    raise UnavailableError("php-fpm and php-mongodb are not installed")


def _install_parse() -> Path:
    """Return its program; the first call installs it into the user's cache."""
    folder = platformdirs.user_cache_path("watchkeeper-tests") / f"parse-server-{PARSE_VERSION}"
    folder.mkdir(parents=True, exist_ok=True)
    with (folder / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (folder / "complete").exists():
            options = ["--prefix", str(folder), "--ignore-scripts", "--no-audit", "--loglevel=error"]
            run_program("npm", "install", *options, f"parse-server@{PARSE_VERSION}")
            (folder / "complete").touch()
    return folder / "node_modules/parse-server/bin/parse-server"
