"""sudo on a host: whether it allows a command without a password, and the lines for sudoers that would.

`sudo -l COMMAND` shows whether a command is allowed, but not whether it needs a password. That is only in the list of
all rules, of which the last match applies (measured with sudo 1.9.13 and sudo-rs 0.2.5).
"""

import re
from collections.abc import Awaitable, Callable, Iterator, Sequence
from fnmatch import fnmatchcase

from console.api import Completed, Immutable, Permission, ShellError

SUDO_PREFIX = ("sudo", "-n")
"""Fails instead of asking for a password."""
LIST_RULES_COMMAND = (*SUDO_PREFIX, "-l", "-l")
NO_PASSWORD_OPTION = "!authenticate"
DENIAL_PATTERN = re.compile(
    r"^(sudo|sudo-rs): .*(password is required|terminal is required|askpass|authentication|PAM error|I'm afraid)"
    r"|^((sudo|sudo-rs): )?Sorry, user .* (not allowed|may not run)",
    re.MULTILINE,
)
"""The errors of sudo and sudo-rs if no rule allows a command without a password."""
ESCAPE_PATTERN = re.compile(r"\\(.)")
SUDO_ENVIRONMENT_SCRIPT = """id -un; sudo --version | head -n 1
for folder in /usr/local/sbin /usr/local/bin /usr/sbin /usr/bin /sbin /bin; do
  case "$1" in /*) echo "$1"; exit;; esac
  [ -x "$folder/$1" ] && echo "$folder/$1" && exit
done"""
"""Prints the user, the version of sudo, and the path of a program in Debian's secure_path."""
SPECIAL_CHARACTERS = re.compile(r"[,:=\\#]")
"""Characters with a special meaning in the arguments of a command in sudoers."""
WILDCARD_PATTERN = re.compile(r"[*?\[\]\\]|^\^")
"""Wildcards of sudo; sudo-rs has none in arguments."""
NUMBER_PATTERN = "-?[0-9][0-9.]*"
UNQUOTED_USER_PATTERN = re.compile(r"[\w.\\-]+")
MIN_SUDO_VERSION_FOR_REGEX = (1, 9, 10)
CommandExecutor = Callable[[Sequence[str]], Awaitable[Completed]]


async def find_denied_command(
    run: CommandExecutor, argvs: Sequence[Sequence[str]]
) -> tuple[Sequence[str], Completed | None] | None:
    """The first command not allowed without a password, and sudo's answer if it refused; None: all are allowed.

    Raises the errors of `run`.
    """
    rules = (await run(LIST_RULES_COMMAND)).stdout
    for argv in argvs:
        result = await run([*SUDO_PREFIX, "-l", *argv])  # the answer is the command with its full path
        if result.status:
            return argv, result
        if needs_password(result.stdout.strip(), rules):
            return argv, None
    return None


def with_sudo(argv: Sequence[str], *, sudo: bool) -> tuple[str, ...]:
    return (*SUDO_PREFIX, *argv) if sudo else tuple(argv)


def needs_password(command: str, rules: str) -> bool:
    """Whether the rule for a command needs a password, from the output of `sudo -l -l`."""
    by_default = NO_PASSWORD_OPTION not in rules.partition("Sudoers entry:")[0]
    required = by_default
    for options, patterns in _parse_rules(rules):
        if any(_matches_rule(command, pattern) for pattern in patterns):
            flags = [option.strip() for option in options.split(",")]
            required = "authenticate" in flags or (by_default and NO_PASSWORD_OPTION not in flags)
    return required


def _parse_rules(rules: str) -> Iterator[tuple[str, list[str]]]:
    """Options and command patterns of each rule, in the order in which sudo reads them."""
    for entry in rules.split("Sudoers entry:")[1:]:
        options, patterns, in_commands = "", [], False
        for line in entry.splitlines():
            text = line.strip()
            if text.startswith("Options:"):
                options = text.removeprefix("Options:")
            elif in_commands and text and not text.startswith("!"):
                patterns.append(text)
            in_commands = in_commands or text == "Commands:"
        yield options, patterns


def _matches_rule(command: str, pattern: str) -> bool:
    """A pattern without arguments allows any; `""` allows none."""
    if pattern == "ALL":
        return True
    program, _, arguments = command.partition(" ")
    pattern_program, _, pattern_arguments = pattern.partition(" ")
    if not _matches_pattern(program, pattern_program):
        return False
    return not pattern_arguments or _matches_pattern(arguments, pattern_arguments.replace('""', ""))


def _matches_pattern(text: str, pattern: str) -> bool:
    """Match by wildcards, or by a regular expression between `^` and `$` (sudo 1.9.10 and newer)."""
    if pattern.startswith("^") and pattern.endswith("$"):
        try:
            return re.fullmatch(pattern, text) is not None
        except re.error:  # a POSIX expression that Python does not support, such as [[:digit:]]
            return False
    wildcards = ESCAPE_PATTERN.sub(lambda match: f"[{match[1]}]" if match[1] in "*?[" else match[1], pattern)
    return fnmatchcase(text, wildcards)


class SudoEnvironment(Immutable):
    """The facts about a host that a line for sudoers depends on."""

    user: str
    version: str
    """The version, such as `Sudo version 1.9.13p3` or `sudo-rs 0.2.5`."""
    program_path: str
    """The full path of the program."""

    def format_sudoers_line(self, arguments: Sequence[str], pattern: str = "", run_as: str = "root") -> str:
        """The line for sudoers; `pattern` is a regular expression for all arguments that will be needed."""
        user = self.user.replace("\\", "\\\\")
        quoted_user = user if UNQUOTED_USER_PATTERN.fullmatch(user) else f'"{self.user}"'
        allowed = f"^{pattern}$" if pattern and self._supports_regex else self._format_arguments(" ".join(arguments))
        return f"{quoted_user} ALL=({run_as}) NOPASSWD: {self.program_path} {allowed}"

    @property
    def _supports_regex(self) -> bool:
        match = re.match(r"Sudo version (\d+)\.(\d+)\.(\d+)", self.version)
        return match is not None and tuple(map(int, match.groups())) >= MIN_SUDO_VERSION_FOR_REGEX

    def _format_arguments(self, arguments: str) -> str:
        if not arguments:
            return '""'  # an empty list would allow any arguments
        if not self.version.startswith("sudo-rs"):
            arguments = WILDCARD_PATTERN.sub(r"\\\g<0>", arguments)
        return _escape(arguments)


class SudoCommand(Immutable):
    """A command that runs with sudo."""

    argv: Sequence[str]
    arguments_regex: str = ""
    """A regular expression for its arguments, if they vary; `argv` is then an example."""
    run_as: str = "root"

    @classmethod
    def with_number_wildcards(cls, argv: Sequence[str]) -> "SudoCommand":
        """This command, with any numbers in the place of its own."""
        patterns = (NUMBER_PATTERN if re.fullmatch(NUMBER_PATTERN, arg) else escape_regex(arg) for arg in argv[1:])
        return cls(argv, " ".join(patterns))


def escape_regex(text: str) -> str:
    """A regular expression that matches only this text."""
    return re.sub(r"[][\\.+*?^$(){}|]", r"\\\g<0>", text)


async def list_sudo_permissions(
    run: CommandExecutor, host: str, commands: Sequence[SudoCommand]
) -> tuple[Permission, ...]:
    """One line for each of these commands on one host, or why they are unknown."""
    where = f"sudoers on {host} (edit it with visudo)"
    permissions = []
    try:
        for command in commands:
            line = await make_sudoers_line(run, command.argv, command.arguments_regex, command.run_as)
            missing = "" if line else f"{command.argv[0]} or sudo is not installed on {host}"
            for_group = line and "%{group}" + line[line.index(" ALL=(") :]
            permissions.append(Permission(where=where, text=line, problem=missing, unix_group_template=for_group))
    except ShellError as problem:
        return (Permission(where=where, problem=str(problem)),)
    return tuple(permissions)


async def make_sudoers_line(run: CommandExecutor, argv: Sequence[str], pattern: str = "", run_as: str = "root") -> str:
    """The line to add for a command; empty if the host does not answer. Raises the errors of `run`."""
    lines = (await run(["sh", "-c", SUDO_ENVIRONMENT_SCRIPT, "sh", argv[0]])).stdout.splitlines()
    return SudoEnvironment(*lines).format_sudoers_line(argv[1:], pattern, run_as) if len(lines) == 3 else ""


def format_sudoers_rule(argv: Sequence[str]) -> str:
    """The tag and command for a rule in sudoers, without the path of the program."""
    return f"NOPASSWD: {_escape(' '.join(argv))}"


def _escape(arguments: str) -> str:
    return SPECIAL_CHARACTERS.sub(r"\\\g<0>", arguments)
