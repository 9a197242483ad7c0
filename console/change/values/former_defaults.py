"""The defaults of the runs that older versions stored without their options. Nothing is added here.

A run continues with the options that its operator has confirmed, also if a later version has other defaults. A newer
run has them in its own record (`runbook/stored_defaults.py`).
"""

from collections.abc import Mapping

Options = Mapping[str, str | int | float]

DEFAULTS_VERSION = 2
"""Stored with each run of a runbook. A run without it has the FORMER_DEFAULTS. A new default does not change it."""
SHELL_TEXT_VERSION = 2
"""In a run with an earlier DEFAULTS_VERSION, a typed command is a list of words, and no shell text."""
UNSTORED_OPTIONS: Options = {
    "keep-away": "no",
    "long-reads": "cut-off",
    "long-writes": "ask",
    "persist": "no",
    "sticky": "keep",
    "vote-to": "none",
}
"""The values that a stored plan has if it does not name these options."""
FORMER_DEFAULTS: Options = {**UNSTORED_OPTIONS, "absence": 120.0, "period": 60, "votes": 1}
FORMER_DOWNTIME_DEFAULTS: Options = {**FORMER_DEFAULTS, "persist": "yes"}
"""For the stages of a planned downtime, which have always written the configuration of the load balancers."""


def omit_unstored_options(options: Options) -> dict[str, str | int | float]:
    """The options that count for the hash of a plan, which must not change when a stored plan is completed."""
    return {name: value for name, value in options.items() if UNSTORED_OPTIONS.get(name) != value}
