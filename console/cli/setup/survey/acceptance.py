"""Asks whether the result is right. The answer also says whether a typed password is stored: Enter stores none."""

from dataclasses import replace
from pathlib import Path

import click

from console.base.secrets import Secret, get_typed_secrets
from console.base.system.error import OperatorError
from console.cli.common.echo import echo
from console.cli.setup.dialogue import say
from console.cli.setup.secret_storage import has_keyring, store_in_keyring
from console.config.init_template import InitTemplate, Login, SecretReference

QUESTION = "Is this right"
MEANING_BY_ANSWER = {
    "yes": "accept; ask for the MongoDB password at each start",
    "keyring": "accept; store it in the keyring",
    "file": "accept; store it in plain text that only you can read, for scripts",
    "no": "correct something",
}


def ask_for_acceptance(template: InitTemplate, path: Path, *, default: bool) -> InitTemplate | None:
    """The template to write to this path; None if the operator rejects it. Raises click.Abort."""
    login = template.logins.get("operator")
    if login is None or not isinstance(login.password, Secret):
        return template if click.confirm(QUESTION, default=default, err=True) else None
    choices = [answer for answer in MEANING_BY_ANSWER if answer != "keyring" or has_keyring()]
    echo(err=True)
    for choice in choices:
        say(MEANING_BY_ANSWER[choice], f"  {choice:<9}")
    while (answer := _choose(choices, "yes" if default else "no")) != "no":
        try:
            password = _keep_password(answer, login.username, login.password, path)
        except OperatorError as error:
            say(f"{error}. Unlock the keyring, or choose another answer.", "Error: ")
        else:
            return replace(template, logins=dict.fromkeys(template.logins, Login(login.username, password)))
    return None


def _choose(choices: list[str], default: str) -> str:
    """Ask until a choice or its first letter is typed. A wrong answer is not repeated: it may be the password."""
    while True:
        typed = click.prompt(f"{QUESTION} ({', '.join(choices)})", default=default, err=True).strip().lower()
        if choice := next((choice for choice in choices if typed in (choice, choice[0])), None):
            return choice
        say(f"expected one of: {', '.join(choices)}", "Error: ")


def _keep_password(answer: str, username: str, password: Secret, path: Path) -> SecretReference | Secret:
    """Keep a typed password as the answer says, and return its reference. Raises OperatorError.

    If it is to be written with the cluster file, the password itself is returned.
    """
    if answer == "file":
        return password
    if answer == "keyring":
        return store_in_keyring(password, f"{path.stem}-{username}")
    question = f"MongoDB password of {username}"
    get_typed_secrets(path)[question] = password  # for the console that opens next
    return {"ask": question}
