"""The command that reduces a connection string on its host to what is no secret.

Installed sudo rules name it exactly, so a change needs an upgrade step. sudo-rs has no rule for an argument with a
space, `*` or `?`.
"""

_HOSTS_PATTERN = "(([a-zA-Z0-9._-]+|[[][a-fA-F0-9:]+])(:[0-9]+)?(,|$))*"
_LOGIN_PART = "[^/[:space:],;:<|=]*"
"""A user name or a password in a connection string.

No character of it begins another setting, whose value may have an `@` too: `mongodb://db1 PASSWORD=a@b`.
"""
_BASE64_PASSWORD = "[a-zA-Z0-9+]+=+"
_LOGIN_PATTERN = f"{_LOGIN_PART}(:{_LOGIN_PART}|:{_BASE64_PASSWORD})?"
_COMMANDS = (
    "s%^[[:space:]]*[#;/].*%%",  # comments
    "s%[[:space:]]#.*%%",
    "s%mongodb[+]srv://[^/]*%mongodb://%",  # its hosts are in DNS
    "/mongodb:[/][/]/!d",
    f"s%.*mongodb://({_LOGIN_PATTERN}@)?%%",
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
SED_PROGRAM = ";".join(_COMMANDS).replace("*", "{0,}").replace("?", "{0,1}")


def make_filter_argv(path: str) -> list[str]:
    return ["sed", "-nE", SED_PROGRAM, path]
