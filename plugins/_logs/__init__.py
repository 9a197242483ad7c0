"""Finds, reads and parses the logs of nodes. No cluster file names it: it is loaded when the first log is needed."""

from .reader import LogReader

PROVIDES = {"logs": LogReader}
