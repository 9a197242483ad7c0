"""The programs that can test their configuration, and how the command of a start becomes that of a test.

The option for the test always comes first. sudo compares all arguments as one text, so a user could hide a later
option inside the value of an earlier one, and would start the program instead.
"""

import re
from collections.abc import Callable, Mapping, Sequence
from posixpath import basename, dirname, join

from console.api import Immutable
from plugins._shared.host.configuration_check import HAPROXY_ERROR_PATTERN, NGINX_ERROR_PATTERN
from plugins._shared.host.programs import APACHE, HAPROXY, NGINX, PHP_FPM, Program

APACHE_ERROR_PATTERN = re.compile(
    r"^(?:\S+: )?(Syntax error on line .*:\n.+|(?:Syntax error|Could not open|.*Configuration error).+)", re.MULTILINE
)
PHP_FPM_ERROR_PATTERN = re.compile(r"\b(?:ALERT|ERROR): (.+)")
NGINX_MODE_PATTERN = re.compile(r"(\s*(daemon|master_process) (on|off);)+")
"""The directives that packages pass with `-g`."""
SYSTEM_FOLDERS = ("", "/usr/sbin", "/usr/bin", "/sbin", "/bin")
Options = Sequence[tuple[str, ...]]
"""Each option with its value, if it has one."""


class ProgramTest(Immutable, kw_only=True):
    """How one program tests its files; paths may be relative to the working directory."""

    arguments: Sequence[str]
    short_arguments: Sequence[str] = ()
    """The arguments without options that only select how it runs; for sudo-rs, and for rules written for other uses."""
    files: Sequence[str]
    """The files at which it begins to read; they may have wildcards."""
    include_folder: str
    """Where it looks for an included file with a relative path."""


class TestableProgram(Immutable):
    """A program with a test."""

    program: Program
    error_pattern: re.Pattern[str]
    make_test: Callable[[str, Sequence[str], Mapping[str, str]], ProgramTest]
    """Makes the test from the path, the arguments and the variables of the start."""

    @property
    def name(self) -> str:
        return self.program.name.lower()


def find_program(path: str) -> TestableProgram | None:
    """Return the program with a test that this path runs, or None.

    An init script does not count: it has the name of its program, but other arguments.
    """
    matching = (testable for testable in TESTABLE_PROGRAMS if testable.program.is_run_by(path))
    return None if "/init.d/" in path else next(matching, None)


def _make_haproxy_test(path: str, arguments: Sequence[str], variables: Mapping[str, str]) -> ProgramTest:
    end = arguments.index("--") if "--" in arguments else len(arguments)
    options: Options = [*_group_options(arguments[:end]), *(("-f", file) for file in arguments[end + 1 :])]
    options = _omit(options, "-p", "-S", "-x", "-sf", "-st", "-q", "-D")
    folder = _get_value(options, "-C")
    return ProgramTest(
        arguments=_flatten("-c", options),
        short_arguments=_flatten("-c", _omit(options, "-W", "-Ws", "-db")),
        files=[join(folder, option[-1]) for option in options if option[0] == "-f"],
        include_folder=folder,
    )


def _make_nginx_test(path: str, arguments: Sequence[str], variables: Mapping[str, str]) -> ProgramTest:
    options = _omit(_group_options(arguments), "-q")
    prefix = _get_prefix(path)
    default = "conf/nginx.conf" if prefix else "/etc/nginx/nginx.conf"
    file = join(_get_value(options, "-p") or prefix, _get_value(options, "-c") or default)
    essential = [option for option in options if not NGINX_MODE_PATTERN.fullmatch(option[-1])]
    return ProgramTest(
        arguments=_flatten("-t", options),
        short_arguments=_flatten("-t", essential),
        files=[file],
        include_folder=dirname(file),
    )


def _make_apache_test(path: str, arguments: Sequence[str], variables: Mapping[str, str]) -> ProgramTest:
    """Return Apache's test. Debian's unit runs `apachectl start`, which reads `envvars`; that of RHEL runs httpd."""
    options = _omit(_group_options(arguments), "-k", "start")
    if _get_prefix(path) or basename(path) == "httpd":
        root = _get_prefix(path) or "/etc/httpd"
        default = "conf/httpd.conf"
        scripts = []
    else:
        root = variables.get("APACHE_CONFDIR", "/etc/apache2")
        default = "apache2.conf"
        scripts = [variables.get("APACHE_ENVVARS", f"{root}/envvars")]
    root = _get_value(options, "-d") or root
    file = join(root, _get_value(options, "-f") or default)
    return ProgramTest(arguments=_flatten("-t", options), files=[file, *scripts], include_folder=root)


def _make_php_fpm_test(path: str, arguments: Sequence[str], variables: Mapping[str, str]) -> ProgramTest:
    options = _omit(_group_options(arguments), "-F", "--nodaemonize", "-D", "--daemonize", "-g", "--pid")
    folder = _get_php_folder(path)
    file = _get_value(options, "-y", "--fpm-config") or f"{folder}/php-fpm.conf"
    ini = _get_value(options, "-c", "--php-ini") or variables.get("PHPRC") or f"{folder}/php.ini"
    scanned = [f"{folder}/conf.d", f"{folder}/php.d", *filter(None, variables.get("PHP_INI_SCAN_DIR", "").split(":"))]
    return ProgramTest(
        arguments=_flatten("-t", options),
        files=[file, ini, *(f"{each}/*.ini" for each in scanned)],
        include_folder=_get_value(options, "-p", "--prefix") or _get_prefix(path) or "/usr",
    )


def _get_php_folder(path: str) -> str:
    """The configuration of Debian's php-fpm8.2, of a software collection such as Remi's, or of RHEL's php-fpm."""
    if debian := re.fullmatch(r"/usr/sbin/php-fpm([\d.]+)", path):
        return f"/etc/php/{debian[1]}/fpm"
    if collection := re.match(r"(/opt/.+)/root/usr/", path):
        return f"/etc{collection[1]}"
    return f"{_get_prefix(path)}/etc"


def _get_prefix(path: str) -> str:
    """The folder in which a program was installed from source; empty for that of a package."""
    return "" if dirname(path) in SYSTEM_FOLDERS else dirname(dirname(path))


def _group_options(arguments: Sequence[str]) -> Options:
    """Group the arguments into options with their values.

    All words up to the next option are one value, because systemctl shows `-g 'daemon on;'` without its quotes.
    """
    groups: list[list[str]] = []
    for word in arguments:
        if word.startswith("-") or not groups:
            groups.append(word.split("=", 1) if word.startswith("--") else [word])
        else:
            groups[-1].append(word)
    return [(name, " ".join(words)) if words else (name,) for name, *words in groups]


def _omit(options: Options, *names: str) -> Options:
    return [option for option in options if option[0] not in names]


def _get_value(options: Options, short_name: str, long_name: str = "") -> str:
    """The last value, also in the form `-c/etc/file`; empty without one."""
    for name, *value in reversed(options):
        if name == long_name or name.startswith(short_name):
            return value[0] if value else name.removeprefix(short_name)
    return ""


def _flatten(test_option: str, options: Options) -> list[str]:
    return [test_option, *(word for option in options for word in option)]


TESTABLE_PROGRAMS = (
    TestableProgram(HAPROXY, HAPROXY_ERROR_PATTERN, _make_haproxy_test),
    TestableProgram(NGINX, NGINX_ERROR_PATTERN, _make_nginx_test),
    TestableProgram(APACHE, APACHE_ERROR_PATTERN, _make_apache_test),
    TestableProgram(PHP_FPM, PHP_FPM_ERROR_PATTERN, _make_php_fpm_test),
)
