"""Watchkeeper: a terminal console for application servers, load balancers and a MongoDB replica set.

Plugins observe the cluster. `watch` reads them, and `cluster` turns their observations into immutable snapshots with
findings and a verdict. `change` makes plans from snapshots and runs them. The front ends `cli` and `tui` only show
snapshots and the events of a run. docs/development/architecture.md describes every package.
"""

__version__ = "0.8.0"
