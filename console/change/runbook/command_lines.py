"""The words of a command that a runbook gives as a list, from its text and the values of its parameters.

1. The console starts the program without a shell. A value stays within its word, and cannot be the program.
2. That program may hand a word to a shell, and no list of such programs is complete. So a value may have only
   characters that no shell interprets wherever one might read it:
   a. in a word that itself has a space or another of a shell's characters;
   b. after `ssh`, and after other programs that join their arguments into a line;
   c. after the option `-c` or `--command`, unless it belongs to a script file;
   d. among the options of a shell, until its script.
3. A value cannot become an option: one that begins a word with a dash needs `--` before it.

Example: with `file = "a b; reboot"`, `["cp", "{file}", "/etc"]` has three words, and `["flock", "/run/x", "-c",
"cp {file} /etc"]` is refused.
"""

import re
import shlex
from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import dropwhile, pairwise
from pathlib import PurePosixPath

from console.change.values.action import ParameterValue

WORD_PLACEHOLDER_PATTERN = re.compile(r"(?<![$%]){([a-z_-]+)}")
"""Leaves `${name}` to a shell, `%{name}` to curl, and `{}` to find."""
SHELL_CHARACTER_PATTERN = re.compile(r"[^\w@%+=:,./-]")
"""Every character but those that are known to mean nothing to a shell."""
SHELL_PATTERN = re.compile(r"(?:a|ba|c|da|fi|k|mk|rba|tc|z)?sh|su|runuser")
JOINING_PROGRAM_PATTERN = re.compile(
    r"(?<![\w.-])(?:[\w-]*ssh|slogin|pdsh|clush|eval|watch|parallel|sg|tmux)(?![\w./-])"
)
COPYING_PROGRAMS = ("scp", "rsync")
"""The programs for which the shell of the other host may read a path after `host:`."""
SCRIPT_OPTION_PATTERN = re.compile(r"-[A-Za-z]*c|--(?:session-)?command=?")
BRACE_PROGRAM_PATTERN = re.compile(r"\b(?:[gmn]?awk|[jy]q|sed|perl)\b")
"""Matches the programs whose own languages have names in braces, as in `{print}`."""
SCRIPT_EXAMPLE = """["sh", "-c", 'cat "$1"', "sh", "{%s}"]"""
OPERATOR_CHARACTERS = ";&|<>\n"


def format_value(value: ParameterValue) -> str:
    """Return a value as text. A whole number has no decimals, so that it is accepted where one is expected."""
    return str(int(value) if isinstance(value, float) and value.is_integer() else value)


def split_command(line: str) -> tuple[str, ...]:
    """The words of a typed command, as 0.8.0 has run them without a shell. Raises ValueError if it needs one."""
    words = shlex.split(line)
    unquoted = re.sub(r"""(?s)\\.|'[^']*'|"(?:\\.|[^"\\])*\"""", "", line.strip())
    if operator := next((character for character in unquoted if character in OPERATOR_CHARACTERS), None):
        raise ValueError(f"no shell reads it, so {operator!r} would be an argument")
    return tuple(words)


def check_template(words: Sequence[str]) -> None:
    """Raise ValueError with the fix unless the runbook itself names the program (rule 1)."""
    _check_words(words)
    if WORD_PLACEHOLDER_PATTERN.search(words[0]):
        raise ValueError('the program cannot come from a parameter; for a whole command, use type = "command"')


def list_word_parameters(words: Sequence[str]) -> Iterator[str]:
    """All names in braces. Each is replaced if the runbook has such a parameter."""
    for word in words:
        yield from WORD_PLACEHOLDER_PATTERN.findall(word)


def list_required_parameters(words: Sequence[str]) -> Iterator[str]:
    """The names in braces that must be parameters. In a script, an unknown one belongs to its language."""
    for index, word in enumerate(words):
        before = words[:index]
        is_script = _follows_script_option(before) or _is_among_shell_options(before)
        if not is_script and not BRACE_PROGRAM_PATTERN.search(" ".join((*before, word))):
            yield from WORD_PLACEHOLDER_PATTERN.findall(word)


def fill_words(
    words: Sequence[str], values: Mapping[str, ParameterValue], *, accepted: Collection[str] = ()
) -> tuple[str, ...]:
    """The words with these values. Raises ValueError with the fix, except for the `accepted` parameters."""
    texts = {name: format_value(value) for name, value in values.items()}
    for index, word in enumerate(words):
        for placeholder in WORD_PLACEHOLDER_PATTERN.finditer(word):
            if placeholder[1] in texts and placeholder[1] not in accepted:
                _check_value(words[:index], placeholder, texts)
    filled = tuple(_fill_word(word, texts) for word in words)
    _check_words(filled)
    return filled


def _fill_word(word: str, texts: Mapping[str, str]) -> str:
    return WORD_PLACEHOLDER_PATTERN.sub(lambda placeholder: texts.get(placeholder[1], placeholder[0]), word)


def _check_value(before: Sequence[str], placeholder: re.Match[str], texts: Mapping[str, str]) -> None:
    """Raise ValueError if a shell may read this value, or it could become an option (rules 2 and 3).

    `before` are the words before the one that has it.
    """
    name = placeholder[1]
    word = placeholder.string
    character = SHELL_CHARACTER_PATTERN.search(texts[name])
    if character and _may_shell_read(before, placeholder):
        raise ValueError(
            f"the value of {{{name}}} has the character {character[0]!r}, and a shell may read it there. "
            f"Give a value without it, or pass it as a word of its own and without ssh, as in {SCRIPT_EXAMPLE % name}"
        )
    beginning = _fill_word(word[: placeholder.start()], texts)
    if not beginning and _follows_script_option(before) and _is_among_shell_options(before):
        raise ValueError(f'a shell would run the value of {{{name}}}; for a whole command, use type = "command"')
    begins_word = not beginning or (_has_shell_characters(word) and beginning.rstrip("'\"")[-1:].isspace())
    is_argument_of_script = any(_follows_script_option(before[:index]) for index in range(len(before) - 1))
    follows_options = "--" in (*before, *beginning.split()) or (is_argument_of_script and _has_shell(before))
    if texts[name].startswith("-") and begins_word and not follows_options:
        problem = f"the value of {{{name}}} begins with a dash, so {before[0]} would take it for an option"
        raise ValueError(f'{problem}; write ./ before a file name, or "--" before it in the runbook')


def _may_shell_read(before: Sequence[str], placeholder: re.Match[str]) -> bool:
    """Whether a shell may read a value at this place (rule 2)."""
    beginning = placeholder.string[: placeholder.start()]
    is_remote_path = ":" in beginning and any(PurePosixPath(word).name in COPYING_PROGRAMS for word in before)
    if _has_shell_characters(placeholder.string) or is_remote_path or JOINING_PROGRAM_PATTERN.search(" ".join(before)):
        return True
    has_script_file = len(before) > 1 and _is_shell(before[0]) and not before[1].startswith(("-", "+"))
    if has_script_file and PurePosixPath(before[0]).name.endswith("sh"):
        return False
    return _follows_script_option(before) or _follows_script_option([beginning]) or _is_among_shell_options(before)


def _has_shell_characters(word: str) -> bool:
    """Whether the runbook's own text in this word looks like a script."""
    return SHELL_CHARACTER_PATTERN.search(WORD_PLACEHOLDER_PATTERN.sub("", word)) is not None


def _follows_script_option(before: Sequence[str]) -> bool:
    return bool(before) and SCRIPT_OPTION_PATTERN.fullmatch(before[-1]) is not None


def _is_among_shell_options(before: Sequence[str]) -> bool:
    """Whether a shell comes before this place, and nothing since then is certainly its script or its file."""
    arguments = list(dropwhile(lambda word: not _is_shell(word), before))
    for previous, word in pairwise(arguments):
        is_file = "/" in word and not word.startswith("-") and not previous.endswith("file") and not _is_shell(word)
        if is_file or _has_shell_characters(word):
            return False
    return bool(arguments)


def _has_shell(words: Sequence[str]) -> bool:
    return any(map(_is_shell, words))


def _is_shell(word: str) -> bool:
    return SHELL_PATTERN.fullmatch(PurePosixPath(word).name) is not None


def _check_words(words: Sequence[str]) -> None:
    if not words or not words[0] or words[0].startswith("-"):
        raise ValueError("expected a program as the first word")
    if any("\0" in word or word.encode(errors="replace").decode() != word for word in words):
        raise ValueError("a word has a character that no command can get")
