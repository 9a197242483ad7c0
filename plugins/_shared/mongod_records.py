"""The routine records in the log of mongod."""

import re

CONNECTION_LOG_IDS = (
    *(22943, 22944, 51800, 6788700, 20883, 22989),  # accepted, ended, metadata, first command, client disconnected
    *(20250, 5286306, 6788604, 10483900),  # successful logins, and connections without one
    *(6723801, 6723802, 6723804),  # successful TLS handshakes
    *(22576, 6496702, 4333218, 4333227),  # attempts to reach other members; their failures are shown
)
CONNECTION_RECORD_PATTERN = re.compile(f'"s":"I", *"c":"[^"]*", *"id":({"|".join(map(str, CONNECTION_LOG_IDS))}),')
"""The records that every client causes, also for awk. Failed logins and refused connections are not included."""
