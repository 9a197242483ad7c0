"""Reads the name of a shell, which lists its jump hosts and then its host, as in `bastion,ops@db1:2222`."""

from console.base.values.address import split


def strip_jump_hosts(shell_name: str) -> str:
    return shell_name.rpartition(",")[2]


def make_ssh_argv(shell_name: str, default_user: str = "") -> list[str]:
    """The `ssh` command with which an operator logs in to this host.

    Only in a URL does `ssh` accept a port, or a name that looks like an option.
    """
    jump_hosts, _, login = shell_name.rpartition(",")
    login = login.removeprefix("ssh://")
    if default_user and "@" not in login:
        login = f"{default_user}@{login}"
    _, port = split(login.rpartition("@")[2])
    destination = f"ssh://{login}" if port is not None or login.startswith("-") else login
    return ["ssh", *(("-J", jump_hosts) if jump_hosts else ()), destination]
