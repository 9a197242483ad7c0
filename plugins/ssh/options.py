"""Converts the configuration of a host to the options of asyncssh."""

import os
import socket
from typing import Any

from console.api import copy_safe_environment

from .configuration import Configuration
from .known_hosts import Known
from .library import CIPHERS, HOST_KEYS, KEY_EXCHANGES, MACS

FAMILIES = {"inet": socket.AF_INET, "inet6": socket.AF_INET6}
ALGORITHMS = {
    "kex_algs": ("kexalgorithms", KEY_EXCHANGES),
    "encryption_algs": ("ciphers", CIPHERS),
    "mac_algs": ("macs", MACS),
}
TEXTS = {"host_key_alias": "hostkeyalias", "preferred_auth": "preferredauthentications"}
LISTS = {"env": "setenv", "send_env": "sendenv"}
AS_SHELL = 'exec "$0" -c "exec $1" 3>&2 2>/dev/null'
"""A ProxyCommand runs in the user's shell.

asyncssh treats stderr as data of the connection, and the end of any pipe as its end: so stderr is discarded, and its
pipe stays open.
"""


def connection_options(
    found: Configuration, known: Known, *, direct: bool, timeout_s: float, keepalive_s: float
) -> dict[str, Any]:
    """The arguments of `asyncssh.connect`; `direct` means without a jump host."""
    options: dict[str, Any] = {
        "host": found.host,
        "port": found.port,
        "username": found.user,
        "config": None,
        "client_keys": None,  # the client object offers the keys, in the order of OpenSSH
        "known_hosts": known.trusted,
        "server_host_key_algs": known.algorithms(found.algorithms("hostkeyalgorithms", HOST_KEYS) or HOST_KEYS),
        "family": FAMILIES.get(found.value("addressfamily"), socket.AF_UNSPEC),
        "tcp_keepalive": found.value("tcpkeepalive") != "no",
        "gss_auth": found.enabled("gssapiauthentication"),
        "gss_kex": found.enabled("gssapikeyexchange"),
        "gss_delegate_creds": found.enabled("gssapidelegatecredentials"),
        "agent_forwarding": agent_of(found) if found.value("forwardagent") in ("yes", "true") else False,
        "connect_timeout": timeout_s,
        "login_timeout": timeout_s,
        "keepalive_interval": keepalive_s,
        "keepalive_count_max": int(found.value("serveralivecountmax") or 3),
        "x509_trusted_certs": None,  # OpenSSH does not support X.509 either
        "x509_trusted_cert_paths": (),
    }
    for option, (keyword, supported) in ALGORITHMS.items():
        if names := found.algorithms(keyword, supported):
            options[option] = names
    if direct and (command := found.value("proxycommand")):
        shell = os.environ.get("SHELL") or "/bin/sh"
        secrets = os.environ.keys() - copy_safe_environment().keys()
        without = [word for name in sorted(secrets) for word in ("-u", name)]
        options["proxy_command"] = ["env", *without, "/bin/sh", "-c", AS_SHELL, shell, found.expanded(command)]
    if found.enabled("compression"):
        options["compression_algs"] = ["zlib@openssh.com", "zlib", "none"]
    if bound := found.value("bindaddress"):
        options["local_addr"] = (bound, 0)
    for option, keyword in TEXTS.items():
        if text := found.value(keyword):
            options[option] = text
    for option, keyword in LISTS.items():
        if texts := found.values(keyword):
            options[option] = list(texts)
    return options


def agent_of(found: Configuration) -> str:
    """The socket of the SSH agent; empty: none."""
    if "none" in found.lines.get("identityagent", ()):
        return ""
    named = found.value("identityagent")
    if named in ("", "SSH_AUTH_SOCK"):
        return os.environ.get("SSH_AUTH_SOCK", "")
    if named.startswith("$"):
        return os.environ.get(named[1:].strip("{}"), "")
    return str(found.files("identityagent")[0])
