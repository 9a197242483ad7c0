"""Explains why a connection to a host failed, with the fix."""

import errno
import socket

from console.api import Reason, ReasonCode, ShellError, classify
from plugins.ssh.keys import Client, shorten_path
from plugins.ssh.known_hosts import KnownKeys
from plugins.ssh.library import asyncssh
from plugins.ssh.proxy import ProxyCommand
from plugins.ssh.target import ConnectionSettings, Target

TOO_MANY_KEYS_MESSAGE = "too many authentication failures"
"""The message of sshd after MaxAuthTries failed keys, by default 6."""
NON_STRICT_HOST_KEY_MODES = {"no": "no", "off": "off", "false": "no", "accept-new": "accept-new"}
"""Values of StrictHostKeyChecking by which OpenSSH would accept an unknown key, as ssh prints them and as typed."""


def explain_connect_error(
    error: Exception, name: str, target: Target | None, client: Client, settings: ConnectionSettings
) -> str:
    if target is None:
        return settings.describe_config_error(name, error)
    label = f"{name} ({target.configuration.host} port {target.configuration.port})"
    if isinstance(error, asyncssh.Error) and TOO_MANY_KEYS_MESSAGE in error.reason.lower():
        count = len(client.offered_keys.key_pairs)
        fix = f"set IdentityFile and `IdentitiesOnly yes` for {name} in {shorten_path(settings.config_path)}"
        return Reason(f"{name} refused the login after too many keys ({count} available)", fix=fix, separator=": ")
    if target.proxy_command and isinstance(error, asyncssh.ConnectionLost | OSError):
        return _explain_proxy_error(error, name, target.proxy_command, target.timeout_s)
    match error:
        case asyncssh.HostKeyNotVerifiable():
            return _explain_host_key_error(error, name, target, client.rejected_key)
        case asyncssh.PermissionDenied():
            return _explain_login_error(name, target, client)
        case asyncssh.KeyExchangeFailed():
            return f"{name}: no common algorithm: {error.reason}. Compare with the output of `ssh -v {name}`"
        case asyncssh.ChannelOpenError():
            return f"{label}: jump host {target.proxy_jump} cannot connect to it: {error.reason}"
    return _explain_network_error(error, name, label, target)


def _explain_proxy_error(error: Exception, name: str, proxy: ProxyCommand, timeout_s: float) -> str:
    fix = f"test it with: ssh -o BatchMode=yes {name}"  # the console cannot answer its questions either
    output = proxy.error_output and f" ({proxy.error_output})"
    if isinstance(error, TimeoutError):
        problem = f"{name}: no connection through the ProxyCommand within {timeout_s:g} s{output}"
        return Reason(problem, ReasonCode.NO_ANSWER, fix=f"raise ConnectTimeout if it is slow, or {fix}")
    if isinstance(error, asyncssh.ConnectionLost | ConnectionError):
        return Reason(f"{name}: the ProxyCommand exited without a connection{output}", fix=fix)
    return Reason(f"{name}: cannot start the ProxyCommand: {error}", fix="check the variable SHELL")


def _explain_network_error(error: Exception, name: str, label: str, target: Target) -> str:
    match error:
        case TimeoutError():
            fix = "check that the host is up and reachable"
            return Reason(f"{label}: no connection within {target.timeout_s:g} s", ReasonCode.NO_ANSWER, fix=fix)
        case socket.gaierror():
            problem = f"{name}: host name {target.configuration.host} cannot be resolved"
            return Reason(problem, ReasonCode.UNRESOLVED_NAME, fix="set HostName for it, or `address` of the node")
        case ConnectionRefusedError():
            fix = "check that sshd is running there and listens on this port"
            return Reason(f"{label} refused the connection: {fix}", ReasonCode.CONNECTION_REFUSED)
        case OSError(errno=errno.EHOSTUNREACH):
            return Reason(f"{label}: no route to host", ReasonCode.NO_ANSWER, fix="check that the host is up")
    return f"{label}: {getattr(error, 'strerror', None) or error or type(error).__name__}"


def explain_jump_error(problem: ShellError, name: str, target: Target | None) -> str:
    """The problem, reported as that of the jump host if there is one."""
    reason = problem.reason
    jump = target and target.proxy_jump
    return reason.add_context(f"{name}: jump host {jump} failed") if jump else reason


def explain_socket_error(error: Exception, path: str) -> str:
    """Why a unix socket on a host could not be opened; sshd does not report the reason."""
    message = error.reason if isinstance(error, asyncssh.Error) else str(error) or type(error).__name__
    return (
        f"cannot open {path} there ({message}): check that its service is running, that this user may access the "
        "socket, that sshd_config has `AllowStreamLocalForwarding yes`, and that SELinux does not deny it"
    )


def _explain_login_error(name: str, target: Target, client: Client) -> str:
    refused = f"{name} refused user {target.configuration.user}"
    if unused := client.offered_keys.skipped_key_reason:
        return classify(unused).add_context(refused)
    return Reason(f"{refused} with {client.offered_keys}", fix=f"install your public key there: ssh-copy-id {name}")


def _explain_host_key_error(
    error: asyncssh.HostKeyNotVerifiable, name: str, target: Target, key: asyncssh.SSHKey | None
) -> str:
    if "revoked" in error.reason:
        return Reason(f"{name} presented a revoked host key: do not connect until you know why", ReasonCode.HOST_KEY)
    if key is None:
        fix = "add the CA that signed its certificate to known_hosts"
        return Reason(f"{name}: {error.reason}", ReasonCode.HOST_KEY, fix=fix)
    if target.known_keys.keys:
        return Reason(
            f"the host key of {name} CHANGED to {key.get_fingerprint()} and does not match known_hosts: "
            f"find out why; only if the change is expected, run: {format_forget_host_key_command(target.known_keys)}",
            ReasonCode.HOST_KEY,
        )
    mode = NON_STRICT_HOST_KEY_MODES.get(target.configuration.get("stricthostkeychecking"))
    ignored = f"StrictHostKeyChecking {mode} is ignored; " if mode else ""
    return Reason(
        f"the host key of {name} is not in known_hosts ({key.get_fingerprint()}): {ignored}check it on the host, "
        f"then: watchkeeper hosts trust {name}",
        ReasonCode.HOST_KEY,
    )


def format_forget_host_key_command(known: KnownKeys) -> str:
    """The command that removes the known keys of a host."""
    return f"ssh-keygen -R {known.host_name}" if known.host_name[0] != "[" else f"ssh-keygen -R '{known.host_name}'"
