"""The docs match the project: generated parts, links, and every name that a reader looks up."""

import re
import shlex
import tomllib
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import click
import msgspec
import pytest
from jsonschema import Draft202012Validator

from console.change.planning.registry import ACTIONS
from console.change.runbook import Runbook
from console.change.runbook.conditions import CONDITIONS, TARGET_CONDITIONS
from console.change.runbook.schema import make_schema
from console.change.runbook.selectors import SELECTORS
from console.cli.root import root
from console.config.clusterfile import ClusterFile, ClusterTable, SafetyTable, WatchTable
from console.config.tables import NodeTable
from console.ports.plugins import PORT_NAMES, PluginError, PluginLoader, find_bundled_dir
from tests.compat.conftest import LAST_RELEASE, read_released
from tests.documents import CODE_BLOCK, DOCS, GENERATED, PAGES, ROOT, list_shell_lines, written

DOCUMENTS = [*ROOT.glob("*.md"), *DOCS.rglob("*.md"), ROOT / "screenshots/README.md"]
PLUGINS = PluginLoader((find_bundled_dir("plugins"),))
PLACEHOLDER = re.compile("COMMAND|ACTION")
OPTIONS_OF_OTHER_PROGRAMS = (
    "--configExpand",
    "--contract-table",
    "--cpu-quota",
    "--replSet",
    "--runtime",
    "--stop-timeout",
    "--wiredTigerCacheSizeGB",
)


def page(name: str) -> str:
    return (DOCS / f"{name}.md").read_text("utf-8")


def section(name: str, heading: str) -> str:
    """The text below a heading of a page, up to the next one of its level or above."""
    _, found, rest = page(name).partition(f"\n{heading}\n")
    assert found, f"docs/{name}.md has no heading {heading}"
    return re.split(rf"^#{{1,{heading.count('#')}}} ", rest, maxsplit=1, flags=re.MULTILINE)[0]


@pytest.mark.parametrize("name", GENERATED)
def test_generated_parts_are_up_to_date(name: str) -> None:
    assert written(name) == PAGES[name].read_text("utf-8"), "run `make documents`"


def read_prose(path: Path) -> str:
    """The text without its code blocks, in which a comment looks like a heading."""
    return CODE_BLOCK.sub("", path.read_text("utf-8"))


def anchors(path: Path) -> set[str]:
    """The names that GitHub gives to the headings of a page."""
    headings = re.findall(r"^#+ (.+)$", read_prose(path), re.MULTILINE)
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}


def list_links(path: Path) -> Iterator[tuple[Path, str]]:
    """The file and the anchor of each link inside the project."""
    for link in re.findall(r"\]\(([^)]+)\)", read_prose(path)):
        file, _, anchor = link.partition("#")
        if "://" not in link:
            yield ((path.parent / file).resolve() if file else path), anchor


@pytest.mark.parametrize("path", DOCUMENTS, ids=lambda path: str(path.relative_to(ROOT)))
def test_every_link_leads_somewhere(path: Path) -> None:
    broken = [
        f"{target}#{anchor}"
        for target, anchor in list_links(path)
        if not target.exists() or (anchor and anchor not in anchors(target))
    ]
    assert broken == []


def test_every_page_is_at_most_two_links_from_the_readme() -> None:
    first = {target for target, _ in list_links(ROOT / "README.md") if target.suffix == ".md"}
    second = {target for path in first for target, _ in list_links(path)}
    assert set(DOCS.rglob("*.md")) - first - second == set()


def test_every_page_that_the_source_names_exists() -> None:
    sources = [*ROOT.glob("console/**/*.py"), *ROOT.glob("plugins/**/*.py"), ROOT / "Makefile"]
    named = {name for path in sources for name in re.findall(r"\bdocs/[\w/-]+\.md", path.read_text("utf-8"))}
    assert named
    assert [name for name in named if not (ROOT / name).exists()] == []


def test_every_path_of_the_source_in_a_sentence_exists() -> None:
    paths = re.findall(r"`((?:console|plugins|tests)/[\w/.-]+)`", "".join(map(read_prose, DOCUMENTS)))
    assert [path for path in paths if "NAME" not in path and not (ROOT / path).exists()] == []


def test_the_manual_uses_the_words_of_the_glossary() -> None:
    rows = re.findall(r"^\| .+ \| (.+) \|$", section("development/wording", "## One word for one thing"), re.MULTILINE)
    replaced = re.compile(rf"\b({'|'.join(', '.join(rows[1:]).split(', '))})s?\b", re.IGNORECASE)
    names_and_generated_parts = re.compile(r"<!-- (\w+) -->.*<!-- /\1 -->|`[^`]*`|\]\([^)]*\)", re.DOTALL)
    pages = {ROOT / "README.md", *DOCS.rglob("*.md")} - {DOCS / "development/wording.md"}
    found = {path.name: replaced.findall(names_and_generated_parts.sub("", read_prose(path))) for path in pages}
    assert {name: words for name, words in found.items() if words} == {}


def test_every_action_has_a_section() -> None:
    headings = ", ".join(re.findall(r"^### (.+)$", page("reference/actions"), re.MULTILINE)).split(", ")
    assert [action.name for action in ACTIONS if action.name not in headings] == []


def test_every_command_is_listed() -> None:
    text = page("reference/commands")
    context = click.Context(root)
    for name in root.list_commands(context):
        assert re.search(rf"`{name}\b", text), name


def documented_commands() -> Iterator[str]:
    """Every command line in a code block or in a sentence, without what is piped into it or out of it."""
    for path in DOCUMENTS:
        found = [*list_shell_lines(path), *re.findall(r"`(watchkeeper [^`]*)`", read_prose(path))]
        for line in found:
            if words := re.match(r"(?:\S*/)?watchkeeper( [^|#>…]*|$)", " ".join(line.split())):
                yield words[1]


@pytest.mark.parametrize(
    "line", sorted({line.strip() for line in documented_commands() if not PLACEHOLDER.search(line)})
)
def test_every_documented_command_is_one(line: str) -> None:
    command: click.Command = root
    words, context = shlex.split(line), None
    with suppress(click.exceptions.Exit, click.exceptions.NoArgsIsHelpError):  # `--version`, and the name of a group
        while True:
            context = command.make_context(command.name or "watchkeeper", words, parent=context)
            rest = [*context._protected_args, *context.args]
            if not isinstance(command, click.Group) or not rest:
                break
            _, found, words = command.resolve_command(context, rest)
            assert found is not None, rest
            command = found


def list_option_names(command: click.Command) -> Iterator[str]:
    """Those of the command and of all commands below it."""
    context = click.Context(command)
    for option in command.get_params(context):
        yield from (*option.opts, *option.secondary_opts)
    if isinstance(command, click.Group):
        for name in command.list_commands(context):
            yield from list_option_names(command.get_command(context, name))


def test_every_option_in_a_sentence_exists() -> None:
    known = {*list_option_names(root), *OPTIONS_OF_OTHER_PROGRAMS}
    spans = [span for path in DOCS.rglob("*.md") for span in re.findall(r"`([^`]+)`", read_prose(path))]
    commands = {"", *root.list_commands(click.Context(root)), *(action.name for action in ACTIONS)}
    own_spans = [span for span in spans if re.split(r" |--", span)[0] in commands]
    assert {name for span in own_spans for name in re.findall(r"--[\w-]+", span)} - known == set()


def test_every_runbook_condition_and_selector_is_listed() -> None:
    text = page("reference/runbooks")
    names = [path.stem for path in (ROOT / "console/change/runbook/bundled").glob("*.toml")]
    assert [name for name in (*names, *CONDITIONS, *TARGET_CONDITIONS, *SELECTORS) if f"`{name}`" not in text] == []


def test_the_bundled_runbooks_use_only_documented_fields() -> None:
    paths = (ROOT / "console/change/runbook/bundled").rglob("*.toml")
    used = {name for path in paths for name in re.findall(r"^ *(\w+) = ", path.read_text("utf-8"), re.MULTILINE)}
    assert used - set(re.findall(r"`(\w+)(?:`| = )", page("reference/runbooks"))) == set()


def test_the_runbook_example_is_valid() -> None:
    [text] = re.findall(r"```toml\n(#:schema .*?)```", page("reference/runbooks"), re.DOTALL)
    Runbook.decode("example", text, Path("example.toml"))
    assert Draft202012Validator(make_schema()).is_valid(tomllib.loads(text))


def test_the_cluster_file_example_is_valid() -> None:
    text = re.findall(r"```toml\n(.*?)```", section("reference/cluster-file", "## Example"), re.DOTALL)[0]
    file = ClusterFile.decode(text, Path("example.toml"), PLUGINS)
    assert file.layout.nodes


def settings() -> Iterator[tuple[str, str, type[Any]]]:
    """(heading, plugin, its settings) of every bundled plugin."""
    for port in PORT_NAMES:
        for name in PLUGINS.list_names():
            try:
                provided = PLUGINS.load(name, port)
            except PluginError:
                continue
            if PLUGINS.describe_origin(name) == "bundled":
                yield port, name, provided.Settings


def in_toml(value: object) -> str:
    """A default as the page writes it."""
    if value is None:
        return "none"
    if isinstance(value, list | tuple):
        return f"`[{', '.join(in_toml(one).strip('`') for one in value)}]`"
    if isinstance(value, bool):
        return f"`{str(value).lower()}`"
    return f'`"{value}"`' if isinstance(value, str) else f"`{value}`"


def rows(table: type[Any]) -> Iterator[str]:
    """How the row of each field must begin."""
    for field in msgspec.structs.fields(table):
        default = field.default_factory() if field.default_factory is not msgspec.NODEFAULT else field.default
        yield f"| `{field.encode_name}` | {'required' if default is msgspec.NODEFAULT else in_toml(default)} |"


@pytest.mark.parametrize(
    ("heading", "table"), [("## `[[nodes]]`", NodeTable), ("## `[watch]`", WatchTable), ("## `[safety]`", SafetyTable)]
)
def test_every_field_of_the_cluster_file_is_described(heading: str, table: type[Any]) -> None:
    text = section("reference/cluster-file", heading)
    assert [row for row in rows(table) if row not in text] == []


def test_every_table_of_the_cluster_file_is_described() -> None:
    text = page("reference/cluster-file")
    for field in msgspec.structs.fields(ClusterTable):
        assert re.search(rf"^(\| `|## .*\[){field.name}\b", text, re.MULTILINE), field.name


@pytest.mark.parametrize(
    ("port", "plugin", "table"), [pytest.param(*one, id=f"{one[1]}-{one[0]}") for one in settings()]
)
def test_every_setting_of_a_plugin_is_described(port: str, plugin: str, table: type[Any]) -> None:
    text = page("reference/cluster-file")
    parts = re.split(r"^##+ ", text, flags=re.MULTILINE)
    described = "".join(part for part in parts if f"`{plugin}`" in part.partition("\n")[0])
    described += '| `ca_file` | `""` |'  # the page describes it once, for all plugins
    assert [row for row in rows(table) if row not in described] == []


def test_every_released_json_key_is_described() -> None:
    released = read_released(LAST_RELEASE, "documents")
    text = page("reference/json")
    for name, keys in released.items():
        names = {re.sub(r"\[\]|^\$|\*", "", key).rpartition(".")[2] for key in keys if "libraries." not in key}
        assert [one for one in names if not re.search(rf"(?<!\w){re.escape(one)}(?!\w)", text)] == [], name
