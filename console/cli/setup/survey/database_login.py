"""Tests the operator's logins for the replica set, and asks for one if it is needed."""

from collections.abc import Callable, Mapping
from contextlib import AbstractAsyncContextManager
from functools import partial

import click
from msgspec.structs import replace

from console.base.secrets import Secret, resolve_secret
from console.cli.common.blocking import run_blocking
from console.cli.common.settings import UsageError, get_settings
from console.cli.setup.dialogue import Answers, ask_until_valid, say
from console.config.init_template import Login
from console.ports.protocols import Refused, Tunnel
from console.ports.protocols.survey import SURVEY_PLUGIN, SurveysReplicaSet
from console.ports.protocols.written import WrittenSet

USER_QUESTION = "MongoDB user, such as your administrator (Enter: skip)"
PASSWORD_QUESTION = "Password (stored only if you choose so)"


class DatabaseLogin:
    """Finds a login that works for the replica set.

    If `init` has started at files, a refused user is kept: `config roles` may create it afterwards.
    """

    def __init__(self, answers: Answers, open_tunnel: Callable[[], AbstractAsyncContextManager[Tunnel | None]]) -> None:
        self._answers = answers
        self._open_tunnel = open_tunnel
        self._reader: SurveysReplicaSet = get_settings().plugins.load(SURVEY_PLUGIN, "address")()

    def log_in(self, found: WrittenSet) -> WrittenSet:
        """The set with its hidden members, or with a note. Raises UsageError or click.Abort."""
        try:
            return self._try_known_logins(found) or self._ask_for_login(found)
        except OSError as error:
            note = f"No login was tested, and hidden members are unknown: {error}. Give the options with --mongodb URI"
            return replace(found, notes=(note,))

    def _try_known_logins(self, found: WrittenSet) -> WrittenSet | None:
        """Return the set as the given logins see it; None if the operator must be asked for a login.

        If no login was given, the set may need none, so that is tested.
        """
        logins = list(self._answers.logins.values())
        if not logins:
            return self._try_without_login(found)
        try:
            results = [run_blocking(self._test(found, login)) for login in logins]
        except UsageError as refusal:
            if self._answers.starts_at_files:
                fix = "If the user is new, `watchkeeper config roles` prints how to create it"
                return replace(found, notes=(f"{refusal.message}. {fix}",))
            if not self._answers.asks:
                raise
            say(refusal.message, "Error: ")
            return None
        return results[-1]  # the last login is the one for changes, so the notes are about its rights

    def _try_without_login(self, found: WrittenSet) -> WrittenSet | None:
        """Return the set as it is seen without a login; None if it needs one."""
        try:
            return run_blocking(self._test(found, None))
        except UsageError:
            return None

    def _ask_for_login(self, found: WrittenSet) -> WrittenSet:
        self._answers.logins = {}
        if self._answers.asks and (complete := ask_until_valid(USER_QUESTION, partial(self._ask_for_password, found))):
            return complete
        fix = "repeat with --operator-user NAME=FILE"
        if not self._answers.may_search:
            fix += " and --monitor-user NAME=FILE"
        return replace(found, notes=(f"MongoDB needs a login, so its state and hidden members are unknown: {fix}",))

    def _ask_for_password(self, found: WrittenSet, username: str) -> WrittenSet:
        login = Login(username, Secret(click.prompt(PASSWORD_QUESTION, hide_input=True, err=True)))
        complete = run_blocking(self._test(found, login))
        self._answers.logins = {"monitor": login, "operator": login}
        return complete

    async def _test(self, found: WrittenSet, login: Login | None) -> WrittenSet:
        """Return the set as this login sees it. Raises UsageError, or OSError if no member answers."""
        try:
            username = login.username if login else ""
            password = login.password if login else None
            secret = resolve_secret(password) if isinstance(password, Mapping) else password
            async with self._open_tunnel() as tunnel:
                return await self._reader.log_in(found, tunnel, username, secret)
        except (Refused, ValueError) as error:
            raise UsageError(str(error)) from None
