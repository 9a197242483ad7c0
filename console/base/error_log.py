"""The file to which unexpected errors are logged, for a bug report."""

import logging
from contextlib import suppress
from logging.handlers import RotatingFileHandler
from pathlib import Path

from console.base.secrets import hide_secrets

ERROR_LOG_FILE = "errors.log"
"""The name of the file in the state directory."""
MAX_ERROR_LOG_BYTES = 1_000_000
LOG = logging.getLogger("console")


class _ErrorLogHandler(RotatingFileHandler):
    """Creates its file with the first error, and writes no secrets."""

    def emit(self, record: logging.LogRecord) -> None:
        with suppress(OSError):
            Path(self.baseFilename).parent.mkdir(mode=0o700, parents=True, exist_ok=True)
            super().emit(record)
            if self.stream:  # errors are rare, and other consoles may rotate the file meanwhile
                self.stream.close()
                self.stream = None

    def format(self, record: logging.LogRecord) -> str:
        return hide_secrets(super().format(record))

    def handleError(self, record: logging.LogRecord) -> None:
        """Ignore a failure to write, for example on a full disk. The default would print a traceback."""


def start_error_log(state_dir: Path) -> None:
    """Write all further errors of this process to the file in this directory, if it can be written."""
    handler = _ErrorLogHandler(state_dir / ERROR_LOG_FILE, maxBytes=MAX_ERROR_LOG_BYTES, backupCount=1, delay=True)
    handler.setFormatter(logging.Formatter("%(asctime)s %(message)s"))
    LOG.handlers = [handler]
