"""When `make model` fails."""

import random

from tests.model.__main__ import choose_exit_code
from tests.model.drive import Count, Counts, ask_one
from tests.model.questions import TABLE
from tests.model.states import drawn


def test_the_model_fails_for_an_action_that_was_never_asked_and_for_wrong_answers() -> None:
    counts: Counts = {}
    dice = random.Random(1)
    ask_one(drawn(dice), dice, counts)
    assert choose_exit_code([counts]) == 0
    drains = [question.name for question in TABLE if question.action == "drain"]
    for count in (Count(), Count(asked=10, unsafe=1), Count(asked=10, needless=1)):
        assert choose_exit_code([counts | dict.fromkeys(drains, count)]) == 1
