"""Reads themes from TOML files, bundled and the user's own; an invalid file is reported and ignored."""

import json
from collections.abc import Iterable
from dataclasses import fields
from pathlib import Path

from textual.color import Color, ColorParseError
from textual.theme import Theme

from console.base.system.files import read_limited
from console.base.toml.textfile import MAX_FILE_BYTES, decode_text, parse_toml
from console.base.values.immutable import Immutable
from console.base.values.text import format_name_suggestion

DEFAULT_THEME = "watchkeeper-dark"
ANSI_THEME = "terminal"
"""The theme for terminals with 16 colours."""
SAVED_THEMES_FILE = "themes.toml"
"""The file in the configuration directory that has the saved theme of each cluster."""
NON_COLOUR_FIELDS = ("name", "dark", "ansi", "luminosity_spread", "text_alpha", "variables")

THEME_VARIABLE_FALLBACKS = {
    "quiet": "foreground",
    "cursor": "surface",
    "frame": "foreground",
    "unknown": "accent",
    "changing": "warning",
    "off": "secondary",
    "loud": "error",
    "on-loud": "background",
}
"""Theme variables that only this console has, and the theme field used where a theme does not set them."""


class ThemeLibrary(Immutable):
    """The available themes, and the errors of invalid theme files."""

    themes: tuple[Theme, ...]
    errors: tuple[str, ...]

    @classmethod
    def from_folders(cls, folders: Iterable[Path]) -> ThemeLibrary:
        """Read all themes in these folders; of themes with the same name, the first is used."""
        themes: dict[str, Theme] = {}
        errors: list[str] = []
        for path in (path for folder in folders for path in sorted(folder.glob("*.toml"))):
            try:
                theme = read_theme(path)
            except (OSError, ValueError) as error:
                errors.append(f"theme file {path} ignored: {getattr(error, 'strerror', None) or error}")
            else:
                themes.setdefault(theme.name, theme)
        return cls(tuple(themes.values()), tuple(errors))

    def find(self, name: str) -> Theme:
        """The theme with this name. Raises ValueError with the nearest name."""
        names = [theme.name for theme in self.themes]
        if name not in names:
            raise ValueError(f"no theme '{name}'; {format_name_suggestion(name, names)}available: {', '.join(names)}")
        return self.themes[names.index(name)]

    def find_first_valid_name(self, *names: str | None) -> tuple[str, tuple[str, ...]]:
        """The first of these names that exists, or an empty one; and the errors of the names before it."""
        errors: list[str] = []
        for name in filter(None, names):
            try:
                return self.find(name).name, tuple(errors)
            except ValueError as error:
                errors.append(str(error))
        return "", tuple(errors)


def read_theme(path: Path) -> Theme:
    """Read one theme file. Raises ValueError with the invalid field."""
    table = parse_toml(decode_text(read_limited(path, MAX_FILE_BYTES)))
    known = [field.name for field in fields(Theme)]
    for key in table:
        if key not in known:
            raise ValueError(
                f"unknown field '{key}'; {format_name_suggestion(key, known)}available: {', '.join(known)}"
            )
    if missing := [key for key in ("name", "primary") if key not in table]:
        raise ValueError(f"'{missing[0]}' is missing")
    if not isinstance(variables := table.get("variables", {}), dict):
        raise ValueError("'variables' must be a table")
    colours = {key: value for key, value in table.items() if key not in NON_COLOUR_FIELDS}
    for key, value in (("name", table["name"]), *(colours | variables).items()):
        if not isinstance(value, str):
            raise ValueError(f"'{key}' must be a text in quotes")
        if key != "name" and not key.endswith("-style"):
            _check_colour(key, value)
    return Theme(**table)


def read_saved_theme(config_dir: Path, cluster: str) -> str | None:
    """The saved theme of a cluster; None if there is none or the file cannot be read."""
    try:
        saved = parse_toml(decode_text(read_limited(config_dir / SAVED_THEMES_FILE, MAX_FILE_BYTES)))
    except OSError, ValueError:
        return None
    return str(saved[cluster]) if cluster in saved else None


def save_theme(config_dir: Path, cluster: str, name: str) -> Path:
    """Save a theme for a cluster; `theme` in the cluster file has precedence. Raises OSError."""
    path = config_dir / SAVED_THEMES_FILE
    try:
        saved = parse_toml(decode_text(read_limited(path, MAX_FILE_BYTES)))
    except FileNotFoundError, ValueError:
        saved = {}
    saved[cluster] = name
    lines = [f"{json.dumps(str(key))} = {json.dumps(str(theme))}" for key, theme in sorted(saved.items())]
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text("\n".join(["# The theme of each cluster. The console writes this file.", *lines, ""]), "utf-8")
    return path


def get_variable_defaults(theme: Theme) -> dict[str, str]:
    """Defaults for this console's variables, for a theme that does not set them all, as textual's own do not."""
    if theme.variables.keys() >= THEME_VARIABLE_FALLBACKS.keys():
        return {}
    generated = theme.to_color_system().generate()
    return {name: generated[default] for name, default in THEME_VARIABLE_FALLBACKS.items()}


def _check_colour(key: str, value: str) -> None:
    try:
        Color.parse(value)
    except ColorParseError:
        raise ValueError(f"'{key}' is not a colour: '{value}'") from None
