"""The application servers, installed as Passwork's guide describes: from packages, or in containers."""

from pathlib import Path

from tests.live.hosts import base
from tests.live.hosts.layout import APPS, Host, Layout

DOMAIN = "site.test"
HOST_NAME = f"passwork.{DOMAIN}"
CA_PATH = "/etc/ssl/site-ca.pem"
TLS_OPTIONS = f"tls=true&tlsCAFile={CA_PATH}"
URI = f"mongodb://db1:27017,db2:27017,db3:27017/?replicaSet=rs0&{TLS_OPTIONS}"
DRIVER_OPTIONS = "serverSelectionTryOnce=false&serverSelectionTimeoutMS=8000&connectTimeoutMS=1500&socketTimeoutMS=9000"
PHP_UNIT = "php8.2-fpm"
WEB_UNITS = {"app1": "nginx", "app2": "apache2"}
PHP_SOCKET = "/run/php/php8.2-fpm.sock"
CERTIFICATE_PATH = "/etc/ssl/site.pem"
"""With its key; only root can read it."""
SOURCES = Path(__file__).with_name("application")
TASK_SERVER = APPS[0]
TASK_SCRIPT = """<?php
file_put_contents(__DIR__ . '/../files/logs/tasks/task-1.log', "done\\n");
"""
PACKAGES_SCRIPT = f"""mkdir -p /var/www/files/logs/tasks; chown -R www-data: /var/www; chmod 400 /var/www/init/*
chmod 600 {CERTIFICATE_PATH}; a2enmod -q ssl proxy_fcgi >/dev/null"""
CONTAINERS_SCRIPT = f"""systemctl stop {PHP_UNIT} nginx apache2; systemctl --quiet disable {PHP_UNIT} nginx apache2
rm -rf /var/www/* /etc/cron.d/passwork
cd /passwork; mkdir -p run log/app/tasks www/latest/init www/latest/files/logs
chown -R www-data: conf/keys log; chmod 400 conf/keys/*
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -subj /CN=localhost \\
    -keyout conf/nginx/site.pem -out conf/nginx/site.pem
systemctl daemon-reload; systemctl start podman.socket
sh /passwork/containers.sh "$@"
"""
REMOVE_CONTAINERS_SCRIPT = """if [ -d /passwork ]; then
    podman rm --all --force --time 0; systemctl stop podman.socket podman; rm -r /passwork; : >/etc/environment
fi"""
NGINX_BALANCER_CONFIG = f"""\
user www-data;
pid /run/nginx.pid;
events {{}}
http {{
    upstream passwork {{
        server app1.site.test:443;
        server app2.site.test:443;
    }}
    server {{
        listen 80;
        return 301 https://$host$request_uri;
    }}
    server {{
        listen 443 ssl;
        server_name {HOST_NAME};
        ssl_certificate {CERTIFICATE_PATH};
        ssl_certificate_key {CERTIFICATE_PATH};
        location / {{
            proxy_pass https://passwork;
            proxy_set_header Host {HOST_NAME};
            proxy_ssl_name {HOST_NAME};
            proxy_ssl_verify on;
            proxy_ssl_trusted_certificate {CA_PATH};
        }}
    }}
}}
"""


def make_package_files(layout: Layout, host: Host, port: int = 443) -> dict[str, str]:
    """Both web servers have a certificate of the site's authority; only one server has the background tasks."""
    tasks = {"/etc/cron.d/passwork": format_cron_line("/var/www")} if host is TASK_SERVER else {}
    return {
        **make_application_files(layout, "/var/www", "/var/www/init"),
        **tasks,
        CERTIFICATE_PATH: layout.secret(f"{host.name}.pem"),
        f"/etc/systemd/system/{PHP_UNIT}.service.d/size.conf": "[Service]\nMemoryMax=1G\n",
        "/etc/nginx/nginx.conf": base.read_file("/etc/nginx/nginx.conf"),
        "/etc/nginx/sites-available/default": _format_nginx_server("/var/www", CERTIFICATE_PATH, port),
        "/etc/apache2/ports.conf": f"ServerName {HOST_NAME}\nListen 443\n",
        "/etc/apache2/sites-available/000-default.conf": f"""\
<VirtualHost *:443>
    DocumentRoot /var/www/public
    SSLEngine on
    SSLCertificateFile {CERTIFICATE_PATH}
    FallbackResource /index.php
    <FilesMatch "\\.php$">
        SetHandler "proxy:unix:{PHP_SOCKET}|fcgi://localhost"
    </FilesMatch>
</VirtualHost>
""",
    }


def make_container_files(layout: Layout, host: Host) -> dict[str, str]:
    """Operators reach Podman through its socket: with Docker's client on app1, and Podman's on app2."""
    return {
        **make_application_files(layout, "/passwork/www/latest", "/passwork/conf/keys"),
        "/passwork/containers.sh": (SOURCES / "containers.sh").read_text(),
        "/passwork/conf/nginx/nginx.conf": _format_nginx("/server/www/latest", "/etc/site/site.pem"),
        "/passwork/conf/cron/passwork": format_cron_line("/server/www/latest"),
        "/etc/containers/containers.conf": '[containers]\nkeyring = false\n[network]\nnetwork_backend = "netavark"\n',
        "/etc/systemd/system/podman.socket.d/docker.conf": (
            "[Socket]\nListenStream=\nListenStream=/run/docker.sock\nSocketGroup=docker\n"
        ),
        "/etc/environment": "" if host is APPS[0] else "CONTAINER_HOST=unix:///run/docker.sock\n",
    }


def list_containers(host: Host) -> tuple[str, ...]:
    return ("php", "cron", "nginx") if host is TASK_SERVER else ("php", "nginx")


def make_application_files(
    layout: Layout, code: str, keys: str, uri: str = f"{URI}&{DRIVER_OPTIONS}"
) -> dict[str, str]:
    settings = {
        "HOST": HOST_NAME,
        "HEALTH_CHECK_TOKEN": layout.secret("health.token"),
        "MONGODB_URL": uri.replace("//", f"//app:{layout.secret('app.password')}@"),
    }
    return {
        f"{keys}/encryption_key": layout.secret("encryption_key"),
        f"{keys}/config.env": "".join(f"{name}={value}\n" for name, value in settings.items()),
        f"{code}/.passwork_component": "7.1.4\n",
        f"{code}/public/index.php": (SOURCES / "index.php").read_text(),
        f"{code}/bin/console": TASK_SCRIPT,
    }


def format_cron_line(code: str) -> str:
    return f"* * * * * www-data php {code}/bin/console tasks:run\n"


def _format_nginx(code: str, certificate: str) -> str:
    return f"""\
user www-data;
pid /run/nginx.pid;
events {{}}
http {{
    access_log off;
{_format_nginx_server(code, certificate)}}}
"""


def _format_nginx_server(code: str, certificate: str, port: int = 443) -> str:
    return f"""\
server {{
    listen {port} ssl;
    ssl_certificate {certificate};
    ssl_certificate_key {certificate};
    root {code}/public;
    location / {{
        include /etc/nginx/fastcgi_params;
        fastcgi_param SCRIPT_FILENAME $document_root/index.php;
        fastcgi_pass unix:{PHP_SOCKET};
    }}
}}
"""
