"""The units of systemd."""

JOURNAL_GROUP = "systemd-journal"
