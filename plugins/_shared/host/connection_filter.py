"""The sed program that reads the hosts from a MongoDB connection string, so that its password stays on the server.

For each line of a file, it has three parts:

1. It finds the connection string, and cuts off everything up to the end of the login.
2. It prints the hosts that follow.
3. It prints a fixed word for each option that matters. Other options can be secrets, so their text is never printed.

A line that might print a part of a password is dropped.

Example: `URL=mongodb://app:secret@db1,db2/?replicaSet=rs0` gives the lines `hosts=db1,db2` and `set`.

Installed sudo rules name the program exactly, so any change of its text needs an upgrade step.
"""

_HOST_NAME = "[a-zA-Z0-9._-]+"
_IPV6_ADDRESS = "[[][a-fA-F0-9:]+]"
_OPTIONAL_PORT = "(:[0-9]+)?"
_HOST_LIST = f"(({_HOST_NAME}|{_IPV6_ADDRESS}){_OPTIONAL_PORT}(,|$))*"

_USER_OR_PASSWORD = "[^/[:space:],;:<|=]*"
"""It has no character that begins another setting, whose value may have an `@` too: `mongodb://db1 PASSWORD=a@b`."""
_BASE64_PASSWORD = "[a-zA-Z0-9+]+=+"
_LOGIN = f"{_USER_OR_PASSWORD}(:{_USER_OR_PASSWORD}|:{_BASE64_PASSWORD})?"

_FIND_CONNECTION_STRING = (
    "s%^[[:space:]]*[#;/].*%%",  # Empty a line that is a comment.
    "s%[[:space:]]#.*%%",  # Remove a comment at the end of the line.
    "s%mongodb[+]srv://[^/]*%mongodb://%",  # Remove login and name of an SRV string, whose hosts are in DNS.
    "/mongodb:[/][/]/!d",  # Drop a line without a connection string.
    f"s%.*mongodb://({_LOGIN}@)?%%",  # Remove everything before the hosts.
    "/[@$]/d",  # Drop the line if it is unclear where the password ends, or what a variable adds.
)
_PRINT_HOSTS = (
    "h",  # Keep a copy of the hosts and options for the third part.
    "s%[^][a-zA-Z0-9.:,_-].*%%",  # Remove everything after the hosts.
    f"/^{_HOST_LIST}$/!d",  # Drop the line if the rest is no list of hosts.
    "s%^%hosts=%p",
)
_WORD_BY_OPTION = {
    "replicaSet=": "set",
    "directConnection=false": "set",
    "directConnection=true": "direct",
    "serverSelectionTryOnce=false": "waits",
}
# `g` fetches the kept copy. If that has the option, in any case, the word replaces it and is printed.
_PRINT_OPTIONS = tuple(f"g;s%.*{option}.*%{word}%Ip" for option, word in _WORD_BY_OPTION.items())


def _avoid_wildcards(program: str) -> str:
    """Return the same program without `*` and `?`. sudo-rs has no rule for an argument with these, or with a space."""
    return program.replace("*", "{0,}").replace("?", "{0,1}")


SED_PROGRAM = _avoid_wildcards(";".join((*_FIND_CONNECTION_STRING, *_PRINT_HOSTS, *_PRINT_OPTIONS)))


def make_filter_argv(path: str) -> list[str]:
    """Return the command that runs the program on a file."""
    return ["sed", "-nE", SED_PROGRAM, path]
