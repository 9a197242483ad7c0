"""Tests the configuration of a unit with its own program, arguments and user, and makes the sudo rule for that.

A test finds only what its program finds, and not what SELinux or the sandbox of the unit would deny. The test of
PHP-FPM adds one line to its log, and that of a stopped nginx leaves an empty PID file.
"""

import re
import shlex
from functools import partial
from posixpath import basename, join

from msgspec.structs import replace

from console import api
from plugins._shared.host import sudo
from plugins._shared.host.configuration_check import MISSING_RULE_FIX, TIMEOUT_S, find_error, judge_result
from plugins._shared.host.facts import LoginName, ReadError
from plugins._shared.host.loaded_files import (
    find_changeable_path,
    has_newer_files,
    list_loaded_files,
    may_contain,
    read_matching_lines,
)
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.output import describe_failure
from plugins._shared.host.program_tests import TestableProgram, find_program
from plugins._shared.host.programs import APACHE, NGINX
from plugins._shared.host.side_effects import WRITING_PROGRAMS, describe_side_effect
lazy from plugins._server_certificates import apache, nginx
lazy from plugins._server_certificates.apache import ApacheCertificates
lazy from plugins._server_certificates.nginx import NginxCertificates

from .start_command import Environment, StartCommand, expand_arguments, read_environment, read_start_command

PATH_VARIABLES = ("APACHE_CONFDIR", "APACHE_ENVVARS", "HTTPD_INSTANCE", "PHPRC", "PHP_INI_SCAN_DIR")
"""The variables that select files. Other values may be secret, so they are never part of a command or a rule."""
PACKAGE_VARIABLES = ("LANG", "APACHE_STARTED_BY_SYSTEMD")
"""The variables that the units of packages set. A test does not depend on them."""
LIBRARY_VARIABLE_PATTERN = re.compile(r"(LD|OPENSSL|LUA)_\w+")
"""The variables of libraries, which have an effect although no configuration names them."""
SIMPLE_PREPARATIONS = ("chgrp", "chmod", "chown", "install", "mkdir", "rm", "sleep", "touch", "true")
"""The programs that, as `ExecStartPre`, change only the paths in their arguments."""
NOT_FOUND_STATUS = 127


class UnitConfigurationTest:
    """The configuration test of one unit as it is defined now. Its methods raise ReadError."""

    def __init__(
        self,
        commands: CommandRunner,
        unit: str,
        program: TestableProgram,
        start: StartCommand,
        environment: Environment,
    ) -> None:
        self._commands = commands.with_deadline(TIMEOUT_S)
        self._sudo = self._commands if start.user == "root" else self._commands.as_user(start.user)
        self._unit = unit
        self._program = program
        self.start = start
        self._environment = environment
        self._files: list[str] = []
        self._test = program.make_test(start.program, expand_arguments(start, environment), environment.variables)
        for path in start.mounted_paths:
            if any(f"{file}/".startswith(f"{path}/") for file in (start.program, *self._test.files)):
                raise ReadError(f"{unit} mounts other files at {path}, which a test outside of the unit would not see")
        self._argv = (start.program, *self._test.arguments)
        self._assignments = [f"{name}={text}" for name, text in environment.variables.items() if name in PATH_VARIABLES]
        # sudo keeps the directory of the caller, who could otherwise choose the files behind relative paths.
        self._prefix = ("env", f"--chdir={start.directory}", *self._assignments)

    async def run(self) -> api.Verification:
        """Run the test, with sudo if that is allowed.

        Without it, only errors that do not depend on rights are found.
        """
        if missing := self._environment.missing_file:
            return api.Verification(False, f"{self._unit} needs {missing}, which does not exist", "restore that file")
        argv = await self._find_allowed_argv()
        if argv is None:
            return await self._run_without_sudo()
        verdict = await self._judge(await self._sudo.with_masked_keys().run(argv, privileged=True), has_user=True)
        if verdict.is_passed is False and await self._may_use_variables():
            repeated = await self._run_without_sudo()
            detail = f"sudo cannot pass the environment variables of {self._unit}; without them it is {verdict.detail}"
            return api.Verification(None, detail) if repeated.is_passed is None else repeated
        return verdict

    async def replace_if_writing(self) -> api.Verification | None:
        """Return the result to use in place of a test that would write on the host, or None if `run` writes nothing.

        Only a user who cannot write there then looks for errors.
        """
        if self._program.name not in WRITING_PROGRAMS:
            return None
        are_newer = partial(has_newer_files, self._commands, self._unit)
        if not (effect := await describe_side_effect(self._commands, await self.list_files(), are_newer)):
            return None
        if await self._commands.read_fact(LoginName()) not in ("root", self.start.user):
            verdict = await self._run_without_sudo()
            if verdict.is_passed is False:
                return verdict
        return api.Verification(None, f"{self._unit}: {effect}", "start or restart the node")

    async def list_files(self) -> list[str]:
        """Return the program's configuration files and what they include, with wildcards."""
        files = [join(self.start.directory, file) for file in self._test.files]
        folder = join(self.start.directory, self._test.include_folder)
        self._files = self._files or await list_loaded_files(self._commands, files, folder)
        return self._files

    async def find_certificates(self) -> ApacheCertificates | NginxCertificates | None:
        """Return the certificates in the configuration, or None if the program is no web server. Raises Refused."""
        if self._program.program is NGINX:
            texts = await read_matching_lines(self._commands, await self.list_files(), nginx.LINE_PATTERN)
            return nginx.NginxCertificates(texts)
        if self._program.program is APACHE:
            texts = await read_matching_lines(self._commands, await self.list_files(), apache.LINE_PATTERN)
            return apache.ApacheCertificates(texts, join(self.start.directory, self._test.include_folder))
        return None

    async def list_permissions(self) -> tuple[api.Permission, ...]:
        """The rule, unless somebody could gain rights by it. It is optional, so the reason for none is only a note."""
        argv = await self._choose_rule_argv()
        command = sudo.SudoCommand(argv, run_as=self.start.user, checks_paths=False)
        *others, rule = await self._commands.list_permissions([command])
        fix = "Add the sudo rule that `watchkeeper config roles` prints"
        if changeable := await self._find_changeable_path():
            risk = f"users other than {self.start.user} can change {changeable}"
            correction = f"let only {self.start.user} change {changeable}"
            rule = replace(rule, problem=f"{risk}: {correction}")
            removal = f"Remove it with visudo, or {correction}"
            rule = await sudo.add_warning_if_installed(self._commands, rule.host, command, rule, risk, removal)
        if rule.problem:
            fix = f"No rule is printed for the test of {self._unit}, because {rule.problem}"
            rule = replace(rule, text="", unix_group_template="", problem="", note=f"{fix}.")
        if await self._find_allowed_argv() is None and (rule.text or (await self.run()).is_passed is None):
            missing = f"sudo on {rule.host} does not allow the configuration test of {self._unit}"
            rule = replace(rule, missing=f'{missing}, so plans may say "not checked"', missing_fix=fix)
        return (*others, rule)

    async def _choose_rule_argv(self) -> tuple[str, ...]:
        has_spaces = any(" " in argument for argument in self._argv)
        if has_spaces and self._test.short_arguments and not await self._commands.can_pass_spaces():
            return (*self._prefix, self.start.program, *self._test.short_arguments)
        return (*self._prefix, *self._argv)

    async def _find_allowed_argv(self) -> tuple[str, ...] | None:
        """The command of the printed rule, or else a plain one such as `nginx -t` that tests the same files."""
        if not self._commands.uses_sudo:
            return None
        argvs = [await self._choose_rule_argv()]
        if self.start.directory == "/" and not self._assignments:
            argvs.append((self.start.program, *(self._test.short_arguments or self._test.arguments)))
        for argv in argvs:
            if await self._sudo.is_allowed_by_sudo(argv):
                return argv
        return None

    async def _run_without_sudo(self) -> api.Verification:
        """Run the test without sudo. The unit's variables are sent as input, which no process list shows."""
        login = await self._commands.read_fact(LoginName())
        # As root, the program would create log files that the user of the unit cannot open.
        switch = ("runuser", "-u", self.start.user, "--") if login == "root" != self.start.user else ()
        variables = self._environment.variables.items()
        exports = [f"export {name}={shlex.quote(value)}\n" for name, value in variables if name.isidentifier()]
        script = f'{"".join(exports)}PATH=$PATH:/usr/local/sbin:/usr/sbin:/sbin\nexec "$@" </dev/null\n'
        argv = ["sh", "-s", "--", *switch, *self._prefix, *self._argv]
        result = await self._commands.with_masked_keys().run(argv, stdin=script)
        verdict = await self._judge(result, has_user=login in ("root", self.start.user))
        unreadable = self._environment.unreadable_file
        if verdict.is_passed is False and unreadable and await self._may_use_variables():
            return api.Verification(None, f"this user may not read {unreadable}; without it, it is {verdict.detail}")
        return verdict

    async def _judge(self, result: api.Completed, *, has_user: bool) -> api.Verification:
        if result.status == NOT_FOUND_STATUS and self.start.program in result.stderr:
            detail = f"the program of {self._unit} cannot be run: {describe_failure(result)}"
            return api.Verification(False, detail, "install it again: the service would not start")
        rights = ""
        if not has_user or self.start.has_further_rights:
            rights = "root" if self.start.user == "root" else f"the rights of {self._unit}"
        verdict = await judge_result(
            self._commands, self._program.program.name, self._argv, result, self._program.error_pattern, rights
        )
        if verdict.is_passed is None and not has_user:
            setting = "" if self._commands.uses_sudo else "set `sudo = true` in `service`, and "
            return replace(verdict, fix=setting + MISSING_RULE_FIX)
        if verdict.is_passed is False and (preparation := self._find_preparation(result)):
            return api.Verification(None, f"{self._unit} first {preparation}; without that, it is {verdict.detail}")
        return verdict

    def _find_preparation(self, result: api.Completed) -> str | None:
        """What the unit does at its start that may remove this error; None: nothing."""
        error = find_error(result, self._program.error_pattern) or ""
        paths = [*self.start.created_folders, *self.start.mounted_paths]
        for program, *arguments in self.start.preparations:
            if basename(program) in SIMPLE_PREPARATIONS:
                paths += [argument for argument in arguments if argument.startswith("/")]
            elif find_program(program) is not self._program:
                return f"runs {program}"
        return next((f"prepares {path}" for path in paths if path in error), None)

    async def _may_use_variables(self) -> bool:
        """Whether the result can depend on variables of the unit that the command of the test does not set."""
        names = self._environment.variables.keys() - {*PATH_VARIABLES, *PACKAGE_VARIABLES}
        if any(map(LIBRARY_VARIABLE_PATTERN.fullmatch, names)):
            return True
        if self._environment.unreadable_file:
            pattern = r'^[^#;]*([$][{]|"[^"]*[$][A-Z])'
        elif names := names - self.start.argument_variables:
            pattern = rf"([$][{{]?|defined[(])({'|'.join(map(sudo.escape_regex, sorted(names)))})\b"
        else:
            return False
        return await may_contain(self._commands, await self.list_files(), pattern)

    async def _find_changeable_path(self) -> str | None:
        """Return a path of the test that another user can change, or None.

        Environment files count, because they decide which command the printed rule allows.
        """
        start = self.start
        paths = [*await self.list_files(), *(path for path, _ in start.environment_files), join("/", start.program)]
        paths.append(join(start.directory, basename(start.program)))  # stands for any relative path
        path = await find_changeable_path(self._commands, paths, start.user)
        return api.clean(path) if path else None


def identify_program(unit: str, start: StartCommand) -> TestableProgram | None:
    """The program that a unit runs, or that its name suggests if it runs a script or a container."""
    return find_program(start.program) or find_program(unit.removesuffix(".service").partition("@")[0])


async def prepare_test(commands: CommandRunner, unit: str) -> UnitConfigurationTest | None:
    """Return the test of a unit, or None if its program has no known test.

    Raises ReadError, also if the unit hides how it runs its program.
    """
    start = await read_start_command(commands, unit)
    program = identify_program(unit, start)
    if program is None:
        return None
    if find_program(start.program) is None:
        raise ReadError(f"{unit} runs {api.clean(start.program)}, so the arguments of {program.name} are unknown")
    if start.isolation_setting:
        raise ReadError(f"{unit} has {start.isolation_setting}=, which a test outside of the unit would not have")
    return UnitConfigurationTest(commands, unit, program, start, await read_environment(commands, start))
