"""The data source of the screens during a replay. It has no session, so no screen can reach the cluster."""

import asyncio
from collections.abc import Callable

from textual.dom import DOMNode

from console.base.system.error import OperatorError
from console.cluster.events.grouping import MAX_EVENTS, EventLog
from console.cluster.history.samples import Sample, make_sample
from console.cluster.incidents.tracker import IncidentTracker
from console.cluster.verdict.verdict import assess_cluster
from console.presentation.replay.archive import limit_corruption_notes
from console.presentation.replay.player import Player, ReplayPosition
from console.tui.feed import SnapshotFeed

OFFERED_VIEWS = ("dashboard", "topology", "timeline", "journal", "findings", "headroom", "themes")


class ReplayFeed(SnapshotFeed):
    """Publishes one recorded moment at a time."""

    is_replay = True
    loading_text = "reading the recording"
    now_title = "AT THAT TIME"
    no_events_text = "no changes recorded in the hour before"
    no_session_text = "Not available in a replay: it has no connection to the cluster"

    def __init__(self, owner: DOMNode, player: Player, moment: ReplayPosition) -> None:
        super().__init__(owner)
        self.player = player
        self.archive = player.archive
        self.moment = moment

    def find_view_problem(self, name: str) -> str | None:
        if name in OFFERED_VIEWS:
            return super().find_view_problem(name)
        return self.no_session_text or None

    @property
    def chart_samples(self) -> tuple[Sample, ...]:
        return self.charts.combine_samples([make_sample(self.moment.snapshot, self.moment.at.timestamp())])

    async def move_position(self, find: Callable[[Player, ReplayPosition], ReplayPosition]) -> None:
        """Show the moment that is found from the current one. Raises RecordingError."""
        self.moment, self.events = await asyncio.to_thread(self._read_moment, find)
        self.newest_snapshot = self.moment.snapshot
        self.snapshot = self.newest_snapshot
        self.verdict = assess_cluster(self.snapshot)
        self.refresh()

    async def load_charts(self) -> None:
        await self.move_position(lambda _, current: current)

    async def load_timeline_and_read_errors(self) -> None:
        """Read what does not depend on the moment; the search for damage reads the whole file."""
        try:
            self.recorded_actions, self.damage = await asyncio.to_thread(self.player.archive.read_operator_actions)
            self.tracker = await asyncio.to_thread(self._read_incidents)
            self.refresh()
            self.damage = limit_corruption_notes(
                self.damage + await asyncio.to_thread(self.player.archive.recording.list_corruption_notes)
            )
        except OperatorError as error:
            self.damage = [str(error)]
        self.refresh()

    def refresh(self) -> None:
        if self.snapshot is not None:
            self.change_signal.publish(self.snapshot)

    def set_paused(self, paused: bool) -> None:
        """Do nothing, because a replay moves only on request."""

    def _read_incidents(self) -> IncidentTracker:
        """Read the incidents and events of the whole recording, so that the history also leads to later moments."""
        recording = self.player.archive.recording
        tracker = IncidentTracker(recording.read_incidents())
        explained = {(entry.at, entry.subject) for incident in tracker.incidents for entry in incident.entries}
        tracker.events += (event for event in recording.read_events() if (event.at, event.subject) not in explained)
        return tracker

    def _read_moment(self, find: Callable[[Player, ReplayPosition], ReplayPosition]) -> tuple[ReplayPosition, EventLog]:
        moment = find(self.player, self.moment)
        events = EventLog(self.player.read_recent_events(moment)[-MAX_EVENTS:])
        self.charts.load(self.player.archive.recording, moment.at, moment.at.timestamp())
        return moment, events
