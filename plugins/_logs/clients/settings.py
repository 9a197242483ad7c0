"""The settings that each plugin with access logs has."""

from collections.abc import Sequence

from plugins._shared.host.node_paths import require_plain_file


def require_valid_log_settings(access_log: str, ignore: Sequence[str]) -> None:
    """Raise ValueError unless `access_log` is empty or a plain path, and each text of `ignore` is printable."""
    if access_log:
        require_plain_file("access_log", access_log)
    if not all(text.strip() and text.isprintable() for text in ignore):
        raise ValueError("ignore: expected texts that are not empty, such as the user agent of a monitoring system")
