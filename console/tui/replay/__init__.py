"""Replay in the console: the usual screens, fed from a recording."""
