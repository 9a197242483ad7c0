"""The script of `config roles` tests haproxy.cfg with the real HAProxy before it creates the state file."""

import asyncio
import subprocess
from pathlib import Path

import pytest

from plugins.haproxy import grant
from tests.plugins.haproxy.saving_balancer import Balancer

pytestmark = pytest.mark.live


async def test_zero_warning_does_not_reject_the_missing_file(balancer: Balancer, tmp_path: Path) -> None:
    await balancer.forbid_warnings("haproxy.cfg")
    pid = (await (await balancer.connect()).look()).process_id
    balancer.edit("servers.state", "servers.state # watchkeeper: lasting drains")
    balancer.state_file.unlink()
    balancer.state_file.parent.rmdir()
    (tmp_path / "new.cfg").write_text(balancer.config.read_text())
    (tmp_path / "files").write_text(f"{balancer.config}\n")
    script = f"""
        . {Path(grant.__file__).with_suffix(".sh")}
        work={tmp_path} master={pid} config={balancer.config} state_folder={balancer.state_file.parent}
        test_new_config
    """
    assert await asyncio.to_thread(subprocess.call, ["sh", "-c", script]) == 0
