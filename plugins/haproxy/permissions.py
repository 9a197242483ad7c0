"""The level of the stats socket that each use needs, as a line for haproxy.cfg."""

from console.api import Permission, Use

from .runtime import Runtime

LEVELS = {Use.READ_ONLY: "user", Use.OPERATOR: "admin", Use.ADMINISTRATOR: "admin"}
WHY_ADMIN = "HAProxy changes servers only at level admin; level operator does not allow it."
SEVERAL = "If others need level admin, add this as a second line with another path or port."
NO_LOGIN = "This address has no login: allow only this machine to connect, with a firewall."
OPENS = "The user who connects must be able to open the socket, usually as a member of the group haproxy."


def socket_permission(name: str, runtime: Runtime, use: Use) -> Permission:
    """The `stats socket` line."""
    level = LEVELS[use]
    file = runtime.local or runtime.shell is not None
    mode = " mode 660" if file else ""
    notes = [OPENS if file else NO_LOGIN, WHY_ADMIN if level == "admin" else SEVERAL]
    return Permission(
        where=f"haproxy.cfg of {name}, section global",
        text=f"stats socket {runtime.where}{mode} level {level}",
        note=" ".join(notes),
    )
