"""Finds the program of a container behind its entry point, as in `/docker-entrypoint.sh nginx -g 'daemon off;'`."""

import re
from collections.abc import Mapping, Sequence
from posixpath import basename
from typing import Any

from console.api import Immutable, clean
from plugins._shared.host.facts import ReadError
from plugins._shared.host.program_tests import find_program
from plugins._shared.host.programs import MONGOD
from plugins._shared.host.services import CRON_PATTERN

TESTABLE_IMAGE_PATTERN = re.compile("nginx|openresty|php|apache|httpd|haproxy|mongo")
OFFICIAL_ENTRY_POINT = "docker-entrypoint.sh"
PROGRAM_BY_IMAGE = {"mongo": "mongod", "haproxy": "haproxy"}
"""The program that each official image's entry point adds to a command with only options. It sets no variables."""
PROGRAM_BY_SCRIPT = {"apache2-foreground": "apache2ctl", "httpd-foreground": "httpd"}
"""The program that each script of an official image runs. Like the first script, apache2ctl reads `envvars`."""
PLAIN_ENTRY_WORDS = {"docker-php-entrypoint", "tini", "dumb-init", "docker-init", "podman-init", "catatonit", "--"}
"""The entry points that set no variables."""


class StartCommand(Immutable, kw_only=True):
    """How a container starts a program that has a test."""

    path: str
    arguments: Sequence[str]
    entry_point: str
    """What runs before it and may set variables; empty if nothing does."""
    variable_names: frozenset[str]
    """The variables to which the container itself gives a value; `exec` has them too."""


def find_start_command(name: str, container: Mapping[str, Any]) -> StartCommand | None:
    """Return how a container starts a program that has a test, or None without any sign of such a program.

    Raises ReadError if a script hides how it runs one.
    """
    config = container.get("Config") or {}
    image = re.split("[:@]", basename(str(config.get("Image", ""))))[0]
    assignments = (variable.partition("=") for variable in config.get("Env") or ())
    variable_names = frozenset(key for key, _, value in assignments if value)
    words = _list_words(container, image)
    for position, word in enumerate(words):
        if " " in word or (word.startswith("-") and word != "--"):  # what follows is a script or an option's value
            break
        if path := _find_testable_path(word):
            entry_point = next((each for each in words[:position] if basename(each) not in PLAIN_ENTRY_WORDS), "")
            return StartCommand(
                path=path, arguments=words[position + 1 :], entry_point=entry_point, variable_names=variable_names
            )
    # An image with a name of its own inherits a variable such as PHP_VERSION from the official one.
    origins = [image, *(key.lower() for key in variable_names if key.endswith("_VERSION"))]
    is_named = any(map(_find_testable_path, " ".join(words).split()))
    has_program = is_named or any(map(TESTABLE_IMAGE_PATTERN.search, origins))
    if has_program and not any(map(CRON_PATTERN.search, (name, *words))):
        raise ReadError(f"{name} runs {clean(words[0])}, so its program and the arguments are unknown")
    return None


def _list_words(container: Mapping[str, Any], image: str) -> list[str]:
    path = container.get("Path") or ""
    arguments = list(container.get("Args") or ())
    if arguments == [path]:  # Podman repeats a command without arguments
        return [path]
    if path == OFFICIAL_ENTRY_POINT and image in PROGRAM_BY_IMAGE and arguments:
        return [PROGRAM_BY_IMAGE[image], *arguments] if arguments[0].startswith("-") else arguments
    return [path, *arguments]


def _find_testable_path(word: str) -> str | None:
    path = PROGRAM_BY_SCRIPT.get(basename(word), word)
    return path if MONGOD.is_run_by(path) or find_program(path) else None
