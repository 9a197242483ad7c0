"""The discovery and the questions of `init`."""
