"""The past of a cluster on disk: snapshots, events and incidents. It is never used for the checks of a plan."""
