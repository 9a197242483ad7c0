"""The type of options that are durations."""

from typing import Any

import click

from console.cluster.base.duration import EXPECTED, Duration


class DurationRange(click.FloatRange):
    """Seconds, from a text such as `30s` or `2min`."""

    def __init__(self, max: float | None = None) -> None:
        super().__init__(min=0, max=max)

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> float:
        """Raises BadParameter."""
        try:
            seconds = float(Duration(value))
        except ValueError:
            self.fail(f"expected {EXPECTED}, got '{value}'", param, ctx)
        return float(super().convert(seconds, param, ctx))
