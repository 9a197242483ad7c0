"""Explains why a connection to a host failed, with the fix."""

import socket

from console.api import Reason, ReasonCode, ShellError, classify

from .keys import Client, short
from .known_hosts import Known
from .library import asyncssh
from .target import ConnectionSettings, Target

TOO_MANY = "too many authentication failures"
"""The message of sshd after MaxAuthTries failed keys, by default 6."""
UNCHECKED = {"no": "no", "off": "no", "false": "no", "accept-new": "accept-new"}
"""Values of StrictHostKeyChecking by which OpenSSH would accept an unknown key, as ssh prints them and as typed."""


def connect_problem(
    error: Exception, name: str, target: Target | None, client: Client, settings: ConnectionSettings
) -> str:
    """Why there is no connection to a host."""
    if target is None:
        return f"{name}: cannot read the SSH configuration {settings.config}: {error}"
    place = f"{name} ({target.host} port {target.port})"
    if isinstance(error, asyncssh.Error) and TOO_MANY in error.reason.lower():
        number = len(client.offer.pairs)
        fix = f"set IdentityFile and `IdentitiesOnly yes` for {name} in {short(settings.config)}"
        return Reason(f"{name} refused the login after too many keys ({number} available)", fix=fix, separator=": ")
    if "proxy_command" in target.options and isinstance(error, asyncssh.ConnectionLost | ConnectionError):
        return Reason(f"{name}: the ProxyCommand exited without a connection", fix=f"test it with: ssh {name}")
    match error:
        case asyncssh.HostKeyNotVerifiable():
            return _host_key(error, name, target, client.refused)
        case asyncssh.PermissionDenied():
            return _login(name, target, client)
        case asyncssh.KeyExchangeFailed():
            return f"{name}: no common algorithm: {error.reason}. Compare with the output of `ssh -v {name}`"
        case asyncssh.ChannelOpenError():
            return f"{place}: jump host {target.jump} cannot connect to it: {error.reason}"
    return _network(error, name, place, target)


def _network(error: Exception, name: str, place: str, target: Target) -> str:
    match error:
        case TimeoutError():
            fix = "check that the host is up and reachable"
            return Reason(f"{place}: no connection within {target.timeout_s:g} s", ReasonCode.NO_ANSWER, fix=fix)
        case socket.gaierror():
            fix = "set HostName for it, or `address` of the node"
            return Reason(f"{name}: host name {target.host} cannot be resolved", ReasonCode.UNRESOLVED_NAME, fix=fix)
        case ConnectionRefusedError():
            fix = "check that sshd is running there and listens on this port"
            return Reason(f"{place} refused the connection: {fix}", ReasonCode.CONNECTION_REFUSED)
    return f"{place}: {getattr(error, 'strerror', None) or error or type(error).__name__}"


def jump_problem(problem: ShellError, name: str, target: Target | None) -> str:
    """The problem, reported as that of the jump host if there is one."""
    reason = classify(str(problem))
    return reason.add_context(f"{name}: jump host {target.jump} failed") if target and target.jump else reason


def socket_problem(error: Exception, path: str) -> str:
    """Why a unix socket on a host could not be opened; sshd does not report the reason."""
    said = error.reason if isinstance(error, asyncssh.Error) else str(error) or type(error).__name__
    return (
        f"cannot open {path} there ({said}): check that its service is running, that this user may access the "
        "socket, and that sshd_config has `AllowStreamLocalForwarding yes`"
    )


def _login(name: str, target: Target, client: Client) -> str:
    refused = f"{name} refused user {target.user}"
    if unused := client.offer.unused:
        return classify(unused).add_context(refused)
    return Reason(f"{refused} with {client.offer}", fix=f"install your public key there: ssh-copy-id {name}")


def _host_key(error: asyncssh.HostKeyNotVerifiable, name: str, target: Target, key: asyncssh.SSHKey | None) -> str:
    if "revoked" in error.reason:
        return Reason(f"{name} presented a revoked host key: do not connect until you know why", ReasonCode.HOST_KEY)
    if key is None:
        return Reason(
            f"{name}: {error.reason}",
            ReasonCode.HOST_KEY,
            fix="add the authority that signed its certificate to known_hosts",
        )
    if target.known.keys:
        return Reason(
            f"the host key of {name} CHANGED to {key.get_fingerprint()} and does not match known_hosts: "
            f"find out why; only if the change is expected, run: {forget(target.known)}",
            ReasonCode.HOST_KEY,
        )
    strict = target.configuration.value("stricthostkeychecking")
    ignored = (
        f"StrictHostKeyChecking {'no' if strict == 'false' else strict} is ignored; " if strict in UNCHECKED else ""
    )
    return Reason(
        f"the host key of {name} is not in known_hosts ({key.get_fingerprint()}): {ignored}check it on the host, "
        f"then: watchkeeper hosts trust {name}",
        ReasonCode.HOST_KEY,
    )


def forget(known: Known) -> str:
    """The command that removes the known keys of a host."""
    return f"ssh-keygen -R {known.name}" if known.name[0] != "[" else f"ssh-keygen -R '{known.name}'"
