"""Administrators search with their own words and symptoms, which keywords.toml lists for each topic."""

import tomllib
from collections.abc import Mapping
from functools import cache
from pathlib import Path


@cache
def load_keywords() -> Mapping[str, list[str]]:
    """The entries of each topic, by its name."""
    table = tomllib.loads(Path(__file__).with_suffix(".toml").read_text("utf-8"))
    return {name: [entry.strip() for entry in text.split(",")] for name, text in table.items()}
