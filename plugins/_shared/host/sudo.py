"""sudo on a host: whether it allows a command without a password, and the lines for sudoers that would.

`sudo -l COMMAND` shows whether a command is allowed, but not whether it needs a password. That is only in the list of
all rules, of which the last match applies (measured with sudo 1.9.13 and sudo-rs 0.2.5).
"""

import re
from collections.abc import Awaitable, Callable, Iterator, Sequence
from fnmatch import fnmatchcase

from console.api import Completed, Immutable, Permission, ShellError

SUDO = ("sudo", "-n")
"""Fails instead of asking for a password."""
LIST_ALL = (*SUDO, "-l", "-l")
WITHOUT_PASSWORD = "!authenticate"
REFUSED = re.compile(
    r"^(sudo|sudo-rs): .*(password is required|terminal is required|askpass|authentication|PAM error|I'm afraid)"
    r"|^((sudo|sudo-rs): )?Sorry, user .* (not allowed|may not run)",
    re.MULTILINE,
)
"""The errors of sudo and sudo-rs if no rule allows a command without a password."""
ESCAPED = re.compile(r"\\(.)")
"""An escaped character in a list of rules."""
LOOK_UP = """id -un; sudo --version | head -n 1
for folder in /usr/local/sbin /usr/local/bin /usr/sbin /usr/bin /sbin /bin; do
  case "$1" in /*) echo "$1"; exit;; esac
  [ -x "$folder/$1" ] && echo "$folder/$1" && exit
done"""
"""Prints the user, the version of sudo, and the path of a program in Debian's secure_path."""
SPECIAL = re.compile(r"[,:=\\#]")
"""Characters with a special meaning in the arguments of a command in sudoers."""
WILDCARD = re.compile(r"[*?\[\]\\]|^\^")
"""Wildcards of sudo; sudo-rs has none in arguments."""
NUMBER = "-?[0-9][0-9.]*"
"""A number in a command, as a regular expression."""
PLAIN_USER = re.compile(r"[\w.\\-]+")
WITH_EXPRESSIONS = (1, 9, 10)
"""The first version of sudo with regular expressions."""
Run = Callable[[Sequence[str]], Awaitable[Completed]]
"""Runs a command on the host."""


async def unallowed(run: Run, argvs: Sequence[Sequence[str]]) -> tuple[Sequence[str], Completed | None] | None:
    """The first command not allowed without a password, and sudo's answer if it refused; None: all are allowed.

    Raises the errors of `run`.
    """
    rules = (await run(LIST_ALL)).stdout
    for argv in argvs:
        done = await run([*SUDO, "-l", *argv])  # the answer is the command with its full path
        if done.status:
            return argv, done
        if asks_password(done.stdout.strip(), rules):
            return argv, None
    return None


def as_run(argv: Sequence[str], *, sudo: bool) -> tuple[str, ...]:
    """The command, with `sudo -n` if needed."""
    return (*SUDO, *argv) if sudo else tuple(argv)


def asks_password(command: str, rules: str) -> bool:
    """Whether the rule for a command needs a password, from the output of `sudo -l -l`."""
    asks = WITHOUT_PASSWORD not in rules.partition("Sudoers entry:")[0]
    found = asks
    for options, patterns in _entries(rules):
        if any(_matches(command, pattern) for pattern in patterns):
            words = [option.strip() for option in options.split(",")]
            found = "authenticate" in words or (asks and WITHOUT_PASSWORD not in words)
    return found


def _entries(rules: str) -> Iterator[tuple[str, list[str]]]:
    """Options and command patterns of each rule, in the order in which sudo reads them."""
    for entry in rules.split("Sudoers entry:")[1:]:
        options, patterns, listing = "", [], False
        for line in entry.splitlines():
            word = line.strip()
            if word.startswith("Options:"):
                options = word.removeprefix("Options:")
            elif listing and word and not word.startswith("!"):
                patterns.append(word)
            listing = listing or word == "Commands:"
        yield options, patterns


def _matches(command: str, pattern: str) -> bool:
    """A pattern without arguments allows any; `""` allows none."""
    if pattern == "ALL":
        return True
    program, _, arguments = command.partition(" ")
    wanted, _, pattern_arguments = pattern.partition(" ")
    if not _fits(program, wanted):
        return False
    return not pattern_arguments or _fits(arguments, pattern_arguments.replace('""', ""))


def _fits(text: str, pattern: str) -> bool:
    """Match by wildcards, or by a regular expression between `^` and `$` (sudo 1.9.10 and newer)."""
    if pattern.startswith("^") and pattern.endswith("$"):
        try:
            return re.fullmatch(pattern, text) is not None
        except re.error:  # a POSIX expression that Python does not support, such as [[:digit:]]
            return False
    return fnmatchcase(text, ESCAPED.sub(lambda found: f"[{found[1]}]" if found[1] in "*?[" else found[1], pattern))


class Sudo(Immutable):
    """The values on the host that the line depends on."""

    user: str
    version: str
    """The version, such as `Sudo version 1.9.13p3` or `sudo-rs 0.2.5`."""
    program: str
    """The full path of the program."""

    def line(self, arguments: Sequence[str], pattern: str = "") -> str:
        """The line for sudoers; `pattern` is a regular expression for all arguments that will be needed."""
        user = self.user.replace("\\", "\\\\")
        named = user if PLAIN_USER.fullmatch(user) else f'"{self.user}"'
        allowed = f"^{pattern}$" if pattern and self._takes_expressions else self._literal(" ".join(arguments))
        return f"{named} ALL=(root) NOPASSWD: {self.program} {allowed}"

    @property
    def _takes_expressions(self) -> bool:
        found = re.match(r"Sudo version (\d+)\.(\d+)\.(\d+)", self.version)
        return found is not None and tuple(map(int, found.groups())) >= WITH_EXPRESSIONS

    def _literal(self, arguments: str) -> str:
        if not arguments:
            return '""'  # an empty list would allow any arguments
        if not self.version.startswith("sudo-rs"):
            arguments = WILDCARD.sub(r"\\\g<0>", arguments)
        return _escaped(arguments)


class Needed(Immutable):
    """A command that runs with sudo."""

    argv: Sequence[str]
    pattern: str = ""
    """A regular expression for its arguments, if they vary; `argv` is then an example."""

    @classmethod
    def with_numbers(cls, argv: Sequence[str]) -> "Needed":
        """This command, with any numbers in the place of its own."""
        words = (NUMBER if re.fullmatch(NUMBER, word) else literal(word) for word in argv[1:])
        return cls(argv, " ".join(words))


def literal(text: str) -> str:
    """A regular expression that matches only this text."""
    return re.sub(r"[][\\.+*?^$(){}|]", r"\\\g<0>", text)


async def permissions(run: Run, host: str, commands: Sequence[Needed]) -> tuple[Permission, ...]:
    """One line for each of these commands on one host, or why they are unknown."""
    where = f"sudoers on {host} (edit it with visudo)"
    found = []
    try:
        for needed in commands:
            allowed = await sudoers_line(run, needed.argv, needed.pattern)
            missing = "" if allowed else f"{needed.argv[0]} or sudo is not installed on {host}"
            found.append(Permission(where=where, text=allowed, problem=missing))
    except ShellError as problem:
        return (Permission(where=where, problem=str(problem)),)
    return tuple(found)


async def sudoers_line(run: Run, argv: Sequence[str], pattern: str = "") -> str:
    """The line to add for a command; empty if the host does not answer. Raises the errors of `run`."""
    lines = (await run(["sh", "-c", LOOK_UP, "sh", argv[0]])).stdout.splitlines()
    if len(lines) != 3:
        return ""
    return Sudo(*lines).line(argv[1:], pattern)


def sudoers_rule(argv: Sequence[str]) -> str:
    """The tag and command for a rule in sudoers, without the path of the program."""
    return f"NOPASSWD: {_escaped(' '.join(argv))}"


def _escaped(arguments: str) -> str:
    return SPECIAL.sub(r"\\\g<0>", arguments)
