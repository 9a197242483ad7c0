"""Opens the screens that keys, typed commands and the finder lead to. It is loaded when the first one is needed."""

import asyncio
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import Any

from textual.screen import Screen

from console.base.system.error import OperatorError
from console.base.values.text import clean, join_names
from console.change.actions.members.promote import resolve_promote_alias
from console.change.engine.run import Run
from console.change.operations.nodes.node_state import is_down
from console.change.planning.registry import find_action
from console.change.replacement.machines import Replacement, define_replacement, require_machine
from console.change.runbook import Runbook
from console.change.runbook.batch import make_batch_runbook
from console.change.runbook.dry_run import DryRunStage
from console.change.runbook.library import load_runbook
from console.change.runbook.progress import RunbookProgress
from console.change.runbook.selectors import order_for_fewest_elections
from console.change.values.action import ParameterValue
from console.cluster.findings.finding import NextStep
from console.cluster.findings.titles import make_title
from console.cluster.snapshot import Admin, Finding
from console.cluster.verdict.next_step import find_row_for_finding, suggest_next_step
from console.config.clusterfile import ClusterFile
from console.config.node_names import complete_node_name
from console.presentation import search
from console.presentation.card import list_causes
from console.presentation.lines import capitalize
from console.presentation.main_actions import MAIN_ACTIONS
from console.presentation.search import Entry
from console.tui import create_manual_screen, quitting
from console.tui.app import Console
from console.tui.commandline import NODE_VERBS, PASSWORD_VERBS, REPLAY_VERBS, parse_arguments, parse_command
from console.tui.commands import COMMANDS_BY_ID, Command
from console.tui.replay_navigation import ReplayNavigator
from console.tui.runbook_driver import RunbookDriver
from console.tui.screens.connections import ConnectionsScreen
from console.tui.screens.file_update import FileUpdateDialog
from console.tui.screens.finder import Finder
from console.tui.screens.findings import FindingsScreen
from console.tui.screens.headroom import draw_headroom
from console.tui.screens.help import HelpScreen
from console.tui.screens.history import HistoryScreen
from console.tui.screens.interrupted import InterruptedRunsScreen
from console.tui.screens.logs.screen import LogScreen
from console.tui.screens.new_host import AdoptMemberDialog, NewHostDialog
from console.tui.screens.node.actions import ActionMenu
from console.tui.screens.node.output import RawOutputScreen
from console.tui.screens.node.screen import DetailScreen
from console.tui.screens.operations import OperationsScreen
from console.tui.screens.password import ask_for_secrets, ask_for_sudo_password, renew_passwords
from console.tui.screens.plan.run import RunScreen
from console.tui.screens.plan.screen import PlanScreen
from console.tui.screens.replacement import NewMachineDialog, ReplacementScreen
from console.tui.screens.runbooks.library import RunbooksScreen
from console.tui.screens.runbooks.preview import RunbookPreviewScreen
from console.tui.screens.runbooks.run import RunbookRunScreen
from console.tui.screens.text import TextScreen
from console.tui.screens.themes import ThemesScreen
from console.tui.screens.what_if.screen import WhatIfScreen
from console.tui.themes import save_theme
from console.tui.view import show_errors
from console.tui.widgets.common import is_command_enabled
from console.tui.widgets.table import Table

SERVICE_READ_TIMEOUT_S = 2.0
"""How long the next step of a finding waits for the state of a service."""
FILE_FAULTS = ("fail", "heal")
"""The faults of the lab that change a load balancer's file. It is then tested at once, and not minutes later."""
NO_LOGS_IN_REPLAY = "Not available in a replay: logs are not recorded. The findings have the errors that were quoted"


class Navigator(ReplayNavigator):
    """Navigation between the screens of one cluster; it also owns the runbook, which outlives its screens."""

    def __init__(self, app: Console) -> None:
        super().__init__(app)
        self.runbook_driver = RunbookDriver(app, lambda: app.feed.session.snapshot)
        self._has_shell = False
        app.dashboard.follow_runbook(self.runbook_driver)

    def create_view(self, name: str) -> Screen[Any]:
        app = self._app
        feed = app.feed
        if name == "runbooks" and self.runbook_driver.is_active:
            return RunbookRunScreen(feed, self.runbook_driver)
        views: dict[str, Callable[[], Screen[Any]]] = {
            "topology": lambda: WhatIfScreen(feed),
            "timeline": lambda: HistoryScreen(feed, app.journal_folder, app.cluster, "all"),
            "findings": lambda: FindingsScreen(feed),
            "runbooks": lambda: RunbooksScreen(feed, app.config_dir),
            "journal": lambda: HistoryScreen(feed, app.journal_folder, app.cluster, "changes"),
            "headroom": lambda: TextScreen("Headroom and scaling", partial(draw_headroom, feed), feed),
            "unfinished": lambda: InterruptedRunsScreen(feed, self.runbook_driver, app.config_dir),
            "connections": lambda: ConnectionsScreen(feed),
            "operations": lambda: OperationsScreen(feed),
            "themes": lambda: ThemesScreen(feed, app.theme_library),
        }
        return views[name]()

    def open_plan(
        self,
        action: str,
        target: str,
        values: Mapping[str, ParameterValue] | None = None,
        reason: str = "",
        notes: tuple[str, ...] = (),
    ) -> None:
        """Show a plan, with a proposed reason and further notes; this changes nothing in the cluster."""
        feed = self._app.feed
        with show_errors(self._app):
            if feed.session.is_new_host(action, target):
                self._open_new_host_dialog(action, target, values or {})
            elif action == "end-operation" and not values:
                self._app.push_screen(OperationsScreen(feed, target))
            else:
                screen = PlanScreen(feed, action, target, values or {}, reason, notes)
                self._app.push_screen(screen, self.show_started_run)

    def _open_new_host_dialog(self, action: str, host: str, values: Mapping[str, ParameterValue]) -> None:
        """Ask for the host, then show its plan. Without a run, the host is forgotten again."""
        feed = self._app.feed
        parameters = {name: value for name, value in values.items() if name != "domain"}

        def finish(run: Run | None) -> None:
            feed.session.discard_unused_hosts()
            self.show_started_run(run)

        def show_plan(name: str | None) -> None:
            if name is not None:
                with show_errors(self._app):
                    self._app.push_screen(PlanScreen(feed, action, name, parameters), finish)
                    return
            finish(None)

        dialog = NewHostDialog(feed.session, find_action(action), host, str(values.get("domain", "")))
        self._app.push_screen(dialog, show_plan)

    def open_plans(
        self, action: str, targets: tuple[str, ...], values: Mapping[str, ParameterValue] | None = None
    ) -> None:
        """Show the plan for one target, or a runbook that plans several targets one after the other."""
        action, targets, values = resolve_promote_alias(action, targets, values or {})
        targets = tuple(self._app.feed.session.complete_target(action, target) for target in targets)
        if len(targets) < 2:
            self.open_plan(action, next(iter(targets), ""), values)
            return
        if values:
            self._app.show_notice("For several targets, set the options in the form", "warning")
        with show_errors(self._app):
            snapshot = self._app.feed.session.snapshot
            self.open_runbook(make_batch_runbook(snapshot, action, order_for_fewest_elections(snapshot, targets)))

    def open_action_menu(self, names: tuple[str, ...]) -> None:
        """Show the actions for these rows, then the plan of the chosen action."""

        def open_chosen(action: str | None) -> None:
            if action is not None:
                self.open_plans(action, names)

        if self._app.check_connected():
            self._app.push_screen(ActionMenu(self._app.feed, names), open_chosen)

    def open_page(self, page: str, tier: str, name: str) -> None:
        """Show the `detail`, `raw` output, `logs` or `operations` of one row."""
        if page == "detail":
            self._app.push_screen(DetailScreen(self._app.feed, tier, name, self._app.journal_folder))
        elif page == "logs":
            if self._check_logs_available():
                self._app.push_screen(LogScreen(self._app.feed, name))
        elif self._app.check_connected():
            feed = self._app.feed
            self._app.push_screen(RawOutputScreen(feed, tier, name) if page == "raw" else OperationsScreen(feed, name))

    def open_shell(self, node: str) -> None:
        """Give the terminal to a shell on a node; the screens stay as they are, and are drawn again after it."""
        if self._has_shell or not self._app.check_connected():
            return
        if refusal := self._app.feed.session.shell_refusal:
            self._app.show_notice(refusal, "warning")
        elif not node:
            self._app.show_notice("To open a shell, select a node on the dashboard first")
        else:
            self._has_shell = True
            self._app.run_worker(self._run_shell(node))

    async def _run_shell(self, node: str) -> None:
        greeting = clean(f"Shell on {node}. Watchkeeper keeps running; type exit to return.", 400)
        try:
            with show_errors(self._app):
                result = await self._app.live_feed.session.open_shell(node, partial(self._app.run_login, greeting))
                self._app.show_notice(capitalize(result))
        finally:
            self._has_shell = False

    def ask_for_secrets(self, refusal_by_question: Mapping[str, str]) -> None:
        ask_for_secrets(self._app, self._app.live_feed.session, refusal_by_question)

    def open_errors(self, finding: Finding | None = None) -> None:
        """Show the errors of all nodes.

        Those that began with this finding, by default that of the card, count as new.
        """
        if not self._check_logs_available():
            return
        snapshot = self._app.feed.session.snapshot
        evidence = snapshot.find_evidence(finding) if finding else None
        row = find_row_for_finding(finding.subject, snapshot) if finding else None
        _, node = row or self._app.dashboard.selected_node or ("", "")
        onset = evidence.onset if evidence else None
        self._app.push_screen(LogScreen(self._app.feed, node, shows_errors=True, fault_onset=onset))

    def _check_logs_available(self) -> bool:
        """Whether logs can be read. If not, a notice says why."""
        if self._app.feed.is_replay:
            self._app.show_notice(NO_LOGS_IN_REPLAY)
            return False
        return self._app.check_connected()

    def action_help(self) -> None:
        if not isinstance(self._app.screen, HelpScreen):
            self._app.push_screen(HelpScreen(self._app.keymap, self._app.feed, self._app.key_scopes))

    def action_manual(self) -> None:
        """Show the `manual_topic` of the current screen; without one, the contents."""
        if "manual" not in self._app.key_scopes:
            self._app.push_screen(create_manual_screen(self._app.feed, getattr(self._app.screen, "manual_topic", "")))

    def open_next_step(self, finding: Finding | None = None) -> None:
        """Open the next step of a finding, by default of that on the card."""
        if not self._app.check_connected():
            return
        if finding := finding or next(iter(list_causes(self._app.feed.session.snapshot)), None):
            self._app.run_worker(self._open_next_step(finding), group="next step", exclusive=True)
        else:
            self._app.show_notice("There is no next step: nothing is wrong or unfinished")

    async def _open_next_step(self, finding: Finding) -> None:
        """Show the plan, runbook or view that is the next step, or else the details of the subject."""
        session = self._app.feed.session
        screen = self._app.screen
        finding = next((other for other in session.snapshot.findings if other.key == finding.cause), finding)
        step = suggest_next_step(finding, session.snapshot)
        row = find_row_for_finding(finding.subject, session.snapshot)
        if row and (step.view or not step.can_be_opened) and is_down(session.snapshot, row[1]):
            # Services are read rarely: this one may have stopped since, and can then be started.
            with suppress(TimeoutError):
                async with asyncio.timeout(SERVICE_READ_TIMEOUT_S):
                    session.publish(await session.refresh_nodes(row[1]))
            step = suggest_next_step(finding, session.snapshot)
            if self._app.screen is not screen:
                return
        self._open_step(step, finding, row)

    def _open_step(self, step: NextStep, finding: Finding, row: tuple[str, str] | None) -> None:
        values = dict(step.repair.parameters) if step.repair else {}
        if step.action:
            self.open_plan(step.action, step.target, values, self._propose_reason(step, finding))
        elif step.repair and not step.can_be_opened:
            self._app.show_notice(capitalize(step.label))
        elif step.view == "logs":
            self.open_errors(finding)
        elif step.view == "operations":
            self.open_page("operations", "replica_set", step.target)
        elif step.opens_unfinished_runs:
            self._app.action_open_view("unfinished")
        elif step.member_to_adopt or step.node_to_update or step.machine_to_replace:
            with show_errors(self._app):
                self._open_change_of_nodes(step)
        elif step.runbook:
            runbook = load_runbook(step.runbook, self._app.config_dir)
            reason = make_title(finding)
            self._app.push_screen(RunbookPreviewScreen(self._app.feed, runbook, values=values, reason=reason))
        elif row:
            self.open_page("detail", *row)
        else:
            self._app.show_notice(f"Do this by hand: {step.label}")

    def _propose_reason(self, step: NextStep, finding: Finding) -> str:
        """Return the reason to propose for a step, which is usually the title of its finding.

        A drain or maintenance that is repeated keeps its reason, because it replaces the hold.
        """
        hold = self._app.feed.session.snapshot.find_hold(step.target)
        is_repeated = step.action in (Admin.DRAIN, Admin.MAINT)
        return hold.reason if hold and hold.reason and is_repeated else make_title(finding)

    def _open_change_of_nodes(self, step: NextStep) -> None:
        """Open the dialog that adopts a member, updates the cluster file, or replaces a machine.

        Raises OperatorError.
        """
        session = self._app.feed.session
        if step.member_to_adopt:
            self._app.push_screen(AdoptMemberDialog(session, step.member_to_adopt))
        elif step.node_to_update:
            self._app.push_screen(FileUpdateDialog(session, session.draft_file_update(step.node_to_update)))
        else:
            self._open_replacement(step.machine_to_replace)

    def action_reverse_last_change(self) -> None:
        """Show the plan of the action that reverses the last change."""
        if reversal := self._app.feed.last_change_reversal:
            self.open_plan(reversal.action, reversal.target, dict(reversal.parameters), notes=reversal.notes)
        elif self._app.check_connected():
            self._app.show_notice("There is no change of this console that a single action rolls back")

    def use_theme(self, name: str, save: bool) -> None:
        """Use a theme, and save it for this cluster if requested."""
        self._app.theme = name
        if not save:
            return
        try:
            path = save_theme(self._app.config_dir, self._app.cluster, name)
        except OSError as error:
            self._app.show_notice(f"Cannot save the theme: {error.strerror} ({self._app.config_dir})", "error")
        else:
            self._app.show_notice(f"Theme {name} saved for {self._app.cluster} in {path}")

    def _open_replacement(self, arguments: str) -> None:
        """Show the steps for `OLD NEW`; without the new host, ask for it first. Raises OperatorError."""
        feed = self._app.feed
        layout = feed.session.file.layout

        def show_steps(replacement: Replacement | None) -> None:
            if replacement:
                self._app.push_screen(ReplacementScreen(feed, replacement))

        hosts, options = parse_arguments(arguments)
        domain = str(options.pop("domain", ""))
        if options or len(hosts) not in (1, 2):
            raise OperatorError("Type: replace OLD NEW, and optionally --domain NAME")
        machine = require_machine(layout, feed.session.snapshot, hosts[0])[0].machine_name
        if len(hosts) == 1:
            self._app.push_screen(NewMachineDialog(feed.session, machine, domain), show_steps)
        else:
            show_steps(define_replacement(layout, feed.session.snapshot, machine, hosts[1], domain))

    def open_runbook(self, runbook: Runbook, resumed_run: RunbookProgress | None = None) -> None:
        """Show the preview of a runbook, to start it or to resume one of its runs."""
        self._app.push_screen(RunbookPreviewScreen(self._app.feed, runbook, resumed_run))

    async def start_runbook(
        self,
        runbook: Runbook,
        values: Mapping[str, ParameterValue],
        reason: str,
        resumed_id: str,
        dry_run: Sequence[DryRunStage],
    ) -> None:
        """Start the runbook of the preview, or resume the run with this ID, as its dry run was confirmed."""
        session = self._app.feed.session
        try:
            if resumed_id:
                await self.runbook_driver.resume(session, resumed_id, dry_run)
            else:
                await self.runbook_driver.start(session, runbook, values, reason, dry_run)
        except OperatorError as error:
            self._app.show_notice(str(error), "error")
            if isinstance(self._app.screen, RunbookPreviewScreen):
                self._app.screen.start_requested = False
            return
        self._clear_marks()
        self._app.show_view("runbooks")

    def action_show_progress(self) -> None:
        """Show the running change, or the last one."""
        if run := self._app.feed.current_run:
            self._app.push_screen(RunScreen(self._app.feed, run))
        elif self._app.check_connected():
            self._app.show_notice("No change is running, and none was made in this session")

    def show_started_run(self, run: Run | None) -> None:
        if run is not None:
            self._clear_marks()
            # Not `feed.run`: another one may be running; then this one is refused.
            self._app.push_screen(RunScreen(self._app.feed, run), lambda _: self._offer_file_update(run))

    def _offer_file_update(self, run: Run) -> None:
        session = self._app.live_feed.session
        if update := session.find_update_after(run):
            self._app.push_screen(FileUpdateDialog(session, update))

    def _clear_marks(self) -> None:
        """Remove the marks after an action has started, so that the next one does not apply to these rows again."""
        for table in (table for screen in self._app.screen_stack for table in screen.query(Table)):
            table.marked_names = frozenset()

    async def action_open_finder(self, text: str = "") -> None:
        """Open the finder, and wait until it is open: the next keys belong to it."""
        await self._app.push_screen(Finder(text, list(self.list_entries()), tuple(self._faults)))

    def list_entries(self) -> Iterator[Entry]:
        """Everything that is possible on the current screen, in the order in which equally good matches are listed."""
        app = self._app
        commands = {
            command: Entry(command.title, command.help, keys.split()[0], command.id)
            for keys, command in app.keymap.list_commands(*app.key_scopes, "view")
            if command.opens_view or command.scope in app.key_scopes
            if is_command_enabled(app.screen, command) and command.title != "find"
            if command.id.removeprefix("dashboard.") not in MAIN_ACTIONS  # each is listed with its targets
        }
        yield from (entry for command, entry in commands.items() if command.opens_view)
        if snapshot := app.feed.snapshot:
            yield from search.list_node_entries(snapshot)
            if app.feed.connected:
                yield from search.list_action_entries(snapshot, app.dashboard.selected_node)
                yield from search.list_runbook_entries(app.config_dir)
            yield from search.list_incident_entries(app.feed.tracker.incidents if app.feed.tracker else (), snapshot.at)
            yield from search.list_fault_entries(snapshot, self._faults)
        yield from (entry for command, entry in commands.items() if not command.opens_view)
        if snapshot and app.feed.connected:
            yield from search.list_page_entries(snapshot)
            yield Entry("password", "Use a corrected or changed password, such as that of MongoDB", "command")
            if app.feed.session.file.asks_sudo_password:
                yield Entry("sudo", "Enter your sudo password again", "command")
        yield from (Entry(f"theme {t.name}", "Use this theme", "theme", verb="theme") for t in app.theme_library.themes)

    @property
    def _faults(self) -> Mapping[str, Callable[[str], str]]:
        return self._app.tour.fault_commands if self._app.tour and not self._app.replay else {}

    async def run_command(self, text: str) -> None:
        """Run a typed command, or the command with this id."""
        try:
            command = COMMANDS_BY_ID.get(text) or parse_command(text, tuple(self._faults))
            if isinstance(command, Command) and command.id == "dashboard.logs":
                self.open_errors()  # as on the command line, `logs` without a node means all
            elif isinstance(command, Command) and command.id == "view.shell":
                self.open_shell(getattr(self._app.screen, "shell_node", ""))  # unlike the key, it says why it cannot
            elif isinstance(command, Command):
                if command.scope == "dashboard":
                    self._app.action_open_view("dashboard")
                await self._app.screen.run_action(command.action)
            else:
                await self._run_verb(*command)
        except (OperatorError, ValueError) as error:
            self._app.show_notice(str(error), "error")

    async def _run_verb(self, verb: str, target: str) -> None:
        app = self._app
        if verb in REPLAY_VERBS:
            await self._run_replay_command(verb, target)
        elif app.tour and verb in self._faults:
            app.run_worker(self._cause_fault(verb, target))
        elif verb == "cluster":
            await self.go_to_cluster(target)
        elif verb in PASSWORD_VERBS:
            ask = ask_for_sudo_password if verb == "sudo" else renew_passwords
            ask(app, app.feed.session)
        elif verb == "theme":
            app.theme = app.theme_library.find(target).name
        elif verb == "runbook":
            self.open_runbook(load_runbook(target, app.config_dir))
        elif verb == "replace":
            self._open_replacement(target)
        elif verb == "report":
            await self.open_report(target)
        elif verb not in NODE_VERBS:
            self.open_plans(verb, *parse_arguments(target))
        else:
            self._open_typed_page("detail" if verb == "show" else verb, target)

    def _open_typed_page(self, page: str, typed: str) -> None:
        """Open a page of the node with a typed name. Raises OperatorError if there is no such node or page."""
        feed = self._app.feed
        role = "member" if page == "operations" else ""
        name = complete_node_name(feed.session.file.layout, typed, role=role) if feed.connected else typed
        if not feed.snapshot or not (row := find_row_for_finding(name, feed.snapshot)):
            raise OperatorError(f"There is no node '{typed}'")
        members = [member.name for member in feed.snapshot.replica_set.members]
        if page == "operations" and row[1] not in members:
            raise OperatorError(f"{name} is not a member of the replica set; members: {join_names(members)}")
        self.open_page(page, *row)

    async def _cause_fault(self, verb: str, node: str) -> None:
        with show_errors(self._app):
            self._app.show_notice(await asyncio.to_thread(self._faults[verb], node))
            session = self._app.feed.session
            if verb in FILE_FAULTS and session.snapshot.find_balancer(node):
                await session.readiness.test_all()
                self._app.feed.refresh()

    async def go_to_cluster(self, name: str) -> None:
        """Close this cluster and open another, unless its cluster file has an error."""
        fleet = self._app.load_fleet() if self._app.load_fleet is not None else None
        if fleet is None or name not in fleet.paths:
            available = ", ".join(fleet.paths) if fleet else "none"
            self._app.show_notice(f"No cluster '{name}'; available: {available}", "error")
            return
        with show_errors(self._app):
            self._app.request_quit(await asyncio.to_thread(fleet.read_file, fleet.paths[name]))

    async def confirm_quit(self, next_cluster: ClusterFile | None) -> None:
        await quitting.confirm_quit(self._app, self.runbook_driver, next_cluster)

    async def stop_runs(self, reason: str) -> str:
        return await quitting.stop_runs(self._app, self.runbook_driver, reason)
