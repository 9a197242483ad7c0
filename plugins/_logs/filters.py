"""The routine lines that a host leaves out, so that they do not push errors out of a limited read.

The patterns are for awk and for Python. The parsers decide the level of every line that passes.
"""

from collections.abc import Collection

from console.api import LogRequest
from plugins._shared.mongod_records import CONNECTION_RECORD_PATTERN

HAPROXY_SUCCESS_PATTERN = (
    "(/-?[0-9][0-9]?[0-9]?/[+]?[0-9]+ [1-4][0-9][0-9] [+]?[0-9]+ [^ ]+ [^ ]+ --..|/[+]?[0-9]+ [+]?[0-9]+ --) [0-9]+/"
)
"""A request that was answered within a second, or a connection, that has ended normally."""
IS_ROUTINE_FUNCTION = 'function is_routine(line) { return ENVIRON["routine"] != "" && line ~ ENVIRON["routine"] }'


def choose_routine_pattern(request: LogRequest, roles: Collection[str]) -> str:
    """Return the pattern of the lines that the host leaves out, or an empty text if all are wanted.

    No line is left out for its severity: a slow query of mongod has `I`.
    """
    patterns = []
    if "member" in roles and not request.includes_connections:
        patterns.append(CONNECTION_RECORD_PATTERN.pattern)
    if "balancer" in roles and request.problems_only:
        patterns.append(HAPROXY_SUCCESS_PATTERN)
    return "|".join(patterns)
