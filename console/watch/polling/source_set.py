"""All sources of one cluster, and which of them a purpose needs."""

import math
from collections.abc import (
    Callable,
    Collection,
)

from console.cluster.merging.observation_store import ObservationStore
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.questions import ExtraReads
from console.config.clusterfile import WatchTable
from console.watch.instances.plugin_instances import PluginInstances
from console.watch.polling.attention import ActivityTracker
from console.watch.polling.failover import FailoverSources
from console.watch.polling.source import PolledSource, make_probe_source, make_sources, stagger_reads
from console.watch.polling.standbys import StandbySource
from console.watch.polling.starvation import StallDetector


class SourceSet:
    """The sources that the plugins of a cluster give. A new version of the cluster file replaces them all."""

    def __init__(
        self,
        store: ObservationStore,
        activity: ActivityTracker,
        stalls: StallDetector,
        observe: Callable[[], Snapshot],
        *,
        read_only: bool,
    ) -> None:
        self._store = store
        self._activity = activity
        self._stalls = stalls
        self._observe = observe
        self._is_read_only = read_only
        self.all: list[PolledSource] = []

    def set_plugins(self, plugins: PluginInstances, intervals: WatchTable) -> None:
        """Make the sources of these plugins, in place of the earlier ones."""
        for source in self.all:
            source.last_read_s = math.inf  # nobody waits for it any longer
        store = self._store
        self.plugins = plugins
        self.all = make_sources(plugins, store.layout, intervals, read_only=self._is_read_only)
        self.probes = [
            make_probe_source(prober, intervals.probes_s, lambda: store.balancers.values(), self._stalls)
            for prober in plugins.probers
        ]
        self.failover = FailoverSources(plugins.failover_plugins, intervals.balancers_s, self._activity)
        self.standbys = StandbySource(plugins, store, intervals.probes_s, self._observe, self._stalls)
        self.all += [*self.probes, *self.failover.sources]
        if self.standbys.prober.has_work:
            self.all.append(self.standbys)
        stagger_reads(self.all, self.probes)

    def select(self, is_wanted: Callable[[PolledSource], bool]) -> list[PolledSource]:
        return [source for source in self.all if is_wanted(source)]

    def request_reads(self, is_wanted: Callable[[PolledSource], bool]) -> None:
        """Let these sources read without waiting for their next interval."""
        for source in self.select(is_wanted):
            source.request_read()

    def list_for_refresh(self, nodes: Collection[str], extras: ExtraReads, *, background: bool) -> list[PolledSource]:
        """Return the sources that a refresh for a change of these nodes waits for."""

        def is_due(source: PolledSource) -> bool:
            if source.extra_read not in extras or self._can_keep_result(source, nodes):
                return False
            if source.node:
                return source.node in nodes
            return background or not source.background

        due = self.select(is_due)
        concerns_virtual_address = not self.plugins.failover_plugins.keys().isdisjoint(nodes)
        if concerns_virtual_address and self.standbys.prober.has_work:
            due.append(self.standbys)
        return due

    def _can_keep_result(self, source: PolledSource, nodes: Collection[str]) -> bool:
        """Whether a refresh leaves out a costly source that has been read once: runbooks refresh twice a second."""
        if not source.has_been_read:
            return False
        if source.installation_reader_node:
            return source.installation_reader_node not in nodes
        return source is self.standbys

    def list_for_sample(self) -> list[PolledSource]:
        """Return the sources that show whether requests succeed."""
        return self.select(lambda source: source in self.probes or not (source.background or source.node))
