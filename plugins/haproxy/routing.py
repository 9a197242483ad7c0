"""Where a section of haproxy.cfg sends a request for `/`, so that a proposed probe reaches the application."""

import re
from collections.abc import Sequence

HOST_TEST_PATTERN = re.compile(
    r"(?:(?:req\.)?hdr(?:_dom|_end)?\(host\)|ssl_fc_sni|req[._]ssl_sni)\S*(?: -i| -m (?:str|dom|end))* (\w[\w.-]*)",
    re.IGNORECASE | re.ASCII,
)
HTTPS_REDIRECT_PATTERN = re.compile(r"(http-request )?redirect .*\b(scheme|location|prefix) https")


def redirects_to_https(body: Sequence[list[str]]) -> bool:
    """Whether a section redirects to HTTPS.

    HAProxy then answers a request without TLS itself, also while all servers are down.
    """
    return any(HTTPS_REDIRECT_PATTERN.match(" ".join(words)) for words in body)


def find_host_by_backend(header: Sequence[str], body: Sequence[list[str]]) -> dict[str, str]:
    """Return the backends that a request for `/` can reach, each with the host name that selects it, or "" for any."""
    tests = {words[1]: " ".join(words[2:]) for words in reversed(body) if words[0] == "acl" and words[2:]}
    hosts = dict.fromkeys(header[1:2], "") if header[0] == "listen" else {}
    for words in body:
        match words:
            case ["default_backend" | "use_backend", backend]:
                hosts.setdefault(backend, "")
            case ["use_backend", backend, "if", name] if test := HOST_TEST_PATTERN.match(tests.get(name, "")):
                hosts[backend] = test[1]
            case ["use_backend", backend, "if", "{", *condition, "}"] if "}" not in condition:
                if test := HOST_TEST_PATTERN.match(" ".join(condition)):
                    hosts[backend] = test[1]
    return hosts
