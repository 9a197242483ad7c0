"""The capabilities that plugins provide; a class may provide several, and is asked with `isinstance`.

A read never raises: errors are in the view. A change raises `Refused` if the target refused
it and nothing changed, and `Unclear` if its answer was lost: the result is unknown until the next read.
"""

# ruff: noqa: F403, F405
from typing import TYPE_CHECKING

from console.ports.protocols.balancer import *
from console.ports.protocols.clues import *
from console.ports.protocols.errors import *
from console.ports.protocols.health import *
from console.ports.protocols.host import *
from console.ports.protocols.inspection import *
from console.ports.protocols.journal import *
from console.ports.protocols.lease import *
from console.ports.protocols.maintenance import *
from console.ports.protocols.new_hosts import *
from console.ports.protocols.node import *
from console.ports.protocols.permissions import *
from console.ports.protocols.replica_set import *

if not TYPE_CHECKING:
    # Every class of these modules is exported, so that a new protocol is declared in one place.
    __all__ = ["MALFORMED", "Level", "Verb"] + [
        name for name, kind in globals().items() if isinstance(kind, type) and kind.__module__.startswith(__name__)
    ]
