"""The addresses to which nginx and Apache pass the requests of port 80."""

import pytest

from plugins.linux.request_path.forwarding import Address, list_apache_targets, list_nginx_targets

LISTENER = Address(port=80)


@pytest.mark.parametrize(
    ("server", "targets"),
    [
        ("proxy_pass http://unix:/var/run/a.sock:/api/;", "/run/a.sock"),
        ("uwsgi_pass unix:///run/a.sock;", "/run/a.sock"),
        ("proxy_pass https://localhost/x;", "localhost:443"),
        ("listen [::]:80; grpc_pass grpc://[::1]:9;", "[::1]:9"),
        ("listen 8080; proxy_pass http://a:1;", ""),
        ("proxy_pass http://pool$request_uri;", "127.0.0.1:3000 /run/b.sock"),
        ("set $a http://app:3000; location / { proxy_pass $a; }", "app:3000"),
        ("proxy_pass http://$backend;", "$backend"),
        ("proxy_pass http://127.0.0.1:$port;", "127.0.0.1:$port"),
        ("memcached_pass 127.0.0.1:11211; # proxy_pass http://a;\n", ""),
    ],
)
def test_nginx(server: str, targets: str) -> None:
    pool = "upstream pool { server 127.0.0.1:3000; server 127.0.0.1:3001 down; server unix:/run/b.sock backup; }"
    texts = {"/nginx.conf": f"http {{ {pool} server {{ {server} }} }}"}
    assert " ".join(map(str, list_nginx_targets(texts, LISTENER))) == targets


@pytest.mark.parametrize(
    ("lines", "targets"),
    [
        ('SetHandler "proxy:unix:/run/php/fpm.sock|fcgi://localhost"', "/run/php/fpm.sock"),
        ("SetHandler proxy:fcgi://127.0.0.1:9000", "127.0.0.1:9000"),
        ("ProxyPass / balancer://pool/\nBalancerMember http://localhost:3000 retry=1", "localhost:3000"),
        ("RewriteRule ^/(.*) http://localhost:3000/$1 [P,L]", "localhost:3000"),
        ("RewriteRule ^/(.*) https://localhost/$1 [R=permanent,L]", ""),
        ("<VirtualHost *:81>\nProxyPass / http://a:1/\n</VirtualHost>\nProxyPass /b http://b:2/", "b:2"),
        ("ProxyPass /static !\nSetHandler application/x-httpd-php", ""),
    ],
)
def test_apache(lines: str, targets: str) -> None:
    assert " ".join(map(str, list_apache_targets({"/httpd.conf": lines}, LISTENER))) == targets
