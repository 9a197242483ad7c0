"""Finds a topic by its name or by words. What the reader types is never used as the path of a file."""

import re
from collections.abc import Iterator, Mapping
from difflib import get_close_matches
from functools import cache

from msgspec.structs import replace

from console.ports.plugins import find_bundled_dir
from console.presentation.manual.keywords import load_keywords
from console.presentation.manual.markup import format_row, list_table_rows, make_topic_name, unfold_tables
from console.presentation.manual.search import MIN_SIMILARITY, list_search_words, search_topics
from console.presentation.manual.topics import KIND_BY_TABLE, Topic, split_page
from console.presentation.search import SYNONYMS

CONTENTS = "contents"
UNSEARCHED_KIND = "development"
"""The kind of pages that are found only by their names, because they use the words of all others."""
MAX_MATCHES = 7
MAX_MATCHES_PER_PAGE = 2
MAX_RELATED_TOPICS = 3


class Manual:
    """All topics of the manual."""

    def __init__(self, pages: Mapping[str, str]) -> None:
        """Split the pages into topics. `pages` has the text of each page, by its path."""
        self.topics: dict[str, Topic] = {}
        for path, text in pages.items():
            for topic in split_page(path, text):
                if first := self.topics.get(topic.name):  # such as a guide that has the name of its runbook
                    topic = replace(first, text=f"{first.text}\n{topic.text}")
                self.topics[topic.name] = topic
        self._searched_topics = {name: topic for name, topic in self.topics.items() if topic.kind != UNSEARCHED_KIND}

    def find(self, typed: str) -> Topic | None:
        """The topic that has this name or path, with its text for a terminal. A guide precedes the reference."""
        name = "-".join(typed.lower().split())
        if ".md" in name or "#" in name:
            name = make_topic_name(name)
        topic = self.topics.get(name)
        if topic is None:
            return None
        parts = [topic.text]
        guide = self._find_guide(topic) if topic.kind in ("action", "runbook") else None
        if guide:
            guide_text = f"## Guide: [{guide.title}]({guide.name})\n{guide.own_text}"
            parts = [f"# {topic.title}\n", guide_text, "## Reference\n", topic.own_text]
        if topic.kind == "action":
            parts += self._describe_action(topic.name)
        if topic.kind == "runbook":
            parts.append(f"`watchkeeper runbook show {topic.name}` lists the stages of this [runbook](runbooks).\n")
        if topic.kind in KIND_BY_TABLE.values():
            parts += self._describe_related(topic, guide)
        return replace(topic, text=unfold_tables("\n".join(parts)))

    def search(self, query: str) -> dict[Topic, str]:
        """Return the best topics, each with an excerpt. Topics whose name the query may misspell come first."""
        excerpts = {self.topics[name]: "" for name in self.list_nearest_names(query, MIN_SIMILARITY)}
        for match in search_topics(query, self._searched_topics.values(), self._list_synonyms()):
            same_page = [topic for topic in excerpts if topic.page_name == match.topic.page_name]
            if len(excerpts) < MAX_MATCHES and len(same_page) < MAX_MATCHES_PER_PAGE:
                excerpts[match.topic] = match.excerpt
        return excerpts

    def list_guide_names(self) -> list[str]:
        return [topic.name for topic in self._list_topics("tutorial", "how-to") if topic.name == topic.page_name]

    def list_nearest_names(self, typed: str, min_similarity: float = 0.0) -> list[str]:
        return get_close_matches(typed.lower(), self._searched_topics, cutoff=min_similarity)

    def _list_synonyms(self) -> dict[str, str]:
        """Return the synonyms from the page on wording, and those of the finder for words that name no topic."""
        synonyms = {word: others for word, others in SYNONYMS.items() if word not in self.topics}
        for (_, word), (_, cell) in list_table_rows(self.topics["wording/one-word-for-one-thing"].text):
            single_words = [other for other in cell.split(", ") if other.isalpha()]
            synonyms[word] = " ".join([synonyms.get(word, ""), *single_words])
        return synonyms

    def _describe_action(self, name: str) -> Iterator[str]:
        """Yield the section of an action in the reference, and its options."""
        for section in self.topics.values():
            if section.page_name == "actions" and name in re.split("[:,] ", section.title):
                yield section.own_text
        rows = list_table_rows(self.topics["actions/options"].text)
        if options := [row for row in rows if name in re.split("[, ]", dict(row).get("of", ""))]:
            yield "## Options\n"
            yield from (format_row([cell for cell in row if cell[0] != "of"]) for row in options)

    def _describe_related(self, topic: Topic, guide: Topic | None) -> Iterator[str]:
        related = [other for other in dict.fromkeys(self._list_related(topic)) if other not in (topic, guide)]
        if related:
            yield "## See also\n"
            yield from (f"- [{other.title}]({other.name})" for other in related[:MAX_RELATED_TOPICS])

    def _find_guide(self, topic: Topic) -> Topic | None:
        """Return the guide that runs an action or a runbook most often, if any.

        Its title must share a word with the topic: "Recover a lost majority" runs `start`, but is not about it.
        """
        command = re.compile(rf"(watchkeeper (runbook )?(run|plan) |`:){re.escape(topic.name)}(?![\w-])")
        words = set(list_search_words(topic.text))
        guides = [
            guide
            for guide in self._list_topics("how-to")
            if command.search(guide.own_text) and words.intersection(list_search_words(guide.title))
        ]
        return max(guides, key=lambda guide: len(command.findall(guide.own_text)), default=None)

    def _list_related(self, topic: Topic) -> Iterator[Topic]:
        """Yield the related topics, the closest first.

        These are the topics that have this one as a keyword, those that it names, guides with its words in their title,
        and sections that name it.
        """
        yield from (other for other in self.topics.values() if topic.name in load_keywords().get(other.name, ()))
        named = re.findall(r"`([\w-]+)", topic.text)
        yield from (other for other in self._list_topics(*KIND_BY_TABLE.values()) if other.name in named)
        sections = [*self._list_topics("how-to"), *self._list_topics("explanation")]
        words = set(list_search_words(topic.name))
        yield from (section for section in sections if words.issubset(list_search_words(section.title)))
        listing_pages = {page_name for page_name, _ in KIND_BY_TABLE}
        sections += (section for section in self._list_topics("reference") if section.page_name not in listing_pages)
        yield from (section for section in sections if re.search(rf"`{re.escape(topic.name)}[` ]", section.own_text))

    def _list_topics(self, *kinds: str) -> list[Topic]:
        return [topic for topic in self.topics.values() if topic.kind in kinds]


@cache
def load_manual() -> Manual:
    """The manual of this installation."""
    folder = find_bundled_dir("docs")
    return Manual(
        {str(path.relative_to(folder.parent)): path.read_text("utf-8") for path in sorted(folder.rglob("*.md"))}
    )
