"""Watchkeeper: a terminal console for application servers, load balancers and a MongoDB replica set.

The front ends read snapshots of the cluster and events of a running change.

- `console.cluster`: the current state: immutable snapshots, diagnoses, what-if. Imports no other package of ours.
- `console.ports`: interfaces to the outside (small Protocols), the cluster file, the plugin loader.
- `console.change`: changes: actions, plans, the engine, the journal, runbooks.
- `console.contract`: the behaviour that every plugin must have, for the tests and `plugins test`.
- `console.recording` and `console.replay`: the past on disk, and moving through it.
- `console.monitor`: reads one cluster; `console.reloading` keeps it on its cluster file, `console.fleet` reads several.
- `console.session`: a monitor that also makes changes, by the same rules for all front ends.
- `console.presentation`: what people read about plans, nodes, runbooks and records, as rows.
- `console.cli` and `console.tui`: the two front ends. Only `tui` imports textual.
- `console.web`: the console in a browser.
- `console.lab`: a real cluster on this machine for demos, rehearsals and tests.
- `console.api`: what plugins import.
- `plugins`: bundled plugins. They use the same API as third-party plugins.
"""

__version__ = "0.3.1"
