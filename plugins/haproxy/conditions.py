"""Evaluates the condition of an `.if` or `.elif` line. The result is None where only HAProxy knows it."""

import re
from collections import deque

from .options import parse_version
from .tokenizer import Variables

TOKEN_PATTERN = re.compile(r"\w+\([^()]*\)|\w+|&&|\|\||\S")
NUMBER_PATTERN = re.compile(r"[0-9]+")
PLAIN_VERSION_PATTERN = re.compile(r"[0-9]{1,4}\.[0-9]{1,4}(\.[0-9]{1,4})?")
MAX_TOKENS = 200


def evaluate_condition(text: str, variables: Variables) -> bool | None:
    """Whether a condition holds, such as `defined(STAGE) && !version_before(2.8)`. An empty one is false."""
    tokens = deque(TOKEN_PATTERN.findall(text))
    if not tokens:
        return False
    if len(tokens) > MAX_TOKENS:
        return None
    try:
        result = _evaluate_alternatives(tokens, variables)
    except IndexError:
        return None
    return None if tokens else result


def _evaluate_alternatives(tokens: deque[str], variables: Variables) -> bool | None:
    results = [_evaluate_conjunction(tokens, variables)]
    while tokens and tokens[0] == "||":
        tokens.popleft()
        results.append(_evaluate_conjunction(tokens, variables))
    if True in results:
        return True
    return None if None in results else False


def _evaluate_conjunction(tokens: deque[str], variables: Variables) -> bool | None:
    results = [_evaluate_term(tokens, variables)]
    while tokens and tokens[0] == "&&":
        tokens.popleft()
        results.append(_evaluate_term(tokens, variables))
    if False in results:
        return False
    return None if None in results else True


def _evaluate_term(tokens: deque[str], variables: Variables) -> bool | None:
    token = tokens.popleft()
    if token == "!":
        result = _evaluate_term(tokens, variables)
        return None if result is None else not result
    if token == "(":
        result = _evaluate_alternatives(tokens, variables)
        return result if tokens.popleft() == ")" else None
    if NUMBER_PATTERN.fullmatch(token):
        return bool(token.strip("0"))
    return _evaluate_predicate(token, variables)


def _evaluate_predicate(token: str, variables: Variables) -> bool | None:
    if any(mark in token for mark in "$\"'\\"):  # a variable without a value, or a second level of quotes
        return None
    name, _, arguments = token.removesuffix(")").partition("(")
    match name, *arguments.split(","):
        case "defined", variable:
            return variables.is_defined(variable)
        case "streq", first, second:
            return first == second
        case "strneq", first, second:
            return first != second
        case (("version_atleast" | "version_before"), version) if PLAIN_VERSION_PATTERN.fullmatch(version):
            if not variables.version or "dev" in variables.version:
                return None
            return (parse_version(variables.version) >= parse_version(version)) is (name == "version_atleast")
    return None
