"""Options that every command has: the cluster and the state directory."""

import os
import sys
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click
lazy import platformdirs

from console.base.system.files import expand_home
from console.base.values.duration import DURATION_FORMAT_HINT, Duration, format_rounded_duration
from console.cli.common.echo import echo
lazy from console import lab
lazy from console.config.clusterfile import ClusterFile
lazy from console.config.locations import LAB_CLUSTER_FILE, find_clusters, select_state_dir
lazy from console.ports.plugins import PluginLoader, find_bundled_dir

if TYPE_CHECKING:  # a dataclass loads the types of its fields, even if their import is lazy
    from console.cli.common.background import BackgroundLoop
    from console.session import Session

APP_NAME = "watchkeeper"
PATH_OPTION_TYPE = click.Path(path_type=Path)
CLUSTER_OPTION_HELP = "Cluster file, or its name (default: WATCHKEEPER_CLUSTER, else the only one, else the lab)."
STATE_DIR_HELP = "Directory of the journal and the lab (default: WATCHKEEPER_STATE_DIR, or as `info` shows)."
EVIDENCE_OPTION = click.option(
    "--evidence", "with_quotes", is_flag=True, help="Include text from logs and health checks; it can contain secrets."
)
JSON_OPTION = click.option("--json", "as_json", is_flag=True, help="Print one JSON document.")
JSON_LINES_OPTION = click.option("--json", "as_json", is_flag=True, help="Print one JSON object per line.")


class FreeText(click.ParamType[str]):
    """A text for people. Bytes that are not UTF-8, as from a terminal in Latin-1, are replaced: no store takes them."""

    name = "text"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> str:
        return str(value).encode(errors="surrogateescape").decode(errors="replace")


def make_reason_option(help: str) -> Callable[[Any], Any]:
    return click.option("--reason", default="", type=FreeText(), help=help)


class DurationRange(click.FloatRange):
    """Seconds, from a text such as `30s` or `2min`."""

    def __init__(self, max: float | None = None) -> None:
        super().__init__(min=0, max=max)

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> float:
        try:
            seconds = float(Duration(value))
        except ValueError:
            self.fail(f"expected {DURATION_FORMAT_HINT}, got '{value}'", param, ctx)
        return float(super().convert(seconds, param, ctx))

    def _describe_range(self) -> str:
        return "from 0 s" if self.max is None else f"from 0 s to {format_rounded_duration(self.max)}"


class UsageError(click.ClickException):
    """A usage or configuration error: one sentence, exit code 2."""

    exit_code = 2


def can_show_tui() -> bool:
    """Whether stdin, stdout and stderr are a terminal. Raises UsageError if that terminal cannot show screens."""
    if not all(stream.isatty() for stream in (sys.stdin, sys.stdout, sys.stderr)):
        return False
    if (term := os.environ.get("TERM", "")) in ("", "dumb"):
        reason = f"TERM={term}" if term else "TERM is not set"
        raise UsageError(f"This terminal cannot show the full-screen UI ({reason}). Use `watchkeeper --plain`")
    return True


@dataclass
class Settings:
    """The options that are allowed before and after any command."""

    cluster: str | None = None
    state_dir_option: Path | None = None
    read_only: bool = False
    plain: bool = False
    ascii_only: bool = False
    background_loop: "BackgroundLoop | None" = None  # noqa: UP037
    """The event loop of the plain prompt, which runs in another thread."""
    session: "Session | None" = None  # noqa: UP037
    """The session of that prompt; its commands use it instead of opening another one."""
    interactive: bool = False
    """Whether a person types at the plain prompt, who can be asked for missing values."""
    selected_path: Path | None = None
    """The cluster file, once it has been found."""

    @property
    def config_dir(self) -> Path:
        """The directory of the user's clusters, plugins, runbooks and themes."""
        return platformdirs.user_config_path(APP_NAME)

    @property
    def state_dir(self) -> Path:
        """The directory of the journal and the recording of the selected cluster."""
        main = self.main_state_dir
        if self.selected_path is not None:
            return select_state_dir(main, self.selected_path)
        lab_state_dir = select_state_dir(main, main / LAB_CLUSTER_FILE)
        is_demo = lab_state_dir != main and (self._selection == "lab" or self._select_lab_by_default())
        return lab_state_dir if is_demo else main

    @property
    def main_state_dir(self) -> Path:
        """The directory of the labs, and of the journal unless the selected cluster is the lab of a demo."""
        given = self.state_dir_option or os.environ.get("WATCHKEEPER_STATE_DIR")
        if not given:
            return platformdirs.user_state_path(APP_NAME)
        path = expand_home(given)
        if str(path).startswith("~"):
            raise UsageError(f"The state directory {given} begins with an unknown user: write ~/ for your own home")
        return path.absolute()

    @property
    def plugins(self) -> PluginLoader:
        """The plugin loader; bundled plugins come first, so that a user's file cannot silently replace one."""
        return PluginLoader((find_bundled_dir("plugins"), self.config_dir / "plugins"))

    def find_clusters(self) -> dict[str, Path]:
        """The cluster files of the user and of the site, by name."""
        return find_clusters(self.config_dir)

    @property
    def has_cluster(self) -> bool:
        """Whether a cluster was selected, a cluster file exists, or the lab runs."""
        return bool(self._selection or self.find_clusters()) or os.access(
            self.main_state_dir / LAB_CLUSTER_FILE, os.F_OK
        )

    @property
    def cluster_files_to_choose_from(self) -> list[Path]:
        """The cluster files, if there are several and none was selected; else empty."""
        known = list(self.find_clusters().values())
        return known if self._selection is None and len(known) > 1 else []

    def read_cluster_file(self) -> ClusterFile:
        """The selected cluster file. Raises UsageError, ClusterFileError or LabError."""
        if self.session is not None and self.cluster is None:
            return self.session.file
        return ClusterFile.read(self.find_cluster_path(), self.plugins)

    def find_open_session(self, file: ClusterFile) -> Session | None:
        """The session of the plain prompt, if it uses this file."""
        return self.session if self.session is not None and self.session.file is file else None

    def find_cluster_path(self) -> Path:
        """The path of the selected cluster file. Raises UsageError or LabError."""
        if self.session is not None and self.cluster is None:
            return self.session.file.path
        self.selected_path = self._find_named_path(self._selection) if self._selection else self._find_only_path()
        return self.selected_path

    @property
    def _selection(self) -> str | None:
        """The name or path that the user has given."""
        return self.cluster or os.environ.get("WATCHKEEPER_CLUSTER")

    def _select_lab_by_default(self) -> bool:
        """Select the lab and say so, if it runs and there is no other cluster; returns whether it was selected."""
        if self._selection or not os.access(self.main_state_dir / LAB_CLUSTER_FILE, os.F_OK) or self.find_clusters():
            return False
        echo(f"Using the running lab, because there is no cluster file in {self.config_dir / 'clusters'}.", err=True)
        self.cluster = "lab"
        return True

    def _find_only_path(self) -> Path:
        if self._select_lab_by_default():
            return self._find_named_path("lab")
        known = self.find_clusters()
        if len(known) == 1:
            return next(iter(known.values()))
        if known:
            raise UsageError(f"Several clusters found. Select one with --cluster NAME; available: {', '.join(known)}")
        raise UsageError(
            f"No cluster file in {self.config_dir / 'clusters'}. Give one with --cluster FILE, "
            "create one with `watchkeeper init HOST`, or try `watchkeeper demo`"
        )

    def _find_named_path(self, selected: str) -> Path:
        if selected == "lab":
            return Path(lab.status("lab", self.main_state_dir).cluster_file)
        known = self.find_clusters()
        if selected in known:
            return known[selected]
        path = expand_home(selected)
        if path.exists() or path.suffix == ".toml" or "/" in selected:
            return path
        names = ", ".join([*known, "lab"])
        raise UsageError(f"No cluster '{selected}': no such file or name; available: {names}")


def with_common_options[CommandT: Callable[..., Any]](command: CommandT) -> CommandT:
    """Add the options that every command has."""
    option = partial(click.option, expose_value=False, callback=_store_option)
    cluster = option("--cluster", metavar="FILE|NAME", help=CLUSTER_OPTION_HELP)
    state_dir = option("--state-dir", "state_dir_option", metavar="DIR", type=PATH_OPTION_TYPE, help=STATE_DIR_HELP)
    return cluster(state_dir(command))


def get_settings() -> Settings:
    """The settings of the current command."""
    return click.get_current_context().ensure_object(Settings)


def _store_option(context: click.Context, parameter: click.Parameter, value: Any) -> None:
    if value is not None:
        setattr(context.ensure_object(Settings), str(parameter.name), value)
