"""A form names its fields where a command names its options."""

import pytest

from console.presentation.field_names import name_fields

FIELDS = ("keep-away", "persist", "size", "hours", "to")


@pytest.mark.parametrize(
    ("text", "shown"),
    [
        ("`--keep-away yes` prevents that.", '"yes" in the field keep-away prevents that.'),
        ("`--persist` prevents this.", '"yes" in the field persist prevents this.'),
        ("choose a larger --size, or more --hours", "choose a larger size, or more hours"),
        ("leave out --to", "leave out the field to"),
        ("give another member with --to", "give another member with the field to"),
    ],
)
def test_an_option_becomes_its_field(text: str, shown: str) -> None:
    assert name_fields(text, FIELDS) == shown


@pytest.mark.parametrize("text", ["repeat an earlier `resize-oplog --size`", "started without --replSet", "`--yes`"])
def test_commands_and_options_without_a_field_stay(text: str) -> None:
    assert name_fields(text, FIELDS) == text
