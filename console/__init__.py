"""Watchkeeper: a terminal console for application servers, load balancers and a MongoDB replica set.

The front ends read snapshots of the cluster and events of a running change.

- `console.cluster`: the current state: immutable snapshots, diagnoses, what-if. Imports no other package of ours.
- `console.ports`: interfaces to the outside (small Protocols), the cluster file, the plugin loader.
- `console.change`: changes: actions, plans, the engine, the journal, runbooks.
- `console.contract`: the behaviour that every plugin must have, for the tests and `plugins test`.
- `console.session`: one cluster as a front end uses it.
- `console.presentation`: what people read about plans, nodes, runbooks and records, as rows.
- `console.cli` and `console.tui`: the two front ends. Only `tui` imports textual.
- `console.lab`: a real cluster on this machine for demos, rehearsals and tests.
- `console.api`: what plugins import.
- `plugins`: bundled plugins. They use the same API as third-party plugins.
"""

__version__ = "0.2.0"
