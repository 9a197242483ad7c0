"""Options of a mongod, by their names on the command line."""

from collections.abc import Sequence
from contextlib import suppress
from itertools import pairwise

from console.api import MALFORMED

DEFAULT_CONFIG_PATH = "/etc/mongod.conf"
CONFIG_KEY_BY_OPTION = {
    "--port": ("net", "port"),
    "--dbpath": ("storage", "dbPath"),
    "--logpath": ("systemLog", "path"),
}


def parse_arguments(arguments: Sequence[str]) -> dict[str, str]:
    words = (word for argument in arguments for word in argument.split("=", 1))
    return {"--config" if option == "-f" else option: value for option, value in pairwise(words)}


def parse_config(text: str) -> dict[str, str] | None:
    """Those of CONFIG_KEY_BY_OPTION in a mongod.conf; None if the text is not understood."""
    import yaml  # here, to start the console faster

    with suppress(yaml.YAMLError, *MALFORMED):
        config = yaml.safe_load(text)
        values = {
            option: (config.get(section) or {}).get(key, config.get(f"{section}.{key}"))
            for option, (section, key) in CONFIG_KEY_BY_OPTION.items()
        }
        return {option: str(value) for option, value in values.items() if isinstance(value, str | int)}
    return None
