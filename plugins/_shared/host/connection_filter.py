"""The command that reduces a connection string on its host to what is no secret.

Installed sudo rules name it exactly, so a former version must stay usable.
"""

_HOSTS_PATTERN = "(([a-zA-Z0-9._-]+|[[][a-fA-F0-9:]+])(:[0-9]+)?(,|$))*"
_LOGIN_PART = "[^/[:space:],;:<|=]*"
"""It has no character that begins another setting, whose value may have an `@` too: `mongodb://db1 PASSWORD=a@b`."""
_BASE64_PASSWORD = "[a-zA-Z0-9+]+=+"


def _make_program(login_pattern: str) -> str:
    """sudo-rs has no rule for an argument with a space, `*` or `?`."""
    commands = (
        "s%^[[:space:]]*[#;/].*%%",  # comments
        "s%[[:space:]]#.*%%",
        "s%mongodb[+]srv://[^/]*%mongodb://%",  # its hosts are in DNS
        "/mongodb:[/][/]/!d",
        f"s%.*mongodb://({login_pattern}@)?%%",
        "/[@$]/d",  # it is unclear where the password ends, or what a variable adds
        "h",
        "s%[^][a-zA-Z0-9.:,_-].*%%",
        f"/^{_HOSTS_PATTERN}$/!d",
        "s%^%hosts=%p",
        # Other options can be secrets, so only fixed words are printed.
        "g;s%.*replicaSet=.*%set%Ip",
        "g;s%.*directConnection=false.*%set%Ip",
        "g;s%.*directConnection=true.*%direct%Ip",
        "g;s%.*serverSelectionTryOnce=false.*%waits%Ip",
    )
    return ";".join(commands).replace("*", "{0,}").replace("?", "{0,1}")


SED_PROGRAM = _make_program(f"{_LOGIN_PART}(:{_LOGIN_PART}|:{_BASE64_PASSWORD})?")
FORMER_SED_PROGRAM = _make_program("[^/]*")
"""In the rules of version 0.4.0. It can print the end of a password as a host, so its output must be checked."""


def make_filter_argv(path: str) -> list[str]:
    return ["sed", "-nE", SED_PROGRAM, path]
