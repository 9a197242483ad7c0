"""The reason that a closed plugin gives for not connecting again.

Nobody would close such a connection, and its host may have been removed.
"""

from console.api import Reason, ReasonCode

CLOSED_REASON = Reason("the connections of this plugin are closed", ReasonCode.CONNECTION_REFUSED)
