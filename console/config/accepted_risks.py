"""The `[[accepted_risks]]` tables of the cluster file."""

from collections.abc import Sequence
from datetime import date
from typing import Any

import msgspec

from console.base.toml.decode import InvalidValueError
lazy from console.cluster.findings.accepted_risks import find_code_problem


class AcceptedRiskTable(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
    """One warning that the site lives with for a time."""

    code: str
    subject: str
    reason: str
    until: Any
    """The last day on which it is accepted, written with or without quotes. `check_accepted_risks` makes it a date."""
    fault: str = ""


def check_accepted_risks(tables: Sequence[AcceptedRiskTable]) -> None:
    """Validate the tables, and convert each `until` to a date. Raises InvalidValueError.

    A wrong subject is a finding instead, because only the cluster knows all names.
    """
    for index, table in enumerate(tables):
        path = f"$.accepted_risks[{index}]"
        if problem := find_code_problem(table.code):
            raise InvalidValueError(f"{path}.code", problem)
        for key, text in (("subject", table.subject), ("reason", table.reason)):
            if not text.strip():
                raise InvalidValueError(f"{path}.{key}", "empty; it is required")
        try:
            table.until = date.fromisoformat(str(table.until))
        except ValueError:
            problem = f"expected a date such as 2027-03-01, got '{table.until}'"
            raise InvalidValueError(f"{path}.until", problem) from None
