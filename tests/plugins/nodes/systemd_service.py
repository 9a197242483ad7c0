"""The plugin `systemd` with a given shell."""

from typing import Any

from plugins.systemd import SystemdService
from tests.contract.fake_vendors.systemd import UNIT, Systemd
from tests.contract.nodes import made


def service(host: Systemd, **table: Any) -> SystemdService:
    found: SystemdService = made("systemd", "service", {"unit": UNIT, "sudo": False, **table}, host)
    return found
