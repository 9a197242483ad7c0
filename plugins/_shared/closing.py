"""A closed plugin never connects again: nobody would close that connection, and its host may have been removed."""

CLOSED_REASON = "the connections of this plugin are closed"
