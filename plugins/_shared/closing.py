"""The reason that a closed plugin gives for not connecting again.

Nobody would close such a connection, and its host may have been removed.
"""

CLOSED_REASON = "the connections of this plugin are closed"
