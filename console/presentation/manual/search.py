"""The full-text search of the manual, with SQLite's FTS5: words are reduced to their stems, and ranked by BM25.

Readers do not know the words of the manual, so any word or its synonym may match. A topic ranks higher if:

- it has more of the typed words, above all the rare ones, or has them next to each other;
- they are in its title, in its keywords, or in the links that lead to it;
- it is a guide.
"""

import math
import sqlite3
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping
from contextlib import closing
from difflib import get_close_matches
from itertools import pairwise
from typing import NamedTuple

from console.presentation.manual.keywords import load_keywords
from console.presentation.manual.markup import LINK, find_in_prose, remove_markup
from console.presentation.manual.topics import Topic
from console.presentation.search import IGNORED_WORDS, SYNONYMS, split_words

TITLE_WEIGHT = 6.0
WEIGHT_BY_KIND = {"how-to": 1.3, "action": 1.3, "runbook": 1.3, "project": 0.5, "docs": 0.5}
WEIGHT_BY_PAGE = dict.fromkeys(("glossary", "json", "write-a-plugin"), 0.5)
"""The pages that rank lower, because they use the words of all others."""
MIN_PREFIX_LENGTH = 5
"""The length from which a word also finds longer ones: `switch` finds `switchover`."""
MIN_BEGINNING_LENGTH = 3
"""The shortest word that is found as the beginning of a typed one: `logfile` finds `log`, `isolate` not `is`."""
MIN_SIMILARITY = 0.8
"""A word counts as misspelt from this similarity on, which two swapped letters of five still have."""
FILLER_WORDS = split_words(
    "about am an and any anything are as at be been but by can could did does for from get gets getting give got has "
    "have if in into it its just me my need needed of on or our please should so some something that there this us "
    "want was we were what when where which why will with would you your"
)
"""Words of a question that are ignored. They are rare enough in titles to decide the ranking by chance."""
EXCERPT_WORDS = 14
CREATE_INDEX = "CREATE VIRTUAL TABLE topics USING fts5(title, text, name UNINDEXED, tokenize=porter)"
SELECT_NAMES = "SELECT name FROM topics WHERE topics MATCH ?"
SELECT_MATCHES = f"""
    SELECT name, -bm25(topics, {TITLE_WEIGHT}), snippet(topics, 1, '', '', '...', {EXCERPT_WORDS})
    FROM topics WHERE topics MATCH ?
"""


class Match(NamedTuple):
    """A topic that has at least one of the words."""

    topic: Topic
    excerpt: str
    score: float


def list_search_words(text: str) -> list[str]:
    return [word for word in dict.fromkeys(split_words(text)) if word not in IGNORED_WORDS]


def search_topics(query: str, topics: Collection[Topic], synonyms: Mapping[str, str]) -> list[Match]:
    """Return the matches, the best first. `synonyms` has, for a word of the manual, the other words that mean it."""
    words = list_search_words(query)
    words = [word for word in words if word not in FILLER_WORDS] or words
    if not words:
        return []
    phrases = [f'"{first} {second}"' for first, second in pairwise(words)]
    with closing(sqlite3.connect(":memory:")) as index:
        index.execute(CREATE_INDEX)
        index.executemany("INSERT INTO topics VALUES (?, ?, ?)", _make_rows(topics))
        terms = []
        for word in words:
            term = _make_term(word, synonyms)
            is_known = index.execute(SELECT_NAMES, [term]).fetchone()
            terms.append(term if is_known else _make_term(_find_nearest_word(word, topics), synonyms))
        coverage = _measure_coverage(index, terms, len(topics))
        rows = index.execute(SELECT_MATCHES, [" OR ".join(terms + phrases)]).fetchall()
    by_name = {topic.name: topic for topic in topics}
    matches = []
    for name, score, excerpt in rows:
        topic = by_name[name]
        weight = WEIGHT_BY_PAGE.get(topic.page_name) or WEIGHT_BY_KIND.get(topic.kind, 1.0)
        matches.append(Match(topic, excerpt, score * weight * coverage[name]))
    return sorted(matches, key=lambda match: match.score, reverse=True)


def _measure_coverage(index: sqlite3.Connection, terms: list[str], topic_count: int) -> Mapping[str, float]:
    """How much of the query each topic has. A word in the title counts twice; `server` counts less than `patch`."""
    coverage = defaultdict[str, float](float)
    for term in terms:
        anywhere = index.execute(SELECT_NAMES, [term]).fetchall()
        in_title = index.execute(SELECT_NAMES, [f"title: ({term})"]).fetchall()
        for (name,) in (*anywhere, *in_title):
            coverage[name] += math.log(1 + topic_count / len(anywhere))
    return coverage


def _find_nearest_word(word: str, topics: Collection[Topic]) -> str:
    """The word of a title that is spelt similarly, or else the longest one with which this word begins."""
    known = {known for topic in topics for known in list_search_words(topic.title)}
    if similar := get_close_matches(word, known, n=1, cutoff=MIN_SIMILARITY):
        return similar[0]
    beginnings = [other for other in known if len(other) >= MIN_BEGINNING_LENGTH and word.startswith(other)]
    return max(beginnings, key=len, default=word)


def _make_term(word: str, synonyms: Mapping[str, str]) -> str:
    """The word or what it means, in the syntax of FTS5."""
    typed = f'"{word}"*' if len(word) >= MIN_PREFIX_LENGTH else f'"{word}"'
    meanings = [f'"{meaning}"' for meaning, others in synonyms.items() if word in others.split()]
    return " OR ".join([typed, *meanings])


def _make_rows(topics: Collection[Topic]) -> Iterator[tuple[str, str, str]]:
    link_labels: dict[str, set[str]] = defaultdict(set)
    for topic in topics:
        for link in find_in_prose(LINK, topic.own_text):
            link_labels[link["target"]].add(link["label"])
    for topic in topics:
        keywords = load_keywords().get(topic.name, ())
        title = " ".join([topic.title, *keywords, SYNONYMS.get(topic.name, ""), *sorted(link_labels[topic.name])])
        yield title, remove_markup(topic.own_text), topic.name
