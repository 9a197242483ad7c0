"""sudo on a host: whether it allows a command without a password, and the lines for sudoers that would.

`sudo -l COMMAND` shows whether a command is allowed, but not whether it needs a password. That is only in the list of
all rules, of which the last match applies (measured with sudo 1.9.13 and sudo-rs 0.2.5).
"""

import re
import shlex
from collections.abc import Iterator, Sequence
from fnmatch import fnmatchcase
from pathlib import Path

from msgspec.structs import replace

from console.api import Completed, HostCommand, Immutable, Permission, ScriptStep, ShellError, clean, run_together
from plugins._shared.host.facts import LASTING_MAX_AGE_S, AsksSudo, Fact, FactReader
from plugins._shared.host.file_owners import LIST_CHANGEABLE_FUNCTION, PathOwner
from plugins._shared.host.scripts import REPLACE_FILE_PATH, load_script

RULES_MAX_AGE_S = 5.0
"""How long the list of rules is kept. Each question to sudo adds a line to the log of the host."""
PERMISSION_MAX_AGE_S = 4 * 3600.0
"""How long the answer about one command is kept, while the rules stay the same."""
RULE_PATHS = ("/etc/sudoers", "/etc/sudoers.d")
NO_PASSWORD_OPTION = "!authenticate"
PASSWORD_MARK = "The password of this user is available"
"""The first line of the list of rules if the shell gives sudo a password."""
PASSWORD_FIX = "if it needs a password, turn on `ask_sudo_password` in [shell] and enter it with `:sudo`"
ENTER_PASSWORD_FIX = "to enter it, type `:sudo` in the console, or repeat the command"
ANY_PROGRAM = "/any-program"
"""A program that does not exist, so that only the rule `ALL` matches it."""
DENIAL_PATTERN = re.compile(
    r"^(sudo|sudo-rs): .*(password is required|terminal is required|askpass|authentication|PAM error|I'm afraid)"
    r"|^((sudo|sudo-rs): )?Sorry, user .* (not allowed|may not run)",
    re.MULTILINE,
)
"""The errors of sudo and sudo-rs if no rule allows a command without a password."""
TERMINAL_ERROR = "you must have a tty to run sudo"
"""The error with `Defaults requiretty`."""
SYNTAX_WARNING_PATTERN = re.compile(r"^/\S*sudoers\S*:\d+:\d+: .*\n.*\n\s*\^~*\n", re.MULTILINE)
"""What sudo prints before every command about a line that it skips; sudo-rs skips many that sudo accepts."""
RULE_HEADING_PATTERN = re.compile("Sudoers entry:|LDAP Role:")
ESCAPE_PATTERN = re.compile(r"\\(.)")
SUDO_ENVIRONMENT_SCRIPT = LIST_CHANGEABLE_FUNCTION + load_script(__file__, "sudo_environment.sh")
PATH_ARGUMENT_PATTERN = re.compile(r"(?:[\w-]+=)?(/(?!sys/).*)")
SPECIAL_CHARACTERS = re.compile(r"[,:=\\#]")
"""Characters with a special meaning in the arguments of a command in sudoers."""
WILDCARD_PATTERN = re.compile(r"[*?\[\]\\]|^\^")
"""Wildcards of sudo."""
SUDO_RS_UNSUPPORTED_PATTERN = re.compile(r"[\s*?]|^$")
"""Arguments for which sudo-rs has no rule: it splits a rule at every space, and cannot escape a wildcard."""
NUMBER_PATTERN = "-?[0-9][0-9.]*"
UNQUOTED_USER_PATTERN = re.compile(r"[\w.\\-]+")
MIN_SUDO_VERSION_FOR_REGEX = (1, 9, 10)


def make_sudo_question(options: Sequence[str], max_age_s: float, depends_on: str) -> HostCommand:
    """Return the command that asks sudo with these options.

    Its answer is kept while `depends_on` stays the same or, without that, while the files of the rules do.
    """
    paths = () if depends_on else RULE_PATHS
    return HostCommand(
        argv=tuple(options), uses_sudo=True, max_age_s=max_age_s, depends_on=depends_on, watched_paths=paths
    )


async def read_rules(reader: AsksSudo) -> Completed:
    """The result of `sudo -l -l`. Raises ReadError."""
    return await reader.ask_sudo(("-l", "-l"), RULES_MAX_AGE_S)


async def allows_everything(reader: AsksSudo) -> bool:
    """Whether the user is an administrator, who needs no rule. Raises ReadError."""
    return not needs_password(ANY_PROGRAM, (await read_rules(reader)).stdout)


async def find_denied_command(
    reader: AsksSudo, argvs: Sequence[Sequence[str]]
) -> tuple[Sequence[str], Completed | None] | None:
    """The first command not allowed without a password, and sudo's answer if it refused; None: all are allowed.

    Raises ReadError.
    """
    listing = await read_rules(reader)
    rules = listing.stdout
    if listing.status and DENIAL_PATTERN.search(listing.stderr) and argvs:
        return argvs[0], listing
    asked = map(_drop_arguments, argvs) if _allows_any_arguments(rules) else argvs
    # Each answer is the command with its full path. It stays the same as long as the rules do.
    results = await run_together(*(reader.ask_sudo(("-l", *argv), PERMISSION_MAX_AGE_S, rules) for argv in asked))
    for argv, result in zip(argvs, results, strict=True):
        if result.status:
            return argv, result
        if not rules.startswith(PASSWORD_MARK) and needs_password(result.stdout.strip(), rules):
            return argv, None
    return None


def _allows_any_arguments(rules: str) -> bool:
    """Whether the last rule allows everything, and none forbids anything. One question per program is enough."""
    is_last_complete = any(rule.patterns == rule.run_as == ["ALL"] for rule in list(_parse_rules(rules))[-1:])
    return is_last_complete and not re.search(r"^\s*!", rules.partition("Commands:")[2], re.MULTILINE)


def _drop_arguments(argv: Sequence[str]) -> Sequence[str]:
    return argv[:3] if argv[0] == "-u" else argv[:1]


def needs_password(command: str, rules: str) -> bool:
    """Whether a command lacks its rule or its password, from the output of `sudo -l -l`; root lacks neither."""
    if rules.startswith(PASSWORD_MARK):
        return not any(_matches_rule(command, pattern) for rule in _parse_rules(rules) for pattern in rule.patterns)
    if re.search(r"^User root may run ", rules, re.MULTILINE):
        return False
    by_default = NO_PASSWORD_OPTION not in RULE_HEADING_PATTERN.split(rules)[0]
    required = by_default
    for rule in _parse_rules(rules):
        if any(_matches_rule(command, pattern) for pattern in rule.patterns):
            required = "authenticate" in rule.options or (by_default and NO_PASSWORD_OPTION not in rule.options)
    return required


class _InstalledRule(Immutable):
    run_as: list[str]
    options: list[str]
    patterns: list[str]


def _parse_rules(rules: str) -> Iterator[_InstalledRule]:
    """The rules in the order in which sudo reads them."""
    for entry in RULE_HEADING_PATTERN.split(rules)[1:]:
        head, _, commands = entry.partition("Commands:")
        values = {name: value.split(", ") for name, value in re.findall(r"^\s*(\w+): (.*\S)", head, re.MULTILINE)}
        patterns = [text for text in map(str.strip, commands.splitlines()) if text and not text.startswith("!")]
        yield _InstalledRule(values.get("RunAsUsers", []), values.get("Options", []), patterns)


def _matches_rule(command: str, pattern: str) -> bool:
    """Whether a pattern of sudoers allows a command. A pattern without arguments allows any; `""` allows none."""
    if pattern in ("ALL", command):  # sudo-rs lists `[` without an escape, because it is no wildcard there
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
        except re.error, RecursionError, OverflowError:  # a POSIX expression that Python cannot compile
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
    changeable_path: str = ""
    """A part of that path, or of one in the arguments, that a user other than root can change."""

    @property
    def risk(self) -> str | None:
        """Why the rule would allow more than it says; None: it does not."""
        if not self.changeable_path:
            return None
        return f"users other than root can change {clean(self.changeable_path)}"

    @property
    def is_sudo_rs(self) -> bool:
        return self.version.startswith("sudo-rs")

    @property
    def quoted_user(self) -> str:
        """The user as sudoers names it."""
        user = self.user.replace("\\", "\\\\")
        return user if UNQUOTED_USER_PATTERN.fullmatch(user) else f'"{self.user}"'

    def find_unsupported_argument(self, arguments: Sequence[str]) -> str | None:
        """Why this sudo has no rule for exactly these arguments, with the fix; None: it has one."""
        unsupported = [argument for argument in arguments if SUDO_RS_UNSUPPORTED_PATTERN.search(argument)]
        if not (self.is_sudo_rs and unsupported):
            return None
        return (
            f"sudo-rs cannot allow the argument {clean(unsupported[0])!r}, which is empty or has a space or wildcard: "
            "use a name without them, or put the command into a script that only root can change"
        )

    def format_sudoers_line(self, arguments: Sequence[str], pattern: str = "", run_as: str = "root") -> str:
        """The line for sudoers; `pattern` is a regular expression for all arguments that will be needed."""
        allowed = f"^{pattern}$" if pattern and self._supports_regex else self._format_arguments(" ".join(arguments))
        return f"{self.quoted_user} ALL=({run_as}) NOPASSWD: {self.program_path} {allowed}"

    def format_open_line(self, arguments: Sequence[str]) -> str:
        """The line that also allows any further arguments. Not every sudo-rs has a wildcard, so it gets the program."""
        line = f"{self.quoted_user} ALL=(root) NOPASSWD: {self.program_path}"
        return f"{line} {self._format_arguments(' '.join(arguments))} *" if arguments and not self.is_sudo_rs else line

    @property
    def _supports_regex(self) -> bool:
        match = re.match(r"Sudo version (\d+)\.(\d+)\.(\d+)", self.version)
        return match is not None and tuple(map(int, match.groups())) >= MIN_SUDO_VERSION_FOR_REGEX

    def _format_arguments(self, arguments: str) -> str:
        if not arguments:
            return '""'  # an empty list would allow any arguments
        if not self.is_sudo_rs:
            arguments = WILDCARD_PATTERN.sub(r"\\\g<0>", arguments)
        return _escape(arguments)


class SudoProgram(Fact[SudoEnvironment | None]):
    """What the rule for a program with these paths in its arguments depends on; None if it or sudo is missing."""

    program: str = "sh"
    paths: Sequence[str] = ()

    may_fail = True

    def make_argv(self) -> Sequence[str]:
        return "sh", "-c", SUDO_ENVIRONMENT_SCRIPT, "sh", self.program, *self.paths

    def parse(self, result: Completed) -> SudoEnvironment | None:
        lines = result.stdout.splitlines()
        return SudoEnvironment(*lines) if len(lines) in (3, 4) else None


class SudoVersion(SudoProgram):
    """The same fact, kept longer, for callers that need only the user and the version of sudo."""

    max_age_s = LASTING_MAX_AGE_S


class SudoCommand(Immutable):
    """A command that runs with sudo."""

    argv: Sequence[str]
    arguments_regex: str = ""
    """A regular expression for its arguments, if they vary; `argv` is then an example."""
    takes_more_arguments: bool = False
    """Whether any text may follow `argv`."""
    run_as: str = "root"
    note: str = ""
    """What its rule allows that a reader would not expect."""
    checks_paths: bool = True
    """Whether its rule is printed only if root alone can change the paths in its arguments.

    False if `note` covers that.
    """
    is_unwanted: bool = False
    """Whether its rule is never printed, and is reported if it is installed and unsafe."""
    is_opt_in: bool = False

    @classmethod
    def with_number_wildcards(cls, argv: Sequence[str]) -> SudoCommand:
        """Return a command whose rule allows any number in the place of each number in `argv`."""
        patterns = (NUMBER_PATTERN if re.fullmatch(NUMBER_PATTERN, arg) else escape_regex(arg) for arg in argv[1:])
        return cls(argv, " ".join(patterns))


def escape_regex(text: str) -> str:
    """A regular expression that matches only this text."""
    return re.sub(r"[][\\.+*?^$(){}|]", r"\\\g<0>", text)


def make_sudoers_place(host: str) -> Permission:
    step = ScriptStep(
        name="sudo_rules",
        description="Allow these commands with sudo, in a new file in /etc/sudoers.d.",
        functions_path=str(Path(__file__).with_name("grant_sudo_rules.sh")),
        library_paths=(REPLACE_FILE_PATH,),
        reads_text=True,
    )
    return Permission(where=f"sudoers on {host} (edit it with visudo)", host=host, step=step)


async def list_sudo_permissions(
    reader: FactReader, host: str, commands: Sequence[SudoCommand]
) -> tuple[Permission, ...]:
    """One line for each of these commands on one host, or why it is unknown or would be unsafe."""
    place = make_sudoers_place(host)
    try:
        permissions = [await _make_permission(reader, host, command, place) for command in commands]
        if any(permission.text for permission in permissions):
            permissions.insert(0, await _make_terminal_permission(reader, place))
    except ShellError as problem:
        return (replace(place, problem=str(problem)),)
    return tuple(permission for permission in permissions if permission != place)


async def _make_terminal_permission(reader: FactReader, place: Permission) -> Permission:
    """Return the exception from `Defaults requiretty` if the host has that setting, or else `place` unchanged.

    It is returned even if it is installed already, because the output may replace that file.
    """
    listing = await read_rules(reader)
    if TERMINAL_ERROR not in listing.stderr and not re.search(r"\srequiretty\b", listing.stdout):
        return place
    return replace(place, text=await make_terminal_line(reader), unix_group_template="Defaults:%{group} !requiretty")


async def _make_permission(reader: FactReader, host: str, command: SudoCommand, place: Permission) -> Permission:
    if (environment := await read_sudo_environment(reader, command)) is None:
        return replace(place, problem=f"{command.argv[0]} or sudo is not installed on {host}")
    if risk := environment.risk:
        correction = f"let only root change {clean(environment.changeable_path)}"
        if command.is_unwanted:
            fix = "Remove it with visudo, and add what `watchkeeper config roles` prints instead"
        else:
            fix = f"Remove it with visudo, or {correction}"
            problem = f"a rule for `{shlex.join(command.argv)}` would be unsafe, because {risk}: {correction}"
            place = replace(place, problem=problem)
        return await add_warning_if_installed(reader, host, command, place, risk, fix)
    if command.is_unwanted:
        return place
    if not command.takes_more_arguments and (cause := environment.find_unsupported_argument(command.argv[1:])):
        return replace(place, problem=f"no rule for `{shlex.join(command.argv)}`: {cause}")
    line = environment.format_sudoers_line(command.argv[1:], command.arguments_regex, command.run_as)
    if command.takes_more_arguments:
        line = environment.format_open_line(command.argv[1:])
    for_group = "%{group}" + line[line.index(" ALL=(") :]
    return replace(
        place,
        text=line,
        note=command.note,
        unix_group_template=for_group,
        user=environment.user,
        is_opt_in=command.is_opt_in,
    )


async def add_warning_if_installed(
    reader: FactReader, host: str, command: SudoCommand, permission: Permission, risk: str, fix: str
) -> Permission:
    """Return the permission, with a warning if a rule for this unsafe command is installed.

    The rule `ALL` gets no warning: a user who may run everything gains nothing by that command.
    """
    if (environment := await read_sudo_environment(reader, command)) is None:
        return permission
    text = " ".join((environment.program_path, *command.argv[1:]))
    for rule in _parse_rules((await read_rules(reader)).stdout):
        for pattern in rule.patterns if {command.run_as, "ALL"} & set(rule.run_as) else ():
            if pattern != "ALL" and _matches_rule(text, pattern):
                warning = f"the sudo rule `({command.run_as}) {clean(pattern)}` on {host} is unsafe, because {risk}"
                return replace(permission, warning=warning, warning_fix=fix)
    return permission


async def read_sudo_environment(reader: FactReader, command: SudoCommand) -> SudoEnvironment | None:
    """Return what the rule for a command depends on, or None if sudo or the program is missing. Raises ReadError."""
    program, *arguments = command.argv
    matches = map(PATH_ARGUMENT_PATTERN.fullmatch, arguments if command.checks_paths else ())
    paths = [match[1] for match in matches if match and command.run_as == "root"]
    return await reader.read_fact(SudoProgram(program, paths))


async def make_terminal_line(reader: FactReader) -> str:
    """The line for sudoers that allows sudo without a terminal. Raises ReadError."""
    environment = await reader.read_fact(SudoVersion())
    return f"Defaults:{environment.quoted_user if environment else 'USER'} !requiretty"


async def make_sudoers_line(
    reader: FactReader, argv: Sequence[str], pattern: str = "", run_as: str = "root"
) -> str | None:
    """Return the line for sudoers that allows a command; None if sudo or the program is missing. Raises ReadError."""
    environment = await read_sudo_environment(reader, SudoCommand(argv, checks_paths=False))
    return environment.format_sudoers_line(argv[1:], pattern, run_as) if environment else None


async def list_read_commands(reader: FactReader, argv: Sequence[str], path: str) -> list[SudoCommand]:
    """A command that reads a path as its owner, and the unwanted one that reads it as root. Raises ReadError.

    The owner of a folder can put a link to any file there, which root would read.
    """
    owner = await reader.read_fact(PathOwner(path))
    if owner == "root":
        return [SudoCommand(argv)]
    return [SudoCommand(argv, run_as=owner), SudoCommand(argv, is_unwanted=True)]


def format_sudoers_rule(argv: Sequence[str]) -> str:
    """The tag and command for a rule in sudoers, without the path of the program."""
    return f"NOPASSWD: {_escape(' '.join(argv))}"


def _escape(arguments: str) -> str:
    return SPECIAL_CHARACTERS.sub(r"\\\g<0>", arguments)
