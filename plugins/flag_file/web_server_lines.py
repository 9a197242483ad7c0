"""The lines with which nginx or Apache fails the load balancer's health check while the flag exists.

They tell three kinds of requests apart by the user agent:

1. The console's own health check ignores the flag, so it still tells a drained server from a broken one.
2. A test looks at another file, which always exists. That proves the lines without taking the server out.
3. Every other request for the checked path gets 503 while the flag exists.
"""

from plugins._shared.host.sudo import escape_regex
from plugins.http import USER_AGENT

from .settings import FlagSettings

TEST_AGENT = f"{USER_AGENT}-test"
CHECK_AGENT = f"{USER_AGENT}-check"
"""The user agent with which the console acts as the load balancer."""
TEST_SUFFIX = ".test"


def format_nginx_lines(settings: FlagSettings) -> str:
    """Return the lines for nginx's `server` block.

    They turn off `open_file_cache`, with which nginx would see a change of the flag only after a minute.
    """
    return f"""\
open_file_cache off;
set $watchkeeper_flag {settings.flag};
if ($http_user_agent ~ ^{TEST_AGENT}) {{ set $watchkeeper_flag {settings.flag}{TEST_SUFFIX}; }}
if ($http_user_agent = {USER_AGENT}) {{ set $watchkeeper_flag ""; }}
if ($uri != {settings.path}) {{ set $watchkeeper_flag ""; }}
if (-f $watchkeeper_flag) {{ return 503; }}
location = {settings.status_path} {{ stub_status; allow 127.0.0.1; deny all; }}
"""


def format_apache_lines(settings: FlagSettings) -> str:
    """Return the lines for Apache's `<VirtualHost>`, which go before its other rewrite rules."""
    return f"""\
SetEnvIf User-Agent ^{TEST_AGENT} WATCHKEEPER_SUFFIX={TEST_SUFFIX}
RewriteEngine On
RewriteCond %{{HTTP_USER_AGENT}} !={USER_AGENT}
RewriteCond {settings.flag}%{{ENV:WATCHKEEPER_SUFFIX}} -f
RewriteRule ^{escape_regex(settings.path)}$ - [R=503,L]
RewriteRule ^{escape_regex(settings.status_path)}$ - [END]
<Location {settings.status_path}>
    SetHandler server-status
    Require local
</Location>
"""
