"""A pattern in `server_name` that Python cannot compile is left to nginx."""

import pytest

from console import api
from plugins.nginx.certificates import _matches


@pytest.mark.parametrize("pattern", ["[", "(" * 2000, "a{99999999999}"], ids=["syntax", "nesting", "repetition"])
def test_an_unsupported_pattern_is_refused(pattern: str) -> None:
    with pytest.raises(api.Refused, match="only nginx can evaluate"):
        _matches(pattern, "passwork.corp")
