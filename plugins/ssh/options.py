"""Converts the configuration of a host to the options of asyncssh."""

import os
import socket
from collections.abc import Sequence
from typing import Any

from .configuration import Configuration
from .known_hosts import KnownKeys
from .library import CIPHERS, HOST_KEY_ALGORITHMS, KEY_EXCHANGES, MAC_ALGORITHMS

ADDRESS_FAMILIES = {"inet": socket.AF_INET, "inet6": socket.AF_INET6}
ALGORITHM_OPTIONS = {
    "kex_algs": ("kexalgorithms", KEY_EXCHANGES),
    "encryption_algs": ("ciphers", CIPHERS),
    "mac_algs": ("macs", MAC_ALGORITHMS),
}
SLOW_CIPHER = "chacha20-poly1305@openssh.com"
FAST_CIPHER = "aes256-gcm@openssh.com"
STRING_VALUED_OPTIONS = {"host_key_alias": "hostkeyalias", "preferred_auth": "preferredauthentications"}
LIST_VALUED_OPTIONS = {"env": "setenv", "send_env": "sendenv"}


def make_connect_options(
    config: Configuration, known: KnownKeys, *, timeout_s: float, keepalive_s: float
) -> dict[str, Any]:
    """The arguments of `asyncssh.connect`, without a jump host or proxy."""
    options: dict[str, Any] = {
        "host": config.host,
        "port": config.port,
        "username": config.user,
        "config": None,
        "client_keys": None,  # the client object offers the keys, in the order of OpenSSH
        "known_hosts": known.asyncssh_known_hosts,
        "server_host_key_algs": known.order_algorithms(
            config.get_algorithms("hostkeyalgorithms", HOST_KEY_ALGORITHMS) or HOST_KEY_ALGORITHMS
        ),
        "family": ADDRESS_FAMILIES.get(config.get("addressfamily"), socket.AF_UNSPEC),
        "tcp_keepalive": config.get("tcpkeepalive") != "no",
        "gss_auth": config.is_enabled("gssapiauthentication"),
        "gss_kex": config.is_enabled("gssapikeyexchange"),
        "gss_delegate_creds": config.is_enabled("gssapidelegatecredentials"),
        "agent_forwarding": find_agent_socket(config) if config.get("forwardagent") in ("yes", "true") else False,
        "connect_timeout": timeout_s,
        "login_timeout": timeout_s,
        "keepalive_interval": keepalive_s,
        "keepalive_count_max": int(config.get("serveralivecountmax") or 3),
        "x509_trusted_certs": None,  # OpenSSH does not support X.509 either
        "x509_trusted_cert_paths": (),
    }
    for option, (keyword, supported) in ALGORITHM_OPTIONS.items():
        if names := config.get_algorithms(keyword, supported):
            options[option] = names
    if ciphers := options.get("encryption_algs"):
        options["encryption_algs"] = _prefer_fast_cipher(ciphers)
    if config.is_enabled("compression"):
        options["compression_algs"] = ["zlib@openssh.com", "zlib", "none"]
    if address := config.get("bindaddress"):
        options["local_addr"] = (address, 0)
    options |= {option: text for option, keyword in STRING_VALUED_OPTIONS.items() if (text := config.get(keyword))}
    options |= {
        option: list(texts) for option, keyword in LIST_VALUED_OPTIONS.items() if (texts := config.get_all(keyword))
    }
    return options


def _prefer_fast_cipher(allowed: Sequence[str]) -> Sequence[str]:
    """Return the ciphers with AES-GCM first if the list begins with ChaCha20, as that of OpenSSH does.

    asyncssh needs several times as much CPU time for ChaCha20. No cipher is added.
    """
    return sorted(allowed, key=lambda name: name != FAST_CIPHER) if allowed[0] == SLOW_CIPHER else allowed


def find_agent_socket(config: Configuration) -> str:
    """The socket of the SSH agent; empty: none."""
    if "none" in config.options.get("identityagent", ()):
        return ""
    value = config.get("identityagent")
    if value in ("", "SSH_AUTH_SOCK"):
        return os.environ.get("SSH_AUTH_SOCK", "")
    if value.startswith("$"):
        return os.environ.get(value[1:].strip("{}"), "")
    return str(config.get_paths("identityagent")[0])
