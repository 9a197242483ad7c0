import pytest

from console.cluster.base.matching import matches, problem


@pytest.mark.parametrize("words", ["a(b", "a{99999999999}", f"{'(' * 5000}a"], ids=["group", "repetition", "depth"])
def test_an_invalid_pattern_is_searched_for_as_plain_text(words: str) -> None:
    assert problem(words).startswith("not a valid pattern: ")
    assert matches(words)(f"x {words} y")
    assert not matches(words)("ab")


def test_letters_in_this_order_are_recognized_only_at_the_beginning() -> None:
    assert matches("-f a2")("app2")
    assert not matches("! -f a2")("app2")
    assert problem(" -f (")
    assert matches(" -f (")("tail -f (log)")
