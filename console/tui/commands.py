"""All commands of the console: source of the key bar, the help, the finder and the key bindings."""

from msgspec.structs import replace
from textual.binding import Binding, BindingType
from textual.keys import key_to_character

from console.base.values.immutable import Immutable
from console.presentation.step_choices import STEP_TIMEOUT_CHOICES

KEY_NAMES = {"slash": "/", "plus": "+", "minus": "-", "at": "@", "escape": "esc", "pagedown": "PgDn", "pageup": "PgUp"}
"""The names to show for some keys. Other keys are shown as the character that they type, or by their own name."""
PRIORITY_BINDING_ACTIONS = (
    "navigator.replay_seek",
    "navigator.replay_export",
    "screen.filter",
    "navigator.open_finder",
    "screen.open_match",
    "screen.open_menu",
    "screen.open_shell",
    "screen.toggle_details",
    "screen.show_options",
)
"""Actions that run before the next key is handled: the text typed after them belongs to what they open."""
SORT_HELP = "Sort by the column with this first letter: ascending, descending, then as before"
RAW_OUTPUT_HELP = "Show raw output from HAProxy or MongoDB"
LOGS_HELP = "Show the last lines of the service log"
CLUSTER_LOGS_HELP = "Show the errors of all nodes, or the log of one"
GO_TO_DASHBOARD_HELP = "Return to the dashboard"
NEXT_FIELD_HELP = "Go to the next field or button; in a field also with Down"
PREVIOUS_FIELD_HELP = "Go to the previous field or button; in a field also with Up"
CHART_PERIOD_HELP = "Change the period of the charts: 15 minutes, 1, 6 or 24 hours, 7 days"
REPLAY_HELP = "Show the cluster at that time, from the recording"
LAST_EVENT_HELP = "Replay the newest event of this screen"
GO_BACK_HELP = "Return to the previous screen"
FIND_HELP = "Find a task, a node, a runbook or an incident, or type a command"
VERIFY_HELP = "Check that no record of the journal was altered"
SHELL_HELP = "Open a shell on the selected node, if the cluster file allows it"
NEXT_STEP_HELP = "Open the next step; nothing changes yet"
WHAT_IF_HELP = "Show where each node is, and what a failure or a reboot would do"
ENLARGE_HELP = "Enlarge the selected table; Tab leads on to the hosts and charts"
CANCEL_HELP = "Close without changing anything"


SCREEN_TITLES = {
    "everywhere": "Everywhere",
    "view": "Views: on every full screen",
    "finder": "Finder",
    "dashboard": "Dashboard",
    "topology": "What if",
    "readiness": "What if: its tests",
    "timeline": "History",
    "report": "Incident report",
    "journal": "A change in the history",
    "records": "Records of a change",
    "replay": "Replay: p on a row, or :replay 03:10",
    "table": "Tables",
    "page": "Pages of text",
    "detail": "Details of a row",
    "raw": "Raw output, lines of an error",
    "logs": "Logs",
    "menu": "Actions",
    "plan": "Plan",
    "progress": "Running change",
    "findings": "Findings",
    "operations": "Running operations",
    "unfinished": "Unfinished work",
    "fleet": "Fleet",
    "connections": "Connections",
    "themes": "Themes",
    "runbooks": "Runbooks",
    "reading": "Runbook, before it starts",
    "guided": "Running runbook",
    "replacement": "Replacement of a machine",
    "text": "Headroom, events, help",
    "manual": "Manual",
    "topics": "Manual: links, search results",
    "question": "Question",
}


class Command(Immutable):
    """A command of one screen, or of all screens (`everywhere`), with its keys."""

    id: str
    keys: str
    title: str
    help: str
    action: str
    in_key_bar: bool = True

    @property
    def scope(self) -> str:
        """The screen that the command belongs to."""
        return self.id.partition(".")[0]

    @property
    def opens_view(self) -> bool:
        return self.action.startswith("app.open_view")

    @property
    def always_in_key_bar(self) -> bool:
        """Whether the key bar shows it at any width: the finder, the rollback, help, and the ways to leave."""
        return (
            self.scope == "everywhere"
            or self.id in ("view.command", "dashboard.wayback")
            or "escape" in self.keys.split(",")
        )


FORM_SCREENS = ("plan", "reading")
"""Screens with a page above a form: the paging keys work wherever the focus is, and text typed after Tab belongs to the
next field, however busy this machine is."""
NEXT_FIELD_ACTION = "app.focus_next"
PREVIOUS_FIELD_ACTION = "app.focus_previous"
DASHBOARD_VIEW_COMMANDS = ("view.shell", "view.command")
"""The commands of all views that are in the key bar of the dashboard. The header has the keys of the views."""


def _make_view_command(name: str, keys: str, help: str, *, title: str = "") -> Command:
    return Command(f"view.{name}", keys, title or name, help, f"app.open_view('{name}')", False)


def _make_main_action_command(action: str, keys: str, title: str, help: str) -> Command:
    """The key bar shows its key while it acts on the selected row; otherwise the panel of that row does."""
    return Command(f"dashboard.{action}", keys, title, help, f"screen.open_main_action('{action}')")


COMMANDS = (
    Command("dashboard.actions", "a", "actions", "Choose an action for the selected rows", "screen.open_menu"),
    Command("dashboard.detail", "enter,d", "details", "Show everything about the selected row", "screen.detail"),
    _make_main_action_command("drain", "X", "drain", "Plan to drain the selected server, or to make it ready again"),
    _make_main_action_command("resize", "m", "resize", "Plan to change the memory, CPUs or disk of the selected node"),
    _make_main_action_command("step-down", "s", "step down", "Plan the step-down of the Primary"),
    _make_main_action_command("add-secondary", "plus", "add secondary", "Plan to add a member to the replica set"),
    Command("dashboard.step", "F", "next step", NEXT_STEP_HELP, "screen.open_next_step", False),
    Command("dashboard.raw", "y", "raw", RAW_OUTPUT_HELP, "screen.open_page('raw')", False),
    Command("dashboard.logs", "l", "logs", CLUSTER_LOGS_HELP, "screen.open_logs"),
    Command("dashboard.enlarge", "ctrl+e", "enlarge", ENLARGE_HELP, "screen.toggle_enlargement"),
    Command("dashboard.next", "tab", "next", "Go to the next table", "app.focus_next"),
    Command("dashboard.previous", "shift+tab", "previous", "Go to the previous table", "app.focus_previous", False),
    Command("dashboard.wayback", "b", "roll back", "Roll back the last change", "navigator.reverse_last_change"),
    Command("dashboard.run", "R", "progress", "Show the running or last change", "navigator.show_progress", False),
    Command("dashboard.pause", "Z", "pause", "Pause or resume live updates", "app.pause", False),
    Command("dashboard.period", "z", "chart period", CHART_PERIOD_HELP, "navigator.next_chart_period"),
    Command("dashboard.replay", "p,v", "replay", LAST_EVENT_HELP, "screen.replay", False),
    Command("dashboard.clear", "escape", "back", "Clear filters and marks, then end a replay", "app.leave_dashboard"),
    Command("view.filter", "slash", "filter", "Filter rows: db, !db (without), -f abc (fuzzy)", "screen.filter"),
    _make_view_command("dashboard", "1", "Show the whole cluster on one screen"),
    Command("topology.actions", "a", "actions", "Choose an action for the selected rows", "screen.open_menu"),
    Command("topology.detail", "enter,d", "details", "Show everything about the selected row", "screen.detail"),
    Command("topology.next", "tab", "next", "Go to the next tier or table", "app.focus_next"),
    Command("topology.previous", "shift+tab", "previous", "Go back one tier or table", "app.focus_previous", False),
    Command("topology.back", "escape", "back", "Clear filters and marks, then return to the dashboard", "screen.back"),
    _make_view_command("topology", "t,2", WHAT_IF_HELP, title="what if"),
    Command("timeline.detail", "enter", "details", "Show the report, or the steps of a change", "screen.detail"),
    Command("timeline.replay", "p", "replay", REPLAY_HELP, "screen.replay"),
    Command("timeline.report", "i", "report", "Show the report of the incident", "screen.report", False),
    Command("timeline.export", "x", "save", "Save the report; on other rows, the whole history", "screen.save"),
    Command("timeline.next", "tab", "next", "Show all, only incidents, or only changes", "screen.switch_tab(1)", False),
    Command("timeline.previous", "shift+tab", "previous", "Go to the previous tab", "screen.switch_tab(-1)", False),
    Command("timeline.verify", "ctrl+v", "verify", VERIFY_HELP, "screen.records", False),
    Command("timeline.back", "escape", "back", GO_TO_DASHBOARD_HELP, "screen.back"),
    _make_view_command("findings", "f,4", "Show what is wrong, and the next step"),
    _make_view_command("timeline", "e,3", "Show incidents, changes and events", title="history"),
    Command("view.shell", "S", "shell", SHELL_HELP, "screen.open_shell"),
    _make_view_command("runbooks", "r,5", "Read, start or return to a runbook"),
    _make_view_command("journal", "6", "Show who changed what, and why"),
    Command("view.command", "colon", "find", FIND_HELP, "navigator.open_finder", False),
    Command("view.mark", "space", "mark", "Mark the row, for one action on several rows", "screen.mark"),
    _make_view_command("headroom", "h,7", "Show whether to scale out or up"),
    _make_view_command("unfinished", "u,8", "Resume or roll back a change or runbook"),
    _make_view_command("fleet", "9", "Show all clusters, the worst first"),
    _make_view_command("connections", "0", "Test every connection, and show the fixes"),
    Command("view.readiness", "w", "what if", WHAT_IF_HELP, "app.open_view('topology')", False),
    Command("readiness.detail", "enter", "details", "List all tests of the selected row", "screen.detail"),
    Command("readiness.step", "F", "next step", NEXT_STEP_HELP, "screen.open_next_step"),
    Command("readiness.again", "ctrl+r", "refresh", "Run all tests again now", "screen.test_again"),
    Command("readiness.back", "escape", "back", GO_TO_DASHBOARD_HELP, "screen.back"),
    _make_view_command("operations", "o", "Find and end a slow query"),
    Command("operations.end", "enter", "end operation", "Plan to end the operation or lock", "screen.end_operation"),
    Command("operations.back", "escape", "back", GO_BACK_HELP, "screen.back"),
    Command("view.themes", "T", "themes", "Preview and choose a colour theme", "app.open_view('themes')", False),
    Command("themes.keep", "enter", "use", "Use this theme until the console closes", "screen.use_theme(False)"),
    Command("themes.remember", "x", "save", "Save this theme for this cluster", "screen.use_theme(True)"),
    Command("themes.back", "escape", "back", "Restore the previous theme", "screen.back"),
    Command("view.earlier", "left_square_bracket,minus", "go back", "Go back one view", "app.step_view(-1)", False),
    Command("view.later", "right_square_bracket", "go forward", "Go forward one view", "app.step_view(1)", False),
    Command("view.look", "ctrl+r", "refresh", "Read every source again now", "app.read_sources", False),
    Command("view.faults", "exclamation_mark", "faults", "Show only rows with faults", "screen.toggle_problems", False),
    Command("view.copy", "c", "copy", "Copy to your terminal's clipboard (OSC 52)", "app.copy", False),
    Command("detail.actions", "a", "actions", "Choose an action", "screen.open_menu"),
    Command("detail.raw", "y", "raw", RAW_OUTPUT_HELP, "screen.open_page('raw')"),
    Command("detail.logs", "l", "logs", LOGS_HELP, "screen.open_page('logs')"),
    Command("detail.period", "z", "chart period", CHART_PERIOD_HELP, "navigator.next_chart_period"),
    Command("detail.replay", "p,v", "replay", LAST_EVENT_HELP, "screen.replay", False),
    Command("detail.back", "escape", "back", GO_BACK_HELP, "screen.back"),
    Command("raw.search", "slash", "search", "Search for text", "screen.search"),
    Command("raw.next", "n", "next match", "Go to the next match", "screen.go_to_match(1)"),
    Command("raw.previous", "N", "previous match", "Go to the previous match", "screen.go_to_match(-1)", False),
    Command("raw.wrap", "w", "wrap", "Wrap long lines, or scroll sideways", "screen.wrap"),
    Command("raw.again", "ctrl+r", "refresh", "Read it again now", "screen.reload"),
    Command("raw.back", "escape", "back", GO_BACK_HELP, "screen.back"),
    Command("logs.record", "enter", "record", "Show the complete record, or an error's lines", "screen.open_record"),
    Command("logs.lines", "tab", "all lines", "Show all lines by time, or the grouped errors", "screen.toggle_lines"),
    Command("logs.node", "l", "one node", "Show one node's log, or the errors of all nodes", "screen.toggle_node"),
    Command("logs.search", "slash", "search", "Search one node's log; filter those of all nodes", "screen.search"),
    Command("logs.follow", "f", "follow", "Start or stop reading the log every 2 s", "screen.follow"),
    Command("logs.faults", "exclamation_mark", "warnings", "Show only errors and warnings", "screen.toggle_problems"),
    Command("logs.more", "m", "more", "Read the last 1,000 lines instead of 200", "screen.read_more"),
    Command("logs.connections", "o", "connections", "Show or hide connections", "screen.toggle_connections", False),
    Command("logs.next", "n", "next match", "Go to the next match", "screen.go_to_match(1)"),
    Command("logs.previous", "N", "previous match", "Go to the previous match", "screen.go_to_match(-1)", False),
    Command("logs.wrap", "w", "wrap", "Wrap long lines, or scroll sideways", "screen.wrap"),
    Command("logs.again", "ctrl+r", "refresh", "Read it again now", "screen.reload"),
    Command("logs.back", "escape", "back", GO_BACK_HELP, "screen.back"),
    Command("menu.choose", "enter", "plan", "Show the plan of the action; nothing is changed yet", "screen.choose"),
    Command("menu.back", "escape", "back", CANCEL_HELP, "screen.back"),
    Command("plan.next", "tab", "next field", NEXT_FIELD_HELP, NEXT_FIELD_ACTION),
    Command("plan.previous", "shift+tab", "previous field", PREVIOUS_FIELD_HELP, PREVIOUS_FIELD_ACTION, False),
    Command("plan.details", "ctrl+e", "details", "Show or hide checks, commands and proofs", "screen.toggle_details"),
    Command("plan.options", "ctrl+o", "options", "Show the options that are rarely needed", "screen.show_options"),
    Command("plan.again", "ctrl+r", "refresh", "Plan again from the current state", "screen.reload", False),
    Command("plan.copy", "c", "copy", "Copy the shell command that does the same", "app.copy", False),
    Command("plan.page-down", "pagedown", "page down", "Show the next page", "screen.scroll_pages(1)"),
    Command("plan.page-up", "pageup", "page up", "Show the previous page", "screen.scroll_pages(-1)", False),
    Command("plan.back", "escape", "cancel", CANCEL_HELP, "screen.back"),
    Command("progress.wait", "w", "wait", STEP_TIMEOUT_CHOICES["wait"], "screen.decide('wait')"),
    Command("progress.extend", "x", "extend", STEP_TIMEOUT_CHOICES["extend"], "screen.decide('extend')"),
    Command("progress.end", "s", "end sessions", STEP_TIMEOUT_CHOICES["end-sessions"], "screen.decide('end-sessions')"),
    Command("progress.cut-off", "n", "cut off", STEP_TIMEOUT_CHOICES["cut-off"], "screen.decide('cut-off')"),
    Command("progress.details", "ctrl+e", "events", "Show or hide every event of the change", "screen.toggle_details"),
    Command("progress.undo", "b,u", "roll back", STEP_TIMEOUT_CHOICES["undo"], "screen.decide('undo')"),
    Command("progress.move", "m", "move clients", "Plan to move the clients that a drain has left", "screen.move"),
    Command("progress.step", "F", "next step", NEXT_STEP_HELP, "screen.open_next_step"),
    Command("progress.back", "escape", "back", "Leave the change running; R shows it again", "screen.back"),
    Command("journal.detail", "enter", "records", "Show the records of the change in the journal", "screen.records"),
    Command("journal.verify", "v", "verify", VERIFY_HELP, "screen.records", False),
    Command("journal.replay", "p", "replay", REPLAY_HELP, "screen.replay"),
    Command("journal.back", "escape", "back", GO_BACK_HELP, "screen.back"),
    Command("records.detail", "enter", "details", "Show the whole record", "screen.detail"),
    Command("records.replay", "p", "replay", REPLAY_HELP, "screen.replay"),
    Command("records.back", "escape", "back", GO_BACK_HELP, "screen.back"),
    Command("findings.mend", "enter", "next step", NEXT_STEP_HELP, "screen.open_next_step"),
    Command("findings.back", "escape", "back", GO_TO_DASHBOARD_HELP, "screen.back"),
    Command("fleet.open", "enter", "open", "Close this cluster and open the selected one", "screen.open"),
    Command("fleet.back", "escape", "back", GO_TO_DASHBOARD_HELP, "screen.back"),
    Command("connections.detail", "enter", "details", "Show the full result and how to fix it", "screen.detail"),
    Command("connections.again", "ctrl+r", "refresh", "Read the cluster file and test again", "screen.reload"),
    Command("connections.back", "escape", "back", "Stop testing and return to the dashboard", "screen.back"),
    Command("connections.copy", "c", "copy", "Copy the fix, or its command", "app.copy"),
    Command("unfinished.resume", "enter,r", "resume", "Continue where it stopped", "screen.recover('resume')"),
    Command("unfinished.undo", "b,u", "roll back", "Roll back its steps, the newest first", "screen.recover('undo')"),
    Command("unfinished.close", "c", "close", "Close the run, and change nothing", "screen.recover('close')"),
    Command("unfinished.back", "escape", "back", GO_TO_DASHBOARD_HELP, "screen.back"),
    Command("runbooks.open", "enter", "read", "Show the stages and a dry run; nothing is changed yet", "screen.open"),
    Command("runbooks.agree", "y", "approve", "Approve another operator's runbook", "screen.approve(True)"),
    Command("runbooks.refuse", "n", "reject", "Reject another operator's runbook", "screen.approve(False)"),
    Command("runbooks.next", "tab", "next", "Go to the other table", "app.focus_next"),
    Command("runbooks.back", "escape", "back", GO_TO_DASHBOARD_HELP, "screen.back"),
    Command("reading.details", "ctrl+e", "details", "Show or hide the dry run of each stage", "screen.toggle_details"),
    Command("reading.options", "ctrl+o", "options", "Show the fields that can be left out", "screen.show_options"),
    Command("reading.page-down", "pagedown", "page down", "Show the next page", "screen.scroll_pages(1)"),
    Command("reading.page-up", "pageup", "page up", "Show the previous page", "screen.scroll_pages(-1)", False),
    Command("reading.next", "tab", "next field", NEXT_FIELD_HELP, NEXT_FIELD_ACTION),
    Command("reading.previous", "shift+tab", "previous field", PREVIOUS_FIELD_HELP, PREVIOUS_FIELD_ACTION, False),
    Command("reading.again", "ctrl+r", "refresh", "Repeat the dry run on the current state", "screen.reload"),
    Command("reading.copy", "c", "copy", "Copy the shell command that does the same", "app.copy", False),
    Command("reading.back", "escape", "cancel", CANCEL_HELP, "screen.back"),
    Command("guided.confirm", "enter", "confirm", "Run the plan, or answer with yes", "screen.focus_answer"),
    Command(
        "guided.details", "ctrl+e", "details", "Show or hide the whole plan and the events", "screen.toggle_details"
    ),
    Command("guided.stop", "x", "stop", "Stop the runbook; it can be resumed later", "screen.answer('stop')"),
    Command("guided.page-down", "pagedown", "more", "Show the next page", "screen.scroll_pages(1)"),
    Command("guided.page-up", "pageup", "page up", "Show the previous page", "screen.scroll_pages(-1)", False),
    Command("guided.skip", "s", "skip", "Skip this stage; a reason is required", "screen.answer('skip')"),
    Command("guided.again", "r", "retry", "Read the cluster again and repeat this stage", "screen.answer('again')"),
    Command("guided.accept", "g", "accept", "Accept the current state and continue", "screen.answer('go on')"),
    Command("guided.pause", "p", "pause", "Finish this stage, then pause", "screen.pause"),
    Command("guided.carry-on", "c", "continue", "End the pause", "screen.unpause"),
    Command("guided.unwind", "b,u", "roll back", "Stop, and roll back all its changes", "screen.answer('unwind')"),
    Command("guided.run", "R", "change", "Show the running change, step by step", "navigator.show_progress"),
    Command("guided.next", "tab", "next", "Go to the next field or button", "app.focus_next", False),
    Command("guided.back", "escape", "back", "Leave the runbook running; r shows it again", "screen.back"),
    Command("replacement.next", "enter", "next step", NEXT_STEP_HELP, "screen.open_step"),
    Command("replacement.copy", "c", "copy", "Copy the next block of commands", "app.copy"),
    Command("replacement.again", "ctrl+r", "refresh", "Read the cluster and the hosts again", "screen.reload"),
    Command("replacement.back", "escape", "back", "Leave; the same command continues here", "screen.back"),
    Command("report.save", "x", "save", "Save as HTML and Markdown in the state directory", "screen.save"),
    Command("report.replay", "p", "replay", REPLAY_HELP, "screen.replay"),
    Command("report.back", "escape", "back", GO_BACK_HELP, "screen.back"),
    Command("replay.step-back", "comma", "step back", "Show the previous snapshot", "navigator.replay_step(-1)"),
    Command("replay.step", "full_stop", "step", "Show the next snapshot", "navigator.replay_step(1)"),
    Command(
        "replay.previous-event",
        "left_curly_bracket",
        "previous event",
        "Go back one event",
        "navigator.replay_event(-1)",
    ),
    Command(
        "replay.next-event", "right_curly_bracket,n", "next event", "Go forward one event", "navigator.replay_event(1)"
    ),
    Command("replay.minute-back", "less_than_sign", "minute back", "Go back one minute", "navigator.replay_skip(-60)"),
    Command(
        "replay.minute", "greater_than_sign", "minute forward", "Go forward one minute", "navigator.replay_skip(60)"
    ),
    Command("replay.seek", "at", "go to", "Type a time: 03:10, 2026-11-23T03:10, -10m, +2h", "navigator.replay_seek"),
    Command("replay.export", "x,s", "save", "Save a period as a file to replay", "navigator.replay_export"),
    Command("replay.live", "B", "back to live", "End the replay", "app.replay_end"),
    Command("text.replay", "p", "replay", REPLAY_HELP, "screen.replay"),
    Command("text.back", "escape", "back", GO_BACK_HELP, "screen.back"),
    Command("manual.links", "enter", "links", "List the topics that this page links to", "screen.list_links"),
    Command("manual.back", "escape", "back", GO_BACK_HELP, "screen.back"),
    Command("topics.open", "enter", "read", "Read the selected topic", "screen.detail"),
    Command("topics.back", "escape", "back", GO_BACK_HELP, "screen.back"),
    Command("finder.choose", "enter", "open", "Open the row; an action only shows its plan", "screen.open_match"),
    Command("finder.complete", "tab", "complete", "Complete the text, to add options", "screen.complete"),
    Command("finder.up", "up", "up", "Go to the row above", "screen.move(-1)", False),
    Command("finder.down", "down", "down", "Go to the row below", "screen.move(1)", False),
    Command("finder.back", "escape", "back", CANCEL_HELP, "screen.dismiss"),
    Command("question.back", "escape", "back", CANCEL_HELP, "screen.back"),
    Command("table.up", "up,k", "up", "Go to the row above, or to the table above", "move(-1)", False),
    Command("table.down", "down,j", "down", "Go to the row below, or to the table below", "move(1)", False),
    Command("table.left", "left", "left", "Go to the table before this one", "app.focus_previous", False),
    Command("table.right", "right", "right", "Go to the table after this one", "app.focus_next", False),
    Command("table.page-up", "pageup", "page up", "Go up one page", "page(-1)", False),
    Command("table.page-down", "pagedown", "page down", "Go down one page", "page(1)", False),
    Command("table.first", "home,g", "first", "Go to the first row", "move(-1000000)", False),
    Command("table.last", "end,G", "last", "Go to the last row", "move(1000000)", False),
    *(
        Command(f"table.sort-{letter}", letter.upper(), "sort", SORT_HELP, f"sort('{letter}')", False)
        for letter in "acdehlmnopsuvw"
    ),
    Command("page.up", "k", "up", "Scroll up one line; also with Up", "app.scroll_page(-1)", False),
    Command("page.down", "j", "down", "Scroll down one line; also with Down", "app.scroll_page(1)", False),
    Command("everywhere.help", "question_mark,f1", "help", "Show and search all keys", "navigator.help"),
    Command("everywhere.manual", "f3", "manual", "Read about the finding or plan on screen", "navigator.manual", False),
    Command("everywhere.palette", "ctrl+p", "find", FIND_HELP, "navigator.open_finder", False),
    Command("everywhere.redraw", "ctrl+l", "redraw", "Redraw the screen", "app.redraw", False),
    Command("everywhere.tour", "f2", "tour", "Show or hide the tour (only in the demo)", "app.tour", False),
    Command("everywhere.quit", "q,f10", "quit", "Quit the console", "app.request_quit"),
)
COMMANDS_BY_ID = {command.id: command for command in COMMANDS}


def format_keys(keys: str) -> str:
    """The names of keys as users know them."""
    return " ".join(KEY_NAMES.get(key) or (key_to_character(key) or "").strip() or key for key in keys.split(","))


def list_commands(*scopes: str) -> tuple[Command, ...]:
    """The commands of these screens; where two share a key, the first one gets it."""
    commands: list[Command] = []
    taken: set[str] = set()
    for command in (command for scope in scopes for command in COMMANDS if command.scope == scope):
        free = [key for key in command.keys.split(",") if key not in taken]
        taken.update(free)
        is_shown = command.in_key_bar
        if command.scope == "view" and "dashboard" in scopes:
            is_shown = command.id in DASHBOARD_VIEW_COMMANDS
        is_shown |= command.id == "view.operations" and "detail" in scopes
        if free:
            commands.append(replace(command, keys=",".join(free), in_key_bar=is_shown))
    return tuple(commands)


def make_bindings(*scopes: str) -> list[BindingType]:
    """Textual bindings of these screens, without duplicate keys: textual does not try those in this order."""
    return [
        Binding(c.keys, c.action, c.title, show=c.in_key_bar, priority=_has_priority(c), id=c.id, tooltip=c.help)
        for c in list_commands(*scopes)
    ]


def make_finder_bindings() -> list[BindingType]:
    """The key of the finder, for a screen that has no other keys of the views."""
    return [binding for binding in make_bindings("view") if getattr(binding, "id", "") == "view.command"]


def _has_priority(command: Command) -> bool:
    changes_field = command.scope in FORM_SCREENS and command.action in (NEXT_FIELD_ACTION, PREVIOUS_FIELD_ACTION)
    return changes_field or command.action in PRIORITY_BINDING_ACTIONS
