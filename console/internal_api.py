"""What only the bundled plugins import from the core, beside `console.api`.

These names can change in any version. A new helper belongs here, because each name in `console.api` is permanent.
"""

from console.base.system.proxy_protocol import ProxyProtocol as ProxyProtocol
from console.base.system.proxy_protocol import open_proxied_connection as open_proxied_connection
from console.base.values.address import is_loopback as is_loopback
from console.base.values.address import join_address as join_address
from console.base.values.reason import TUNNEL_FAILURES as TUNNEL_FAILURES
from console.base.values.reason import ReasonError as ReasonError
from console.base.values.text import pluralize as pluralize
from console.cluster.merging.unmanaged import IMPLICIT_BACKEND_NAME as IMPLICIT_BACKEND_NAME
from console.cluster.merging.unmanaged import make_assumed_entry as make_assumed_entry
from console.cluster.snapshot.bypass import RECENT_REQUEST_S as RECENT_REQUEST_S
from console.ports.bundled_shell import ForwardingForbidden as ForwardingForbidden
from console.ports.bundled_shell import RefusedForwarding as RefusedForwarding
from console.ports.file_edits import get_after_edit as get_after_edit
from console.ports.file_edits import report_edit as report_edit
from console.ports.flags import COUNTED_PROBE_AGENT as COUNTED_PROBE_AGENT
from console.ports.flags import FLAGGED_STATUS as FLAGGED_STATUS
from console.ports.flags import SERIES_PROBE_AGENT as SERIES_PROBE_AGENT
from console.ports.flags import CheckAnswer as CheckAnswer
from console.ports.flags import LoggedRequests as LoggedRequests
from console.ports.flags import RequestsInFlight as RequestsInFlight
from console.ports.host_preparation import FilePlace as FilePlace
from console.ports.host_preparation import FileState as FileState
from console.ports.key_masking import KEY_MASK as KEY_MASK
from console.ports.key_masking import read_masking_functions as read_masking_functions
from console.ports.protocols.commands import Command as Command
from console.ports.protocols.commands import find_shell_text as find_shell_text
from console.ports.protocols.reboot import Kernels as Kernels
from console.ports.protocols.request_path import NamedService as NamedService
from console.ports.protocols.request_path import PathService as PathService
from console.ports.protocols.request_path import RequestPath as RequestPath
