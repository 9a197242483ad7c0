"""Messages mark commands with backticks, which screens draw as emphasis."""

from console.tui.widgets.styled_text import draw_paragraph


def test_a_command_in_backticks_is_bold_also_across_lines() -> None:
    paragraph = draw_paragraph("", "It is already down: run `ready app1` now", 30)
    assert paragraph.plain == "It is already down: run ready\napp1 now"
    assert [paragraph.plain[span.start : span.end] for span in paragraph.spans] == ["ready\napp1"]


def test_the_same_words_outside_the_backticks_are_not_bold() -> None:
    paragraph = draw_paragraph(" balancers ", "Without load balancers, set `balancers` first", 80)
    assert [span.start for span in paragraph.spans] == [paragraph.plain.rindex("balancers")]


def test_a_verbatim_text_and_a_single_backtick_stay_as_they_are() -> None:
    assert draw_paragraph("", "echo `date`", 40, verbatim=True).plain == "echo `date`"
    assert draw_paragraph("", "cannot open `x'", 40).plain == "cannot open `x'"
