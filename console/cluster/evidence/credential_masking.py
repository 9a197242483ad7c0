"""Masks passwords and tokens by their place or their form: after a name, in an address, a command line or a link.

These rules leave the console's own sentences as they are, so they can be applied to a recording.
"""

import re

from console.base.values.masking import SECRET_MASK
from console.cluster.evidence.name_masking import UNUSUAL_WORD_PATTERN, mask_named_values

COLOUR_PATTERN = re.compile(r"(?:\x1b|\\(?:x1[bB]|u001[bB]|033|e)|#033)\[[\d;]{0,40}m")
"""A colour code of a terminal, also as loggers escape it."""
PRIVATE_KEY_PATTERN = re.compile(r"(PRIVATE KEY-----)(?:\s|\\n)*+[\w+/][\s\S]*?(?:-----END [A-Z ]++-----|\Z)")
URL_LOGIN_PATTERN = re.compile(
    r"""(?x)(:\\?/\\?/) (?:
        ((?!unix:)[^\s/:@\[]*+:) (?: \S{1,512}(?=@) | (?!\d{1,5}(?!\w))[^\s"']++ )
        # The user is an e-mail address.
        | [^\s/:@]++@[^\s/:@\[]++: (?!\d{1,5}[/,]) (?: \S{1,512}(?=@) | (?!\d{1,5}(?!\w))[^\s"']++ )
        | [^\s/:@]++(?=@)
    )"""
)
BARE_LOGIN_PATTERN = re.compile(r"""(?<![^\s"'(=])((?!mailto:)[\w.-]++:)(?![:/\\])[^\s"']{1,128}(?=@(?!sha256:)\w)""")
"""`user:password@host`, without a scheme."""
PASSWORD_IN_HOST_PATTERN = re.compile(
    r"""(?ix)
    ((?:resolve|getaddrinfo|lookup) (?:[ ][a-z_]++:?){0,2} [ ]["']?) [^\s"']{1,128} (?=@)
    | (?<![^\s"'\[(]) [^\s"'\[(/:]{1,128} (?=@[\w.-]{1,253}:(?!22\b)\d)
    """
)
"""The end of a password within a host name.

If a password has an unescaped `@`, drivers take its end for a part of the host. Port 22 belongs to an SSH user.
"""
USER_OPTION_PATTERN = re.compile(r"""((?<![\w-])(?:-u|-U|--user)["']?[ =]["']?[\w.@-]++[:%])[^\s"']++""")
LOGIN_OPTION_PATTERN = re.compile(r"""[ "'](?:-[uUD]|--user)""")
SHORT_OPTION_PATTERN = re.compile(
    r"""(?x)
    ((?<=[ "']) -(?: [pPwa]["']?[ ] | [pw] ))
    (?! ["']? (?: [-/] | \d{1,5}(?![^\s"':]) ) )  # another option, a path or a port
    ( "[^"\n]++"? | '[^'\n]++'? | [^\s"']++ )
    """
)
"""The letters that programs use for a password. They have other meanings too, as in `mkdir -p cache`."""
PATH_PATTERN = re.compile(r"""((?:GET|HEAD|POST|PUT|PATCH|DELETE) |://[^\s/]*+)?(/[^\s"']++)""")
SHORT_SEGMENT_PATTERN = re.compile(r"/([A-Za-z0-9]{8,15}+)(?![\w-]|\.\w)")
SYLLABLE_PATTERN = re.compile(r"[A-Z]?[a-z]{3,}|[a-z]+|[A-Z]+?(?=[A-Z][a-z]{3}|[^A-Z]|$)|\d+")
MIN_MEAN_SYLLABLE_LENGTH = 2.6
"""The mean length of syllables below which a word looks random. `OAuth2Client` has 3.0, and `Xk3fQ9bTz2` has 1.0."""


def remove_colours(text: str) -> str:
    """Return the text without colour codes, which would separate a name from its value."""
    return COLOUR_PATTERN.sub("", text)


def mask_credentials(text: str) -> str:
    """Return the text with its passwords, keys and tokens masked.

    To save time, a pattern is only tried on a text that has its mark.
    """
    for mark, pattern in (
        ("PRIVATE KEY", PRIVATE_KEY_PATTERN),
        ("/", URL_LOGIN_PATTERN),
        ("@", BARE_LOGIN_PATTERN),
        ("@", PASSWORD_IN_HOST_PATTERN),
    ):
        if mark in text:
            text = pattern.sub(mask_after_groups, text)
    text = _mask_short_options(mask_named_values(text))
    return PATH_PATTERN.sub(_mask_short_tokens, text) if SHORT_SEGMENT_PATTERN.search(text) else text


def mask_after_groups(found: re.Match[str]) -> str:
    return "".join(found.groups("")) + SECRET_MASK


def _mask_short_options(text: str) -> str:
    """Mask the passwords after options such as `-p`.

    Libraries quote the whole command line of a program that has failed. With a user, any word may be a password.
    """
    if not any(mark in text for mark in (" -", "'-", '"-')):
        return text
    has_user = LOGIN_OPTION_PATTERN.search(text)

    def mask(found: re.Match[str]) -> str:
        option, value = found.groups()
        return option + SECRET_MASK if has_user or UNUSUAL_WORD_PATTERN.match(value) else found.group()

    return SHORT_OPTION_PATTERN.sub(mask, USER_OPTION_PATTERN.sub(mask_after_groups, text))


def _mask_short_tokens(found: re.Match[str]) -> str:
    """Mask the short segments of a path that look random.

    Outside of a link, a name without capitals stays, such as `/dev/nvme0n1p1`.
    """
    link, path = found.groups("")

    def mask(segment: re.Match[str]) -> str:
        word = segment[1]
        is_random = len(word) / len(SYLLABLE_PATTERN.findall(word)) < MIN_MEAN_SYLLABLE_LENGTH
        return f"/{SECRET_MASK}" if is_random and (link or not word.islower()) else segment[0]

    return link + SHORT_SEGMENT_PATTERN.sub(mask, path)
