"""Themes: reading, saving, contrast, and states that are recognisable without colour."""

from functools import partial
from itertools import product
from pathlib import Path

import pytest
from textual.color import Color
from textual.theme import Theme

from console.cluster.snapshot import Health
from console.config.clusterfile import ClusterFile
from console.ports.plugins import PluginLoader, find_bundled_dir
from console.tui import run_console
from console.tui.app import Console
from console.tui.themes import ThemeLibrary, get_variable_defaults, read_saved_theme, save_theme
from console.tui.widgets.symbols import CELL_BY_HEALTH
from tests.cluster.pictures import calm, primary_lost
from tests.tui.driver import drive
from tests.tui.fakes import StillSession, console_on

pytestmark = pytest.mark.virtual_time

ALL = ThemeLibrary.from_folders([find_bundled_dir("themes")]).themes
OURS = tuple(theme for theme in ALL if not theme.ansi)
"""Themes that do not use the colours of the terminal."""
VGA = {
    "black": "#000000",
    "red": "#aa0000",
    "green": "#00aa00",
    "yellow": "#aa5500",
    "blue": "#0000aa",
    "magenta": "#aa00aa",
    "cyan": "#00aaaa",
    "white": "#aaaaaa",
    "bright_black": "#555555",
    "bright_red": "#ff5555",
    "bright_green": "#55ff55",
    "bright_yellow": "#ffff55",
    "bright_blue": "#5555ff",
    "bright_magenta": "#ff55ff",
    "bright_cyan": "#55ffff",
    "bright_white": "#ffffff",
}
"""The palette of a Linux console."""
WORDS = ("foreground", "success", "error", "warning", "primary", "quiet", "unknown", "changing", "off")
GROUNDS = ("background", "surface", "cursor")
ON_PANEL = ("foreground", "primary", "success", "error", "unknown")
CUBE = {0, 0x5F, 0x87, 0xAF, 0xD7, 0xFF}


def colours(theme: Theme) -> dict[str, Color]:
    generated = {**get_variable_defaults(theme), **theme.to_color_system().generate(), **theme.variables}
    return {name: Color.parse(generated[name]) for name in {*WORDS, *GROUNDS, "panel", "loud", "on-loud"}}


def contrast(one: Color, other: Color) -> float:
    lighter, darker = sorted((_luminance(one), _luminance(other)), reverse=True)
    return (lighter + 0.05) / (darker + 0.05)


def _luminance(colour: Color) -> float:
    return 0.2126 * _linear(colour.r) + 0.7152 * _linear(colour.g) + 0.0722 * _linear(colour.b)


def _linear(part: int) -> float:
    share = part / 255
    return share / 12.92 if share <= 0.04045 else ((share + 0.055) / 1.055) ** 2.4


@pytest.mark.parametrize("theme", OURS, ids=lambda theme: theme.name)
def test_all_text_has_enough_contrast_on_every_background(theme: Theme) -> None:
    named = colours(theme)
    pairs = [*product(WORDS, GROUNDS), *product(ON_PANEL, ["panel"]), ("on-loud", "loud"), ("background", "primary")]
    least = 7.0 if theme.name == "high-contrast" else 4.5
    poor = {f"{w} on {g}": round(contrast(named[w], named[g]), 2) for w, g in pairs}
    assert {pair: ratio for pair, ratio in poor.items() if ratio < least} == {}


@pytest.mark.parametrize("theme", OURS, ids=lambda theme: theme.name)
@pytest.mark.real_time
def test_every_colour_is_one_of_the_256_so_that_nothing_shifts_over_ssh(theme: Theme) -> None:
    given = [theme.primary, theme.secondary, theme.warning, theme.error, theme.success, theme.accent]
    given += [theme.foreground, theme.background, theme.surface, theme.panel, *theme.variables.values()]
    for text in given:
        red, green, blue = Color.parse(str(text)).rgb
        grey = red == green == blue and (red - 8) % 10 == 0
        assert grey or {red, green, blue} <= CUBE, text


@pytest.mark.real_time
def test_there_are_five_themes() -> None:
    names = {theme.name for theme in ALL}
    assert names == {"watchkeeper-dark", "watchkeeper-light", "high-contrast", "colour-blind-safe", "terminal"}


@pytest.mark.real_time
def test_the_sixteen_colours_can_be_read_on_a_linux_console() -> None:
    theme = ThemeLibrary.from_folders([find_bundled_dir("themes")]).find("terminal")
    given = {name: str(getattr(theme, name)) for name in ("primary", "success", "warning", "error", "accent")}
    given |= {name: str(theme.variables[name]) for name in ("unknown", "changing", "off", "cursor", "loud", "on-loud")}
    named = {name: Color.parse(VGA[value.removeprefix("ansi_")]) for name, value in given.items()}
    white, black = Color.parse(VGA["white"]), Color.parse(VGA["black"])
    words = {name: one for name, one in named.items() if name not in ("cursor", "loud", "on-loud")} | {"default": white}
    poor = {name: contrast(one, black) for name, one in words.items()}
    assert {name: ratio for name, ratio in poor.items() if ratio < 4.5} == {}
    assert contrast(named["on-loud"], named["loud"]) >= 4.5
    on_cursor = {name: contrast(one, named["cursor"]) for name, one in words.items()}
    assert {name: ratio for name, ratio in on_cursor.items() if ratio < 3.0} == {}


# The matrices of severity 1.0 in Machado, Oliveira and Fernandes, "A Physiologically-based Model for Simulation of
# Color Vision Deficiency" (2009).
DEFICIENT = {
    "protanopia": ((0.152286, 1.052583, -0.204868), (0.114503, 0.786281, 0.099216), (-0.003882, -0.048116, 1.051998)),
    "deuteranopia": ((0.367322, 0.860646, -0.227968), (0.280085, 0.672501, 0.047413), (-0.011820, 0.042940, 0.968881)),
    "tritanopia": ((1.255528, -0.076749, -0.178779), (-0.078411, 0.930809, 0.147602), (0.004733, 0.691367, 0.303900)),
}


def seen_with(deficiency: str, colour: Color) -> tuple[float, float, float]:
    """A colour as seen with a colour vision deficiency, in CIE L*a*b*."""
    rows = DEFICIENT[deficiency]
    linear = [_linear(part) for part in colour.rgb]
    red, green, blue = (min(1.0, max(0.0, sum(a * b for a, b in zip(row, linear, strict=True)))) for row in rows)
    xyz = (
        (0.4124 * red + 0.3576 * green + 0.1805 * blue) / 0.9505,
        0.2126 * red + 0.7152 * green + 0.0722 * blue,
        (0.0193 * red + 0.1192 * green + 0.9505 * blue) / 1.0890,
    )
    x, y, z = (part ** (1 / 3) if part > 0.008856 else 7.787 * part + 16 / 116 for part in xyz)
    return 116 * y - 16, 500 * (x - y), 200 * (y - z)


@pytest.mark.parametrize("deficiency", DEFICIENT)
def test_the_colour_blind_safe_theme_keeps_its_states_apart(deficiency: str) -> None:
    named = colours(ThemeLibrary.from_folders([find_bundled_dir("themes")]).find("colour-blind-safe"))
    states = ("success", "error", "unknown", "changing")
    seen = {name: seen_with(deficiency, named[name]) for name in states}
    apart = {
        (one, other): sum((a - b) ** 2 for a, b in zip(seen[one], seen[other], strict=True)) ** 0.5
        for number, one in enumerate(states)
        for other in states[number + 1 :]
    }
    assert {pair: round(distance) for pair, distance in apart.items() if distance < 15} == {}


async def test_the_selected_theme_is_previewed_and_esc_restores_the_previous_one() -> None:
    app = console_on(StillSession(calm()))
    async with drive(app, (80, 24)) as pilot:
        before = app.theme
        await pilot.press("T")
        await pilot.pause()
        await pilot.press("home")
        await pilot.pause()
        assert app.theme != before
        await pilot.press("escape")
        await pilot.pause()
        assert app.theme == before


@pytest.mark.thorough
async def test_a_theme_is_saved_for_a_cluster(tmp_path: Path) -> None:
    app = console_on(StillSession(calm()), tmp_path)
    async with drive(app, (80, 24)) as pilot:
        await pilot.press("T")
        await pilot.pause()
        await pilot.press("home", "x")
        await pilot.pause()
        kept = app.theme
        assert kept != "watchkeeper-dark"
    assert read_saved_theme(tmp_path, "passwork-prod") == kept
    assert read_saved_theme(tmp_path, "another") is None
    save_theme(tmp_path, "another", "high-contrast")
    assert read_saved_theme(tmp_path, "passwork-prod") == kept


def test_an_invalid_file_of_saved_themes_is_ignored(tmp_path: Path) -> None:
    (tmp_path / "themes.toml").write_text("= nothing")
    assert read_saved_theme(tmp_path, "prod") is None


def find_own_colours(app: Console) -> set[str]:
    """The colours on the screen that are not among the sixteen of the terminal."""
    styles = {segment.style for strip in app.screen._compositor.render_strips() for segment in strip if segment.style}
    drawn = [colour for style in styles for colour in (style.color, style.bgcolor) if colour]
    return {colour.name for colour in drawn if not colour.is_system_defined}


@pytest.mark.thorough
async def test_the_main_screens_use_only_the_sixteen_colours_of_the_terminal() -> None:
    app = console_on(StillSession(primary_lost()))
    async with drive(app, (80, 24)) as pilot:
        assert find_own_colours(app)
        app.theme = "terminal"
        await pilot.pause()
        dashboard = app.screen
        assert find_own_colours(app) == set()
        for key in (*"2345678alT", "enter", "question_mark", "ctrl+p"):
            await pilot.press(key)
            await pilot.pause(0.1)
            assert app.screen is not dashboard, key
            assert find_own_colours(app) == set(), key
            await pilot.press("escape")
            assert app.screen is dashboard, key


def test_an_invalid_theme_is_reported_and_the_others_are_available(tmp_path: Path) -> None:
    (tmp_path / "a.toml").write_text('name = "mine"\nprimary = "#005faf"\n')
    (tmp_path / "b.toml").write_text('name = "bad"\nprimary = "#005faf"\nbackgroud = "#000000"\n')
    (tmp_path / "c.toml").write_text('name = "worse"\nprimary = "bleu"\n')
    (tmp_path / "d.toml").write_text("name = ")
    shelf = ThemeLibrary.from_folders([find_bundled_dir("themes"), tmp_path])
    assert shelf.find("mine").primary == "#005faf"
    assert len(shelf.errors) == 3
    assert "unknown field 'backgroud'; did you mean 'background'?" in shelf.errors[0]
    assert "'primary' is not a colour: 'bleu'" in shelf.errors[1]


@pytest.mark.parametrize(
    ("entry", "problem"),
    [("variables = 7", "'variables' must be a table"), ("accent = {a = true}", "'accent' must be a text in quotes")],
)
def test_a_value_of_the_wrong_type_is_reported_in_plain_words(tmp_path: Path, entry: str, problem: str) -> None:
    path = tmp_path / "a.toml"
    path.write_text(f'name = "mine"\nprimary = "#005faf"\n{entry}\n')
    assert ThemeLibrary.from_folders([tmp_path]).errors == (f"theme file {path} ignored: {problem}",)


def test_an_unknown_theme_is_reported_with_the_nearest_name() -> None:
    with pytest.raises(ValueError, match="did you mean 'high-contrast'"):
        ThemeLibrary.from_folders([find_bundled_dir("themes")]).find("high-contrst")


def test_an_unknown_theme_in_a_cluster_file_is_reported_and_the_saved_one_is_used(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    opened: list[Console] = []

    def no_screen(console: Console, **_: object) -> None:
        opened.append(console)

    monkeypatch.setattr(Console, "run", no_screen)
    monkeypatch.setattr("console.tui.set_cluster_cli_options", lambda *_: None)  # it applies to the whole process
    save_theme(tmp_path, "prod", "watchkeeper-light")
    path = tmp_path / "prod.toml"
    path.write_text('name = "prod"\ntheme = "watchkeeper-lihgt"\n')
    file = ClusterFile.read(path, PluginLoader((find_bundled_dir("plugins"),)))
    run = partial(run_console, file, tmp_path, read_only=True, config_dir=tmp_path)
    assert run(theme=None) == 0
    [console] = opened
    assert console.theme == "watchkeeper-light"
    assert "did you mean 'watchkeeper-light'?" in console.theme_library.errors[-1]
    assert run(theme="watchkeeper-drak") == 2
    assert len(opened) == 1


@pytest.mark.thorough
async def test_a_theme_without_our_own_names_still_draws(tmp_path: Path) -> None:
    (tmp_path / "a.toml").write_text('name = "mine"\nprimary = "#005faf"\n')
    app = console_on(StillSession(primary_lost()), themes=tmp_path)
    async with drive(app) as pilot:
        app.theme = "mine"
        await pilot.pause()
        assert app.current_theme.name == "mine"


@pytest.mark.thorough
async def test_invalid_themes_are_reported_when_the_console_opens(tmp_path: Path) -> None:
    (tmp_path / "a.toml").write_text("name = ")
    app = console_on(StillSession(calm()), themes=tmp_path)
    async with drive(app, (80, 24)) as pilot:
        assert any("a.toml ignored: " in notice for notice in pilot.notices)


@pytest.mark.thorough
async def test_no_color_removes_all_colours_and_states_are_still_words(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("NO_COLOR", "1")
    app = console_on(StillSession(primary_lost()))
    async with drive(app):
        strips = app.screen._compositor.render_strips(app.screen.size)
        drawn = [segment for strip in strips for segment in strip]
        assert not any(s.style and (s.style.color or s.style.bgcolor) for s in drawn)
        assert "PRODUCTION" in {s.text.strip() for s in drawn if s.style and s.style.reverse}
        text = "".join(segment.text for segment in drawn)
        for word in ("DOWN", "SECONDARY", "■ There is no Primary", "PRODUCTION", "NO PRIMARY"):
            assert word in text


def test_unknown_differs_from_up_and_down_in_word_and_colour() -> None:
    unknown, up, down = (CELL_BY_HEALTH[health] for health in (Health.UNKNOWN, Health.UP, Health.DOWN))
    assert len({unknown.text, up.text, down.text}) == 3
    assert len({unknown.style, up.style, down.style}) == 3
    for theme in OURS:
        named = colours(theme)
        assert len({named["unknown"], named["success"], named["error"]}) == 3
